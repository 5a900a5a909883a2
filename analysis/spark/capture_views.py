"""The SQL views over the captures of many runs. No function here starts a job."""

from collections.abc import Mapping, Sequence
from functools import reduce

import pyarrow as pa
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql.functions import broadcast, expr

from roamcast.analysis.captures import decode, store
from roamcast.analysis.captures.files import HOST_NAME, CaptureSet
from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.io import run as runs
from roamcast.analysis.io.filesystem import PathLike, as_path
from roamcast.analysis.spark.capture_jobs import airtime
from roamcast.analysis.spark.parquet import from_arrow, read_parquet
from roamcast.analysis.spark.pcap_source import read_sets

VIEWS = ("frames", "airtime")
_ADDRESS_INPUT = pa.schema(map(decode.SCHEMA.field, ("kind", "station", "source", "sender")))
_HOST = f"if(capture RLIKE '^({HOST_NAME})$', bigint(capture), NULL) AS host"


def view(spark: SparkSession, name: str, directories: Mapping[str, PathLike]) -> DataFrame:
    """Return one of VIEWS over run directories, given by run id. Raises AnalysisError if no run has captures."""
    paths = {run_id: as_path(directory) for run_id, directory in directories.items()}
    sets = [CaptureSet.of_run(runs.read(path), key) for key, path in paths.items() if (path / "captures").is_dir()]
    if not any(captures.captures for captures in sets):
        raise AnalysisError(f"the view {name} needs captures, and no run has any; keep runs with run.capture = true")
    if name == "frames":
        return _in_run_terms(spark, sets)
    return airtime(spark, sets)


def _in_run_terms(spark: SparkSession, sets: Sequence[CaptureSet]) -> DataFrame:
    """Return the frames with `store.VIEW_COLUMNS`, by which they join with a run's other tables."""
    starts = {
        "run_id": [captures.run_id for captures in sets],
        "run_start": [round(1e9 * ((captures.run and captures.run.epoch) or 0.0)) for captures in sets],
    }
    # Spark leaves out this second, narrow scan unless a query reads `recipient`.
    datagrams = _read_frames(spark, sets, _ADDRESS_INPUT, receptions=False).where(
        "sender IS NOT NULL AND kind = 'data'"
    )
    addresses = datagrams.selectExpr("run_id", "sender", "explode(array(source, station)) AS address")
    owners = addresses.groupBy("run_id", "address").agg(expr("mode(sender) AS recipient"))
    return (
        _read_frames(spark, sets)
        .withColumn("address", expr("coalesce(destination, target)"))
        .join(broadcast(from_arrow(spark, pa.table(starts))), "run_id")
        .join(broadcast(owners), ["run_id", "address"], "left")
        .selectExpr(
            "run_id",
            *(f"`{name}`" for name in decode.SCHEMA.names),
            "(time - run_start) / 1e9 AS t",
            _HOST,
            "recipient",
        )
    )


def _read_frames(
    spark: SparkSession, sets: Sequence[CaptureSet], schema: pa.Schema = decode.SCHEMA, receptions: bool = True
) -> DataFrame:
    """Return the frames of capture sets: from Parquet where `ingest` has stored them, otherwise from the captures.

    Without `receptions`, the reader may leave frames out; see `scan.split_captures`.
    """
    stored = []
    unread = []
    for captures in sets:
        if store.is_usable(captures):
            stored.append(store.own_tables(captures))
        elif captures.captures:
            unread.append(captures)
    tables = [read_sets(spark, unread, schema, receptions)] if unread else []
    if stored:
        tables.append(read_parquet(spark, stored, store.TABLE, schema))
    return reduce(lambda left, right: left.unionByName(right), tables)
