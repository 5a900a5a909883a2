"""Read warehouse tables as DataFrames, from a shared disk or an object store."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import reduce

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql.functions import col
from pyspark.sql.pandas.types import from_arrow_schema

from roamcast.analysis.io.filesystem import AnyPath, RemotePath, to_spark
from roamcast.analysis.io.schema import RUN_TABLES, arrow_schema
from roamcast.analysis.io.warehouse import (
    ALL_RUNS_FILE,
    RunTables,
    Slice,
    Warehouse,
    conform,
    read_batches,
    stored_schema,
    table_folder,
)
from roamcast.analysis.spark.session import parallelism, prepare_for_input
from roamcast.analysis.spark.tasks import map_indices
from roamcast.migrations.tables import is_earlier

_RUN_ID = pa.field("run_id", pa.string())


def from_arrow(spark: SparkSession, table: pa.Table) -> DataFrame:
    """Return a small table as a DataFrame."""
    if len(table):  # Spark Connect ignores an empty table's schema
        return spark.createDataFrame(table)
    frame = spark.createDataFrame([], from_arrow_schema(table.schema))
    return frame.limit(0)  # tells the optimizer that there is nothing to scan


def read_parquet(spark: SparkSession, partitions: Iterable[RunTables], table: str, columns: pa.Schema) -> DataFrame:
    """Return `run_id` and the `columns` of a table. The partitions may belong to different warehouses.

    Java reads the files that it can. Only Python reaches S3, and can bring an earlier version's rows up to date.
    """
    schema = columns.insert(0, _RUN_ID)
    local = []
    others: list[tuple[RunTables, AnyPath | Slice | None]] = []  # None stands for the whole table
    for tables in partitions:
        sources, marker = tables.locate(table)
        if is_earlier(marker):
            others.append((tables, None))
        elif isinstance(tables.root, RemotePath):
            others += [(tables, source) for source in sources]
        else:
            local += [(tables.run_id, source) for source in sources]

    def read(index: int) -> Iterator[pa.Table]:
        tables, source = others[index]
        stored = tables.batches(table) if source is None else read_batches(source, columns.names)
        for rows in stored:
            yield conform(tables.with_run_id(rows), schema)

    frame = _read_local(spark, local, schema) if local else from_arrow(spark, schema.empty_table())
    if not others:
        return frame
    return frame.union(map_indices(spark, len(others), parallelism(spark), read, schema))


def read_folder(spark: SparkSession, warehouse: Warehouse, table: str) -> DataFrame:
    """Return all rows in the folder of a table, with `run_id`. No update of the warehouse may be unfinished."""
    folder = table_folder(warehouse.root, table)
    columns = stored_schema(folder / ALL_RUNS_FILE) if table in RUN_TABLES else arrow_schema(table)
    schema = columns.insert(0, _RUN_ID)
    if not folder.is_dir():
        return from_arrow(spark, schema.empty_table())
    if not isinstance(folder, RemotePath):  # A compaction has left only a few files.
        return _scan(spark, schema, sorted(folder.glob("*.parquet")))
    tasks = parallelism(spark)

    def read(task: int) -> Iterator[pa.Table]:
        """Yield every `tasks`th folder of a run, and row group of a merged file."""
        for run_folder in sorted(folder.glob("run_id=*"))[task::tasks]:
            for path in sorted(run_folder.glob("*.parquet")):
                yield from _read_row_groups(path, schema, slice(None))
        for path in sorted(folder.glob("*.parquet")):
            yield from _read_row_groups(path, schema, slice(task, None, tasks))

    return map_indices(spark, tasks, tasks, read, schema)


def _read_row_groups(path: AnyPath, schema: pa.Schema, selection: slice) -> Iterator[pa.Table]:
    with path.open("rb") as file:
        parquet = pq.ParquetFile(file, pre_buffer=False)
        for index in range(parquet.num_row_groups)[selection]:
            yield conform(parquet.read_row_group(index, use_threads=False), schema)


def _scan(spark: SparkSession, schema: pa.Schema, files: Sequence[AnyPath]) -> DataFrame:
    """Return the rows of local files, through Spark's own reader."""
    if not files:
        return from_arrow(spark, schema.empty_table())
    prepare_for_input(spark, sum(path.stat().st_size for path in files))
    # The files hold run_id themselves. This option turns off partition discovery, which needs a single root.
    reader = spark.read.schema(from_arrow_schema(schema)).option("recursiveFileLookup", True)
    return reader.parquet(*map(to_spark, files))


def _read_local(spark: SparkSession, sources: Iterable[tuple[str, AnyPath | Slice]], schema: pa.Schema) -> DataFrame:
    """Return the rows of the sources, each given with its run's id."""
    files = []
    merged: defaultdict[AnyPath, set[str]] = defaultdict(set)  # a file may also hold other runs, or superseded ones
    for run_id, source in sources:
        if isinstance(source, Slice):
            merged[source.path].add(run_id)
        else:
            files.append(source)
    frames = [
        _scan(spark, schema, [path]).where(col("run_id").isin(sorted(run_ids))) for path, run_ids in merged.items()
    ]
    if files:
        frames.append(_scan(spark, schema, files))
    return reduce(lambda left, right: left.union(right), frames)
