"""Read warehouse tables as DataFrames, from a shared disk or an object store."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import pyarrow as pa
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql.pandas.types import from_arrow_schema

from roamcast.analysis.io.filesystem import RemotePath, to_spark
from roamcast.analysis.io.warehouse import RunTables, read_batches
from roamcast.analysis.spark import versions
from roamcast.analysis.spark.session import parallelism


def from_arrow(spark: SparkSession, table: pa.Table) -> DataFrame:
    """Return a small table as a DataFrame."""
    if versions.is_spark_4() and len(table):  # Spark Connect ignores an empty table's schema
        return spark.createDataFrame(table)
    frame = spark.createDataFrame(table.to_pylist(), from_arrow_schema(table.schema))
    return frame if len(table) else frame.limit(0)  # tells the optimizer that there is nothing to scan


def read_parquet(spark: SparkSession, partitions: Iterable[RunTables], table: str, columns: pa.Schema) -> DataFrame:
    """Return `run_id` and the `columns` of a table. The partitions may belong to different warehouses."""
    schema = columns.insert(0, pa.field("run_id", pa.string()))
    files = [(tables.run_id, path) for tables in partitions for path in tables.files(table)]
    if not files:
        return from_arrow(spark, schema.empty_table())
    if not any(isinstance(path, RemotePath) for _, path in files):
        # The files hold run_id themselves. This option turns off partition discovery, which needs a single root.
        reader = spark.read.schema(from_arrow_schema(schema)).option("recursiveFileLookup", True)
        return reader.parquet(*(to_spark(path) for _, path in files))

    def read(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:  # PySpark ships no S3 connector
        for run_id, path in (files[index] for batch in batches for index in batch["id"].to_pylist()):
            for rows in read_batches(path, schema.names):
                yield from rows.add_column(0, "run_id", pa.repeat(run_id, len(rows))).cast(schema).to_batches()

    indices = spark.range(len(files), numPartitions=min(len(files), parallelism(spark)))
    return indices.mapInArrow(read, from_arrow_schema(schema))
