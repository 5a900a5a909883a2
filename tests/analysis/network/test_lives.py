"""Lives that end without a word, and hosts by whatever number: who is owed what, and who counts as a host."""

from __future__ import annotations

import json

import pandas as pd
import pytest

from roamcast.analysis import analyse
from roamcast.analysis.driver import analyse_run
from roamcast.analysis.io import run as runs
from roamcast.analysis.network.intervals import put_together
from roamcast.node import schema
from tests.analysis.support.rundirs import Log, network

WANTED = ([("kind", "=", ["walk"])], "aee9c7558fd0b442bfcbe5a90e5731f2")


def field(hosts: int, duration: float, ids: list[int] | None = None) -> Log:
    """A walk as `roamcast collect` leaves it: no world, clocks that were brought together."""
    log = Log(hosts, duration, grace=5.0, world="field")
    log.manifest |= {
        "clocks": [{"node": node, "epoch": 100, "by": "datagrams", "wrong": 0.001} for node in ids or range(hosts)],
        "left_out": [],
        "notes": [],
    }
    return log


def write(log: Log, path):
    log.write(path)
    if log.scenario["run"]["world"] == "field":
        (path / "world.jsonl").unlink()
    return path


def publish(log: Log, node: int, times: range) -> None:
    for number, t in enumerate(times, 1):
        log.publish(node, float(t), f"{node}.100.{number}", {"kind": "walk"}, "local-1")


@pytest.mark.extended
def test_what_the_file_of_a_host_that_lived_on_does_not_hold_is_said(spark, tmp_path):
    log = network(3, 40.0, 5, deadline=5.0)
    path = log.write(tmp_path / "run")
    whole = (path / "nodes" / "1.jsonl").read_bytes()
    (path / "nodes" / "1.jsonl").write_bytes(whole[: len(whole) // 2])
    [told] = [note for note in analyse(path).notes if "end early" in note]
    assert (
        told.startswith("records of hosts that kept running end early (1): host 1's records end at ")
        and "s of 40.0 s;" in told
    )


@pytest.mark.extended
@pytest.mark.parametrize(("tree", "cut"), [("maodv", 20.0), ("none", 20.0), ("maodv", 0.5)])
def test_what_the_file_of_the_world_does_not_hold_is_said(spark, tmp_path, tree, cut):
    log = network(3, 40.0, 5, deadline=5.0)
    log.scenario["node"]["tree"] = tree
    for t in range(1, 41):
        log.add(-1, float(t), "radio_traffic", **dict.fromkeys(schema.records()["radio_traffic"].fields, 0))
    path = log.write(tmp_path / "run")
    assert not [note for note in analyse(path).notes if "world's records" in note]
    lines = (path / "world.jsonl").read_text().splitlines(keepends=True)
    (path / "world.jsonl").write_text("".join(line for line in lines if json.loads(line)["t"] <= cut))
    [told] = [note for note in analyse(path).notes if "world's records" in note]
    last = max(json.loads(line)["t"] for line in (path / "world.jsonl").read_text().splitlines())
    assert told.startswith(
        f"the world's records end at {last:.1f} s of 40.0 s: later changes to radio links and hosts are unknown"
    )


def power_cut(back: float | None, client: str) -> Log:
    """Host 0 publishes each second; the plug of host 1 is pulled at 20 s, and its program subscribes again when it is
    back."""
    log = field(2, 75.0)
    for node in (0, 1):
        log.add(node, 0.0, "node_started", epoch=100, version="0.1.0")
    publish(log, 0, range(1, 61))
    log.add(0, 75.0, "node_stopped", epoch=100)
    log.subscribe(1, 0.1, "local-1", *WANTED)
    for k in [*range(1, 20), *(range(31, 61) if back else ())]:
        log.deliver(1, k + 0.005, f"0.100.{k}", 1, float(k), "local-1" if k < 20 else client)
    if back:
        log.add(1, back, "node_started", epoch=101, version="0.1.0")
        log.subscribe(1, back + 0.1, client, *WANTED)
        log.add(1, 75.0, "unsubscribed", client=client, hash=WANTED[1])
        log.add(1, 75.0, "node_stopped", epoch=101)
    return log


def served(log: Log, until: int) -> Log:
    """Host 0 publishes each second until 40 s, and host 1 gets it until its records end."""
    log.up(0, 1)
    log.contact(0, 1, 0.0)
    log.subscribe(1, 0.1, "app", *WANTED)
    publish(log, 0, range(1, 41))
    for k in range(1, until):
        log.deliver(1, k + 0.005, f"0.100.{k}", 1, float(k))
    return log


@pytest.mark.extended
def test_a_run_that_was_killed_owes_nothing_behind_the_last_record_of_a_host(spark, tmp_path):
    log = served(Log(2, 90.0, deadline=5.0), 20)
    log.manifest = {"outcome": "running", "ended": 0.0}
    summary = analyse(write(log, tmp_path / "run"))
    assert summary["expected"] == 14 and summary["ratio"] == 1.0  # until 19.005 - 5 s
    assert summary["node_down"] == 21 and any("host 1's records end at 19.0 s" in note for note in summary.notes)


@pytest.mark.extended
def test_in_a_run_that_ended_in_order_a_silent_host_is_owed_its_events(spark, tmp_path):
    summary = analyse(write(served(Log(2, 60.0, deadline=5.0), 20), tmp_path / "run"))
    assert (summary["expected"], summary["delivered"], summary["node_down"]) == (40, 19, 0)
    assert not any("without an end" in note for note in summary.notes)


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
def test_of_starts_and_stops_at_one_instant_the_last_counts(tmp_path, world, node, up):
    log = Log(2, 60.0) if world else field(2, 60.0)
    log.up(0)
    for epoch, word in enumerate(world.split(), 1):
        log.add(-1, 20.0, f"host_{word}", host=1, **({"epoch": epoch} if word == "up" else {"how": "crash"}))
    for epoch, word in enumerate(node.split(), 1):
        log.add(1, 20.0, f"node_{word}", epoch=epoch, **({"version": "test"} if word == "started" else {}))
    if up:
        log.add(1, 60.0, "node_stopped", epoch=len(node.split()))
    found = analyse_run(runs.read(write(log, tmp_path / "run")))
    assert not found.ingest.malformed
    assert found.lives[found.lives["node"] == 1][["up", "down"]].to_numpy().tolist() == [[20.0, 60.0 if up else 20.0]]


@pytest.mark.extended
@pytest.mark.parametrize(
    ("how", "down", "stopped", "up", "lives"),
    [
        ("stop", 20.0, 20.004, 20.5, [[0.0, 20.004], [20.05, 60.0]]),  # the node takes a moment to obey
        ("crash", 20.1, None, 20.1001, [[0.0, 20.05], [20.05, 60.0]]),  # the world takes one to write it down
    ],
)
def test_in_real_time_a_node_knows_better_than_the_world_that_it_runs(tmp_path, how, down, stopped, up, lives):
    log = Log(2, 60.0, world="netns")
    log.up(0, 1)
    log.add(-1, down, "host_down", host=1, how=how)
    log.add(-1, up, "host_up", host=1, epoch=2)
    log.subscribe(1, 0.0, "app", *WANTED)
    if stopped:
        log.add(1, stopped, "node_stopped", epoch=1)
    log.add(1, 20.05, "node_started", epoch=2, version="test")
    log.subscribe(1, 20.05, "app", *WANTED)
    for number, t in enumerate((20.002, 30.0), 1):
        log.publish(0, t, f"0.1.{number}", {"kind": "walk"})
        log.deliver(1, t + 0.001, f"0.1.{number}", 1, t)
    found = analyse_run(runs.read(log.write(tmp_path / "run")))
    assert (found.numbers["unsubscribed"], found.numbers["expected"], found.numbers["delivered"]) == (0, 1, 1)
    assert found.lives[found.lives["node"] == 1][["up", "down"]].to_numpy().tolist() == lives


@pytest.mark.parametrize(("recorded", "unpublished"), [((3, 4), 0), ((1, 4), 2)])
def test_events_whose_records_gave_way_to_later_ones_break_no_safety(tmp_path, recorded, unpublished):
    log = field(2, 60.0)
    for node in (0, 1):
        log.add(node, 0.0, "node_started", epoch=100, version="test")
        log.add(node, 60.0, "node_stopped", epoch=100)
    log.subscribe(1, 0.0, "app", *WANTED)
    for number in range(1, 5):
        log.deliver(1, 10.0 * number + 0.1, f"0.100.{number}", 1, 10.0 * number)
        if number in recorded:
            log.publish(0, 10.0 * number, f"0.100.{number}", {"kind": "walk"})
    found = analyse_run(runs.read(write(log, tmp_path / "run")))
    assert found.numbers["unpublished"] == unpublished
    assert any(note.startswith("2 publications are not on record") for note in found.notes)


@pytest.mark.extended_after(2)
@pytest.mark.parametrize(("times", "across"), [((10.1, 21.0), 1), ((10.1, 11.0), 0), ((10.1, 21.0, 22.0), 1)])
def test_an_event_that_two_lives_deliver_counts_as_twice_and_a_note_says_why(tmp_path, times, across):
    log = Log(2, 60.0)
    log.up(0, 1)
    log.subscribe(1, 0.0, "app", *WANTED)
    log.add(-1, 20.0, "host_down", host=1, how="crash")
    log.add(-1, 20.1, "host_up", host=1, epoch=2)
    log.add(1, 20.1, "node_started", epoch=2, version="test")
    log.subscribe(1, 20.1, "app", *WANTED)
    log.publish(0, 10.0, "0.1.1", {"kind": "walk"})
    for t in times:
        log.deliver(1, t, "0.1.1", 1, 10.0)
    found = analyse_run(runs.read(log.write(tmp_path / "run")))
    assert found.numbers["twice"] == len(times) - 1
    assert [note.split()[0] for note in found.notes if "had restarted" in note] == ["1"] * across


def test_a_tree_link_does_not_outlive_the_lives_of_its_ends():
    """Both ends had a power cut and are back: nobody told of the link's end, and no life of today holds it."""
    life, tree = (
        (("life", node, -1, "", "") for node in (0, 1)),
        (("tree", a, b, "0-1.1", "") for a, b in ((0, 1), (1, 0))),
    )
    rows = [(*who, up, down) for who in life for up, down in ((0.0, 10.0), (12.0, 30.0))]
    rows += [(*who, 5.0, 30.0) for who in tree]
    found = put_together(pd.DataFrame(rows, columns=["family", "a", "b", "name", "hash", "up", "down"])).tree_links
    assert found[["up", "down"]].to_numpy().tolist() == [[5.0, 10.0]]


@pytest.mark.extended
def test_a_host_that_its_wall_clock_puts_beside_all_others_is_named(spark, tmp_path):
    log = field(3, 1000.0)
    del log.manifest["left_out"]  # collected by an older version, which took every clock
    log.manifest["clocks"][2] |= {"by": "wall clock", "wrong": None}
    for node, began in ((0, 900.0), (1, 900.0), (2, 0.0)):
        log.add(node, began, "node_started", epoch=100, version="0.1.0")
        log.add(node, began + 90.0, "node_stopped", epoch=100)
    summary = analyse(write(log, tmp_path / "run"))
    assert any("host 2 heard no other host" in note and "ran before the others" in note for note in summary.notes)


def test_clocks_that_nothing_bounds_are_in_no_bound_of_the_others(tmp_path):
    from roamcast.analysis.io.run import read

    log = field(4, 50.0)
    log.manifest["clocks"][2] |= {"by": "one way", "wrong": 1.0}
    log.manifest["clocks"][3] |= {"by": "wall clock", "wrong": None}
    notes = read(write(log, tmp_path / "run")).notes
    assert [note.partition(":")[0] for note in notes if "clocks" in note] == [
        "the nodes' clocks agree to 2.0 ms or better; latencies are only that accurate",
        "the clocks of nodes 2 were aligned by one-way traffic only",
        "the clocks of nodes 3 could not be aligned",
    ]


def test_a_host_by_digits_of_another_script_is_none(tmp_path):
    from roamcast.analysis.io.run import read

    run = write(field(2, 50.0), tmp_path / "run")
    (run / "nodes" / "1\u0662.jsonl").write_text("")
    found = read(run)
    assert sorted(found.hosts) == [0, 1] and any("1\u0662.jsonl" in note for note in found.notes)


def test_what_the_collection_says_is_said(tmp_path):
    from roamcast.analysis.io.run import read

    log = field(2, 50.0)
    log.manifest |= {
        "left_out": [{"node": 2, "epoch": 100, "why": "x"}],
        "notes": ["node 2, life 100 is left out: x"],
        "nodes": [0, 1, 5],
    }
    run = read(write(log, tmp_path / "run"))
    assert "node 2, life 100 is left out: x" in run.notes and list(run.hosts) == [0, 1, 5] and run.silent == (5,)


@pytest.mark.extended
@pytest.mark.parametrize("interval", [1.0, 30.0])
def test_seldom_reports_do_not_hide_a_life_that_was_cut_off(spark, tmp_path, interval):
    log = power_cut(None, "")
    log.scenario["node"]["traffic_interval"] = interval
    notes = str(analyse(write(log, tmp_path / "run")).notes)
    assert "host 1's records end at 19.0 s" in notes
    assert ("overhead may be too low" in notes) == (interval > 1)
