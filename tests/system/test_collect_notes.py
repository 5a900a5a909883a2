"""The notes of `collect` name the right node, piece and time."""

from __future__ import annotations

from dataclasses import asdict

import pytest

from roamcast.analysis import run as runs
from roamcast.analysis.findings import Findings, findings
from roamcast.analysis.local import Local
from roamcast.emulation import records
from roamcast.emulation.field.collect import CollectError, collect
from roamcast.node import schema
from roamcast.node.config import NodeConfig
from roamcast.node.schema.config import shared
from tests.system.test_collect import HASH, WALK, WANTED, a_life, record, write


def notes(tmp_path, **lives) -> str:
    return "\n".join(collect([write(tmp_path / "in", **lives)], tmp_path / "run").notes)


def reporting(node: int, times, kind: str = "HELLO") -> list[dict]:
    fields = dict.fromkeys(schema.records()["traffic"].fields, 1) | {"dropped": []}
    fields["sent"] = fields["received"] = [{"type": kind, "messages": 1, "bytes": 9, "filters": None}]
    return [*a_life(node, None)[:2], *(record(t, node, "traffic", **fields) for t in times)]


def test_a_shared_id_is_that_which_the_record_names(tmp_path):
    life = a_life(0, None)
    life.insert(2, record(0, 0, "identity_conflict", other=7, epochs=[1, 2]))
    assert "node 7: node 0 found two running nodes with this id" in notes(tmp_path, n0=life)


def test_all_missing_pieces_are_named(tmp_path):
    (write(tmp_path / "in") / "0.jsonl.1").touch()
    life = [record(0, 0, "continued", piece=5, carried=0), *a_life(0, None)]
    assert "0.jsonl.2, 0.jsonl.3, 0.jsonl.4 missing" in notes(tmp_path, n0=life)


def test_a_line_that_is_left_out_makes_no_gap(tmp_path):
    said = notes(tmp_path, n0=reporting(0, [*range(1, 9), 900, *range(9, 30)]))
    assert "out of order" in said and "no records from" not in said


@pytest.mark.parametrize(
    "times, kind, gap", [((1, 2, 3, 50), "HELLO", True), ((20, 40, 41), "HELLO", False), ((1, 2, 50), "FLOOD", False)]
)
def test_a_gap_is_found_in_a_life_with_few_reports(tmp_path, times, kind, gap):
    said = notes(tmp_path, n0=reporting(0, range(1, 60)), n1=reporting(1, times, kind))
    assert ("no records from" in said) == gap and "left out" not in said


def test_captures_count_from_the_very_start_and_the_nodes_version_is_said(tmp_path):
    notes(tmp_path, n0=a_life(0, None, wall=WALK + 0.9, until=3))
    run = runs.read(tmp_path / "run")
    assert run.began == pytest.approx(WALK + 0.9, abs=1e-3)
    assert any(note.startswith("the nodes ran version 1;") for note in findings(Local(), run).notes)


def test_a_life_that_only_an_event_places_is_named_and_has_no_bound(tmp_path):
    assert "only events place it" in notes(tmp_path, n0=a_life(0, None), n1=a_life(1, 0))
    assert [clock["wrong"] for clock in runs.read(tmp_path / "run").manifest["clocks"]] == [0, None]


def with_delivery(t: float, event: str, published: float) -> list[dict]:
    """Node 0, which has that delivery in place of node 1's fortieth event."""
    one = record(t, 0, "delivered", client="a", event=event, hops=1, published=published, recovered=False)
    return sorted([*(r for r in a_life(0, 1) if r.get("event") != "1.100.40"), one], key=lambda r: r["t"])


@pytest.mark.parametrize(("t", "claimed", "forged"), [(20.5, 20.5, 1), (42.5, 3.0, 1), (42.5, 40.0, 0)])
def test_an_event_with_the_id_of_another_is_named_and_does_not_pass_for_it(tmp_path, t, claimed, forged):
    said = notes(tmp_path, n0=with_delivery(t, "1.100.40", claimed), n1=a_life(1, 0))
    assert ("but a different time" in said) == (claimed != 40.0) and "moved" not in said
    numbers = findings(Local(), runs.read(tmp_path / "run")).numbers
    assert numbers["unpublished"] == numbers["expected"] - numbers["delivered"] == forged


@pytest.mark.parametrize(
    ("event", "missing", "doubted"), [("1.100.63", 3, False), ("1.100.4000000000", 1, True), ("1.7.5000", 1, True)]
)
def test_a_forged_number_does_not_make_up_publications(tmp_path, event, missing, doubted):
    notes(tmp_path, n0=with_delivery(63.5, event, 63.0), n1=a_life(1, 0)[:-1])
    found = findings(Local(), runs.read(tmp_path / "run"))
    said = "\n".join(found.notes)
    assert (
        found.numbers["unrecorded"] == missing and f"{missing} are inferred from numbers that only other hosts" in said
    )
    assert (f"and may be forged ({event})" in said) == doubted


@pytest.mark.parametrize("reason", ["authenticated", "unauthenticated", "key", "forged", "version", "copy", "unproven"])
def test_the_analysis_names_nodes_that_could_not_read_each_other(tmp_path, reason):
    life = reporting(0, range(1, 30))
    life[-1]["dropped"] = [{"reason": reason, "datagrams": 7}]
    notes(tmp_path, n0=life)
    said = "\n".join(findings(Local(), runs.read(tmp_path / "run")).notes)
    assert (f"{reason} (7); unless" in said) == (reason not in ("copy", "unproven"))


def on_the_way(folder, claimed) -> tuple[str, list[dict], Findings]:
    """Node 1's fortieth event is not delivered. Node 0 passes on one with its id, which then comes again."""
    event, link = "1.100.40", "0-2.00000001"
    stated = {} if claimed is None else {"published": claimed}
    way = [
        record(40.1, 0, "forwarded", event=event, to=[link], **{"from": None}, **stated),
        record(40.2, 0, "duplicate", event=event, link=link),
        record(40.3, 0, "event_dropped", event=event, link=link, reason="overflow"),
    ]
    life = sorted([*(r for r in a_life(0, 1) if r.get("event") != event), *way], key=lambda r: r["t"])
    said = notes(folder, n0=life, n1=a_life(1, 0))
    kept = [one for one in records.read(folder / "run" / "nodes" / "0.jsonl") if one.get("event") == event]
    return said, kept, findings(Local(), runs.read(folder / "run"))


@pytest.mark.parametrize(("claimed", "forged"), [(3.0, True), (1e300, True), (40.0, False), (None, False)])
def test_the_way_of_a_forged_event_is_not_that_of_the_real_one(tmp_path, claimed, forged):
    said, kept, found = on_the_way(tmp_path, claimed)
    assert ("3 records (duplicate 1, event_dropped 1, forwarded 1) of events with the id" in said) == forged
    assert len(kept) == (0 if forged else 3) and found.numbers["duplicates"] == (not forged)
    assert not any("lacks" in note or "impossible" in note for note in found.notes)


def test_a_node_that_passes_on_both_events_keeps_the_way_of_the_real_one(tmp_path):
    way = [
        record(t, 0, "forwarded", event="1.100.40", to=[], published=claimed, **{"from": None})
        for t, claimed in ((20.5, 20.5), (40.005, 40.0))
    ]
    way.append(record(41, 0, "duplicate", event="1.100.40", link=None))
    said = notes(tmp_path, n0=sorted([*a_life(0, 1), *way], key=lambda r: r["t"]), n1=a_life(1, 0))
    kept = [one for one in records.read(tmp_path / "run" / "nodes" / "0.jsonl") if one.get("event") == "1.100.40"]
    assert "1 record (forwarded 1)" in said and [one["kind"] for one in kept] == ["delivered", "forwarded", "duplicate"]
    assert kept[0]["published"] == kept[1]["published"]


def set_up(node: int, **values) -> list[dict]:
    life = a_life(node, 1 - node, until=15)
    told = [{"key": key, "value": value} for key, value in shared(asdict(NodeConfig(**values))).items()]
    return [life[0], record(0, node, "settings", shared=told), *life[1:]]


@pytest.mark.parametrize(
    ("first", "second", "said"),
    [
        ({}, {"recovery": "push"}, "node.recovery was none at node 0, but push at node 1"),
        ({}, {"reconcile": "strawman"}, "node.reconcile was timed at node 0, but strawman at node 1"),
        ({"optimize": "ci"}, {"optimize": "mst"}, "node.optimize was ci at node 0, but mst at node 1"),
        ({"optimize": "ci"}, {"optimize": "ci", "optimize_filter": 999}, "node.optimize_filter was 768 at node 0"),
        ({}, {"leader_interval": 9}, "node.leader_interval was 2 at node 0, but 9 at node 1"),
        ({}, {"leader_interval": 2, "lease": 99, "optimize_filter": 999, "channel_queue": 5000}, ""),
    ],
)
def test_settings_that_nodes_do_not_share_are_named_by_collect_and_the_analysis(tmp_path, first, second, said):
    lines = notes(tmp_path, n0=set_up(0, **first), n1=set_up(1, **second)).splitlines()
    for told in (lines, findings(Local(), runs.read(tmp_path / "run")).notes):
        assert [said in note for note in told if "the same value" in note] == [True] * bool(said)


@pytest.mark.parametrize("given", ["mst", "ci", "none"])
def test_given_settings_are_held_against_the_recorded_ones(tmp_path, given):
    folder = write(tmp_path / "in", n0=set_up(0, optimize="mst"), n1=set_up(1, optimize="mst"))
    said = "\n".join(collect([folder], tmp_path / "run", NodeConfig(optimize=given)).notes)
    assert (f'not those of nodes 0, 1: node.optimize = "{given}", but mst is on record' in said) == (given != "mst")


@pytest.mark.parametrize("source", ["nodes", "nodes/0.jsonl"])
def test_records_that_were_collected_are_not_collected_again(tmp_path, source):
    """Their times are aligned already, and what was left out of them would not be told again."""
    notes(tmp_path, n0=a_life(0, 1), n1=a_life(1, 0))
    with pytest.raises(CollectError, match="collect wrote these records"):
        collect([tmp_path / "run" / source], tmp_path / "again")


@pytest.mark.parametrize(
    "times, beacons, told",
    [
        ([*range(1, 9), *range(10, 30)], 2, "8.0 to 10.0"),
        (range(2, 30), 2, "0.0 to 2.0"),
        ([*range(1, 9), *(t + 0.3 for t in range(10, 30))], 2, None),  # it stalled
        ([*range(1, 9), *range(10, 30)], 1, None),  # it had nothing to report
    ],
)
def test_one_missing_report_on_traffic_is_named(tmp_path, times, beacons, told):
    life = reporting(0, times)
    life[2]["sent"][0]["messages"] = beacons  # all reports share this row
    said = notes(tmp_path, n0=life)
    assert f"no report on traffic from {told} s" in said if told else "no report" not in said


@pytest.mark.parametrize("counter, thinned, told", [(6, False, False), (8, False, True), (8, True, False)])
def test_a_counter_that_is_ahead_of_the_reports_is_named(tmp_path, counter, thinned, told):
    life = reporting(0, range(1, 30), "FLOOD")
    life.insert(7, record(5.5, 0, "datagram_sent", counter=counter))
    life += [record(29, 0, "records_thinned", records=2)] * thinned
    assert ("at least 2 datagrams more than it reported" in notes(tmp_path, n0=life)) == told


@pytest.mark.parametrize("last, told", [((28, 29, 29.9), False), ((28, 29.9), True), ((28, 29), True)])
def test_a_report_that_is_missing_just_before_the_end_is_named(tmp_path, last, told):
    life = [*reporting(0, [*range(1, 28), *last]), record(29.9, 0, "node_stopped", epoch=100)]
    life[2]["sent"][0]["messages"] = 2
    assert (f"no report on traffic from {last[-1 - (29.9 in last)]}.0" in notes(tmp_path, n0=life)) == told


LINK = "0-1.00000001"
FILTER = {"filter": 'kind = "walk"', "hash": HASH}
STOP = "node_stopped", {"epoch": 100}
GAINED = "link_gained", {"link": LINK, "neighbor": 1}
LOST = "link_lost", {"link": LINK, "neighbor": 1, "reason": "silent"}
ENDED = {  # a beginning, its end, and a record that cannot come before the end
    "subscription": [
        ("subscribed", {"client": "local-1", "constraints": WANTED, **FILTER}),
        ("unsubscribed", {"client": "local-1", "hash": HASH}),
        STOP,
    ],
    "advertisement": [
        ("advertised", {"client": "local-1", **FILTER}),
        ("unadvertised", {"client": "local-1", "hash": HASH}),
        STOP,
    ],
    "attachment": [
        ("moved_in", {"broker": 1, "turn": 1, "holders": [], "away": None}),
        ("moved_out", {"broker": 1, "turn": 1, "reason": "stopped", "announced": True}),
        STOP,
    ],
    **{
        cause: [
            ("repair_started", {"rid": None, "cause": cause}),
            ("repair_ended", {"rid": None, "cause": cause, "outcome": "joined", "attempts": 1, "seconds": 1.0}),
            ("tree_state", {"leader": 0, "depth": 0, "parent": 1, "seeking": True}),
        ]
        for cause in ("repair", "merge")
    },
    "link of a child": [GAINED, LOST, ("repair_started", {"rid": LINK, "cause": "repair"})],
    "link of a parent": [GAINED, LOST, ("unsubscriptions_deferred", {"rid": LINK, "filters": 1})],
}


@pytest.mark.parametrize("whole", [True, False])
@pytest.mark.parametrize("what", ENDED)
def test_an_end_that_a_later_record_shows_to_be_missing_is_named(tmp_path, what, whole):
    """The subscription of `a_life` stands to the last, as that of a roaming client does."""
    lines = [record(t, 0, kind, **fields) for t, (kind, fields) in enumerate(ENDED[what], 3) if whole or t != 4]
    said = notes(tmp_path, n0=[*a_life(0, None, until=2)[:5], *lines])
    assert "left out" not in said and ("lines are missing" in said) != whole
    assert whole or f"({ENDED[what][1][0]} 1)" in said
