"""The extent, the range and the coordinates of the map. Lengths on the map are in 0.1 m."""

import pytest

from roamcast.analysis.report import map as playback
from roamcast.mobility import Trajectory
from roamcast.mobility.geo import Origin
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
