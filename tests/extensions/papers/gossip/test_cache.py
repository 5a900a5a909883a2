"""The event cache."""

import random
from types import SimpleNamespace

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from roamcast.extensions.papers.gossip import cache as caches
from roamcast.extensions.papers.gossip.cache import Cache
from roamcast.extensions.papers.gossip.push import Push
from roamcast.node.filters import parse
from roamcast.node.types import EventId
from roamcast.node.wire.events import size_of
from tests.node.support.client_world import event_store
from tests.node.support.recovery.recovery_harness import Clock, RecoveryHarness, tagged_event

A, B = b"a" * 16, b"b" * 16


def make_cache(size, lifetime, eviction, clock, rng):
    env = SimpleNamespace(now=clock, random=rng, record=lambda *_, **__: None)
    store = event_store(env, cache_bytes=size, cache_eviction=eviction)
    store.evicts_transit_first = True
    return Cache(store, lifetime, clock)


# sequence number 0 from 0 to 19 s, number 2 at 19 s, and number 0 again after it has expired
RETURNED = [(0, True, 0, 0.0), *[(0, True, 0, 1.0)] * 19, (2, True, 0, 0.0), (0, True, 0, 2.0)]


@given(
    st.lists(st.tuples(st.integers(0, 60), st.booleans(), st.integers(0, 400), st.floats(0, 3)), max_size=60),
    st.sampled_from(["fifo", "random"]),
    st.integers(0, 2**32),
)
@example(RETURNED, "fifo", 0)
@example(RETURNED, "random", 0)
def test_cache_respects_its_limits_and_finds_events_by_id_tag_and_pattern(additions, eviction, seed):
    clock = Clock()
    cache = make_cache(2500, 20.0, eviction, clock, random.Random(seed))
    added = {}
    pattern = parse("even = true")
    for sequence, local, size, wait in additions:
        clock.time += wait
        event = tagged_event(sequence, [(A, sequence)], payload=bytes(size), even=sequence % 2 == 0)
        if cache.get(EventId(*event[:3])) is None:
            added[sequence] = clock.time
        cache.add(event, local)
        if sequence % 3 == 0:  # lookups must be correct at any time
            cache.matching(pattern)
        held = [name for name in (EventId(7, 1, k) for k in range(61)) if cache.get(name) is not None]
        assert len(cache) == len(held)
        assert sum(size_of(cache.get(name)) for name in held) <= cache.store.bytes <= 2500
        assert all(clock.time - added[name.sequence] <= 20.0 for name in held)
        for k in range(61):
            assert (cache.get_by_tag((A, 7, 1, k)) is not None) == (EventId(7, 1, k) in held)
            assert cache.get_by_tag((B, 7, 1, k)) is None
        matching = cache.matching(pattern)
        assert sorted(matching) == [name for name in held if name.sequence % 2 == 0]
        assert [added[name.sequence] for name in matching] == sorted(added[name.sequence] for name in matching)


@pytest.mark.parametrize("eviction", ["fifo", "random"])
def test_transit_events_are_evicted_first(eviction):
    each = size_of(tagged_event(0, [(A, 1)]))
    cache = make_cache(10 * each, 100.0, eviction, Clock(), random.Random(1))
    for k in range(10):
        cache.add(tagged_event(k, [(A, k)]), local=k < 5)
    for k in range(10, 15):
        cache.add(tagged_event(k, [(A, k)]), local=True)
    assert [k for k in range(15) if cache.get(EventId(7, 1, k))] == [0, 1, 2, 3, 4, 10, 11, 12, 13, 14]
    cache.add(tagged_event(20, [(A, 20)]), local=False)
    assert cache.get(EventId(7, 1, 20)) is None, "a transit event evicts no local one"
    cache.add(tagged_event(21, [(A, 21)]), local=True)
    assert cache.get(EventId(7, 1, 21))
    assert len(cache) == 10


def test_fifo_and_random_eviction():
    each = size_of(tagged_event(0))
    gone = {}
    for eviction in ("fifo", "random"):
        cache = make_cache(20 * each, 100.0, eviction, Clock(), random.Random(3))
        for k in range(30):
            cache.add(tagged_event(k), True)
        gone[eviction] = [k for k in range(30) if cache.get(EventId(7, 1, k)) is None]
    assert gone["fifo"] == list(range(10))
    assert gone["random"] != gone["fifo"]
    assert len(gone["random"]) == 10


def test_oversized_event_is_not_cached():
    cache = make_cache(1000, 100.0, "fifo", Clock(), random.Random(1))
    cache.add(tagged_event(1), True)
    cache.add(tagged_event(2, payload=bytes(1000)), True)
    assert cache.get(EventId(7, 1, 1))
    assert not cache.get(EventId(7, 1, 2))
    nothing = make_cache(0, 100.0, "fifo", Clock(), random.Random(1))
    nothing.add(tagged_event(1), True)
    assert len(nothing) == 0


def test_memoized_matches_are_complete_and_bounded():
    cache = make_cache(1 << 20, 100.0, "fifo", Clock(), random.Random(1))
    for k in range(50):
        cache.add(tagged_event(k, x=k), True)
    for k in range(caches.MAX_SCANS + 10):
        assert len(cache.matching(parse(f"x = {k}"))) == (k < 50)
    assert len(cache._scans) == caches.MAX_SCANS
    assert len(cache.matching(parse("x < 10"))) == 10


def test_a_late_event_is_served_for_the_lifetime_from_its_publication_and_known_from_its_arrival():
    clock = Clock()
    clock.time = 1000.0
    cache = make_cache(9000, 20.0, "fifo", clock, random.Random(1))
    event_id = EventId(7, 1, 1)
    cache.add(tagged_event(1, [(A, 4)]), True, published_at=985.0)
    for clock.time, is_served, published_at in [(1005.0, True, 985.0), (1005.1, False, 985.0), (1020.1, False, None)]:
        assert cache.matching(parse("*")) == [event_id] * is_served
        assert (bool(cache.get_by_tag((A, 7, 1, 4))), cache.published_at(event_id)) == (is_served, published_at)


@pytest.mark.parametrize(
    ("config", "kept"),
    [
        ({"backfill_window": 0.0}, [1, 2, 3, 4]),
        ({}, [2, 3, 4, 5]),
        ({"backfill_window": 0.0, "carry": "epidemic"}, [2, 3, 4, 5]),
    ],
)
def test_only_with_gossip_alone_do_events_in_transit_never_displace_local_ones(config, kept):
    events = {k: tagged_event(k, [(A, k)], payload=bytes(1000)) for k in range(1, 6)}
    cache = RecoveryHarness(Push, cache_bytes=4 * size_of(events[1]), **config).recovery.cache
    for k, event in events.items():
        cache.add(event, local=k < 5)
    assert [k for k in events if cache.get(EventId(7, 1, k))] == kept
