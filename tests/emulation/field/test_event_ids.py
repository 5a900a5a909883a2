"""Forged events neither move clocks nor count as the events whose ids they reuse."""

from __future__ import annotations

import pytest

from roamcast.analysis.driver import analyse_run
from roamcast.analysis.io import run as runs
from roamcast.analysis.result import RunResult
from roamcast.emulation import records
from roamcast.emulation.field.collect import collect
from roamcast.node import schema
from tests.support.field_logs import WALK, delivery, node_records, notes, record, with_records, write


@pytest.mark.extended_after(3)
@pytest.mark.parametrize("first", [1, 1000], ids=["true ids", "made-up ids"])
@pytest.mark.parametrize("ahead", [5.0, 500.0, 1e7])
def test_forged_events_that_outnumber_the_true_ones_move_no_clock(tmp_path, first, ahead):
    forged = [delivery(30.5, f"1.100.{first + k % 60}", 30.5 + ahead + k / 1000) for k in range(200)]
    sound = collect([write(tmp_path / "sound", n0=node_records(0, 1), n1=node_records(1, 0))], tmp_path / "a")
    result = collect(
        [write(tmp_path / "bad", n0=with_records(node_records(0, 1), *forged), n1=node_records(1, 0))], tmp_path / "b"
    )
    assert result.clocks == sound.clocks


@pytest.mark.parametrize(
    "backfilled",
    [delivery(30.5, "2.7.30", 30.0), record(30.5, 0, "datagram_heard", peer=2, epoch=7, counter=32)],
    ids=["event", "datagram"],
)
def test_a_recording_of_another_walk_does_not_join_the_two(tmp_path, replayed):
    """Nodes 0 and 1 walk today, and 1 and 2 did yesterday."""
    one, two = (node_records(node, 3 - node, epoch=7, wall=WALK - 86400, until=50) for node in (1, 2))
    two = with_records(two, record(30, 2, "datagram_sent", counter=32))
    cards = write(tmp_path / "in", n0=with_records(node_records(0, 1), replayed), n1=one + node_records(1, 0), n2=two)
    result = collect([cards], tmp_path / "run")
    assert set(result.clocks) == {(0, 100), (1, 100)} and set(result.excluded) == {(1, 7), (2, 7)}


def test_forged_datagrams_that_outnumber_the_true_samples_move_no_clock_and_widen_its_bound(tmp_path):
    sent = [record(30 + k / 10, 1, "datagram_sent", counter=32 * k) for k in range(1, 200)]
    early = [record(10 + k / 10, 0, "datagram_heard", peer=1, epoch=100, counter=32 * k) for k in range(1, 200)]
    cards = write(
        tmp_path / "in", n0=with_records(node_records(0, 1), *early), n1=with_records(node_records(1, 0), *sent)
    )
    result = collect([cards], tmp_path / "run")
    assert result.clocks[1, 100].offset(30) == pytest.approx(result.clocks[0, 100].offset(30), abs=0.01)
    assert result.clocks[1, 100].error > 20 and any("contradictory timestamps" in note for note in result.notes)


EVENT, LINK = "1.100.40", "0-2.00000001"
NAMING = {
    "undelivered": {"client": "a", "event": EVENT},
    "event_recovered": {"event": EVENT, "received_from": 1, "rounds": 1, "seconds": 1.0},
    "event_carried": {"event": EVENT, "received_from": 1, "copies": 0},
    "event_evicted": {"event": EVENT},
    "duplicate": {"event": EVENT, "link": None},
    "forwarded": {"event": EVENT, "from": None, "to": [LINK]},
    "event_sent": {"event": EVENT, "recipient": None},
    "event_received": {"event": EVENT, "sender": 1},
    "event_dropped": {"event": EVENT, "link": LINK, "reason": "overflow"},
    "event_rejected": {"event": EVENT, "received_from": 1, "reason": "bad_signature"},
    "buffer_dropped": {"device": 2, "event": EVENT, "reason": "age"},
    "backfilled": {"link": LINK, "events": [EVENT], "skipped": 0},
    "refused": {"what": f"event {EVENT} of 9999 bytes", "limit": 1000},
}
TIMED = [kind for kind in NAMING if kind not in ("backfilled", "refused")]


def sifted(folder, *more: dict) -> tuple[list[dict], str]:
    """What stays of these records of node 0, which has no other of EVENT, and the notes."""
    incarnation = with_records([one for one in node_records(0, 1) if one.get("event") != EVENT], *more)
    result = collect([write(folder / "in", n0=incarnation, n1=node_records(1, 0))], folder / "run")
    return [one for one in records.read(folder / "run/nodes/0.jsonl") if EVENT in str(one)], "\n".join(result.notes)


def test_every_kind_that_names_an_event_is_tried():
    naming = {kind for kind, of in schema.records().items() if "event" in of.fields}
    own = {"published", "publication_dropped", "limit_reached", "retained"}  # only for a node's own events
    assert naming == {*TIMED, "delivered", "falsely_delivered", *own}


@pytest.mark.extended_after(6)
@pytest.mark.parametrize("claimed", [3.0, 40.0])
@pytest.mark.parametrize("kind", TIMED)
def test_a_record_is_of_the_event_whose_time_it_states(tmp_path, kind, claimed):
    other = delivery(40.5, EVENT, 43.0 - claimed)
    kept, output = sifted(tmp_path, other, record(40.5, 0, kind, **NAMING[kind], published=claimed))
    assert [one["published"] for one in kept if one["kind"] == kind] == [pytest.approx(40.0)] * (claimed == 40.0)
    assert (f"({kind} 1)" in output) == (claimed != 40.0)


@pytest.mark.extended_after(7)
@pytest.mark.parametrize("at", [40.5, 41.5], ids=["just before", "later"])
@pytest.mark.parametrize("claimed", [3.0, 40.0])
@pytest.mark.parametrize("kind", [kind for kind in NAMING if kind != "event_rejected"])
def test_a_record_without_a_time_is_of_the_event_that_its_node_has(tmp_path, kind, claimed, at):
    kept, output = sifted(tmp_path, record(at, 0, kind, **NAMING[kind]), delivery(40.5, EVENT, claimed))
    assert (kind in [one["kind"] for one in kept]) == (claimed == 40.0) == ("forged" not in output)


def test_a_drop_is_of_the_event_that_went_to_its_link(tmp_path):
    real = record(40.1, 0, "forwarded", **NAMING["forwarded"], published=40.0)
    forged = real | {"t": 40.2, "to": ["0-3.00000001"], "published": 3.0}
    drops = [
        record(45, 0, "event_dropped", event=EVENT, link=one["to"][0], reason="link_lost") for one in (real, forged)
    ]
    kept, _ = sifted(tmp_path, real, forged, *drops)
    assert [one["link"] for one in kept if one["kind"] == "event_dropped"] == [LINK]


def with_delivery(t: float, event: str, published: float) -> list[dict]:
    """Node 0, which has that delivery in place of node 1's fortieth event."""
    one = record(t, 0, "delivered", client="a", event=event, hops=1, published=published, recovered=False)
    return sorted([*(r for r in node_records(0, 1) if r.get("event") != "1.100.40"), one], key=lambda r: r["t"])


@pytest.mark.extended
@pytest.mark.parametrize(("t", "claimed", "forged"), [(20.5, 20.5, 1), (42.5, 3.0, 1), (42.5, 40.0, 0)])
def test_an_event_with_the_id_of_another_is_reported_and_does_not_pass_for_it(tmp_path, t, claimed, forged):
    output = notes(tmp_path, n0=with_delivery(t, "1.100.40", claimed), n1=node_records(1, 0))
    assert ("but a different time" in output) == (claimed != 40.0)
    numbers = analyse_run(runs.read(tmp_path / "run")).numbers
    assert numbers["unpublished"] == numbers["expected"] - numbers["delivered"] == forged


@pytest.mark.extended
@pytest.mark.parametrize(("event", "missing"), [("1.100.63", 3), ("1.100.4000000000", 1), ("1.7.5000", 1)])
def test_a_forged_number_does_not_make_up_publications(tmp_path, event, missing):
    notes(tmp_path, n0=with_delivery(63.5, event, 63.0), n1=node_records(1, 0)[:-1])
    result = analyse_run(runs.read(tmp_path / "run"))
    output = "\n".join(result.notes)
    assert result.numbers["unrecorded"] == missing and f"{missing} publications are not on record" in output


def on_the_way(folder, claimed) -> tuple[str, list[dict], RunResult]:
    """Node 1's fortieth event is not delivered. Node 0 passes on one with its id, which then comes again."""
    event, link = "1.100.40", "0-2.00000001"
    stated = {} if claimed is None else {"published": claimed}
    way = [
        record(40.1, 0, "forwarded", event=event, to=[link], **{"from": None}, **stated),
        record(40.2, 0, "duplicate", event=event, link=link),
        record(40.3, 0, "event_dropped", event=event, link=link, reason="overflow"),
    ]
    incarnation = sorted([*(r for r in node_records(0, 1) if r.get("event") != event), *way], key=lambda r: r["t"])
    output = notes(folder, n0=incarnation, n1=node_records(1, 0))
    kept = [one for one in records.read(folder / "run" / "nodes" / "0.jsonl") if one.get("event") == event]
    return output, kept, analyse_run(runs.read(folder / "run"))


@pytest.mark.extended
@pytest.mark.parametrize(("claimed", "forged"), [(3.0, True), (1e300, True), (40.0, False), (None, False)])
def test_the_way_of_a_forged_event_is_not_that_of_the_real_one(tmp_path, claimed, forged):
    output, kept, result = on_the_way(tmp_path, claimed)
    assert ("(duplicate 1, event_dropped 1, forwarded 1) have the id" in output) == forged
    assert len(kept) == (0 if forged else 3) and result.numbers["duplicates"] == (not forged)
    assert not any("lacks" in note or "impossible" in note for note in result.notes)


def test_a_node_that_passes_on_both_events_keeps_the_way_of_the_real_one(tmp_path):
    way = [
        record(t, 0, "forwarded", event="1.100.40", to=[], published=claimed, **{"from": None})
        for t, claimed in ((20.5, 20.5), (40.005, 40.0))
    ]
    way.append(record(41, 0, "duplicate", event="1.100.40", link=None))
    output = notes(tmp_path, n0=sorted([*node_records(0, 1), *way], key=lambda r: r["t"]), n1=node_records(1, 0))
    kept = [one for one in records.read(tmp_path / "run" / "nodes" / "0.jsonl") if one.get("event") == "1.100.40"]
    assert "(forwarded 1)" in output and [one["kind"] for one in kept] == ["delivered", "forwarded", "duplicate"]
    assert kept[0]["published"] == kept[1]["published"]
