"""What a query needs to know about all runs of a warehouse, in one file whose size does not depend on their number.

A command writes the *overview* after its compaction, and `Warehouse.begin_update` deletes it. So while it exists, each
table's folder has exactly the rows of the committed runs, and Spark can read the folder without the commit markers.
"""

import json
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from roamcast.analysis.errors import AnalysisError, file_errors
from roamcast.analysis.io import catalog, locks, membership, study_table, unfinished
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.io.filesystem import AnyPath, write_atomic
from roamcast.analysis.io.warehouse import OVERVIEW_FILE, Warehouse, json_digest
from roamcast.diagnostics import Diagnostic
from roamcast.migrations import tables as migrations

MIN_RUNS = 200  # Fewer runs get no overview, since their markers take less than a second to read.


class Overview(NamedTuple):
    """The content of the file."""

    version: int  # of the tables
    digest: str  # changes with the runs, their names and their analyses
    run_count: int
    inputs: str  # from one run's marker; it ends as those of all others do (analyser.py)
    span: Sequence[float]  # s; the earliest start and the latest end of a measurement window
    warnings: Sequence[dict[str, str]]  # condensed
    failed: Sequence[str] | None  # as from `catalog.read_study`; None unless these are exactly the runs of a study
    origin: str | None  # the warehouse's path at that time, if any run has kept its directory
    without_records: str | None  # the id of such a run


class StoredRuns:
    """The runs of a warehouse with an overview. Their summaries are read only when somebody iterates over them."""

    def __init__(self, path: AnyPath, warehouse: Warehouse, overview: Overview) -> None:
        self.warehouse = warehouse
        self.overview = overview
        self._path = path  # of the study or the warehouse

    def __iter__(self) -> Iterator[RunSummary]:
        """Raises AnalysisError."""
        return iter(self._summaries)

    def is_unchanged(self) -> bool:
        """Return whether the tables' folders still have exactly these runs."""
        return _read(self.warehouse) == self.overview

    @cached_property
    def _summaries(self) -> list[RunSummary]:
        with file_errors(self._path):
            is_study = catalog.is_study(self._path)
            runs = catalog.read_study(self._path)[0] if is_study else catalog.read_warehouse(self._path)
        if _digest(runs) != self.overview.digest:
            remedy = "load it again. To compare it with its present state later, copy the folder"
            raise AnalysisError(f"{self._path}: has changed since it was loaded; {remedy}")
        return catalog.combine([runs])


def open_runs(path: AnyPath) -> StoredRuns | None:
    """Return the runs of a study or a warehouse, or None if it has no overview that fits. Raises OSError."""
    is_study = catalog.is_study(path)
    warehouse = Warehouse(path / study_table.WAREHOUSE if is_study else path)
    overview = _read(warehouse)
    if overview is None or overview.version != migrations.TABLES.version:
        return None
    has_moved = overview.origin not in (None, str(warehouse.root))  # The column `path` is then out of date.
    if is_study and (overview.failed is None or has_moved):
        return None
    return StoredRuns(path, warehouse, overview)


def write(warehouse: Warehouse, condense: Callable[[Sequence[RunSummary]], list[Diagnostic]]) -> None:
    """Write the overview, if the warehouse has many runs, and the same code has analysed them all.

    `condense` returns the warnings about runs. Raises OSError or AnalysisError.
    """
    if len(warehouse.run_ids()) < MIN_RUNS:
        return
    with locks.exclusive(warehouse.root):
        if (warehouse.root / "runs" / unfinished.FILE).is_file():  # another command came in between, and was killed
            return
        runs, failed = _read_runs(warehouse)
        analysers = {run.marker.get("inputs", "").partition("@")[2] for run in runs}
        if len(analysers) > 1 or any(migrations.is_earlier(run.marker) for run in runs):
            return
        edges = [edge for run in runs for edge in run.keys["run.window"]]
        overview = Overview(
            version=migrations.TABLES.version,
            digest=_digest(runs),
            run_count=len({run.run_id for run in runs}),
            inputs=runs[0].marker.get("inputs", ""),
            span=[min(edges), max(edges)],
            warnings=[warning.to_dict() for warning in condense(catalog.distinct(runs))],
            failed=failed,
            origin=str(warehouse.root) if any(run.path for run in runs) else None,
            without_records=next((run.run_id for run in runs if run.path is None), None),
        )
        write_atomic(warehouse.root / OVERVIEW_FILE, json.dumps(overview._asdict()))


def _read_runs(warehouse: Warehouse) -> tuple[list[RunSummary], list[str] | None]:
    """Return the runs, and the failures of the study that holds the warehouse if it has all these runs and no other."""
    folder = warehouse.root.parent
    is_of_study = warehouse.root.name == study_table.WAREHOUSE and (folder / study_table.NAME).is_file()
    if is_of_study and len(membership.read_all(warehouse)) == 1 and not study_table.read(folder).missing:
        runs, failed = catalog.read_study(folder)
        if sorted({run.run_id for run in runs}) == warehouse.run_ids():
            return catalog.combine([runs]), failed
    return catalog.read_warehouse(warehouse.root), None


def _read(warehouse: Warehouse) -> Overview | None:
    try:
        content: dict[str, Any] = json.loads((warehouse.root / OVERVIEW_FILE).read_bytes())
        return Overview(**content)
    except FileNotFoundError, NotADirectoryError, TypeError, ValueError:  # the markers have it all
        return None


def _digest(runs: Sequence[RunSummary]) -> str:
    return json_digest(sorted({(run.run_id, run.setting, run.marker.get("inputs", "")) for run in runs}))
