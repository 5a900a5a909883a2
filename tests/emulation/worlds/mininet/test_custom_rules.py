"""The movement and the links that a run records of a network that the user controls."""

import pytest

from roamcast import mobility
from roamcast.emulation.worlds.mininet import custom
from tests.support.plans import chain_plan

SURVEY = {"cells": ["a"] * 3, "errors": [[0, 1, 0.0], [1, 2, 0.0]]}


class Observed(custom.ObservedNetwork):
    def __init__(self, path, overrides):
        plan = chain_plan(path, {"run.world": "mininet"} | overrides)
        plan.poll.close()
        self.time = 0.0
        super().__init__(plan, lambda: self.time, lambda kind, **fields: None)

    def survey_at(self, time, last_place):
        self.time = time
        self.follow(SURVEY | {"places": [[0, 0, 0], [100, 0, 0], last_place]})


def test_the_trace_of_an_attached_run_is_what_the_surveys_saw(tmp_path):
    (tmp_path / "trace.params").touch()
    network = Observed(tmp_path, {"mininet.attached": "mine.py"})
    assert not list(tmp_path.glob("trace.*"))
    for time, x in ((1, 200), (4, 200), (6, 220), (6, 999), (8, 260)):
        network.survey_at(time, [x, 0, 0])
    network.end()
    trajectory = mobility.read(tmp_path / custom.MOVEMENTS).trajectories[2]
    assert [trajectory.position(time)[0] for time in (0, 4, 5, 7, 50)] == [200, 200, 210, 240, 260]
    assert network.manifest_entries() == {"links": {"known": True, "reason": None}, "notes": []}


def test_a_station_without_a_position_leaves_no_trace(tmp_path):
    network = Observed(tmp_path, {"mininet.attached": "mine.py"})
    network.survey_at(1, [200, 0, 0])
    network.survey_at(2, None)
    network.end()
    assert network.manifest_entries()["notes"] == ["the run has no trace and no map: some stations have no position"]


def test_the_first_move_at_the_prompt_is_noted(tmp_path):
    network = Observed(tmp_path, {"mininet.cli": True})
    assert network.update(0.5) == {"at": []}
    for time, x in ((1, 200), (2, 210), (3, 220)):
        network.survey_at(time, [x, 0, 0])
    [note] = network.manifest_entries()["notes"]
    assert "moved a station at 2.0 s" in note


@pytest.mark.parametrize("departure", ["host_leaves", "host_down"])
def test_a_host_has_links_only_while_it_is_up(tmp_path, departure):
    network = Observed(tmp_path, {"mininet.cli": True})
    network.survey_at(1, [200, 0, 0])
    for _ in range(2):
        getattr(network, departure)(2)
        assert network.neighborhood.of == [(1,), (0,), ()]
        network.host_up(2)
        assert network.neighborhood.of == [(1,), (0, 2), (1,)]
