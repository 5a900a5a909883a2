"""Read warehouse tables as DataFrames, from a shared disk or an object store."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import reduce

import pyarrow as pa
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql.functions import col
from pyspark.sql.pandas.types import from_arrow_schema

from roamcast.analysis.io.filesystem import AnyPath, RemotePath, to_spark
from roamcast.analysis.io.warehouse import RunTables, Slice, conform, read_batches
from roamcast.analysis.spark.session import parallelism
from roamcast.analysis.spark.tasks import map_indices
from roamcast.migrations.tables import is_earlier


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
    schema = columns.insert(0, pa.field("run_id", pa.string()))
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


def _read_local(spark: SparkSession, sources: Iterable[tuple[str, AnyPath | Slice]], schema: pa.Schema) -> DataFrame:
    """Return the rows of the sources, each given with its run's id, through Spark's own reader."""

    def scan(*paths: AnyPath) -> DataFrame:
        # The files hold run_id themselves. This option turns off partition discovery, which needs a single root.
        reader = spark.read.schema(from_arrow_schema(schema)).option("recursiveFileLookup", True)
        return reader.parquet(*map(to_spark, paths))

    files = []
    merged: defaultdict[AnyPath, set[str]] = defaultdict(set)  # a file may also hold other runs, or superseded ones
    for run_id, source in sources:
        if isinstance(source, Slice):
            merged[source.path].add(run_id)
        else:
            files.append(source)
    frames = [scan(path).where(col("run_id").isin(sorted(run_ids))) for path, run_ids in merged.items()]
    if files:
        frames.append(scan(*files))
    return reduce(lambda left, right: left.union(right), frames)
