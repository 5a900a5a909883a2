"""Merges the many small files of a local warehouse into a few for each table.

The runs that are merged together form a *generation*. It has one file for each table and schema, since the columns of
`runs` depend on the scenario. A compaction writes these files, then notes each run's slices in its commit marker, and
only then deletes the earlier files. Readers follow the markers, so an interruption at any point loses nothing.
"""

from __future__ import annotations

import os
import secrets
from collections import Counter
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import BinaryIO

import pyarrow as pa
import pyarrow.parquet as pq

from roamcast.analysis.io import records
from roamcast.analysis.io.comments import store_comments, table_comments
from roamcast.analysis.io.filesystem import remove_tree
from roamcast.analysis.io.schema import TABLES
from roamcast.analysis.io.warehouse import BATCH_ROWS, RunTables, Warehouse, table_folder

MAX_GENERATIONS = 4  # up to this number, extending a study rewrites none of its earlier runs
_Slice = tuple[str, int, int, int]  # a warehouse.Slice with the file's name for its path


def compact(warehouse: Warehouse) -> None:
    """Merge the files of all committed runs. No other process may write to the warehouse. Raises OSError."""
    folders = {table: Path(str(table_folder(warehouse.root, table))) for table in (*TABLES, *records.schemas())}
    folders = {table: folder for table, folder in folders.items() if folder.is_dir()}
    try:
        if runs := _runs_to_merge(warehouse):
            generation = secrets.token_hex(4)
            slices = {table: _merge_table(runs, table, folder, generation) for table, folder in folders.items()}
            for run in runs:
                own = {table: by_run[run] for table, by_run in slices.items() if run in by_run}
                merged = {"generation": generation, "runs": len(runs), "slices": own}
                run.commit(**(run.marker() or {}) | {"merged": merged})
    finally:
        _remove_unused(warehouse, list(folders.values()))


def _runs_to_merge(warehouse: Warehouse) -> list[RunTables]:
    """Return the runs with files of their own, and those whose generation also holds superseded rows."""
    markers = {run: marker for run in warehouse.partitions() if (marker := run.marker())}
    merged = {run: marker["merged"] for run, marker in markers.items() if "merged" in marker}
    sizes = Counter(entry["generation"] for entry in merged.values())
    intact = {run: entry["generation"] for run, entry in merged.items() if sizes[entry["generation"]] == entry["runs"]}
    pending = [run for run in markers if run not in intact]
    return list(markers) if pending and len(set(intact.values())) >= MAX_GENERATIONS else pending


def _merge_table(runs: Sequence[RunTables], table: str, folder: Path, generation: str) -> dict[RunTables, list[_Slice]]:
    """Write the runs' rows of one table into new files, and return the slices of each run that has the table."""
    slices: dict[RunTables, list[_Slice]] = {}
    files: dict[pa.Schema, _MergedFile] = {}
    with ExitStack() as stack:

        def append(run: RunTables, rows: pa.Table) -> _Slice:
            rows = run.with_run_id(rows)
            if rows.schema not in files:
                file = stack.enter_context((folder / f"merged-{generation}-{len(files)}.parquet").open("xb"))
                writer = stack.enter_context(pq.ParquetWriter(file, rows.schema))
                store_comments(writer, table_comments(table, rows.column_names))
                files[rows.schema] = _MergedFile(file, writer)
            return files[rows.schema].append(rows)

        for run in runs:
            if run.sources(table):  # an empty table keeps a file too, for other tools
                slices[run] = [append(run, rows) for rows in run.batches(table)] or [append(run, run.read(table))]
        for merged_file in files.values():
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
    """Delete the folders of merged runs, and the generations that no marker names."""
    merged = {run.run_id: entry for run in warehouse.partitions() if (entry := (run.marker() or {}).get("merged"))}
    generations = {entry["generation"] for entry in merged.values()}
    for folder in folders:
        for path in list(folder.iterdir()):
            if path.name.removeprefix("run_id=") in merged:
                remove_tree(path)
            elif path.match("merged-*-*.parquet") and path.name.split("-")[1] not in generations:
                path.unlink()
