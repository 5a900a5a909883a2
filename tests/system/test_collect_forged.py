"""What others can make a node record does not move the clocks of a walk."""

from __future__ import annotations

import pytest

from roamcast.emulation import records
from roamcast.emulation.field.collect import collect
from roamcast.node import schema
from tests.system.test_collect import WALK, a_life, record, write


def with_records(life: list[dict], *more: dict) -> list[dict]:
    return sorted([*life, *more], key=lambda one: one["t"])


def delivery(t: float, event: str, published: float) -> dict:
    return record(t, 0, "delivered", client="a", event=event, hops=1, published=published, recovered=False)


@pytest.mark.parametrize("first", [1, 1000], ids=["true ids", "made-up ids"])
@pytest.mark.parametrize("ahead", [5.0, 500.0, 1e7])
def test_forged_events_that_outnumber_the_true_ones_move_no_clock(tmp_path, first, ahead):
    forged = [delivery(30.5, f"1.100.{first + k % 60}", 30.5 + ahead + k / 1000) for k in range(200)]
    sound = collect([write(tmp_path / "sound", n0=a_life(0, 1), n1=a_life(1, 0))], tmp_path / "a")
    found = collect([write(tmp_path / "bad", n0=with_records(a_life(0, 1), *forged), n1=a_life(1, 0))], tmp_path / "b")
    assert found.clocks == sound.clocks and not found.moved


@pytest.mark.parametrize(
    "replayed",
    [delivery(30.5, "2.7.30", 30.0), record(30.5, 0, "datagram_heard", other=2, epoch=7, counter=32)],
    ids=["event", "datagram"],
)
def test_a_recording_of_another_walk_does_not_join_the_two(tmp_path, replayed):
    """Nodes 0 and 1 walk today, and 1 and 2 did yesterday."""
    one, two = (a_life(node, 3 - node, epoch=7, wall=WALK - 86400, until=50) for node in (1, 2))
    two = with_records(two, record(30, 2, "datagram_sent", counter=32))
    cards = write(tmp_path / "in", n0=with_records(a_life(0, 1), replayed), n1=one + a_life(1, 0), n2=two)
    found = collect([cards], tmp_path / "run")
    assert set(found.clocks) == {(0, 100), (1, 100)} and set(found.lives_left_out) == {(1, 7), (2, 7)}


def test_forged_datagrams_that_outnumber_the_true_samples_move_no_clock_and_widen_its_bound(tmp_path):
    sent = [record(30 + k / 10, 1, "datagram_sent", counter=32 * k) for k in range(1, 200)]
    early = [record(10 + k / 10, 0, "datagram_heard", other=1, epoch=100, counter=32 * k) for k in range(1, 200)]
    cards = write(tmp_path / "in", n0=with_records(a_life(0, 1), *early), n1=with_records(a_life(1, 0), *sent))
    found = collect([cards], tmp_path / "run")
    assert found.clocks[1, 100].offset(30) == pytest.approx(found.clocks[0, 100].offset(30), abs=0.01)
    assert found.clocks[1, 100].wrong > 20 and any("nothing proves which are true" in note for note in found.notes)


EVENT, LINK = "1.100.40", "0-2.00000001"
NAMING = {
    "undelivered": {"client": "a", "event": EVENT},
    "event_recovered": {"event": EVENT, "giver": 1, "rounds": 1, "seconds": 1.0},
    "duplicate": {"event": EVENT, "link": None},
    "forwarded": {"event": EVENT, "from": None, "to": [LINK]},
    "event_dropped": {"event": EVENT, "link": LINK, "reason": "overflow"},
    "event_rejected": {"event": EVENT, "giver": 1, "reason": "bad_signature"},
    "buffer_dropped": {"device": 2, "event": EVENT, "reason": "age"},
    "replayed": {"link": LINK, "events": [EVENT], "left": 0},
    "refused": {"what": f"event {EVENT} of 9999 bytes", "limit": 1000},
}
TIMED = [kind for kind in NAMING if kind not in ("replayed", "refused")]


def sifted(folder, *more: dict) -> tuple[list[dict], str]:
    """What stays of these records of node 0, which has no other of EVENT, and the notes."""
    life = with_records([one for one in a_life(0, 1) if one.get("event") != EVENT], *more)
    found = collect([write(folder / "in", n0=life, n1=a_life(1, 0))], folder / "run")
    return [one for one in records.read(folder / "run/nodes/0.jsonl") if EVENT in str(one)], "\n".join(found.notes)


def test_every_kind_that_names_an_event_is_tried():
    naming = {kind for kind, of in schema.records().items() if "event" in of.fields}
    own = {"published", "publication_dropped"}  # a node writes them only for its own events
    assert naming == {*TIMED, "delivered", "falsely_delivered", *own}


@pytest.mark.parametrize("claimed", [3.0, 40.0])
@pytest.mark.parametrize("kind", TIMED)
def test_a_record_is_of_the_event_whose_time_it_states(tmp_path, kind, claimed):
    other = delivery(40.5, EVENT, 43.0 - claimed)
    kept, said = sifted(tmp_path, other, record(40.5, 0, kind, **NAMING[kind], published=claimed))
    assert [one["published"] for one in kept if one["kind"] == kind] == [pytest.approx(40.0)] * (claimed == 40.0)
    assert (f"({kind} 1)" in said) == (claimed != 40.0) and "lack the time" not in said


@pytest.mark.parametrize("at", [40.5, 41.5], ids=["just before", "later"])
@pytest.mark.parametrize("claimed", [3.0, 40.0])
@pytest.mark.parametrize("kind", [kind for kind in NAMING if kind != "event_rejected"])
def test_a_record_without_a_time_is_of_the_event_that_its_node_has(tmp_path, kind, claimed, at):
    kept, said = sifted(tmp_path, record(at, 0, kind, **NAMING[kind]), delivery(40.5, EVENT, claimed))
    assert (kind in [one["kind"] for one in kept]) == (claimed == 40.0) == ("lack the time" not in said)


def test_a_drop_is_of_the_event_that_went_to_its_link(tmp_path):
    real = record(40.1, 0, "forwarded", **NAMING["forwarded"], published=40.0)
    forged = real | {"t": 40.2, "to": ["0-3.00000001"], "published": 3.0}
    drops = [
        record(45, 0, "event_dropped", event=EVENT, link=one["to"][0], reason="link_lost") for one in (real, forged)
    ]
    kept, _ = sifted(tmp_path, real, forged, *drops)
    assert [one["link"] for one in kept if one["kind"] == "event_dropped"] == [LINK]
