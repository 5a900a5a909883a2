"""Give each table of a warehouse one layout and one schema, so that other tools can read its folder.

A local warehouse's many small files are merged into a few for each table. The runs that are merged together form a
*generation*, which has one file for each table. A compaction writes these files, then notes each run's slices in its
commit marker, and only then deletes the earlier files. Roamcast's readers follow the markers, so an interruption at any
point loses nothing. In an object store, the runs keep their folders.

The columns of RUN_TABLES depend on all runs, so each of these tables is one file, which every compaction derives anew.
"""

import io
import os
import secrets
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

import pyarrow as pa
import pyarrow.parquet as pq

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import catalog, locks, records, replacement, runs_table, unfinished
from roamcast.analysis.io.comments import store_comments, table_comments
from roamcast.analysis.io.filesystem import remove, remove_tree, write_atomic
from roamcast.analysis.io.schema import RUN_TABLES, TABLES, arrow_schema
from roamcast.analysis.io.warehouse import (
    ALL_RUNS_FILE,
    BATCH_ROWS,
    RUN_ID,
    RunTables,
    Warehouse,
    common_schema,
    conform,
    is_warehouse,
    json_digest,
    table_folder,
    table_names,
)
from roamcast.migrations import tables as migrations
from roamcast.util.stages import stage

MAX_GENERATIONS = 4  # up to this number, extending a study rewrites none of its earlier runs
type _Slice = tuple[str, int, int, int]  # a warehouse.Slice with the file's name for its path


@contextmanager
def updating(warehouse: Warehouse) -> Iterator[None]:
    """Let the caller change a warehouse, and compact it afterwards, also after an error or Ctrl-C.

    This waits for any other command that changes the warehouse. Other tools cannot read it until a compaction succeeds.
    Raises OSError, NewerFormatError, or AnalysisError for a warehouse of an earlier format.
    """
    current = migrations.TABLES.version
    if (version := warehouse.version()) < current:
        raise AnalysisError(
            f"{warehouse.root}: has version {version} of the format of tables, and this Roamcast writes version "
            f"{current}, so it is left as it is; give a new warehouse, and add this one to the paths to copy it"
        )

    def finish() -> None:
        locks.wait_for_workers(warehouse.root)
        replacement.clean_up(warehouse)
        if is_warehouse(warehouse.root):
            with stage("merge the runs' files"):
                compact(warehouse)
        warehouse.end_update()

    with locks.exclusive(warehouse.root):
        try:
            locks.wait_for_workers(warehouse.root)
            warehouse.begin_update()
            replacement.clean_up(warehouse)
            yield
            finish()
        except BaseException:
            with suppress(OSError):  # the first error says more
                finish()
            raise


def compact(warehouse: Warehouse) -> None:
    """Leave exactly the committed runs in each table's folder. No other process may write meanwhile. Raises OSError."""
    if isinstance(warehouse.root, Path):
        _merge(warehouse)
    _write_run_tables(warehouse)


def _write_run_tables(warehouse: Warehouse) -> None:
    runs = catalog.read_warehouse(warehouse.root)
    for table in RUN_TABLES:
        rows = runs_table.build(table, runs)
        buffer = io.BytesIO()
        with pq.ParquetWriter(buffer, rows.schema) as writer:
            store_comments(writer, table_comments(table, rows.column_names))
            writer.write_table(rows)
        folder = table_folder(warehouse.root, table)
        path = folder / ALL_RUNS_FILE
        if not path.is_file() or path.read_bytes() != buffer.getvalue():
            write_atomic(path, buffer.getvalue())
        for other in unfinished.contents(folder):
            if other.name.startswith(("run_id=", "merged-")):
                remove(other)


def _merge(warehouse: Warehouse) -> None:
    folders = {table: Path(str(table_folder(warehouse.root, table))) for table in table_names([warehouse.root])}
    # A table that no run has still gets a file, so that other tools find it empty instead of missing.
    tables = [table for table, folder in folders.items() if table in TABLES or unfinished.contents(folder)]
    tables = [table for table in tables if table not in RUN_TABLES]
    # Runs that were copied from an earlier format keep all their columns, and every file needs the same ones.
    earlier = [run for run in warehouse.partitions() if migrations.is_earlier(run.marker() or {})]
    schemas = {table: common_schema(earlier, table) for table in tables}
    try:
        digest = _digest(schemas)
        if runs := _runs_to_merge(warehouse, digest):
            generation = secrets.token_hex(4)
            slices = {}
            for table, schema in schemas.items():
                path = folders[table] / f"merged-{generation}-0.parquet"
                slices[table] = _merge_table(runs, table, schema, path) if schema else {}
            for run in runs:
                own = {table: by_run[run] for table, by_run in slices.items() if run in by_run}
                merged = {"generation": generation, "runs": len(runs), "schema": digest, "slices": own}
                run.commit(**(run.marker() or {}) | {"merged": merged})
    finally:
        _remove_unused(warehouse, [folders[table] for table in tables])


def _digest(schemas: Mapping[str, pa.Schema]) -> str:
    """Return a text that changes with the columns of any table, but not when a kind of record gets its first rows."""
    current = {table: arrow_schema(table) for table in (*TABLES, *records.schemas())}
    columns = sorted((table, str(list(schema))) for table, schema in (current | dict(schemas)).items())
    return json_digest(columns)[:16]


def _runs_to_merge(warehouse: Warehouse, schema_digest: str) -> list[RunTables]:
    """Return the runs with files of their own, and those whose generation has superseded rows or other columns."""
    markers = {run: marker for run in warehouse.partitions() if (marker := run.marker())}
    merged = {run: marker["merged"] for run, marker in markers.items() if "merged" in marker}
    sizes = Counter(entry["generation"] for entry in merged.values())
    intact = {}
    for run, entry in merged.items():
        if sizes[entry["generation"]] == entry["runs"] and entry.get("schema") == schema_digest:
            intact[run] = entry["generation"]
    pending = [run for run in markers if run not in intact]
    return list(markers) if pending and len(set(intact.values())) >= MAX_GENERATIONS else pending


def _merge_table(runs: Sequence[RunTables], table: str, schema: pa.Schema, path: Path) -> dict[RunTables, list[_Slice]]:
    """Write the runs' rows of one table into a new file, and return the slices of each run that has the table."""
    slices: dict[RunTables, list[_Slice]] = {}
    path.parent.mkdir(exist_ok=True)
    with path.open("xb") as file, pq.ParquetWriter(file, schema.append(RUN_ID)) as writer:
        store_comments(writer, table_comments(table, writer.schema.names))
        merged_file = _MergedFile(file, writer)
        for run in runs:
            if run.sources(table):
                batches = (run.with_run_id(conform(rows, schema)) for rows in run.batches(table))
                slices[run] = [merged_file.append(rows) for rows in batches]
                slices[run] = slices[run] or [(path.name, 0, 0, 0)]  # tells an empty table from a deleted one
        merged_file.finish()
    return slices


class _MergedFile:
    """Collects the rows of consecutive runs into row groups of at least BATCH_ROWS rows."""

    def __init__(self, file: BinaryIO, writer: pq.ParquetWriter) -> None:
        self._file = file
        self._writer = writer
        self._pending: list[pa.Table] = []
        self._pending_rows = 0
        self._row_group = 0

    def append(self, rows: pa.Table) -> _Slice:
        if self._pending_rows >= BATCH_ROWS:
            self._write_row_group()
        place = (Path(self._file.name).name, self._row_group, self._pending_rows, len(rows))
        self._pending.append(rows)
        self._pending_rows += len(rows)
        return place

    def finish(self) -> None:
        """Complete the file on disk, since the originals of its rows will be deleted."""
        if self._pending:
            self._write_row_group()
        self._writer.close()
        self._file.flush()
        os.fsync(self._file.fileno())

    def _write_row_group(self) -> None:
        self._writer.write_table(pa.concat_tables(self._pending).combine_chunks())
        self._pending = []
        self._pending_rows = 0
        self._row_group += 1


def _remove_unused(warehouse: Warehouse, folders: Sequence[Path]) -> None:
    """Delete the folders of merged runs and of unfinished analyses, and the generations that no marker names."""
    merged = {run.run_id: (run.marker() or {}).get("merged") for run in warehouse.partitions()}
    generations = {entry["generation"] for entry in merged.values() if entry}
    unmerged = {f"run_id={run_id}" for run_id, entry in merged.items() if not entry}
    for folder in folders:
        for path in unfinished.contents(folder):
            if path.name.startswith("run_id=") and path.name not in unmerged:
                remove_tree(path)
            elif path.name.startswith("merged-") and path.name.split("-")[1] not in generations:
                path.unlink()
