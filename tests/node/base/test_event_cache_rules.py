"""The store's rules one at a time. Times are in seconds, and the store has room for four events."""

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.recovery.gossip.cache import Cache
from roamcast.node.wire.events import id_of, size_of
from tests.node.support.client_world import event_store
from tests.node.support.lone_node import LoneNode


def event(sequence, size=1000):
    return wire.Event(7, 1, sequence, 0.0, 1, {}, bytes(size))


ROOM = 4 * size_of(event(0))


@pytest.fixture
def node():
    return LoneNode()


def stored(store):
    return [entry.event.sequence for entry in store]


def test_an_event_stays_for_the_longest_request_counted_from_its_publication(node):
    store = event_store(node.env)
    for keep in (10, 20, 5):
        store.add(event(1), node.time - 4, keep=keep)
    assert store.add(event(2), node.time - 4, keep=3) is None
    node.run(15.9)
    assert stored(store) == [1]
    node.run(0.2)
    assert (stored(store), store.get((7, 1, 1))) == ([], None)


def test_releasing_a_retained_event_never_prolongs_its_stay(node):
    store = event_store(node.env)
    for sequence, keep in ((1, 5), (2, 100)):
        store.release(store.add(event(sequence), keep=keep, retained=True), keep=10)
    for expected in ([2], []):
        node.run(6)
        assert stored(store) == expected


@pytest.mark.parametrize(("eviction", "kept"), [("fifo", [2, 3, 4, 5]), ("random", [1, 2, 4, 5])])
def test_the_eviction_is_a_setting(node, eviction, kept):
    node.env.random.randrange = lambda count: count // 2
    store = event_store(node.env, cache_bytes=ROOM, cache_eviction=eviction)
    for sequence in range(1, 6):
        store.add(event(sequence))
    assert (stored(store), store.bytes) == (kept, ROOM)


def test_an_event_that_exceeds_the_store_evicts_nothing(node):
    store = event_store(node.env, cache_bytes=ROOM)
    store.add(event(1))
    assert store.add(event(2, size=ROOM)) is None
    assert stored(store) == [1]


@pytest.mark.parametrize(
    ("config", "kept"),
    [
        ({"backfill_window": 0.0}, [1, 2, 3, 4]),
        ({}, [2, 3, 4, 5]),
        ({"backfill_window": 0.0, "carry": "epidemic"}, [2, 3, 4, 5]),
    ],
)
def test_only_with_gossip_alone_do_events_in_transit_never_displace_local_ones(node, config, kept):
    store = event_store(node.env, cache_bytes=ROOM, strategy="subscription", recovery="push", **config)
    for sequence in range(1, 6):
        store.add(event(sequence), local=sequence < 5)
    assert stored(store) == kept


def test_gossip_serves_an_event_from_its_publication_on_so_that_caches_cannot_renew_it_for_ever(node):
    store = event_store(node.env)
    cache = Cache(store, 10.0, node.env.now)
    for sequence, age in ((1, 8), (2, 0)):
        store.add(event(sequence), node.time - age, keep=1000)  # as carrying does
        cache.add(event(sequence), False, node.time - age)
    for wait, served in [(1.9, [1, 2]), (0.2, [2]), (8, [])]:
        node.run(wait)
        assert [event_id.sequence for event_id in cache.matching(parse("*"))] == served
        assert [sequence for sequence in (1, 2) if cache.get(id_of(event(sequence)))] == served
