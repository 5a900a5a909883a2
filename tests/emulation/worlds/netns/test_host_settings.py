"""A selfish host and a battery over real sockets."""

import pytest

from roamcast.analysis.pipeline.driver import analyse_run
from tests.support import runs
from tests.support.netns import LIMITS, NETNS_MARKS

pytestmark = [*NETNS_MARKS, pytest.mark.expensive]

SCENARIO = f"""
faults = [{{ at = 4.5, host = 3, action = "stop" }}, {{ at = 5, host = 3, action = "start" }}]
[run]
duration = 6
warm_up = 1
grace = 0.5
deadline = 1
world = "netns"
{LIMITS}
[mobility]
positions = [[0, 0], [100, 0], [200, 0], [-100, 0]]
[node]
strategy = "flood"
[hosts.1.node]
selfish = true
[hosts.3]
battery = 2.46
[workload.flows]
pairs = [[0, 1], [0, 2], [3, 0]]
"""


def test_a_selfish_host_relays_nothing_and_an_empty_battery_keeps_its_host_down(tmp_path):
    directory = runs.run(runs.scenario_file(tmp_path, SCENARIO), tmp_path / "run")
    result = analyse_run(directory)
    assert result.numbers["lost_selfish"] >= 3
    assert {record["node"] for record in runs.of_kind(directory, "delivered")} == {0, 1}
    [(up, down)] = result.uptime.query("node == 3")[["up", "down"]].to_numpy()
    assert (up, down) == pytest.approx((0, 3), abs=0.2)
    assert result.energy["energy"].tolist() == pytest.approx([4 * 0.82] * 3 + [2 * 0.82], abs=0.2)
    assert not result.run.invalid_because
