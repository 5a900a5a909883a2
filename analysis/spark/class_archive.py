"""Writes a class data sharing archive, with which the local Spark starts faster.

    python -m roamcast.analysis.spark.class_archive [FILE]

The launcher calls this module (cli/bootstrap/java.py). Java ignores an archive that another Java wrote.
"""

import os
import secrets
import sys
import tempfile
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.sql import SparkSession

from roamcast.analysis.spark import launch, parquet, session, shared_server, tasks

NICENESS = 10  # the user's first command runs at the same time
# The archive holds only the classes that these jobs load, so this query has every operator of the views.
_QUERY = """
    WITH pairs AS (
        SELECT *, lag(x) IGNORE NULLS OVER (PARTITION BY name ORDER BY x) AS previous FROM sample WHERE name IN ('0')
    ),
    totals AS (
        SELECT name, count_if(x > 0) AS n, round(avg(abs(x - previous)), 9) AS mean, percentile(x, 0.5) AS median,
            sort_array(collect_set(id)) AS ids, max(xxhash64(items)) AS content
        FROM (SELECT *, explode(filter(items, item -> item.id >= 0)) FROM pairs) GROUP BY ALL
    )
    SELECT name, try_divide(coalesce(n, 0), id) AS share, mean + median + size(ids) + content
    FROM sample CROSS JOIN (SELECT DISTINCT x AS other FROM sample) FULL JOIN totals USING (name)
    UNION ALL SELECT /*+ BROADCAST(totals) */ name, 0, sum(x) FROM sample JOIN totals USING (name) GROUP BY name
    ORDER BY share
"""


def write(file: Path) -> None:
    """Run typical jobs in a JVM that archives its classes when it exits. Raises AnalysisError."""
    partial = file.with_suffix(f".{os.getpid()}.part")  # a truncated archive would crash Java
    spark = launch.start(archive_to=partial)
    address = None if shared_server.obstacle() else _serve_connect(spark)
    _run_jobs(spark)
    if address:
        connected = shared_server.connect(*address)
        _run_jobs(connected)
        connected.stop()
    assert spark.sparkContext._gateway is not None
    jvm = spark.sparkContext._gateway.proc
    spark.stop()
    jvm.stdin.close()  # makes it exit
    if jvm.wait() == 0:
        partial.replace(file)
    partial.unlink(missing_ok=True)


def _run_jobs(spark: SparkSession) -> None:
    with session.running_jobs(spark), tempfile.TemporaryDirectory() as folder:
        tasks.run_tasks(spark, 1, lambda index: index)
        table = pa.table({"id": [1], "name": ["0"], "x": [0.5], "items": [[{"id": 1}]]})
        pq.write_table(table, Path(folder, "sample.parquet"))
        rows = spark.read.parquet(folder)
        rows.unionByName(parquet.from_arrow(spark, table)).createTempView("sample")
        spark.sql(_QUERY).toPandas()
        spark.sql(_QUERY).take(1)
        rows = rows.mapInArrow(lambda batches: batches, rows.schema)
        rows.groupBy("id").applyInArrow(lambda group: group, rows.schema).localCheckpoint().toPandas()


def _serve_connect(spark: SparkSession) -> tuple[int, str]:
    """Start a Spark Connect server in the session's JVM, and return its port and token."""
    token = secrets.token_hex()
    context: Any = spark.sparkContext
    settings = context._conf
    settings.set("spark.connect.grpc.binding.address", "127.0.0.1")
    settings.set("spark.connect.grpc.binding.port", "0")
    settings.set("spark.connect.authenticate.token", token)
    scala_object = getattr(context._jvm, "org.apache.spark.sql.connect.service.SparkConnectService$")
    service = getattr(scala_object, "MODULE$")
    service.start(context._jsc.sc())
    return service.localPort(), token


if __name__ == "__main__":
    os.nice(NICENESS)
    write(Path(sys.argv[1]) if sys.argv[1:] else launch.CLASS_ARCHIVE)
