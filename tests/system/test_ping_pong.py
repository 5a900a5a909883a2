"""A client between two brokers whose signals fade moves back and forth, unless its margin is large."""

import math
from itertools import pairwise

import pytest

from roamcast import topologies
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.emulation.observe import observe
from tests.support import runs
from tests.support.command import here

EDGE = """
run = { duration = 200, warm_up = 15, deadline = 5 }
mobility.positions = [[0, 0], [30, 0], [15, 110]]
radio = { model = "log_distance", shadowing = 6, coherence = 3, exponent = 2.5 }
node.roam_margin = 0
workload.roam = [2]
workload.publish = [{ hosts = [0], every = 1, event = { kind = "voice" } }]
workload.subscribe = [{ hosts = [2], filter = 'kind = "voice"' }]
"""


@pytest.mark.extended
def test_ping_pongs_equal_a_recount_and_measure_shows_them(tmp_path):
    scenario = runs.scenario_file(tmp_path, EDGE)
    result = analyse_run(runs.run(scenario, tmp_path / "run"))
    attached = runs.of_kind(tmp_path / "run", "device_attached")
    moves = [later["t"] for earlier, later in pairwise(attached) if later["broker"] != earlier["broker"]]
    start, end = result.run.window
    returns = [later for earlier, later in pairwise(moves) if later - earlier <= 5 and start <= later <= end]
    assert 0 < len(returns) == result.numbers["roam_ping_pongs"] < result.numbers["roam_moves"]
    handoffs = result.tables.read("handoffs").to_pandas()
    assert handoffs.query("in_window and ping_pong")["attached"].tolist() == returns

    lines = [line.split() for line in here("run", scenario, "--measure", "--full", cwd=tmp_path).stdout.splitlines()]
    assert ["ping-pong", "handoffs", str(len(returns))] in [line[:3] for line in lines]
    assert ["handoffs", f"{result.numbers['roam_moves']:.0f}"] in [line[:2] for line in lines]


def test_without_roaming_clients_there_is_no_count(tmp_path):
    scenario = topologies.load(runs.scenario_file(tmp_path, EDGE), {"workload.roam": [], "run.duration": 25})
    collector = MetricsCollector(scenario)
    observe(scenario, collector.record)
    assert math.isnan(collector.metrics().get("roam_ping_pongs", math.nan))
