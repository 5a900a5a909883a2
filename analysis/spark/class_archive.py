"""Writes a class data sharing archive, with which the embedded Spark starts faster.

    python -m roamcast.analysis.spark.class_archive [FILE]

The launcher calls this module (cli/bootstrap/java.py). Java ignores an archive that another Java wrote.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path

from roamcast.analysis.spark import launch, session

NICENESS = 10  # the user's first command runs at the same time


def write(file: Path) -> None:
    """Run typical jobs in a JVM that archives its classes when it exits. Raises AnalysisError."""
    partial = file.with_suffix(f".{os.getpid()}.part")  # a truncated archive would crash Java
    spark = launch.start(archive_to=partial)
    with session.running_jobs(spark):
        rows = spark.range(0, 1, numPartitions=1).mapInArrow(lambda batches: batches, "id long")
        rows.collect()
        rows.createTempView("sample")
        spark.sql("SELECT id, avg(id) FROM sample GROUP BY id").toPandas()
    assert spark.sparkContext._gateway is not None
    jvm = spark.sparkContext._gateway.proc
    spark.stop()
    jvm.stdin.close()  # makes it exit
    if jvm.wait() == 0:
        partial.replace(file)
    partial.unlink(missing_ok=True)


if __name__ == "__main__":
    os.nice(NICENESS)
    write(Path(sys.argv[1]) if sys.argv[1:] else launch.CLASS_ARCHIVE)
