"""Turn run directories into tables, figures and a report, using Spark.

`analyse` reads a run's records, from any world. It reports which expected events were delivered and when, why the
others were lost, whether the run was correct, and how much traffic it cost.
"""

from __future__ import annotations

import json
import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.quality.notes import merge

if TYPE_CHECKING:
    from roamcast.analysis.io.run import Run
    from roamcast.analysis.report.text import Summary

__all__ = ["AnalysisError", "analyse", "prepare"]
RULES = 9  # of counting, in summary.json: a comparison takes no numbers that were counted by others


def analyse(
    run_dirs: str | Path | Sequence[str | Path],
    master: str | None = None,
    say: Callable[[str], None] = lambda sentence: None,
    version: str | None = None,
) -> Summary:
    """Analyse one run, or several runs of one scenario (other seeds), and return their Summary.

    Writes into each run directory `tables/*.parquet`, `summary.json` and `report.html`. `master` is any Spark master
    URL; without one, Spark runs embedded. `say` is called when the work begins, after every check that can refuse it.
    If several runs share a seed, only the first is used. Raises AnalysisError with a one-line message, for example if
    the scenarios differ in more than their seed. `version` is this Roamcast's; runs of another get a note.
    """
    paths = [run_dirs] if isinstance(run_dirs, str | Path) else list(run_dirs)
    if not paths:
        raise AnalysisError("no run directory given; give one or several, as `roamcast run` writes them")
    from roamcast.analysis.io import run as runs  # Spark and its kin are heavy: only who analyses loads them
    from roamcast.analysis.stats.seeds import samples

    read, about = samples([runs.read(path) for path in paths])
    read = [replace(run, notes=(*run.notes, *runs.version_notes(run, version))) for run in read]
    for run in read:
        for name in ("report.html", "summary.json"):
            _may_write(run.path / name)
    from roamcast.analysis.spark import requirements
    from roamcast.analysis.spark.session import begin, check_master, reaching, watched

    check_master(master)
    requirements.check()
    say(f"Analysing {f'{len(paths)} runs ' if len(paths) > 1 else ''}(Spark) ...")
    started = begin(master)
    from roamcast.analysis.findings import findings
    from roamcast.analysis.report.html import write
    from roamcast.analysis.report.text import Summary
    from roamcast.util.stages import stage

    with stage("start Spark"):
        spark = started()
    numbers, notes, reports, invalid = [], [], [], []
    for run in read:
        with reaching(master), watched(spark):
            found = findings(spark, run)
        single = Summary(title(found.run), [found.numbers], found.notes, invalid=found.run.invalid_because)
        _save(run.path / "summary.json", found.run, single)
        with stage("write the report"):
            reports.append(write(found, single))
        numbers.append(found.numbers)
        invalid += [f"{run.path.name}: {reason}" if len(read) > 1 else reason for reason in found.run.invalid_because]
        notes.append((run.path.name, found.notes))
    seeds = [run.seed for run in read]
    whole = (
        single.title
        if len(read) == 1
        else (
            f"{read[0].name}: mean of {len(read)} runs (seeds "
            f"{', '.join(map(str, seeds))}) with 95% confidence intervals"
        )
    )
    return Summary(whole, numbers, about + merge(notes), reports, seeds, invalid)


def prepare(master: str | None = None) -> None:
    """Start Spark in the background, during a simulation for example; `analyse` reports it if Spark does not start."""
    from threading import Thread

    def start() -> None:
        from roamcast.analysis.spark.session import begin

        begin(master)

    Thread(target=start, daemon=True).start()


def _may_write(path: Path) -> None:
    """Before the work begins. Raises AnalysisError."""
    from roamcast.util.atomic_write import check_destination

    try:
        check_destination(path)
    except OSError as error:
        raise AnalysisError(f"{path}: cannot be written: {error.strerror}") from None


def title(run: Run) -> str:
    """One line that identifies the run and its measurement settings."""
    from roamcast.analysis.report.setting import hosts, lasted

    return (
        f"{run.name}: {hosts(run)}, {lasted(run)}, seed {run.seed}; events published "
        f"{run.window[0]:g}-{run.window[1]:g} s, grace {run.grace:g} s, deadline {run.deadline:g} s"
    )


def _save(path: Path, run: Run, summary: Summary) -> None:
    from roamcast.analysis.stats.groups import captures, inputs
    from roamcast.util.atomic_write import write_atomic
    from roamcast.util.checksums import with_checksum

    numbers = {k: None if math.isnan(v) else v for k, v in summary.numbers[0].items()}
    content = with_checksum(
        {
            "rules": RULES,
            "scenario": run.name,
            "world": run.world,
            "seed": run.seed,
            "window": run.window,
            "grace": run.grace,
            "deadline": run.deadline,
            "ended": run.ended,
            "scenario_sha256": run.digest,
            "inputs_sha256": inputs(run),
            "captures": captures(run),
            "correct": summary.correct,
            "numbers": numbers,
            "invalid_because": summary.invalid,
            "notes": summary.notes,
            "infos": summary.infos,
        }
    )
    try:
        write_atomic(path, json.dumps(content, indent=1) + "\n")
    except OSError as error:
        raise AnalysisError(f"{path}: cannot be written: {error.strerror}") from None
