"""Runs an evaluation from end to end. As in a sweep, a second start reuses the results of the same code.

The output folder holds `evaluation` (the name), results/ (one file per run), figure-*.csv, figure-*.svg, figure-*.png,
verdicts.csv and reproduction.html.
"""

from __future__ import annotations

import csv
import io
from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from roamcast.analysis.errors import AnalysisError
from roamcast.emulation.reproduction import aggregate, plots, report, simulators, verdicts
from roamcast.emulation.reproduction.evaluation import Evaluation, Figure, required_runs
from roamcast.emulation.reproduction.points import Tables
from roamcast.emulation.studies import engine, store
from roamcast.emulation.studies.engine import Params, Progress, Result
from roamcast.emulation.studies.store import Miss, locked_folder
from roamcast.util.atomic_write import write_atomic
from roamcast.util.stages import stage

MAX_SEEDS = 1000  # per point


class Outcome(NamedTuple):
    page: Path
    verdicts: list[verdicts.Verdict]
    tables: Tables
    done: int  # newly executed runs
    damaged: int  # of `done`, runs whose file was corrupt
    retried: int  # of `done`, runs that had failed
    other_code: int  # of `done`, runs whose stored result came from another version


def reproduce(
    evaluation: Evaluation,
    out: Path,
    figures: Iterable[Figure] = (),
    seeds: int = 30,
    options: Params | None = None,
    progress: Progress = lambda done, of, failed: None,
    reuse_old: bool = False,
) -> Outcome:
    """Reproduce the figures (by default all) in `out`. `options` override the evaluation's. Raises AnalysisError.

    `reuse_old` also accepts the results of other versions of the code. The page then says so.
    """
    selected = _select_figures(evaluation, figures)
    if not 1 <= seeds <= MAX_SEEDS:
        raise AnalysisError(f"seeds: found {seeds}; give 1 to {MAX_SEEDS}, at least 2 for confidence intervals")
    all_options = evaluation.options | (options or {})
    try:
        with locked_folder(out, "evaluation", evaluation.name, "page") as folder:
            return _reproduce(evaluation, out, folder, selected, seeds, all_options, progress, reuse_old)
    except OSError as error:
        raise AnalysisError(
            f"{error.filename or out}: cannot be written: {error.strerror}; finished runs are kept"
        ) from None


def mean_run_time(evaluation: Evaluation, figures: Iterable[Figure] = ()) -> float:
    """Estimate the CPU seconds per run of the figures (by default all). Raises AnalysisError for an unknown figure."""
    runs = required_runs(evaluation, evaluation.panels_of(_select_figures(evaluation, figures)), 1, evaluation.options)
    return sum(map(evaluation.run_time, runs)) / max(len(runs), 1)


def _reproduce(
    evaluation: Evaluation,
    out: Path,
    folder: Path,
    selected: tuple[Figure, ...],
    seeds: int,
    all_options: Params,
    progress: Progress,
    reuse_old: bool,
) -> Outcome:
    panels = evaluation.panels_of(selected)
    pending, misses = pending_runs(folder, required_runs(evaluation, panels, seeds, all_options), reuse_old)
    if pending:
        with stage("runs"):
            execute(evaluation, pending, folder, progress)
    with stage("compute points and verdicts"):
        points = aggregate.build(evaluation, panels, seeds, all_options, folder)
        judgments = _judge(evaluation, selected, points)
    drawings = {}
    with stage("draw the figures"):
        for panel in panels:
            aggregate.write_csv(evaluation, panel, points, out / f"figure-{panel.name.replace(' ', '-')}.csv")
            if panel.drawn:
                drawings[panel.name] = plots.draw(evaluation, panel, points, out)
    lines = io.StringIO()
    csv.writer(lines, lineterminator="\n").writerows([verdicts.Verdict._fields, *judgments])
    write_atomic(out / "verdicts.csv", lines.getvalue())
    report.write(out / "reproduction.html", evaluation, panels, drawings, judgments, points, seeds, all_options)
    return Outcome(
        out / "reproduction.html",
        judgments,
        points,
        done=len(pending),
        damaged=misses[Miss.CORRUPT],
        retried=misses[Miss.FAILED],
        other_code=misses[Miss.OTHER_CODE],
    )


def pending_runs(folder: Path, runs: Iterable[Params], reuse_old: bool = False) -> tuple[list[Params], Counter[Miss]]:
    """Return the runs without a reusable result in `folder`, and their number by reason. Raises AnalysisError."""
    pending = []
    misses: Counter[Miss] = Counter()
    for params in runs:
        code = None if reuse_old else simulators.backend_for(params).code
        if isinstance(stored := store.lookup(folder / f"{store.key(params)}.json", code), Miss):
            pending.append(params)
            misses[stored] += 1
    return pending, misses


def execute(
    evaluation: Evaluation, runs: list[Params], folder: Path, progress: Progress = lambda done, of, failed: None
) -> int:
    """Execute and store the runs, and return the number that failed."""
    finished = failed = 0

    def save(params: Params, result: Result) -> None:
        nonlocal finished, failed
        key = store.key(params)
        store.write(folder / f"{key}.json", result | {"key": key})
        finished = finished + 1
        failed = failed + ("failed" in result)
        progress(finished, len(runs), failed)

    progress(0, len(runs), 0)
    # The longest start first, so that no worker is left alone with one at the end.
    engine.run_all(simulators.execute, sorted(runs, key=evaluation.run_time, reverse=True), save)
    return failed


def _judge(evaluation: Evaluation, selected: tuple[Figure, ...], points: Tables) -> list[verdicts.Verdict]:
    """Judge the claims about the selected figures, and the general claims that their runs can decide."""
    names = set(map(str, selected))
    all_figures = set(map(str, evaluation.figures))
    return [
        verdict
        for verdict in verdicts.judge(evaluation.claims, points)
        if verdict.figure in names
        or (verdict.figure not in all_figures and (verdict.verdict != "unmeasured" or names == all_figures))
    ]


def _select_figures(evaluation: Evaluation, figures: Iterable[Figure]) -> tuple[Figure, ...]:
    """Return the evaluation's figures with these names. Raises AnalysisError for an unknown name."""
    known = {str(figure): figure for figure in evaluation.figures}
    requested = [str(figure) for figure in figures]
    for figure in requested:
        if figure not in known:
            names = list(known)
            choices = f"{names[0]} to {names[-1]}" if all(map(str.isdigit, names)) else ", ".join(names)
            raise AnalysisError(f"figure {figure}: {evaluation.section} has {choices}")
    return tuple(known[figure] for figure in requested or known)
