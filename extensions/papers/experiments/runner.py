"""Runs an evaluation from end to end. As in a sweep, a second start reuses the results of the same code.

The output folder holds `evaluation` (the name), results/ (one file per run), figure-*.csv, figure-*.svg, figure-*.png,
verdicts.csv and reproduction.html.
"""

from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from roamcast.analysis.errors import AnalysisError
from roamcast.experiments.studies import engine, store
from roamcast.experiments.studies.engine import Params, Progress, Result
from roamcast.experiments.studies.store import locked_folder
from roamcast.extensions.papers.experiments import measured, plots, report, result_files, simulators
from roamcast.extensions.papers.experiments.evaluation import Evaluation
from roamcast.extensions.papers.experiments.findings import Findings, write_verdicts
from roamcast.extensions.papers.experiments.result_files import Miss
from roamcast.util.stages import stage

MAX_SEEDS = 1000  # per point


class Outcome(NamedTuple):
    page: Path
    findings: Findings
    executed: Counter[Miss]  # the runs of this start, by the reason why they had no result


def reproduce(
    evaluation: Evaluation,
    out: Path,
    seeds: int | None = None,
    progress: Progress = lambda done, of, failed: None,
    reuse_old: bool = False,
) -> Outcome:
    """Execute the missing runs, judge the claims, and write the report in `out`. Raises AnalysisError.

    `seeds` overrides the evaluation's own numbers of runs. `reuse_old` also accepts the results of other versions of
    the code. The report then says so.
    """
    if seeds is not None and not 1 <= seeds <= MAX_SEEDS:
        raise AnalysisError(f"seeds: found {seeds}; give 1 to {MAX_SEEDS}, at least 2 for confidence intervals")
    try:
        with locked_folder(out, "evaluation", evaluation.name, "page"):
            folder = result_files.results_folder(out)
            pending, misses = pending_runs(folder, evaluation.required_runs(seeds), reuse_old)
            if pending:
                with stage("runs"):
                    execute(pending, folder, progress)
            with stage("compute verdicts and draw the figures"):
                findings = _read_findings(evaluation, folder, seeds)
                write_verdicts(out / "verdicts.csv", [findings])
                drawings = [plots.draw(chart, curves, out) for chart, curves in findings.charts]
                report.write(out / "reproduction.html", findings, drawings)
            return Outcome(out / "reproduction.html", findings, misses)
    except OSError as error:
        raise AnalysisError(
            f"{error.filename or out}: cannot be written: {error.strerror}; finished runs are kept"
        ) from None


def _read_findings(evaluation: Evaluation, folder: Path, seeds: int | None) -> Findings:
    try:
        return Findings(evaluation, folder, seeds)
    except KeyError as error:
        raise AnalysisError(
            f"{folder}: a result of another version of the code lacks {error}; run again without --reuse-old"
        ) from error


def pending_runs(folder: Path, runs: Iterable[Params], reuse_old: bool = False) -> tuple[list[Params], Counter[Miss]]:
    """Return the runs without a reusable result in `folder`, and their number by reason. Raises AnalysisError."""
    pending = []
    misses: Counter[Miss] = Counter()
    for params in runs:
        code = None if reuse_old else simulators.backend_for(params).code
        if isinstance(stored := result_files.lookup(folder / f"{store.key(params)}.json", code), Miss):
            pending.append(params)
            misses[stored] += 1
    return pending, misses


def execute(runs: list[Params], folder: Path, progress: Progress = lambda done, of, failed: None) -> None:
    """Execute the runs, and store each result with its `stamp`: the date, commit and machine."""
    finished = failed = 0
    stamp = measured.stamp(load=False)

    def save(params: Params, result: Result) -> None:
        nonlocal finished, failed
        key = store.key(params)
        result_files.write(folder / f"{key}.json", result | {"key": key, "stamp": stamp})
        finished = finished + 1
        failed = failed + ("failed" in result)
        progress(finished, len(runs), failed)

    progress(0, len(runs), 0)
    engine.run_all(simulators.execute, runs, save)
