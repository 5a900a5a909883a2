"""The finished runs of a study. A run is finished when its commit marker is in the study's warehouse."""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import catalog, collection, filesystem, membership, study_table
from roamcast.analysis.io.run import SUMMARY_FILE
from roamcast.analysis.io.schema import RUN_TABLES
from roamcast.analysis.io.warehouse import COMMITS, SWEEP, Warehouse, is_warehouse
from roamcast.migrations import tables as migrations
from roamcast.node import __version__


class RunResult(NamedTuple):
    """What a sweep knows of a run that has ended."""

    numbers: Mapping[str, float] = {}  # NaN where the run has no value
    notes: Sequence[str] = ()  # warnings
    failed: str = ""  # the reason
    version: str | None = None  # of Roamcast
    commit: str | None = None
    code: str = ""  # this and the next: digests of the source that made the run
    plugins: str = ""

    @classmethod
    def of_marker(cls, marker: Mapping[str, Any]) -> RunResult:
        made = marker.get(SWEEP, {})
        return cls(
            numbers=catalog.stored_metrics(marker),
            notes=made.get("notes", ()),
            version=marker["version"],
            commit=marker["commit"],
            code=made.get("code", ""),
            plugins=made.get("plugins", ""),
        )


class StoredRuns:
    """Finds and stores the runs in a study's folder. `keep` is as for `sweep`. The methods raise OSError."""

    def __init__(self, out: Path, warehouse: Warehouse, keep: str) -> None:
        self._out = out
        self._warehouse = warehouse
        self._keep = keep

    def run_ids(self, study: str) -> set[str]:
        """Return the ids of the runs that sweeps of the study have made."""
        listed = {run_id for one in membership.read_all(self._warehouse) if not one.folder for run_id in one.run_ids}
        stored = collection.stored_markers(self._warehouse)
        return {run_id for run_id, marker in stored.items() if run_id in listed or marker.get("study") == study}

    def find(self, run_id: str) -> RunResult | None:
        """Return a finished run, also if it had been set aside."""
        collection.restore(self._warehouse, run_id)
        marker = self._warehouse.partition(run_id).marker()
        return None if marker is None else RunResult.of_marker(marker)

    def has_files(self, run_id: str, with_journals: bool) -> bool:
        """Return whether a finished run has the records, captures and journals that the sweep is to keep."""
        if self._keep == "tables":
            return True
        marker = self._warehouse.partition(run_id).marker() or {}
        directory = self._directory(run_id)
        wanted = ["nodes" if self._keep == "records" else "captures"]
        if with_journals:
            wanted.append("journals")
        is_kept = Path(marker.get("path") or "").name == run_id
        is_whole = (directory / SUMMARY_FILE).is_file()  # a sweep may have been killed while it repeated the run
        return is_kept and is_whole and all(any((directory / name).glob("*")) for name in wanted)

    def store(self, run_id: str, files: Mapping[str, bytes], **made: object) -> RunResult:
        """Commit the tables that a worker has returned as `files`, or left in the run directory.

        `made` goes into the marker. Raises AnalysisError if the worker has left the tables on another disk.
        """
        tables = self._warehouse.partition(run_id)
        if self._keep == "tables":
            tables.clear()
            for name, content in files.items():
                if Path(name).parts[0] not in (COMMITS, *RUN_TABLES):
                    filesystem.write_atomic(self._warehouse.root / name, content)
            tables.commit(**json.loads(files[f"{COMMITS}/{run_id}.json"]) | {SWEEP: made})
        else:
            own = Warehouse(self._directory(run_id) / study_table.WAREHOUSE).partition(run_id)
            if own.marker() is None:
                raise AnalysisError(f"{self._out}: to keep {self._keep}, share this folder with the workers")
            collection.adopt(own, tables, **{SWEEP: made})
        return RunResult.of_marker(tables.marker() or {})

    def _directory(self, run_id: str) -> Path:
        return self._out / study_table.RUN_DIRECTORIES / run_id


def refuse_other_release(out: Path) -> None:
    """Raise AnalysisError if another release of Roamcast made the study, because a sweep would replace all its runs.

    Raises NewerFormatError for a newer format, and OSError.
    """
    warehouse = Warehouse(out / study_table.WAREHOUSE)
    table_version = study_table.version(out)
    version = warehouse.version() if is_warehouse(warehouse.root) else table_version
    markers = collection.stored_markers(warehouse).values()
    releases = {marker["version"] for marker in markers if SWEEP in marker} - {__version__}
    current = migrations.TABLES.version
    if version < current:
        found = f"has version {version} of the format of studies, and this Roamcast writes version {current}"
    elif releases:
        found = f"was made by Roamcast {min(releases)}, and this is {__version__}"
    else:
        return
    raise AnalysisError(
        f"{out}: {found}, so its results are left as they are; sweep with another `out=`, and then give both folders "
        f"to `roamcast compare`, `plot` or `sql`"
    )
