"""The rule: a run has the same tables and metrics, however its analysis is divided among tasks."""

import random

import pytest

from roamcast import Scenario, record
from roamcast.analysis.io.run import read
from roamcast.analysis.io.schema import RUN_TABLES, TABLES
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.pipeline import stage_plan
from roamcast.analysis.pipeline.tasks import InProcess
from roamcast.analysis.spark.distributed import StagingStore
from tests.analysis.support import reference
from tests.analysis.support.rundirs import Log


def analyse(path, folder, sizes=None, parallelism=1):
    tasks = InProcess()
    if sizes:  # each value is copied, as between processes
        tasks.store, tasks.parallelism = StagingStore(folder / "staging"), parallelism
    tables = RunTables(folder, "run")
    result = stage_plan.execute(tasks, read(path), tables, lambda result: result, sizes or stage_plan.Sizes())
    rows = {name: sorted(map(str, tables.read(name).to_pylist())) for name in TABLES.keys() - set(RUN_TABLES)}
    return result, rows


def assert_same(path, folder, sizes, parallelism):
    whole, expected = analyse(path, folder / "whole")
    divided, found = analyse(path, folder / "divided", sizes, parallelism)
    assert len(divided.tables.files("outcomes")) > 1
    for name in expected:
        assert found[name] == expected[name], name
    assert divided.numbers == pytest.approx(whole.numbers, nan_ok=True)
    assert divided.shape.equals(whole.shape)
    assert divided.diagnostics == whole.diagnostics
    return divided


@pytest.mark.seeds(extended=1, expensive=6)
def test_a_crowd_with_churn_has_the_same_results_in_any_division(tmp_path, seed):
    rng = random.Random(seed)
    node = [{"strategy": "shortest_path"}, {"strategy": "subscription"}, {}][seed % 3]
    scenario = Scenario(
        run={"duration": 40, "warm_up": 8, "deadline": 3, "seed": seed, "capture": False},
        hosts={"count": 8},
        mobility={"model": "random_waypoint", "area": [300, 300], "speed": [8, 14]},
        radio={"range": 130},
        churn={"uptime": 20, "downtime": 3},
        workload={"kinds": 2, "subscriptions": 1, "publish_interval": 1},
        node=node,
    )
    path = record(scenario, tmp_path / "run")
    sizes = stage_plan.Sizes(rng.randrange(40_000, 200_000), rng.randrange(300, 1000), rng.randrange(100, 300))
    result = assert_same(path, tmp_path, sizes, parallelism=rng.randrange(2, 5))
    assert result.waits["disruption"].nunique() > 3


@pytest.mark.expensive
@pytest.mark.parametrize("name", reference.NAMES)
def test_the_reference_runs_have_the_same_results_when_divided(tmp_path, name):
    assert_same(reference.extract(name, tmp_path), tmp_path, stage_plan.Sizes(400_000, 600, 200), parallelism=3)


@pytest.mark.extended
def test_a_flows_only_delivery_is_held_up_against_the_quickest_of_other_buckets(tmp_path):
    log = Log(5, 30.0, deadline=5.0)
    log.up(*range(5))
    log.subscribe(0, 1.0, "app", [], "00")
    for source, latency in enumerate([0.5, 0.6, 2.0, 3.0], 1):
        log.contact(0, source, 0.0)
        log.publish(source, 10.0, f"{source}.1.1", {})
        log.deliver(0, 10.0 + latency, f"{source}.1.1", 1, 10.0)
    result = assert_same(log.write(tmp_path / "run"), tmp_path, stage_plan.Sizes(300, 3, 1), parallelism=2)
    held_up = result.tables.read("outcomes").sort_by("source")["held_up"].to_pylist()
    assert (held_up[0], *held_up[2:]) == (None, 1.5, 2.5)
