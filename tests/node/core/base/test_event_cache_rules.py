"""The store's rules one at a time. Times are in seconds, and the store has room for four events."""

import pytest

from roamcast.extensions.papers.gossip.cache import Cache
from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.types import LinkId
from roamcast.node.wire.events import id_of, size_of
from roamcast.node.wire.options import EventOptions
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


def test_an_own_lifetime_replaces_the_requested_stay_and_follows_the_time_scale(node):
    store = event_store(node.env, time_scale=4, carry_lifetime=30)
    lifetime = EventOptions(lifetime=40).encode()
    entries = [store.add(event(1)._replace(options=lifetime), keep=99), store.add(event(2))]
    assert [entry.expires_at - node.time for entry in entries] == [10, 30]
    node.run(10)
    assert (stored(store), store.holds(entries[0])) == ([1, 2], True)


def test_recent_events_are_listed_across_the_classes_by_their_latest_addition(node):
    store = event_store(node.env)
    start = node.time
    for sequence, options in [(1, {}), (2, {"retained": True}), (3, {}), (4, {"local": True}), (5, {}), (1, {})]:
        store.add(event(sequence), start - 50, keep=100, **options)
        node.run(1)
    assert [entry.event.sequence for entry in store.added_since(start + 2)] == [3, 4, 5, 1]


@pytest.mark.parametrize("kind", ["local", "retained"])
def test_an_event_keeps_its_class_when_it_passes_again(node, kind):
    store = event_store(node.env, cache_bytes=ROOM)
    store.add(event(1), **{kind: True})
    for sequence in range(1, 7):
        store.add(event(sequence))
    assert stored(store) == [1, 4, 5, 6]


def test_a_request_is_recorded_as_incomplete_only_if_it_reaches_back_to_an_evicted_event(node):
    store = event_store(node.env, cache_bytes=ROOM)
    start = node.time
    for sequence in range(6):
        store.add(event(sequence), start - 20, keep=100)
        node.run(1)
    for since, names in [(1.5, ["event_store"]), (1, ["event_store", "cache_bytes"])]:
        store.check_complete(start + since)
        assert [record["name"] for record in node.records] == names


def test_another_event_with_the_same_id_replaces_the_stored_one(node):
    store = event_store(node.env)
    removed = []
    store.on_remove.append(removed.append)
    forged = store.add(event(1)._replace(published=5.0), keep=99)
    genuine = store.add(event(1, size=10), keep=10)
    assert (list(store), removed, store.holds(forged)) == ([genuine], [forged], False)
    assert (genuine.event, genuine.expires_at, store.bytes) == (event(1, size=10), node.time + 10, genuine.size)


def test_the_events_of_each_class_forget_only_the_closed_link(node):
    store = event_store(node.env)
    closed, other = LinkId(0, 1, 1), LinkId(0, 2, 1)
    entries = [store.add(event(1)), store.add(event(2), local=True), store.add(event(3), retained=True)]
    for entry in entries:
        entry.links = (closed, other)
    store.remove_link(closed)
    assert [entry.links for entry in entries] == [(other,)] * 3
