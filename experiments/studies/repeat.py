"""The records of one run of a study: those that the sweep kept, or else those of a new simulation with its seed."""

import os
import tempfile
import tomllib
from collections.abc import Callable
from pathlib import Path

from roamcast import analysis
from roamcast.analysis.errors import AnalysisError, file_errors
from roamcast.analysis.io import catalog, warehouse
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.io.run import read
from roamcast.diagnostics import Diagnostic
from roamcast.emulation import rundir, runner
from roamcast.experiments.studies import backends, recipes, store
from roamcast.experiments.studies.study import plugin_digest
from roamcast.migrations.tables import is_earlier
from roamcast.topologies import Scenario

DIGEST_LENGTH = 6  # of the code, in the name of a repeated run's directory
type Notify = Callable[[str], None]


def with_records(run: RunSummary, notify: Notify) -> tuple[RunSummary, list[Diagnostic]]:
    """Return a run with its records, and a warning or note if other code had to make them.

    A repeated run is a run directory in `runs/`, which later calls reuse. Raises RoamcastError.
    """
    stem = f"{rundir.slug(run.name)}-{rundir.slug(run.run_id)}"
    if run.path is not None and run.path.is_dir():
        if is_earlier(run.marker):  # its tables lack what today's analysis finds, and its study must stay as it is
            [run] = analysis.analyse(run.path, Path("runs", f".{stem}-tables"), reports=False, notify=notify).runs
        return run, []
    if not run.study:
        raise AnalysisError(f"{run}: the run directory is gone; give its present place")
    if (world := run.marker["summary"]["world"]) != "sim":
        raise AnalysisError(
            f"{run}: has no records, and a run in the world {world} cannot be repeated exactly; "
            'repeat its sweep with `keep="captures"`'
        )
    scenario = recipes.scenario_of(run)
    tables = tomllib.loads(scenario.to_toml())
    code = {"code": backends.analysing_backend(tables).code, "plugins": plugin_digest(tables)}
    path = Path("runs", f"{stem}-{store.key(code)[:DIGEST_LENGTH]}")
    with file_errors(path):
        if not path.is_dir():
            notify(f"Simulating {run} again, into {path} ...")
            _simulate(scenario, path)
        repeated = _analyse(path)
    is_same_code = code.items() <= run.marker.get(warehouse.SWEEP, {}).items()
    return repeated, _compare(run, repeated, is_same_code)


def _simulate(scenario: Scenario, path: Path) -> None:
    """Record a run, whose directory appears only when it is complete."""
    path.parent.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".", dir=path.parent) as folder:
        unfinished = runner.run(scenario, Path(folder, path.name))
        manifest = read(unfinished).manifest
        if manifest["outcome"] == rundir.INTERRUPTED:
            raise KeyboardInterrupt
        if manifest["outcome"] != rundir.COMPLETE:
            raise AnalysisError(f"{path}: the run ended early: {manifest['outcome']}, {manifest['reason']}")
        if not path.is_dir():  # another command may have repeated the same run meanwhile
            os.rename(unfinished, path)


def _analyse(path: Path) -> RunSummary:
    """Return the results of a run directory. As in a sweep's worker, one process analyses it, without Spark."""
    from roamcast.analysis.pipeline.driver import analyse_run

    run = read(path)
    tables = warehouse.run_tables(run)
    if not tables.is_current(run):
        with warehouse.analysing(run):
            analyse_run(run, tables)
    [summary] = analysis.load(path).runs
    return summary


def _compare(stored: RunSummary, repeated: RunSummary, is_same_code: bool) -> list[Diagnostic]:
    has_same_results = repeated.has_results_of(stored) and _has_same_times(stored, repeated)
    if has_same_results and is_same_code:
        return []
    if has_same_results:
        message = "the code has changed since the sweep, but the run has the same metrics and disruptions"
        return [Diagnostic("other-code", stored.run_id, message)]
    cause = "the same code gave other results" if is_same_code else "the code has changed since the sweep"
    message = f"{cause}, so this run differs from the study's, and an id may name another row than in its tables"
    hint = f"use the code of the sweep ({stored.version}), or repeat the sweep"
    return [Diagnostic("mixed-runs", stored.run_id, message, hint)]


def _has_same_times(stored: RunSummary, repeated: RunSummary) -> bool:
    if stored.tables is None:
        return False
    columns = ["id", "broke", "noticed", "joined", "reconciled", "cleaned"]
    [before], [after] = (catalog.partitions([run], "disruptions") for run in (stored, repeated))
    return bool(before.read("disruptions", columns).equals(after.read("disruptions", columns)))
