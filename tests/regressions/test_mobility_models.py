"""Ordinary set-ups that were once refused: a base station, textbook random waypoint, and a graph."""

from __future__ import annotations

from pathlib import Path

import numpy as np

from roamcast import topologies
from roamcast.emulation import runner
from tests.support import runs
from tests.support.command import ROOT, here

CASES = Path(__file__).parents[1] / "data" / "cases"


def test_round2_case_01_a_fixed_host_among_moving_ones(tmp_path):
    scenario = topologies.load(CASES / "base.toml", {"hosts.0.range": 300, "run.duration": 20, "run.capture": False})
    base, *walkers = topologies.load(CASES / "base.toml").movement().trajectories
    assert base.points.tolist() == [[200, 200]]
    assert [len(path.points) > 1 for path in walkers] == [True] * 12
    assert runner.warnings(scenario) == []
    records = runs.of_kind(runner.run(scenario, tmp_path / "run"), "radio_up")
    links = [(record["from"], record["to"]) for record in records if record["t"] == 0]
    near = np.linalg.norm(scenario.movement().positions(0) - 200, axis=1)[1:] <= 150
    assert sum(sender == 0 for sender, _ in links) == 12 > sum(receiver == 0 for _, receiver in links) == near.sum()


def test_round2_case_02_textbook_random_waypoint():
    scenario = topologies.load(CASES / "textbook.toml")
    assert scenario.mobility.pause == (0, 0)
    assert runner.warnings(scenario) == []
    speeds = [path.speed(0) for path in scenario.movement().trajectories]
    assert 0 < min(speeds) < 2
    assert 18 < max(speeds) <= 20
    assert 8 < np.mean(speeds) < 12


def test_round2_case_10_a_network_as_a_graph(tmp_path):
    inspected = here("trace", "inspect", CASES / "mesh.json", cwd=tmp_path)
    assert inspected.returncode == 0
    assert "3 hosts, 2 permanent links" in inspected.stdout
    assert "partitions 1\ndegree     1 to 2, mean 1.33" in inspected.stdout
    assert "link duration" not in inspected.stdout
    scenario = topologies.build({"run": {"duration": 40}, "mobility": {"trace": str(CASES / "mesh.json")}})
    assert scenario.names == ["a", "b", "c"]
    assert runner.warnings(scenario) == []
    path = runner.run(scenario, tmp_path / "run")
    changes = [(record["t"], record["from"], record["to"]) for record in runs.of_kind(path, "radio_up", "radio_down")]
    assert changes == [(0, 0, 1), (0, 1, 0), (0, 1, 2), (0, 2, 1)]
    assert runs.contents(runs.run(path / "scenario.toml", tmp_path / "again")) == runs.contents(path)


def test_round2_case_02_check_accepts_the_set_option(tmp_path):
    result = here("check", ROOT / "tests/data/cases/textbook.toml", "--set", "hosts.count=37", cwd=tmp_path)
    assert (result.returncode, result.stderr) == (0, "")
    assert "OK: 37 hosts" in result.stdout
