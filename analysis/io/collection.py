"""Copy analysed runs between warehouses, and keep a warehouse's runs in step with its studies.

A run that its study no longer has is *set aside*: it moves to the warehouse `_unused` inside the first, where readers
do not see it. It returns without a new simulation when the study has it again. All functions raise OSError, and leave
the tables' folders to `compaction.updating`.
"""

import hashlib
import json
import shutil
from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from roamcast.analysis.io import catalog, membership
from roamcast.analysis.io.catalog import RunSummary
from roamcast.analysis.io.earlier_runs import lacking_tables
from roamcast.analysis.io.filesystem import remove_tree
from roamcast.analysis.io.membership import Member, Membership
from roamcast.analysis.io.schema import RUN_TABLES
from roamcast.analysis.io.warehouse import RunTables, Warehouse, conform, table_folder, table_names
from roamcast.migrations.tables import version_of

UNUSED = "_unused"


def collect(warehouse: Warehouse, runs: Sequence[RunSummary]) -> set[tuple[str, str]]:
    """Copy runs with their studies into a warehouse, and return the `place` of each run there.

    A study replaces its own earlier state. A run that the warehouse already has is stored once, unless another study
    has other results for it, as after a change of the code. Raises AnalysisError if a run has no tables.
    """
    catalog.partitions([run for run in runs if "outcomes" not in lacking_tables(run.marker)], "outcomes")
    by_study = defaultdict(list)
    for run in runs:
        by_study[run.study, run.study_folder].append(run)
    places = set()
    for (study, folder), members in by_study.items():
        if study:
            places |= _collect_study(warehouse, study, folder, members)
        else:
            listed = _listed_runs(membership.read_all(warehouse))
            places |= {("", _store(warehouse, run, listed)) for run in members}
    return places


def _collect_study(warehouse: Warehouse, study: str, folder: str, runs: Sequence[RunSummary]) -> set[tuple[str, str]]:
    studies = membership.read_all(warehouse)
    if folder == str(warehouse.root.parent) and any(not other.folder for other in studies):
        return {(other.study, run.run_id) for other in studies if not other.folder for run in runs}
    earlier = _earlier_state(studies, study, folder, runs)
    name = earlier.study if earlier else _free_name(studies, study, folder)
    copied = {member.origin: member.run_id for member in earlier.members} if earlier else {}
    of_others = _listed_runs([other for other in studies if other is not earlier])
    members = []
    for run in runs:
        run_id = copied.get(_origin(run))
        if run_id is None or warehouse.partition(run_id).marker() is None:
            run_id = _store(warehouse, run, of_others)
        members.append(Member(run_id, run.name, run.setting, run.study_values, _origin(run)))
    set_members(warehouse, Membership(name, folder, members))
    return {(name, member.run_id) for member in members}


def _earlier_state(
    studies: Sequence[Membership], study: str, folder: str, runs: Sequence[RunSummary]
) -> Membership | None:
    """Return what an earlier collection stored of the same study, whose folder may have moved since."""
    for other in studies:
        if other.folder == folder and other.study in _names(study, folder):
            return other
    for other in studies:
        has_moved = other.folder and "://" not in other.folder and not Path(other.folder).exists()
        has_same_run = not {member.origin for member in other.members}.isdisjoint(map(_origin, runs))
        if other.study == study and has_moved and has_same_run:
            return other
    return None


def _free_name(studies: Sequence[Membership], study: str, folder: str) -> str:
    taken = {other.study for other in studies}
    return next((name for name in _names(study, folder) if name not in taken), f"{folder}: {study}")


def _names(study: str, folder: str) -> list[str]:
    """Return the names that a study can have in a warehouse, the shortest first."""
    return [study, Path(folder).name, f"{folder}: {study}"]


def _origin(run: RunSummary) -> str:
    """Return a text that changes when the run is made or analysed again."""
    return f"{run.run_id} {run.marker.get('inputs')}"


def _store(warehouse: Warehouse, run: RunSummary, protected: Collection[str]) -> str:
    """Copy a run unless the warehouse has all of it, and return its id there. `protected` runs keep their results."""
    run = replace(run, metrics=catalog.stored_metrics(run.marker))  # with the metrics' own keys
    target = warehouse.partition(run.run_id)
    stored = catalog.read_run(target)
    if stored and not stored.has_results_of(run) and run.run_id in protected:
        digest = hashlib.sha256(json.dumps(run.metrics).encode()).hexdigest()
        target = warehouse.partition(f"{run.run_id}-{digest[:8]}")
        stored = catalog.read_run(target)
    if stored and version_of(stored.marker) > version_of(run.marker):  # a later analysis of the same records
        return target.run_id
    if stored and stored.has_results_of(run):
        adds_metrics = not run.metrics.keys() <= stored.metrics.keys()
        adds_records = run.path is not None and stored.path is None
        if not adds_metrics and not adds_records:
            return target.run_id
    if run.tables is None:  # its format had no tables
        target.commit(**run.marker)
    else:
        _copy(run.tables, target, path=str(run.path.resolve()) if run.path else None, study="")
    return target.run_id


def set_members(warehouse: Warehouse, study: Membership) -> None:
    """Record the runs of a study, and set aside its earlier runs unless another study has them."""
    studies = membership.read_all(warehouse)
    earlier = _listed_runs([other for other in studies if other.study == study.study])
    wanted = study.run_ids | _listed_runs([other for other in studies if other.study != study.study])
    for run_id in set(warehouse.run_ids()) - wanted:
        tables = warehouse.partition(run_id)
        # A sweep that was interrupted has made runs without listing them.
        if run_id in earlier or (tables.marker() or {}).get("study") == study.study:
            _move(tables, _unused(warehouse).partition(run_id))
    membership.write(warehouse, study)


def restore(warehouse: Warehouse, run_id: str) -> None:
    """Bring back a run if it was set aside."""
    unused = _unused(warehouse).partition(run_id)
    if unused.marker() is not None and warehouse.partition(run_id).marker() is None:
        _move(unused, warehouse.partition(run_id))


def stored_markers(warehouse: Warehouse) -> dict[str, dict[str, Any]]:
    """Return the commit markers by run id, including those of the runs that are set aside."""
    partitions = [*_unused(warehouse).partitions(), *warehouse.partitions()]
    return {tables.run_id: marker for tables in partitions if (marker := tables.marker())}


def _unused(warehouse: Warehouse) -> Warehouse:
    return Warehouse(warehouse.root / UNUSED)


def _listed_runs(studies: Sequence[Membership]) -> set[str]:
    return {run_id for study in studies for run_id in study.run_ids}


def adopt(source: RunTables, target: RunTables, **changes: object) -> None:
    """Replace `target` with a run's own files on the same disk, and delete their warehouse. See `_copy`."""
    marker = (source.marker() or {}) | changes
    target.clear()
    for table in table_names([source.root]):
        folder = Path(str(source.folder(table)))
        if table not in RUN_TABLES and folder.is_dir():
            target.folder(table).parent.mkdir(parents=True, exist_ok=True)
            shutil.move(folder, str(target.folder(table)))
    target.commit(**marker)
    remove_tree(source.root)


def _move(source: RunTables, target: RunTables) -> None:
    _copy(source, target)
    source.clear()


def _copy(source: RunTables, target: RunTables, **changes: object) -> None:
    """Replace `target` with the tables and the marker of `source`. `changes` apply to the marker."""
    marker = (source.marker() or {}) | changes
    marker.pop("merged", None)
    target.clear()
    for table in table_names([source.root]):
        if table in RUN_TABLES or not table_folder(source.root, table).is_dir() or not source.sources(table):
            continue
        schema = source.schema(table)
        with target.writer(table, schema) as append:
            for rows in source.batches(table):
                append(conform(rows, schema))
    target.commit(**marker)
