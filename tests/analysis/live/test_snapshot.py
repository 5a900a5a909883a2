"""The data of the live map. Lengths on the map are in 0.1 m."""

import math

import pytest

from roamcast.analysis.live.snapshot import FOREVER, HOP_LENGTH, Host, LiveMap, Snapshot


def test_hosts_are_indexed_by_their_ids_and_those_without_a_position_stand_below_the_others():
    hosts = {
        9: Host("c", up=True, leader=9, parent=4, broadcasting=True),
        2: Host("a", position=(1.0, 2.0), leader=77),
        4: Host("b", up=True, position=(30.0, 4.0), leader=9, repairing=True),
    }
    backdrop = {"box": [0, 0, 400, 100], "origin": "48° N", "osm": True}
    snapshot = Snapshot("now", hosts, {(4, 9), (2, 4), (4, 77)}, {(4, 9)}, backdrop)
    data = LiveMap("walk", lambda: snapshot, mesh_routing=True).data()
    expected = {
        "names": ["a", "b", "c"],
        "waypoints": [[0, 10, 20], [0, 300, 40], [0, 200, -40]],
        "box": [0, -40, 400, 100],
        "uptime": [1, 0, FOREVER, 2, 0, FOREVER],
        "broadcasting": [2, 0, FOREVER],
        "leaders": [0, 0, -1, False, 1, 0, 2, True, 2, 0, 2, False],
        "radio": [0, 1, 0, FOREVER, 1, 2, 0, FOREVER],
        "tree": [1, 2, 0, FOREVER],
        "mesh_routing": True,
        "schematic": False,
        "caption": "x = y = 0 is at 48° N. Map data © OpenStreetMap contributors. "
        "On the bottom edge, without a position: c.",
    }
    assert {key: data[key] for key in expected} == expected


def test_a_layout_by_links_stands_still_until_they_change():
    snapshot = Snapshot("", {node: Host(str(node)) for node in range(3)}, set(), {(0, 1), (1, 2)})
    live = LiveMap("walk", lambda: snapshot, mesh_routing=False)
    first = live.data()
    assert first["schematic"]
    assert live.data() == first
    assert math.dist(first["waypoints"][0], first["waypoints"][2]) == pytest.approx(2 * HOP_LENGTH, rel=0.05)
    snapshot.radio = {(0, 2), (1, 2)}
    moved = live.data()["waypoints"]
    assert math.dist(moved[0], moved[2]) == pytest.approx(HOP_LENGTH, rel=0.05)
