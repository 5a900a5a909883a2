"""Common set-ups: a base station, textbook random waypoint, and a graph."""

import numpy as np

from roamcast import topologies
from roamcast.emulation import runner
from tests.support import runs
from tests.support.command import here
from tests.support.inputs.scenarios import SCENARIOS


def test_a_fixed_host_with_its_own_range_stands_among_moving_ones(tmp_path):
    scenario = topologies.load(
        SCENARIOS / "base-station.toml", {"hosts.0.range": 300, "run.duration": 20, "run.capture": False}
    )
    base, *walkers = topologies.load(SCENARIOS / "base-station.toml").movement().trajectories
    assert base.points.tolist() == [[200, 200]]
    assert [len(path.points) > 1 for path in walkers] == [True] * 12
    assert runner.warnings(scenario) == []
    records = runs.of_kind(runner.run(scenario, tmp_path / "run"), "radio_up")
    links = [(record["from"], record["to"]) for record in records if record["t"] == 0]
    near = np.linalg.norm(scenario.movement().positions(0) - 200, axis=1)[1:] <= 150
    assert sum(sender == 0 for sender, _ in links) == 12 > sum(receiver == 0 for _, receiver in links) == near.sum()


def test_textbook_random_waypoint_has_no_pause_and_causes_no_warning():
    scenario = topologies.load(SCENARIOS / "textbook-waypoint.toml")
    assert scenario.mobility.pause == (0, 0)
    assert runner.warnings(scenario) == []
    speeds = [path.speed(0) for path in scenario.movement().trajectories]
    assert 0 < min(speeds) < 2
    assert 18 < max(speeds) <= 20
    assert 8 < np.mean(speeds) < 12


def test_a_graph_is_inspected_and_runs_as_permanent_links(tmp_path):
    inspected = here("trace", "inspect", SCENARIOS / "line-graph.json", cwd=tmp_path)
    assert inspected.returncode == 0
    assert "3 hosts, 2 permanent links" in inspected.stdout
    assert "partitions 1\ndegree     1 to 2, mean 1.33" in inspected.stdout
    assert "link duration" not in inspected.stdout
    scenario = topologies.build({"run": {"duration": 40}, "mobility": {"trace": str(SCENARIOS / "line-graph.json")}})
    assert scenario.names == ["a", "b", "c"]
    assert runner.warnings(scenario) == []
    path = runner.run(scenario, tmp_path / "run")
    changes = [(record["t"], record["from"], record["to"]) for record in runs.of_kind(path, "radio_up", "radio_down")]
    assert changes == [(0, 0, 1), (0, 1, 0), (0, 1, 2), (0, 2, 1)]
    assert runs.contents(runs.run(path / "scenario.toml", tmp_path / "again")) == runs.contents(path)
