"""The plan for large runs, on small runs that are cut into many partitions and buckets."""

import subprocess
import sys

import pytest

from roamcast.analysis.io.run import read
from roamcast.analysis.io.schema import TABLES
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.pipeline.stage_plan import Sizes
from roamcast.analysis.spark.distributed import analyse_large_run
from tests.analysis.support import captures as build
from tests.analysis.support import reference
from tests.analysis.support.rundirs import Log
from tests.analysis.support.simulated import hidden_terminals
from tests.support.command import ENVIRONMENT, ROOT

pytestmark = pytest.mark.expensive


@pytest.mark.parametrize("name", reference.NAMES)
def test_both_drivers_write_the_same_tables(spark, tmp_path, name):
    path = reference.extract(name, tmp_path)
    tables = RunTables(tmp_path / "warehouse", name)
    log = path / "nodes" / "1.jsonl"
    log.write_bytes(log.read_bytes() * 2)  # a bad copy
    analyse_large_run(spark, read(path), tables, sizes=Sizes(400_000, 600, 200))
    assert len(tables.files("outcomes")) > 1
    assert len(tables.files("traffic")) > 1
    assert not tables.staging.exists()
    reference.assert_reproduced(path, tables)
    expected = analyse_run(path).tables
    for table in TABLES.keys() - {"runs"}:  # its sums of floats depend on the order
        assert sorted(map(str, tables.read(table).to_pylist())) == sorted(map(str, expected.read(table).to_pylist()))


def test_the_frames_of_an_event_reach_the_task_that_evaluates_it(spark, tmp_path):
    path = hidden_terminals(tmp_path)
    tables = RunTables(tmp_path / "warehouse", "hidden")
    analyse_large_run(spark, read(path), tables, sizes=Sizes(bucket_records=40))
    assert len(tables.files("outcomes")) > 1
    assert ["collided at host 1" in detail for detail in tables.read("outcomes")["detail"].to_pylist()] == [True] * 26


def test_tasks_read_the_signals_of_rotated_captures(spark, tmp_path):
    datagrams = [build.radiotap(2, build.hello(2, 1), signal=level) for level in (-50, -60, -70)]
    foreign = [build.radiotap(2, b"", signal=-80)] * 4
    files = {"0.pcap": build.pcap(datagrams, 127), "0.pcap1": build.pcap(foreign, 127, start=3), "1.pcap": b"damaged"}
    run = build.field_run(tmp_path, files)
    tables = RunTables(tmp_path / "warehouse", "field")
    analyse_large_run(spark, run, tables)
    assert tables.read("signals")["signal"].to_pylist() == [-50, -60, -70, *[-80] * 4]
    expected = analyse_run(run).tables
    assert tables.read("signals") == expected.read("signals")
    assert tables.marker()["summary"] == expected.marker()["summary"]


def test_a_run_without_events_is_committed(spark, tmp_path):
    run = read(Log(2, 20.0).write(tmp_path / "run"))
    tables = RunTables(tmp_path / "warehouse", "empty")
    analyse_large_run(spark, run, tables)
    assert tables.is_current(run)
    assert tables.marker()["summary"]["numbers"]["expected"] == 0


CLUSTER_DRIVER = """
import sys
from roamcast.analysis.io.run import read
from roamcast.analysis.io.warehouse import Warehouse
from roamcast.analysis.pipeline import stages
from roamcast.analysis.pipeline.stage_plan import Sizes
from roamcast.analysis.spark.distributed import analyse_large_run
from roamcast.analysis.spark.session import get_session
from tests.analysis.support.crashes import crashing

tables = crashing(Warehouse(sys.argv[2]).partition("churn"), after="outcomes", executor=True)
stages.build_network = stages.evaluate_bucket = stages.cut_waits = stages.build_result = None  # not in the driver
spark = get_session(master="local-cluster[1,1,1024]")
analyse_large_run(spark, read(sys.argv[1]), tables, sizes=Sizes(bucket_records=600))
spark.stop()
"""


def test_a_cluster_recovers_from_a_killed_executor(tmp_path):
    path = reference.extract("churn", tmp_path)
    tables = RunTables(tmp_path / "warehouse", "churn")
    command = [sys.executable, "-c", CLUSTER_DRIVER, path, tables.root]
    environment = ENVIRONMENT | {"PYTHONPATH": f"{ROOT / 'src'}:{ROOT}", "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1"}
    subprocess.run(command, env=environment, cwd=tmp_path, check=True, timeout=600)
    assert (tables.root / "crashed").exists()
    assert tables.marker()
    reference.assert_reproduced(path, tables)
