"""Turn run directories into tables, figures and a report, using Spark.

`analyse` reads a run's records, from any world. It reports which expected events were delivered and when, why the
others were lost, whether the run was correct, and how much traffic it cost.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.quality.notes import merge

if TYPE_CHECKING:
    from roamcast.analysis.report.text import Summary

__all__ = ["AnalysisError", "analyse", "prepare"]
RULES = 10  # of counting, in summary.json: a comparison takes no numbers that were counted by others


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
    from roamcast.analysis.report.text import Summary
    from roamcast.analysis.spark.pipeline import analyse_runs
    from roamcast.analysis.spark.session import start_session

    say(f"Analysing {f'{len(paths)} runs ' if len(paths) > 1 else ''}(Spark) ...")
    numbers, notes, reports, invalid = [], [], [], []
    for status in analyse_runs(start_session(master=master), read, reports=True):
        if status.error:
            raise AnalysisError(status.error)
        numbers.append({key: math.nan if value is None else value for key, value in status.summary["numbers"].items()})
        notes.append((status.path.name, status.summary["notes"]))
        reports.append(status.report)
        invalid += status.summary["invalid_because"]
    seeds = [run.seed for run in read]
    whole = (
        status.summary["title"]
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
