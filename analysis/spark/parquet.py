"""Read warehouse tables as DataFrames, from a shared disk or an object store."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import reduce

import pyarrow as pa
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql.functions import col
from pyspark.sql.pandas.types import from_arrow_schema

from roamcast.analysis.io.filesystem import AnyPath, RemotePath, to_spark
from roamcast.analysis.io.warehouse import RunTables, Slice, conform, read_batches
from roamcast.analysis.spark.session import parallelism
from roamcast.migrations.tables import is_earlier


def from_arrow(spark: SparkSession, table: pa.Table) -> DataFrame:
    """Return a small table as a DataFrame."""
    if len(table):  # Spark Connect ignores an empty table's schema
        return spark.createDataFrame(table)
    frame = spark.createDataFrame([], from_arrow_schema(table.schema))
    return frame.limit(0)  # tells the optimizer that there is nothing to scan


def read_parquet(
    spark: SparkSession, partitions: Iterable[RunTables], table: str, columns: pa.Schema, through_arrow: bool = False
) -> DataFrame:
    """Return `run_id` and the `columns` of a table. The partitions may belong to different warehouses.

    Python's workers read the files with `through_arrow`, or if any is in an object store. Otherwise Java does.
    """
    schema = columns.insert(0, pa.field("run_id", pa.string()))
    sources = []
    earlier = []
    for tables in partitions:
        own, marker = tables.locate(table)
        if is_earlier(marker):
            earlier.append(tables)
        else:
            sources += [(tables.run_id, source) for source in own]
    frame = _read_sources(spark, sources, schema, through_arrow)
    return frame.union(_read_earlier(spark, earlier, table, schema)) if earlier else frame


def _read_earlier(spark: SparkSession, partitions: Sequence[RunTables], table: str, schema: pa.Schema) -> DataFrame:
    """Return the rows of runs that an earlier version analysed. Only Python can bring them up to date."""

    def read(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        for tables in (partitions[index] for batch in batches for index in batch["id"].to_pylist()):
            for rows in tables.batches(table):
                yield from conform(tables.with_run_id(rows), schema).to_batches()

    indices = spark.range(len(partitions), numPartitions=min(len(partitions), parallelism(spark)))
    return indices.mapInArrow(read, from_arrow_schema(schema))


def _read_sources(
    spark: SparkSession, sources: Sequence[tuple[str, AnyPath | Slice]], schema: pa.Schema, through_arrow: bool
) -> DataFrame:
    if not sources:
        return from_arrow(spark, schema.empty_table())
    paths = (source.path if isinstance(source, Slice) else source for _, source in sources)
    if not through_arrow and not any(isinstance(path, RemotePath) for path in paths):
        return _read_local(spark, sources, schema)

    def read(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:  # PySpark ships no S3 connector
        for run_id, source in (sources[index] for batch in batches for index in batch["id"].to_pylist()):
            for rows in read_batches(source, schema.names):
                yield from conform(rows.add_column(0, "run_id", pa.repeat(run_id, len(rows))), schema).to_batches()

    indices = spark.range(len(sources), numPartitions=min(len(sources), parallelism(spark)))
    return indices.mapInArrow(read, from_arrow_schema(schema))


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
