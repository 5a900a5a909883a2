"""Gossip digests and their size limits."""

import random

from hypothesis import given
from hypothesis import strategies as st

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.gossip import digest
from roamcast.extensions.papers.gossip.counters import (
    MAX_TAGS,
)
from roamcast.node.core.link.unicast.fragments import FRAGMENT_BYTES, Fragmenter
from roamcast.node.core.link.unicast.source_route import NODE_BYTES
from roamcast.node.types import Peer
from tests.node.support.mac import MAC_CONTEXT
from tests.node.support.recovery.recovery_harness import Clock, tagged_event

A, B = b"a" * 16, b"b" * 16


@given(st.lists(st.tuples(st.integers(0, 60), st.just(1), st.integers(0, 2**32 - 1)), max_size=400, unique=True))
def test_pack_and_unpack(names):
    found = digest.pack(names)
    assert not digest.too_large(found)
    unpacked = list(digest.unpack(found))
    assert len(unpacked) == len(set(unpacked))
    assert set(unpacked) <= set(names)
    if len(names) <= 20:
        assert sorted(unpacked) == sorted(names)
    message = wire.GossipRequest(found)
    assert len(wire.encode_message(message)) <= digest.MAX_BYTES + 8


def test_the_largest_messages_of_recovery_fit_a_datagram():
    route = tuple(range(2**32 - 64, 2**32))
    widest = digest.pack((2**32 - k, 2**32 - 1, 2**32 - k) for k in range(1, 500))
    keyed = digest.pack((k.to_bytes(16), 2**32 - k) for k in range(1, 500))
    event = tagged_event(1, [(A, 2**32 - 1)] * MAX_TAGS, payload=bytes(FRAGMENT_BYTES))
    fragments = list(Fragmenter(Clock()).split(wire.GossipAnswer(0, event), NODE_BYTES * (len(route) - 2)))
    for message in (wire.GossipRequest(widest), wire.PublisherPull(route, 2**32 - 1, keyed), *fragments):
        wire.encode(Peer(1, 1), 1, [wire.Relay(2**32 - 1, wire.Routed(route[:2], message))], MAC_CONTEXT)
    for message in (wire.GossipRequest(widest), *fragments):
        wire.encode(Peer(1, 1), 1, [wire.Relay(2**32 - 1, wire.Routed(route, message))], MAC_CONTEXT)


def test_size_and_groups_are_bounded():
    wide = digest.pack(
        (2**32 - 1 - group, 2**32 - 1, 2**32 - 1 - number) for number in range(10) for group in range(digest.MAX_GROUPS)
    )
    assert len(wire.encode_message(wire.GossipRequest(wide))) <= digest.MAX_BYTES + 8
    assert [
        digest.too_large(tuple((source, 1, (1,)) for source in range(count)))
        for count in (digest.MAX_GROUPS, digest.MAX_GROUPS + 1)
    ] == [False, True]


def test_select_begins_with_the_newest_and_repeats_nothing():
    cached = [(7, 1, k) for k in range(1000)]
    assert sorted(digest.select(cached[:10], random.Random(1))) == cached[:10]
    named = list(digest.unpack(digest.pack(digest.select(cached, random.Random(1)))))
    assert len(named) == len(set(named))
    assert set(cached[-digest.MAX_IDENTIFIERS // 3 :]) <= set(named)


def test_every_cached_event_is_announced_although_many_publishers_shorten_the_digest():
    cached = [(number % 30, 1, number) for number in range(300)]
    rng = random.Random(1)
    announced = {one for _ in range(200) for one in digest.unpack(digest.pack(digest.select(cached, rng)))}
    assert announced == set(cached)
