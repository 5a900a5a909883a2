"""The extent, the range and the coordinates of the map. Lengths on the map are in 0.1 m."""

import pytest

from roamcast import mobility
from roamcast.analysis.report import map as playback
from roamcast.mobility import Trajectory
from roamcast.mobility.geo import Origin
from roamcast.mobility.io.trace import MOVEMENTS
from tests.analysis.support.in_memory import run_of
from tests.analysis.support.rundirs import Log

WALKS = [Trajectory([0, 9], [(-5, 20), (30, 20)]), Trajectory([0, 9], [(10, 70), (10, 25)])]


def run_with(**changes):
    return run_of(Log(2, 60.0), **changes)


@pytest.mark.parametrize(
    ("changes", "walks", "box"),
    [
        ({}, WALKS, [-50, 200, 300, 700]),
        ({}, WALKS[:1], [-50, 200, 300, 210]),
        ({"area": (40.0, 60.0)}, WALKS, [0, 0, 400, 600]),
        ({"area": (40.0, 60.0), "scenario": {"hosts": {"1": {"position": [10, 70]}}}}, WALKS, [-50, 0, 400, 700]),
    ],
)
def test_the_map_shows_the_area_and_any_host_that_may_be_outside(changes, walks, box):
    assert playback.bounding_box(run_with(**changes), walks) == box


def test_the_range_is_drawn_only_if_all_hosts_have_it():
    own_range = {"radio": {"range": 150.0}, "hosts": {"1": {"range": 50.0}}}
    runs = [run_with(), run_with(world="field"), run_with(scenario=own_range)]
    assert list(map(playback.radio_range, runs)) == [150, None, None]


def test_parallels_and_meridians_have_their_hemispheres_and_lie_at_their_degrees():
    data = playback.coordinates(Origin(-33.0, 151.0), [0, 0, 1000, 1000])
    assert data["origin"] == "33.00000° S, 151.00000° E"
    lines = {line["label"]: line for line in data["graticule"]}
    parallel, meridian = lines["33.0000° S"], lines["151.0000° E"]
    assert (parallel["parallel"], meridian["parallel"]) == (True, False)
    assert {y for _, y in parallel["line"]} == {x for x, _ in meridian["line"]} == {0}


def test_the_reason_for_a_missing_map_is_named(tmp_path, monkeypatch):
    def reason(**changes):
        return playback.read_trajectories(run_with(path=tmp_path, **changes))[1]

    assert "followed a link table" in reason(scenario={"mobility": {"model": "none"}})
    assert "followed a contact trace" in reason(scenario={"mobility": {"format": "contacts"}})
    assert "positions were not recorded" in reason(world="field")
    assert f"has no {MOVEMENTS}" in reason()
    (tmp_path / MOVEMENTS).write_bytes(b"nonsense")
    assert "cannot be read" in reason()
    mobility.write(mobility.Movement("ab", WALKS, 9), tmp_path / MOVEMENTS, "bonnmotion")
    monkeypatch.setattr(playback, "MAX_WAYPOINTS", 4)
    assert reason() == ""
    monkeypatch.setattr(playback, "MAX_WAYPOINTS", 3)
    assert "more than 3 waypoints" in reason()


def test_the_origin_of_the_obstacles_precedes_the_recorded_one_and_missing_footprints_get_a_note(tmp_path):
    recorded = {"path": tmp_path, "manifest": {"origin": {"latitude": 48.0, "longitude": -11.0}}}
    data, notes = playback.background(run_with(**recorded), [0, 0, 1000, 1000])
    assert (data["origin"], data["footprints"], notes) == ("48.00000° N, 11.00000° W", [], [])
    scenario = {"radio": {"obstacles": {"file": "site.geojson", "origin": [10.0, 20.0]}}}
    data, [note] = playback.background(run_with(scenario=scenario, **recorded), [0, 0, 1000, 1000])
    assert data["origin"] == "10.00000° N, 20.00000° E"
    assert note.startswith("the map shows no footprints")
