"""The DataFrame plan for a run that is too large for one task. It has two queries, each with one row as its result:

    file splits --mapInArrow: parse--> summaries --applyInArrow: build the network
    event files --mapInArrow: bucket--> batches --applyInArrow by bucket: evaluate--> totals --applyInArrow: commit

A row carries whole Arrow tables in a binary column, because shuffling single records costs more than analysing them.
The network reaches the second query through a file in the warehouse, so that the driver never holds it.
"""

from __future__ import annotations

import hashlib
import pickle
from collections.abc import Callable, Iterable, Iterator
from functools import lru_cache
from typing import TYPE_CHECKING, Any

import pyarrow as pa
from pyspark.sql import DataFrame, SparkSession

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import splits, warehouse
from roamcast.analysis.io.filesystem import AnyPath, write_atomic
from roamcast.analysis.io.run import Run
from roamcast.analysis.spark.session import parallelism
from roamcast.util.stages import PROGRESS, stage

if TYPE_CHECKING:
    from roamcast.analysis.stages import Network

# Rows are grouped by `key`. A shuffle loses their order, which `position` restores.
_ROW = "key long, position long, value binary"
# Spark assigns keys to partitions by hash. With spare partitions, few buckets have to share a task.
_PARTITIONS_PER_BUCKET = 3


def analyse_large_run(
    spark: SparkSession,
    run: Run,
    tables: warehouse.RunTables,
    *,
    report: bool = False,
    progress: Callable[[str], None] = PROGRESS.info,
    partition_bytes: int = splits.PARTITION_BYTES,
    bucket_records: int | None = None,
) -> None:
    """Write and commit the same tables as `driver.analyse_run`. The run's path must be valid on the workers.

    A parsing task reads `partition_bytes`, and an evaluating task about `bucket_records` records.
    Raises OSError and Spark's errors.
    """
    inputs = warehouse.begin_analysis(run, tables)
    partitions = splits.partition_files(run.logs, partition_bytes)
    network_file = tables.staging / "network.pickle"

    def parse(part: int) -> Iterator[tuple[int, Any]]:
        from roamcast.analysis.io.ingest import parse_splits
        from roamcast.analysis.network import uptime

        yield 0, parse_splits(partitions[part], tables, part, uptime.max_report_gap(run))

    def build_network(_: int, summaries: list[Any]) -> Any:
        from roamcast.analysis import stages
        from roamcast.analysis.io.ingest import merge_partitions
        from roamcast.analysis.network import uptime

        ingest = merge_partitions(partitions, summaries, tables, uptime.max_report_gap(run))
        digest = _save_network(network_file, stages.build_network(run, ingest, tables))
        return digest, *stages.plan_buckets(ingest, tables, bucket_records or stages.BUCKET_RECORDS)

    progress(f"{run.path.name}: reading the records (step 1 of 2)")
    with stage("read the records"):
        parsed = _map_indices(spark, len(partitions), parse, tasks=len(partitions))
        digest, bucket_count, event_files = _collect(_apply_to_groups(parsed, build_network, tasks=1))

    def assign_buckets(index: int) -> Iterator[tuple[int, Any]]:
        from roamcast.analysis import stages

        kind, path = event_files[index]
        for bucket, records in stages.bucket_records(kind, path, bucket_count):
            yield bucket, (kind, records)

    def evaluate(bucket: int, records: list[Any]) -> Any:
        from roamcast.analysis import stages

        return stages.evaluate_bucket(_load_network(network_file, digest), bucket, records, tables)

    def commit(_: int, buckets: list[Any]) -> str:
        from roamcast.analysis import driver, stages

        result = stages.build_result(_load_network(network_file, digest), buckets, tables)
        driver.commit_result(result, inputs, report=report)
        return tables.run_id

    progress(f"{run.path.name}: evaluating the events (step 2 of 2)")
    with stage("evaluate the events"):
        batches = _map_indices(spark, len(event_files), assign_buckets, tasks=4 * parallelism(spark))
        totals = _apply_to_groups(batches, evaluate, tasks=_PARTITIONS_PER_BUCKET * bucket_count)
        if not _apply_to_groups(totals, commit, tasks=1).collect():  # a run without events has no group
            _map_indices(spark, 1, lambda _: [(0, commit(0, []))], tasks=1).collect()


def _map_indices(
    spark: SparkSession, count: int, function: Callable[[int], Iterable[tuple[int, Any]]], tasks: int
) -> DataFrame:
    """Return the keys and values that `function` yields for each index below `count`."""

    def apply(batches: Iterable[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        for index in (index for batch in batches for index in batch["id"].to_pylist()):
            for position, (key, value) in enumerate(function(index), start=index << 32):
                yield _row(key, position, value)

    return spark.range(0, count, numPartitions=max(1, min(tasks, count))).mapInArrow(apply, _ROW)


def _apply_to_groups(rows: DataFrame, function: Callable[[int, list[Any]], Any], tasks: int) -> DataFrame:
    """Call `function` with each key and its values. Return the results under the key 0, in the order of their keys."""

    def apply(group: pa.Table) -> pa.Table:
        key = group["key"][0].as_py()
        order = group["position"].to_numpy().argsort()
        values = [pickle.loads(group["value"][row].as_buffer()) for row in order]
        return pa.Table.from_batches([_row(0, key, function(key, values))])

    # Without an explicit number, adaptive execution would merge these partitions, which are small but costly.
    return rows.repartition(tasks, "key").groupBy("key").applyInArrow(apply, _ROW)


def _row(key: int, position: int, value: object) -> pa.RecordBatch:
    return pa.record_batch({"key": [key], "position": [position], "value": [pickle.dumps(value, protocol=5)]})


def _collect(rows: DataFrame) -> Any:
    [row] = rows.collect()
    return pickle.loads(row["value"])


def _save_network(path: AnyPath, network: Network) -> str:
    content = pickle.dumps(network, protocol=5)
    write_atomic(path, content)
    return hashlib.sha256(content).hexdigest()


@lru_cache(maxsize=1)  # a worker evaluates many buckets of the same run
def _load_network(path: AnyPath, digest: str) -> Network:
    content = path.read_bytes()
    if hashlib.sha256(content).hexdigest() != digest:  # unpickling can run code, and others may write to a warehouse
        raise AnalysisError(f"{path}: changed during the analysis; analyse a run with one command at a time")
    network: Network = pickle.loads(content)
    return network
