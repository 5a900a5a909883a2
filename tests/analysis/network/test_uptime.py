"""Uptime and expected deliveries when records end early, or the world and the node disagree."""

import json

import pandas as pd
import pytest

from roamcast.analysis.network.uptime import UnknownPeriods
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.node import schema
from roamcast.node.schema.record_values import MAX_UNSYNCED_TIME
from tests.analysis.support.field_runs import WANTED, field, power_cut, publish, walk_with_a_third_device, write
from tests.analysis.support.rundirs import Log, network


@pytest.mark.expensive
def test_a_truncated_node_log_gets_a_warning(tmp_path):
    log = network(3, 40.0, 5, deadline=5.0)
    path = log.write(tmp_path / "run")
    content = (path / "nodes" / "1.jsonl").read_bytes()
    (path / "nodes" / "1.jsonl").write_bytes(content[: len(content) // 2])
    [warning] = [note for note in analyse_run(path).notes if "end early" in note]
    assert warning.startswith("records of hosts that kept running end early (1): host 1's records end at ")
    assert "s of 40.0 s;" in warning


@pytest.mark.expensive
@pytest.mark.parametrize(("tree", "cut"), [("maodv", 20.0), ("none", 20.0), ("maodv", 0.5)])
def test_a_truncated_world_log_gets_a_warning(tmp_path, tree, cut):
    log = network(3, 40.0, 5, deadline=5.0)
    log.scenario["node"]["tree"] = tree
    for t in range(1, 41):
        log.add(-1, float(t), "radio_traffic", **dict.fromkeys(schema.records()["radio_traffic"].fields, 0))
    path = log.write(tmp_path / "run")
    assert not [note for note in analyse_run(path).notes if "world's records" in note]
    lines = (path / "world.jsonl").read_text().splitlines(keepends=True)
    (path / "world.jsonl").write_text("".join(line for line in lines if json.loads(line)["t"] <= cut))
    [warning] = [note for note in analyse_run(path).notes if "world's records" in note]
    last = max(json.loads(line)["t"] for line in (path / "world.jsonl").read_text().splitlines())
    assert warning.startswith(f"the world's records end at {last:.1f} s of 40.0 s:")


def served(log: Log, until: int) -> Log:
    """Host 0 publishes each second until 40 s, and host 1 gets it until its records end."""
    log.up(0, 1)
    log.contact(0, 1, 0.0)
    log.subscribe(1, 0.1, "app", *WANTED)
    publish(log, 0, range(1, 41))
    for k in range(1, until):
        log.deliver(1, k + 0.005, f"0.100.{k}", 1, float(k))
    return log


@pytest.mark.expensive
def test_a_killed_run_expects_nothing_after_a_hosts_last_record(tmp_path):
    log = served(Log(2, 90.0, deadline=5.0), 20)
    log.manifest = {"outcome": "running", "ended": 0.0}
    result = analyse_run(write(log, tmp_path / "run"))
    assert result.numbers["expected"] == 14
    assert result.numbers["ratio"] == 1.0  # until 19.005 - 5 s
    assert result.numbers["node_down"] == 21
    assert any("host 1's records end at 19.0 s" in note for note in result.notes)


@pytest.mark.expensive
def test_a_complete_run_expects_events_at_a_silent_host(tmp_path):
    result = analyse_run(write(served(Log(2, 60.0, deadline=5.0), 20), tmp_path / "run"))
    assert (result.numbers["expected"], result.numbers["delivered"], result.numbers["node_down"]) == (40, 19, 0)
    assert not any("without a recorded end" in note for note in result.notes)


@pytest.mark.expensive
@pytest.mark.parametrize(
    ("how", "down", "stopped", "up", "lives"),
    [
        ("stop", 20.0, 20.004, 20.5, [[0.0, 20.004], [20.05, 60.0]]),  # the node stops slightly late
        ("crash", 20.1, None, 20.1001, [[0.0, 20.05], [20.05, 60.0]]),  # the world records the change slightly late
    ],
)
def test_node_records_correct_the_times_recorded_by_the_world(tmp_path, how, down, stopped, up, lives):
    log = Log(2, 60.0, world="netns")
    log.up(0, 1)
    log.add(-1, down, "host_down", host=1, cause=how)
    log.add(-1, up, "host_up", host=1, epoch=2)
    log.subscribe(1, 0.0, "app", *WANTED)
    if stopped:
        log.add(1, stopped, "node_stopped", epoch=1)
    log.add(1, 20.05, "node_started", epoch=2, version="test")
    log.subscribe(1, 20.05, "app", *WANTED)
    for number, t in enumerate((20.002, 30.0), 1):
        log.publish(0, t, f"0.1.{number}", {"kind": "walk"})
        log.deliver(1, t + 0.001, f"0.1.{number}", 1, t)
    result = analyse_run(log.write(tmp_path / "run"))
    assert (result.numbers["unsubscribed"], result.numbers["expected"], result.numbers["delivered"]) == (0, 1, 1)
    assert result.uptime[result.uptime["node"] == 1][["up", "down"]].to_numpy().tolist() == lives


def test_hosts_and_notes_of_the_collection_are_kept(tmp_path):
    log = field(2, 50.0)
    log.manifest |= {
        "excluded": [{"node": 2, "epoch": 100, "reason": "x"}],
        "notes": ["node 2, life 100 is left out: x"],
        "nodes": [0, 1, 5],
    }
    result = analyse_run(write(log, tmp_path / "run"))
    assert "node 2, life 100 is left out: x" in str(result.notes)
    assert list(result.run.hosts) == [0, 1, 5]
    assert result.run.missing_hosts == (5,)


@pytest.mark.expensive
@pytest.mark.parametrize("interval", [1.0, 30.0])
def test_a_power_cut_is_detected_at_any_traffic_interval(tmp_path, interval):
    log = power_cut(None, "")
    log.scenario["node"]["traffic_interval"] = interval
    notes = str(analyse_run(write(log, tmp_path / "run")).notes)
    assert "host 1's records end at 19.0 s" in notes
    assert ("overhead may be too low" in notes) == (interval > 1)


@pytest.mark.extended
def test_clocks_without_an_error_bound_are_named_separately(tmp_path):
    log = field(4, 50.0)
    log.manifest["clocks"][2] |= {"method": "one way", "error": 1.0}
    log.manifest["clocks"][3] |= {"method": "wall clock", "error": None}
    notes = str(analyse_run(write(log, tmp_path / "run")).notes)
    assert "agree to 2.0 ms" in notes
    assert "2 were aligned by one-way" in notes
    assert "3 could not be aligned" in notes


@pytest.mark.expensive_after(4)
@pytest.mark.extended
@pytest.mark.parametrize(
    ("world", "node", "up"),
    [
        ("up down", "started", False),
        ("up down", "started stopped", False),
        ("", "started stopped", False),
        ("", "started", False),  # a power cut
        ("up down up", "started stopped started", True),
        ("up down up", "started started", True),
        ("", "started stopped started", True),
        ("", "started started", True),
    ],
)
def test_the_last_start_or_stop_of_an_instant_counts(tmp_path, world, node, up):
    log = Log(2, 60.0) if world else field(2, 60.0)
    log.up(0)
    for epoch, word in enumerate(world.split(), 1):
        log.add(-1, 20.0, f"host_{word}", host=1, **({"epoch": epoch} if word == "up" else {"cause": "crash"}))
    for epoch, word in enumerate(node.split(), 1):
        log.add(1, 20.0, f"node_{word}", epoch=epoch, **({"version": "test"} if word == "started" else {}))
    if up:
        log.add(1, 60.0, "node_stopped", epoch=len(node.split()))
    result = analyse_run(write(log, tmp_path / "run"))
    assert not result.ingest.malformed
    assert result.uptime[result.uptime["node"] == 1][["up", "down"]].to_numpy().tolist() == [
        [20.0, 60.0 if up else 20.0]
    ]


@pytest.mark.extended
def test_after_a_power_cut_a_node_may_have_run_for_as_long_as_others_heard_it(tmp_path):
    heard = {1: [(0.0, 10.0), (12.0, 22.0)], 2: [(0.0, 50.0)], 3: [(0.0, 15.0), (40.0, 50.0)], 4: [(0.0, 50.0)]}
    log = field(5, 60.0)
    for node in range(5):
        log.add(node, 0.0, "node_started", epoch=100, version="test")
    for node, contacts in heard.items():
        log.subscribe(node, 20.0, "app", *WANTED)  # its last record
        for up, down in contacts:
            log.add(-1, up, "radio_up", **{"from": node, "to": 0})
            log.add(-1, down, "radio_down", **{"from": node, "to": 0})
    log.add(4, 23.0, "node_started", epoch=101, version="test")
    log.add(4, 60.0, "node_stopped", epoch=101)
    log.add(0, 60.0, "node_stopped", epoch=100)
    truncated = analyse_run(log.write(tmp_path / "run")).truncated
    assert truncated.set_index("node")["unknown_until"].to_dict() == {1: 22, 2: 20 + MAX_UNSYNCED_TIME, 3: 20, 4: 23}


@pytest.mark.parametrize(
    ("start", "end", "hosts"),
    [(0, 10, set()), (0, 11, {1}), (12, 13, {1, 2}), (15, 16, {1}), (16, 29, set()), (31, 32, {1})],
)
def test_an_unknown_period_begins_after_the_last_record_and_includes_its_end(start, end, hosts):
    periods = [(1, 10, 15), (1, 30, 35), (2, 12, 14), (3, 20, 20)]
    unknown = UnknownPeriods(pd.DataFrame(periods, columns=["node", "t", "unknown_until"]))
    assert unknown.hosts(start, end) == hosts
    assert not unknown.overlaps(4, start, end)


@pytest.mark.extended
def test_a_device_without_records_counts_in_no_churn_rate(tmp_path):
    result = analyse_run(walk_with_a_third_device(tmp_path / "run", last_record=None))
    assert result.numbers["host_churn"] == pytest.approx(60 * 1 / (60 + 30))
    assert result.numbers["link_churn"] == pytest.approx(60 * 2 / (60 + 30))
    assert result.numbers["availability"] == pytest.approx((60 + 30) / 120)
    assert result.tables.read("uptime")["node"].to_pylist() == [0, 1]
    assert "the availability of host 2 is unknown" in str(result.notes)


@pytest.mark.extended
@pytest.mark.parametrize(("last_record", "departures", "seconds"), [(20.0, 1, 60 + 60 + 20), (48.0, 2, 3 * 60)])
def test_a_device_that_is_heard_long_after_its_last_record_did_not_go_down(tmp_path, last_record, departures, seconds):
    result = analyse_run(walk_with_a_third_device(tmp_path / "run", last_record))
    up = 60 + 30 + last_record
    assert result.numbers["host_churn"] == pytest.approx(60 * departures / up)
    assert result.numbers["availability"] == pytest.approx(up / seconds)
    assert ("host 2 from 20.0 s on is unknown" in str(result.notes)) == (departures == 1)
    assert ("host 2's records end" in str(result.notes)) == (departures == 2)


@pytest.mark.extended
def test_a_real_device_without_records_is_not_taken_to_be_up_in_an_emulated_run(tmp_path):
    log = Log(3, 70.0, world="netns")
    log.scenario["hosts"]["2"] = {"interface": "eth1"}
    log.up(0, 1)
    log.add(-1, 0.0, "host_up", host=2, epoch=1)
    log.add(-1, 30.0, "host_down", host=1, cause="crash")
    assert analyse_run(log.write(tmp_path / "run")).numbers["availability"] == pytest.approx((60 + 30) / 120)
