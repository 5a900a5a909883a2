"""The places and states of a fleet's devices."""

import pytest

from roamcast.analysis.live.fleet import DeviceReport, FleetView
from roamcast.mobility import Movement, Trajectory
from tests.analysis.support.devices import device


def test_a_device_shows_its_latest_place_its_mode_and_the_links_to_its_children():
    reports = [device(3, []), device(7, []), DeviceReport(9, "roam-9", None)]
    view = FleetView(lambda: reports)
    reports[1].status.update(position={"x": 0.0, "y": 10.0})
    for x in (500.0, 60.0):
        reports[0].status.update(position={"x": x, "y": 110.0}, children=[7], mode="broadcast", repairing=1)
        snapshot = view.snapshot()
    hosts = snapshot.hosts.values()
    assert [host.position for host in hosts] == [(60, 110), (0, 10), None]
    states = [("up", True, True), ("up", False, False), ("stopped", False, False)]
    assert [(host.state, host.broadcasting, host.repairing) for host in hosts] == states
    assert (snapshot.tree, snapshot.backdrop["box"]) == ({(3, 7)}, [-250, -250, 750, 1250])


def test_in_a_desk_replay_each_device_is_where_the_movement_has_it_now():
    walks = [Trajectory([0, 100], [(0, y), (100, y)]) for y in (0, 5, 9)]
    reports = [device(2, [], north=800)._replace(time=30.0), device(1, [])._replace(time=40.0)]
    hosts = FleetView(lambda: reports, Movement(list("abc"), walks, 100)).snapshot().hosts
    assert {node: host.position for node, host in hosts.items()} == {2: (40, 9), 1: (40, 5)}


def test_the_first_fix_keeps_the_coordinates_that_its_device_has_and_an_error_is_shown():
    reports = [device(3, [7], north=0)._replace(error="disk full"), device(7, [], north=80)._replace(stale=True)]
    reports[0].status["position"] |= {"x": 200.0, "y": -50.0}
    first, second = FleetView(lambda: reports).snapshot().hosts.values()
    assert (*first.position, *second.position) == pytest.approx((200, -50, 200, 30), abs=0.5)
    assert [(host.up, host.state, host.leader) for host in (first, second)] == [
        (True, "disk full", 0),
        (True, "heard by its neighbors; stopped", None),
    ]
