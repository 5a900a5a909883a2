"""Messages that wait are bounded by their memory, for all neighbors together (node/footprint.py)."""

from __future__ import annotations

import tracemalloc

import pytest

from roamcast.node import channel, wire
from roamcast.node.event import Held
from roamcast.node.footprint import footprint_of
from roamcast.node.ids import LinkId
from roamcast.node.optimize import associativity
from roamcast.node.reconcile.words import Words
from roamcast.node.recovery import adverts
from roamcast.node.recovery.counters import Numbers
from roamcast.node.roaming.buffer import OWN_FOOTPRINT, Buffer, Pool
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK
from tests.node.heavy import SHAPES, Member

WIDE = SHAPES["16 sets"]
MESSAGES = {name: wire.Sub((make(0), make(1)), None) for name, make in SHAPES.items()}
MESSAGES["event"] = wire.Event(1000, 1000, 1000, 0.5, 0, {f"a{n}": 1000 + n for n in range(32)}, b"")


@pytest.mark.parametrize("name", MESSAGES)
def test_a_footprint_is_about_the_truth(name):
    encoded = wire.encode_message(MESSAGES[name])
    kept = [wire.decode_message(encoded)]
    tracemalloc.start()
    try:
        kept += [wire.decode_message(encoded) for _ in range(3)]
        used = tracemalloc.get_traced_memory()[0] / 3
    finally:
        tracemalloc.stop()
    assert used < 1.5 * footprint_of(kept[0])


def test_what_waits_behind_gaps_is_bounded_and_the_rest_comes_again(monkeypatch):
    monkeypatch.setattr(channel, "ALL_HELD", 4 * footprint_of(WIDE(0)))
    member, subs = Member(3), [wire.Sub((WIDE(number),), None) for number in range(4)]
    channels = member.broker.links._links

    def send(first):
        for link in member.links:
            for sequence in range(first, len(subs)):
                member.arrive(link, wire.Data(((0, link.nonce, sequence),), subs[sequence]))
                member.run(0.02)

    send(1)
    assert [len(channels[link].held) for link in member.links] == [3, 0, 0]
    send(0)
    assert all(len(member.broker.routing.table.filters_of(link)) == 4 for link in member.links)
    assert member.broker.links._footprints.held == 0
    assert sum(footprint_of(one) for one in channels[member.links[0]].delivered) <= 4 * channel.LIGHT


@pytest.mark.parametrize("honest", [0, 20])
def test_the_largest_queue_ends_when_all_take_too_much_memory(monkeypatch, honest):
    monkeypatch.setattr("roamcast.node.links.ALL_QUEUED", 0)
    member = Member(3, channel_queue=4096)
    links, stalled = member.broker.links, member.links[0]
    failed = []
    monkeypatch.setattr(member.broker, "link_failed", lambda link, reason: (failed.append(link), links.close(link)))
    for number in range(6):
        links.send(member.links, wire.Sub((WIDE(number),), None))
    member.world.run(0.01)
    assert not failed, "what several queues share counts once"
    for number in range(6):
        links.send([stalled], wire.Sub((WIDE(number),), None))
    for number in range(honest):  # more bytes on the air, but little memory
        links.send([member.links[1]], wire.Unsub((bytes([number]) * 16,) * 50))
    assert not honest or links._links[member.links[1]].queued_bytes > links._links[stalled].queued_bytes
    member.run(0.05)
    assert failed == [stalled] and links._footprints.queued == 0
    assert not any(one.queued_footprint for one in links._links.values())


def test_the_zones_of_all_links_are_bounded(monkeypatch):
    monkeypatch.setattr(associativity, "FOOTPRINT", WIDE(0).footprint // 2)
    member = Member(6, optimize="associativity")
    for number, link in enumerate(member.links):
        member.arrive(link, wire.Data(((0, link.nonce, 0),), wire.Zone((WIDE(number),))))
        member.run(0.02)
    assert 0 < len(member.broker.optimizer._zones) <= 3


def test_an_activate_holds_no_more_hashes_than_a_link():
    words, rid = Words(), LinkId(1, 2, 3)
    for part in range(255):
        words.add(rid, wire.InformedActivate(rid, part, 255, (bytes(16),) * 256))
    assert len(words.take(rid)) == MAX_FILTERS_PER_LINK


def test_a_buffer_among_crowded_ones_keeps_its_share_and_the_newest_events():
    dropped, pool = [], Pool(0)
    buffer = Buffer(1 << 20, 60.0, lambda gone, why: dropped.extend(one.event.sequence for one in gone), pool)
    for sequence in range(100):
        buffer.add(Held(MESSAGES["event"]._replace(sequence=sequence)), 0.0)
    assert 0.9 * OWN_FOOTPRINT < buffer.footprint <= OWN_FOOTPRINT
    assert dropped + [one.event.sequence for one in buffer.events()] == list(range(100))
    buffer.expire(60.0)
    assert buffer.footprint == pool.taken == 0


def test_the_counters_that_are_due_are_bounded_for_all_links(monkeypatch):
    monkeypatch.setattr(adverts, "MOST_DUE", 100)
    member, numbers = Member(10), Numbers()
    broker = member.broker
    due = adverts.Adverts(broker.station, broker.links, broker.routing.table, numbers)
    for source in range(50):
        numbers.heard((b"key", source, 1), 1)
    for link in member.links:
        due.told(link, b"key")
    assert sum(map(len, due._due.values())) == 100 and len(member.world.of_kind("refused")) == 1
