"""Spark plans the sums over many runs, and divides them among its workers."""

import pytest
from pyspark.sql.functions import spark_partition_id

from roamcast.analysis import load
from roamcast.analysis.io import compaction
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.pipeline.driver import analyse_run
from tests.analysis.support.rundirs import Log

pytestmark = pytest.mark.extended

RUNS = 4
EVENTS = 10  # of each run


def write_run(seed, path):
    log = Log(2, 30.0, seed=seed, deadline=5.0)
    log.up(0, 1)
    log.subscribe(1, 0.0, "app", [("kind", "=", ["walk"])], "a" * 16)
    for number in range(1, EVENTS + 1):
        log.publish(0, 10.0 + number, f"0.1.{number}", {"kind": "walk"})
    return log.write(path)


@pytest.fixture(scope="module")
def merged(tmp_path_factory):
    """A warehouse whose runs share one file for each table, and fill a row group each."""
    folder = tmp_path_factory.mktemp("merged")
    tables = Warehouse(folder / "warehouse")
    with pytest.MonkeyPatch.context() as patch, compaction.updating(tables):
        patch.setattr(compaction, "BATCH_ROWS", EVENTS)
        for seed in range(RUNS):
            analyse_run(write_run(seed, folder / f"s{seed}"), tables.partition(f"s{seed}"))
    return tables.root


@pytest.mark.expensive_after(1)
@pytest.mark.parametrize("view", ["loss_causes", "delivery_bins"])
def test_java_scans_the_pairs_and_each_task_sums_its_part(spark, merged, capsys, view):
    load(merged, spark=spark).table(view).explain()
    plan = capsys.readouterr().out
    assert "FileScan parquet" in plan
    assert "partial_count" in plan
    assert "MapInArrow" not in plan
    assert "SinglePartition" not in plan


def test_the_tasks_get_equal_parts_of_a_merged_file(spark, merged):
    [file] = (merged / "outcomes").glob("*.parquet")
    settings = {
        "spark.sql.files.minPartitionNum": "100",  # by default, the number of cores
        "spark.sql.files.openCostInBytes": str(file.stat().st_size // 100),  # by default, a task has at least 4 MB
    }
    session = spark.newSession()
    for key, value in settings.items():
        session.conf.set(key, value)
    by_task = load(merged, spark=session).table("outcomes").groupBy(spark_partition_id()).count()
    assert [row["count"] for row in by_task.collect()] == [EVENTS] * RUNS
