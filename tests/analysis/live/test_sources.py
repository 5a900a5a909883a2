"""The live map's data, from growing record files and from the status of devices."""

import math
from itertools import combinations

import pytest

from roamcast.analysis.live.fleet import DeviceReport, FleetView
from roamcast.analysis.live.run import follow_run
from roamcast.analysis.live.snapshot import LiveMap, stress_layout
from tests.analysis.support.devices import device
from tests.analysis.support.rundirs import Log
from tests.support.inputs.field_logs import line_of, record


def links(data: dict, layer: str) -> list[tuple[int, int]]:
    return list(zip(data[layer][::4], data[layer][1::4]))


def test_a_run_is_followed_through_partial_lines_a_crash_and_a_restart(tmp_path):
    log = Log(2, 30.0)
    log.manifest |= {"outcome": "running", "ended": 0.0}
    for node in (0, 1):
        log.add(node, 0.0, "node_started", epoch=1, version="1")
        log.add(-1, 0.0, "radio_up", **{"from": node, "to": 1 - node})
        log.add(node, 2.0, "link_gained", link="0-1.00000001", neighbor=1 - node)
    live = follow_run(log.write(tmp_path / "run"))

    def append(name: str, text: bytes) -> dict:
        with (tmp_path / "run" / name).open("ab") as file:
            file.write(text)
        return live.data()

    line = line_of(record(3, 1, "delivered", client="a", event="0.1.1"))
    data = append("nodes/1.jsonl", line[:-5])
    assert links(data, "radio") == links(data, "tree") == [(0, 1)]
    assert data["hosts"][1]["delivered"] == 0
    assert append("nodes/1.jsonl", line[-5:])["hosts"][1]["delivered"] == 1
    data = append("world.jsonl", line_of(record(4, -1, "host_down", host=1, cause="crash")))
    assert not data["hosts"][1]["up"]
    assert not data["tree"]
    data = append("nodes/1.jsonl", line_of(record(5, 1, "node_started", epoch=2)))
    assert data["hosts"][1]["up"]
    assert not data["tree"]
    assert data["status"].startswith("5 of 30 s")
    assert follow_run(tmp_path / "run").data()["hosts"] == data["hosts"]  # for a viewer who comes late


def test_a_device_that_stops_answering_keeps_its_place_and_the_links_that_others_report():
    reports = [device(3, [7], north=0), device(7, [3], parent=3, north=80), device(9, [])]
    live = LiveMap("walk", FleetView(lambda: reports).snapshot, False)
    before = live.data()
    assert math.dist(*before["waypoints"][:2]) == pytest.approx(800, abs=2)
    assert "position: roam-9" in before["caption"]
    assert links(before, "tree") == [(0, 1)]
    assert before["hosts"][1]["parent"] == 0
    reports[1] = DeviceReport(7, "roam-7", None, "no route to host")
    after = live.data()
    assert after["waypoints"] == before["waypoints"]
    assert links(after, "radio") == [(0, 1)]
    assert after["hosts"][1]["state"] == "heard by its neighbors; no route to host"


def test_a_device_out_of_reach_shows_its_last_position_with_the_age_but_not_its_old_links():
    reports = [device(3, [], north=0), device(7, [3], parent=3, north=80)._replace(age=41.0, stale=True)]
    data = LiveMap("walk", FleetView(lambda: reports).snapshot, False).data()
    assert math.dist(*data["waypoints"]) == pytest.approx(800, abs=2)
    assert data["names"] == ["roam-3", "roam-7 (41 s ago)"]
    assert data["radio"] == data["tree"] == []


def test_the_layout_stretches_a_chain_and_keeps_hosts_apart():
    chain = stress_layout(5, [(0, 3), (1, 3), (1, 4), (2, 4)])
    assert math.dist(chain[0], chain[2]) > 3.5
    assert stress_layout(1, []).tolist() == [[0, 0]]
    for edges in ([], list(combinations(range(5), 2))):
        assert min(math.dist(a, b) for a, b in combinations(stress_layout(5, edges, chain), 2)) > 0.5


def test_a_link_needs_both_ends_and_a_hosts_latest_change_counts_in_whichever_file_it_is(tmp_path):
    log = Log(3, 30.0)
    log.manifest |= {"outcome": "running", "ended": 0.0}
    log.up(0, 1, 2)
    log.contact(0, 1, 1.0)
    log.link(0, 1, 2.0, 3.0)
    log.add(-1, 4.0, "radio_up", **{"from": 1, "to": 2})
    log.add(1, 4.0, "link_gained", link="1-2.00000001", neighbor=2)
    log.add(-1, 5.0, "host_down", host=0, cause="crash")
    log.add(-1, 5.0, "host_down", host=2, cause="crash")
    log.add(2, 6.0, "node_started", epoch=2, version="1")
    data = follow_run(log.write(tmp_path / "run")).data()
    assert (links(data, "radio"), links(data, "tree")) == ([(0, 1)], [])
    assert [host["up"] for host in data["hosts"]] == [False, True, True]


def test_a_fleet_has_the_time_of_its_latest_device_in_reach_and_each_device_its_counters():
    reports = [device(node, [])._replace(time=time) for node, time in ((3, 61.0), (7, 58.0), (9, 900.0))]
    reports[1].status["counters"] = {"published": 5, "delivered": 9, "delivered_remote": 4}
    reports[2] = reports[2]._replace(stale=True, age=20.0)
    snapshot = FleetView(lambda: reports).snapshot()
    assert snapshot.status == "2 of 3 nodes answer · 61 s"
    assert [(host.up, host.published, host.delivered) for host in snapshot.hosts.values()] == [
        (True, 0, 0),
        (True, 5, 4),
        (False, 0, 0),
    ]
