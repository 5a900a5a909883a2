"""The ideal location service, with a strategy that routes by position."""

import json
import subprocess
import sys

import pytest

from roamcast.emulation.workload.positions import locate
from roamcast.mobility import Movement, Trajectory
from tests.support import command, runs
from tests.support.netns import needs_netns

GEO = """
import math
from typing import NamedTuple
from roamcast.node.strategies.strategy import MeshStrategy

class Detour(NamedTuple):
    stuck_at: float  # m from the sink at which greedy forwarding failed, or 0

class Geo(MeshStrategy):
    header = Detour
    uses = ["neighbors", "locations"]

    def on_event(self, event, sender, header):
        if event.attributes["to"] == self.node or event.hop_count > 20 or not self.neighbors:
            return
        here, goal = self.position_of(self.node), self.position_of(event.attributes["to"])
        distance = math.dist(here, goal)
        stuck_at = header.stuck_at if header and distance >= header.stuck_at else 0.0
        best = min(self.neighbors, key=lambda node: math.dist(self.position_of(node), goal))
        if stuck_at or math.dist(self.position_of(best), goal) >= distance:  # the right-hand rule
            def angle(point): return math.atan2(point[1] - here[1], point[0] - here[0])
            start = angle(self.position_of(sender) if stuck_at else goal)
            best = min(self.neighbors, key=lambda node: (angle(self.position_of(node)) - start - 1e-9) % math.tau)
            stuck_at = stuck_at or distance
        self.send_event(best, event, Detour(stuck_at))

    on_duplicate = on_event

PARTS = {"strategy": {"geo": {"part": Geo, "doc": ""}}}
"""
# Host 1 is a dead end on the straight way to host 6.
VOID = """
run = { duration = 10, warm_up = 4, deadline = 2, journal = true }
mobility.positions = [[0, 0], [90, 0], [0, 90], [70, 150], [160, 150], [240, 90], [270, 0]]
radio.range = 101
node.strategy = "geo"
workload.flows = { pairs = [[0, 6]], every = 0.5 }
"""


def test_a_host_is_located_where_it_is_now_and_only_while_it_is_present():
    walker = Trajectory([0.0, 10.0], [[0.0, 0.0], [100.0, 50.0]], presence=[[0.0, 8.0]])
    movement = Movement(["walker"], [walker], 10.0)
    assert [locate(movement, 0, time) for time in (2, 4, 9)] == [(20, 10), (40, 20), None]
    assert [locate(movement, host, 2) for host in (-1, 1)] == [None, None]


@pytest.mark.parametrize(
    "world",
    [
        pytest.param("sim", marks=pytest.mark.extended),
        pytest.param("netns", marks=[pytest.mark.expensive, pytest.mark.real_time, needs_netns]),
    ],
)
def test_events_find_their_way_around_a_void_and_the_results_call_the_service_ideal(tmp_path, world):
    (tmp_path / "geo.py").write_text(GEO)
    (tmp_path / "void.toml").write_text(VOID)

    def roamcast(*arguments):
        environment = command.ENVIRONMENT | {"ROAMCAST_ROUTING_PLUGINS": "geo.py"}
        program = [sys.executable, "-m", "roamcast.cli", *arguments]
        return subprocess.run(program, cwd=tmp_path, env=environment, capture_output=True, text=True)

    done = roamcast("run", "void.toml", "--world", world, "--out", "run")
    assert done.returncode in (0, 3), done.stderr  # 3: a busy machine, which is irrelevant here
    summary = json.loads((tmp_path / "run/summary.json").read_text())
    assert (summary["numbers"]["ratio"], summary["numbers"]["hops_mean"]) == (1, 7)
    assert "ideal-locations" in [diagnostic["code"] for diagnostic in summary["diagnostics"]]
    assert runs.of_kind(tmp_path / "run", "event_sent")
    replayed = roamcast("journal", "run/journals/0.journal", "--check", "run/nodes/0.jsonl")
    assert replayed.returncode == 0, replayed.stderr
