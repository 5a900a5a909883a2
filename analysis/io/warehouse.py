"""Parquet tables of analysed runs, partitioned by run.

    ROOT/TABLE/run_id=ID/part-N.parquet           the tables in schema.TABLES
    ROOT/records/KIND/run_id=ID/part-N.parquet
    ROOT/_commits/ID.json                         the commit marker
    ROOT/TABLE/merged-NAME-N.parquet              the rows of many runs, in place of their folders (compaction.py)
    ROOT/TABLE/all.parquet                        the same for the tables in schema.RUN_TABLES
    ROOT/_studies/NAME.json                       the runs of a study (membership.py)
    ROOT/_overview.json                           what a query needs to know about many runs (warehouse_overview.py)
    ROOT/_format                                  the version of this layout and of the tables
    ROOT/_unused/                                 the runs that a study no longer has (collection.py)
    ROOT/_staging-ID/                             the files of an analysis that has not finished (replacement.py)

Readers list only runs with a marker. File names are fixed, so a retried task overwrites its own output.
Other tools read no markers; see unfinished.py.
"""

import hashlib
import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cache, lru_cache
from typing import TYPE_CHECKING, Any, NamedTuple

import pyarrow as pa
import pyarrow.parquet as pq

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import analyser, earlier_results, locks, records, unfinished
from roamcast.analysis.io.comments import store_comments, table_comments
from roamcast.analysis.io.filesystem import AnyPath, PathLike, as_path, remove, remove_tree, write_atomic
from roamcast.analysis.io.run import REPORT_FILE, Run
from roamcast.analysis.io.schema import TABLES, arrow_schema
from roamcast.analysis.io.study_table import RUN_DIRECTORIES, STUDY_FILE, WAREHOUSE
from roamcast.migrations import table_rows
from roamcast.migrations import tables as migrations
from roamcast.node import schema as node_schema
from roamcast.node.schema import plugins
from roamcast.util.metric_plugins import METRIC_PLUGINS

if TYPE_CHECKING:
    import pandas as pd

BATCH_ROWS = 50_000
COMMITS = "_commits"
SWEEP = "sweep"  # the entry of a commit marker in which a sweep notes how it made the run
DRAFTED = "drafted"  # the entry that lists a run's files by table, while some may still be in its draft
STAGING_PREFIX = "_staging-"
FORMAT_FILE = "_format"
OVERVIEW_FILE = "_overview.json"
FRAMES = "frames"  # a table with a marker of its own (captures/store.py)
ALL_RUNS_FILE = "all.parquet"
# Each file repeats its partition's key, so that Spark can read files of several warehouses at once. Arrow infers this
# type from the folder names, and refuses a column of another.
RUN_ID = pa.field("run_id", pa.dictionary(pa.int32(), pa.string()))


class Slice(NamedTuple):
    """Consecutive rows of one run in a merged file."""

    path: AnyPath
    row_group: int
    offset: int  # within the row group
    length: int


class Warehouse:
    """The tables of any number of runs, in a local folder or an object store."""

    def __init__(self, root: PathLike) -> None:
        self.root = as_path(root).resolve()

    def run_ids(self) -> list[str]:
        """Return the sorted ids of the committed runs."""
        return sorted(path.stem for path in (self.root / COMMITS).glob("*.json"))

    def version(self) -> int:
        """Return the version of the warehouse's format. Raises NewerFormatError, AnalysisError or OSError."""
        path = self.root / FORMAT_FILE
        try:
            version = int(path.read_bytes())
        except FileNotFoundError:  # then its runs tell
            markers = filter(None, (tables.marker() for tables in self.partitions()))
            return min(map(migrations.version_of, markers), default=migrations.TABLES.version)
        except ValueError:
            raise AnalysisError(f"{path}: has no version number; remove this file") from None
        migrations.TABLES.refuse_newer(version, self.root)
        return version

    def begin_update(self, tables: Iterable[str] = ()) -> None:
        """Keep other tools from reading these tables (default: all) until `end_update`. Raises OSError."""
        (self.root / OVERVIEW_FILE).unlink(missing_ok=True)
        write_atomic(self.root / FORMAT_FILE, f"{migrations.TABLES.version}\n")
        unfinished.mark([table_folder(self.root, table) for table in set(tables or table_names([self.root]))])

    def end_update(self) -> None:
        """Declare that each table's folder has exactly the committed runs. Raises OSError."""
        unfinished.unmark(self._folders())
        unfinished.unmark([self.root / "records"])
        if not is_warehouse(self.root):
            (self.root / FORMAT_FILE).unlink(missing_ok=True)

    def keep_only(self, kept: RunTables) -> None:
        """Delete all other runs with their drafts, and all merged files. Raises OSError."""
        for tables in self.partitions():
            if tables.run_id != kept.run_id:
                tables.clear()
        for folder in self._folders():
            for path in unfinished.contents(folder):
                if path.name != f"run_id={kept.run_id}":
                    remove(path)
        for tables in self.with_staging():
            if tables.run_id != kept.run_id:
                remove_tree(tables.staging)

    def with_staging(self) -> list[RunTables]:
        """Return the tables of each run whose analysis is running or was interrupted."""
        folders = self.root.glob(f"{STAGING_PREFIX}*")
        return [self.partition(folder.name.removeprefix(STAGING_PREFIX)) for folder in folders]

    def _folders(self) -> list[AnyPath]:
        return [table_folder(self.root, table) for table in _stored_tables(self.root)]

    def partition(self, run_id: str) -> RunTables:
        """Return the tables of one run, which need not exist yet."""
        return RunTables(self.root, run_id)

    def partition_of(self, run: Run) -> RunTables:
        """Return the tables for a run directory. A study's run keeps its id wherever the study's tables are."""
        path = run.path.resolve()
        if path.parent == self.root.parent / RUN_DIRECTORIES and (self.root.parent / STUDY_FILE).is_file():
            return self.partition(path.name)
        if path.parent.name == RUN_DIRECTORIES and (path.parent.parent / STUDY_FILE).is_file():
            copies = [self.partition(marker.stem) for marker in (self.root / COMMITS).glob(f"{path.name}*.json")]
            for tables in copies:
                if (tables.marker() or {}).get("path") == str(path):
                    return tables
        return self.partition(run_id(run))

    def partitions(self) -> list[RunTables]:
        """Return the tables of each committed run."""
        return [self.partition(run_id) for run_id in self.run_ids()]

    def read(self, table: str, columns: Sequence[str] | None = None) -> pa.Table:
        """Return the committed rows of a table; see `read_table`."""
        if (path := self.root / table / ALL_RUNS_FILE).is_file():
            with path.open("rb") as file:
                parquet = pq.ParquetFile(file, pre_buffer=False)
                return parquet.read(["run_id", *_select(parquet.schema_arrow, columns)], use_threads=False)
        return read_table(self.partitions(), table, columns)


@dataclass(frozen=True)
class RunTables:
    """One run's partition of every table. A table is named by a key of schema.TABLES or by a record kind.

    The methods raise OSError. They also see uncommitted files, because each stage reads the previous stage's output.
    """

    root: AnyPath
    run_id: str
    is_draft: bool = False

    @property
    def staging(self) -> AnyPath:
        """A folder for the draft and for intermediate results, which `commit` deletes."""
        return self.root / f"{STAGING_PREFIX}{self.run_id}"

    @property
    def draft(self) -> RunTables:
        """The tables that an analysis writes before they replace these (replacement.py). They have no marker."""
        return replace(self, is_draft=True)

    @property
    def _tables_folder(self) -> AnyPath:
        return self.staging / "draft" if self.is_draft else self.root

    @property
    def _marker_path(self) -> AnyPath:
        return self._tables_folder / COMMITS / f"{self.run_id}.json"

    def folder(self, table: str) -> AnyPath:
        return table_folder(self._tables_folder, table) / f"run_id={self.run_id}"

    def stored_tables(self) -> list[str]:
        """Return the tables and kinds of records that have a folder, though perhaps only for other runs."""
        return _stored_tables(self._tables_folder)

    def file(self, table: str, part: int) -> AnyPath:
        return self.folder(table) / f"part-{part:05}.parquet"

    def files(self, table: str) -> list[AnyPath]:
        """Return the run's own files of a table, in order."""
        paths: list[AnyPath] = [*self.folder(table).glob("part-*.parquet")]
        return sorted(paths, key=str)

    def sources(self, table: str) -> Sequence[AnyPath | Slice]:
        """Return the places of a table's rows in order: the run's own files, or else slices of merged ones."""
        return self.locate(table)[0]

    def locate(self, table: str) -> tuple[Sequence[AnyPath | Slice], dict[str, Any]]:
        """Return the `sources` of a table, and the marker that led to them, which is empty without a commit."""
        files = self.files(table)  # first, because a compaction changes the marker before it deletes them
        marker = self.marker() or {}
        if DRAFTED in marker:
            places = {path.name: path for path in (*files, *self.draft.files(table))}
            return [places[name] for name in marker[DRAFTED].get(table, ()) if name in places], marker
        if not (merged := marker.get("merged")):
            return files, marker
        folder = table_folder(self.root, table)
        listed = merged["slices"].get(table) or migrations.implied_slices(marker, table)
        slices = [Slice(folder / name, *rows) for name, *rows in listed]
        is_present = slices and slices[0].path.is_file()  # users delete tables to save space
        return slices if is_present else [], marker

    def batches(self, table: str, columns: Sequence[str] | None = None) -> Iterator[pa.Table]:
        """Yield a table in parts of at most BATCH_ROWS rows, without `run_id`."""
        sources, marker = self.locate(table)
        for source in sources:
            if not migrations.is_earlier(marker):
                yield from read_batches(source, columns)
                continue
            for stored in read_batches(source):
                rows = conform(table_rows.upgrade(table, stored, marker), self.schema(table))
                yield rows.select(_select(rows.schema, columns))

    def schema(self, table: str) -> pa.Schema:
        """Return the table's columns without `run_id`, followed by any that only an earlier version stored."""
        schema = _current_schema(table)
        sources, marker = self.locate(table)
        if not sources or not migrations.is_earlier(marker):
            return schema
        first = sources[0]
        stored = stored_schema(first.path if isinstance(first, Slice) else first)
        upgraded = table_rows.upgrade(table, stored.empty_table(), marker).schema
        return pa.schema([*schema, *(field for field in upgraded if field.name not in schema.names)])

    def read(self, table: str, columns: Sequence[str] | None = None) -> pa.Table:
        """Return a table without `run_id`. An absent table is empty."""
        batches = list(self.batches(table, columns))
        return pa.concat_tables(batches) if batches else _empty_table(self.schema(table), columns)

    @contextmanager
    def writer(
        self, table: str, schema: pa.Schema, part: int = 0, comments: Mapping[str, str] | None = None
    ) -> Iterator[Callable[[pa.Table], None]]:
        """Replace one file of a table, and yield a function that appends rows.

        Only a table that schema.py does not describe needs the `comments` of its columns.
        """
        self.folder(table).mkdir(parents=True, exist_ok=True)
        with self.file(table, part).open("wb") as file, pq.ParquetWriter(file, schema.append(RUN_ID)) as writer:
            store_comments(writer, comments or table_comments(table, schema.names))
            yield lambda rows: writer.write_table(self.with_run_id(rows))

    def with_run_id(self, rows: pa.Table) -> pa.Table:
        """Return the rows as a file holds them."""
        return rows.append_column(RUN_ID, pa.repeat(pa.scalar(self.run_id, RUN_ID.type), len(rows)))

    def write(self, table: str, rows: pa.Table | pd.DataFrame, part: int = 0) -> None:
        """Replace one file of a table. A DataFrame is converted to the table's schema, with null for NaN."""
        if not isinstance(rows, pa.Table):
            schema = arrow_schema(table)
            columns = [pa.array(rows[field.name] if len(rows) else [], field.type) for field in schema]
            rows = pa.table(columns, schema=schema)
        with self.writer(table, rows.schema, part) as append:
            append(rows)

    def drop_records(self) -> None:
        """Delete the tables of records, and keep the derived ones."""
        for kind in (self._tables_folder / "records").glob("*"):
            remove_tree(self.folder(kind.name))

    def clear(self) -> None:
        """Hide the run from readers, and then delete its own files."""
        self._marker_path.unlink(missing_ok=True)
        self.drop_records()
        for folder in (self.staging, *map(self.folder, _top_level_tables())):
            remove_tree(folder)

    def commit(self, **metadata: Any) -> None:
        """Make the run visible to readers. `metadata` is stored in the marker as JSON."""
        self.write_marker(metadata)
        remove_tree(self.staging)

    def write_marker(self, metadata: Mapping[str, Any]) -> None:
        """Replace the commit marker in one step."""
        marker = {"schema_version": migrations.TABLES.version, **metadata}
        write_atomic(self._marker_path, json.dumps(marker, default=str))

    def marker(self) -> dict[str, Any] | None:
        """Return the content of the commit marker, or None if the run is not committed. Raises NewerFormatError."""
        try:
            marker = dict(json.loads(self._marker_path.read_bytes()))
        except FileNotFoundError, ValueError:
            return None
        migrations.TABLES.refuse_newer(migrations.version_of(marker), self.root)
        return marker

    def is_inside(self, run: Run) -> bool:
        """Return whether these are the tables in the run's own directory."""
        return self.root == run.tables.resolve()

    def owns(self, run: Run) -> bool:
        """Return whether the analysis writes into the run directory: the tables are the run's own, or its study's."""
        return self.is_inside(run) or run.path.resolve() == self.root.parent / RUN_DIRECTORIES / self.run_id

    def report_path(self, run: Run) -> AnyPath:
        """Return the place of the HTML report. An analysis into a separate warehouse leaves the run untouched."""
        return run.path / REPORT_FILE if self.owns(run) else self.root / "reports" / f"{self.run_id}.html"

    def is_current(self, run: Run) -> bool:
        """Return whether the tables are committed, and a new analysis of `run` would give the same."""
        marker = self.marker()
        return marker is not None and marker.get("inputs") == input_fingerprint(run) and bool(self.sources("outcomes"))

    def is_outdated(self, run: Run) -> bool:
        """Return whether the run or this release's analysis has changed since the commit, file times aside."""
        marker = self.marker() or {}
        return analyser.is_edited(marker) or not marker.get("inputs", "").startswith(_content_digest(run))


def table_folder(root: AnyPath, table: str) -> AnyPath:
    """Return the folder of a table in the warehouse `root`."""
    return root / (f"records/{table}" if is_record_kind(table) else table)


def is_record_kind(table: str) -> bool:
    """Return whether a table of this or an earlier version holds records."""
    return table != FRAMES and table not in _top_level_tables()


@cache
def _top_level_tables() -> tuple[str, ...]:
    return tuple(dict.fromkeys([*TABLES, *migrations.table_names()]))


def is_current_table(table: str) -> bool:
    """Return whether this version writes the table, or the kind of record."""
    return table in TABLES or table in records.schemas()


def _current_schema(table: str) -> pa.Schema:
    """Return the columns that this version writes, which are none for a retired table."""
    return arrow_schema(table) if is_current_table(table) else pa.schema([])


def table_names(roots: Iterable[AnyPath]) -> list[str]:
    """Return all tables and kinds of records, followed by those that only earlier versions stored in the warehouses."""
    stored = [table for root in roots for table in _stored_tables(root)]
    return list(dict.fromkeys([*TABLES, *records.schemas(), *sorted(stored)]))


def _stored_tables(root: AnyPath) -> list[str]:
    top_level = [path.name for path in root.glob("*") if path.name in _top_level_tables()]
    return top_level + [path.name for path in (root / "records").glob("*") if path.is_dir()]


def common_schema(partitions: Sequence[RunTables], table: str) -> pa.Schema:
    """Return the columns that any of the runs has in a table; see `RunTables.schema`."""
    return pa.unify_schemas([_current_schema(table), *(tables.schema(table) for tables in partitions)])


def is_warehouse(path: PathLike) -> bool:
    """Return whether runs have been committed to this folder."""
    return (as_path(path) / COMMITS).is_dir()


def run_id(run: Run) -> str:
    """Return the name of the run's folder with a hash of its content. Moving or uploading a run keeps its id."""
    name = re.sub(r"[^A-Za-z0-9._-]+", "_", run.path.resolve().name).lstrip("._")[:100] or "run"
    # The manifest of a finished run has a checksum of each file.
    files = run.manifest.get("files") or [path.stat().st_size for path in run.logs]
    return f"{name}-{json_digest([run.scenario, run.manifest.get('started'), files])[:8]}"


def run_tables(run: Run) -> RunTables:
    """Return the run's partition in its own `tables` folder, which is a warehouse with one run."""
    warehouse = Warehouse(run.tables)
    for tables in warehouse.partitions():  # the folder may have been renamed since its analysis
        if tables.is_current(run):
            return tables
    return warehouse.partition(run_id(run))


def find_tables(run: Run) -> RunTables:
    """Return the tables to read for a run directory: its own, or else those of its study."""
    own = run_tables(run)
    path = run.path.resolve()
    study = path.parent.parent
    if own.is_current(run) or path.parent.name != RUN_DIRECTORIES or not (study / STUDY_FILE).is_file():
        return own
    shared = Warehouse(study / WAREHOUSE).partition(path.name)
    return shared if shared.marker() else own


@contextmanager
def analysing(run: Run) -> Iterator[None]:
    """Guard a run's own warehouse during its analysis, as `compaction.updating` guards the others. Raises OSError."""
    own = Warehouse(run.tables)
    own.version()  # refuses newer tables
    with locks.exclusive(own.root):
        markers = filter(None, (tables.marker() for tables in own.partitions()))
        earlier_results.keep(run, own.version(), next(markers, None))
        locks.wait_for_workers(own.root)
        yield


def input_fingerprint(run: Run) -> str:
    """Return a digest of everything that an analysis depends on. Large files count by size and modification time.

    Take it before the analysis, so that a run that grows meanwhile counts as changed.
    """
    times = sorted((path.name, path.stat().st_mtime_ns) for path in _input_files(run))
    return f"{_content_digest(run)}-{json_digest(times)[:16]}{analyser.signature()}"


def _content_digest(run: Run) -> str:
    sizes = sorted((path.name, path.stat().st_size) for path in _input_files(run))
    metric_plugins = sorted(map(plugins.source_digest, plugins.discover(METRIC_PLUGINS)))
    version = migrations.TABLES.version
    return json_digest([version, _record_schema_digest(), metric_plugins, run.scenario, run.manifest, sizes])


def _input_files(run: Run) -> list[AnyPath]:
    captures = [*(run.path / "captures").glob("*"), *(run.path / "control").glob("*")]
    return [*run.logs, *run.path.glob("trace.*"), *captures]


def read_batches(source: AnyPath | Slice, columns: Sequence[str] | None = None) -> Iterator[pa.Table]:
    """Yield a file or a slice in parts, with those of the `columns` that it has, and without `run_id`."""
    if isinstance(source, Slice):
        if source.length:
            group = _read_row_group(source.path, source.row_group, None if columns is None else tuple(columns))
            yield group.slice(source.offset, source.length)
        return
    with source.open("rb") as file:
        parquet = pq.ParquetFile(file, pre_buffer=False)
        names = _select(parquet.schema_arrow, columns)
        for batch in parquet.iter_batches(BATCH_ROWS, columns=names, use_threads=False):
            yield pa.Table.from_batches([batch])


@lru_cache(maxsize=4)  # consecutive runs share a row group, and a merged file never changes
def _read_row_group(path: AnyPath, index: int, columns: tuple[str, ...] | None) -> pa.Table:
    with path.open("rb") as file:
        parquet = pq.ParquetFile(file, pre_buffer=False)
        return parquet.read_row_group(index, _select(parquet.schema_arrow, columns), use_threads=False)


def stored_schema(path: AnyPath) -> pa.Schema:
    """Return the columns of a file without `run_id`."""
    with path.open("rb") as file:
        stored = pq.read_schema(file)
    return pa.schema([field.remove_metadata() for field in stored if field.name != "run_id"])


def read_table(partitions: Sequence[RunTables], table: str, columns: Sequence[str] | None = None) -> pa.Table:
    """Return the rows of several runs, with `run_id` as the first column. For RUN_TABLES, use runs_table.py."""
    batches = [(tables.run_id, batch) for tables in partitions for batch in tables.batches(table, columns)]
    batches = batches or [("", _empty_table(common_schema(partitions, table), columns))]
    parts = [
        pa.table([pa.repeat(run_id, len(batch)), *batch.columns], names=["run_id", *batch.column_names])
        for run_id, batch in batches
    ]
    return pa.concat_tables(parts, promote_options="permissive")


def conform(rows: pa.Table, schema: pa.Schema) -> pa.Table:
    """Return the rows with exactly these columns. One that they lack is null."""
    columns = []
    for field in schema:
        is_present = field.name in rows.column_names
        columns.append(rows[field.name].cast(field.type) if is_present else pa.nulls(len(rows), field.type))
    return pa.table(columns, schema=schema)


def _empty_table(schema: pa.Schema, columns: Sequence[str] | None) -> pa.Table:
    return schema.empty_table().select(_select(schema, columns))


def _select(schema: pa.Schema, columns: Sequence[str] | None) -> list[str]:
    available = set(schema.names) - {"run_id"}
    if columns is None:
        columns = schema.names
    return [name for name in columns if name in available]


@cache
def _record_schema_digest() -> str:
    return json_digest(node_schema.read("records.toml"))


def json_digest(value: object) -> str:
    """Return the SHA-256 of a value as JSON, in hexadecimal."""
    return hashlib.sha256(json.dumps(value, default=str).encode()).hexdigest()
