"""The event store. See also recovery/test_cache.py."""

import math

import pytest

from roamcast.node import wire
from roamcast.node.wire.events import ENTRY_OVERHEAD
from tests.node.support.client_world import event_store
from tests.node.support.reconcile.tree_world import Env


def event(number):
    return wire.Event(7, 1, number, 0.0, 0, {}, b"")


def numbers(store):
    return [entry.event.sequence for entry in store]


def test_an_event_is_stored_once_for_the_longest_requested_time():
    store = event_store(env := Env([]))
    assert store.add(event(1), keep=50) is store.add(event(1), keep=5)
    assert store.bytes == ENTRY_OVERHEAD
    env.time = 49.0
    assert numbers(store) == [1]
    env.time = 51.0
    assert not numbers(store)
    assert store.get((7, 1, 1)) is None


def test_the_largest_class_loses_its_oldest_event():
    store = event_store(env := Env([]), cache_bytes=4 * ENTRY_OVERHEAD)
    store.add(event(0), keep=math.inf, retained=True)
    store.add(event(1), local=True)
    for number in range(2, 9):
        store.add(event(number))
    assert numbers(store) == [0, 1, 7, 8]
    assert [record["name"] for record in env.of_kind("limit_reached")] == ["event_store"]


def test_expired_events_are_evicted_before_older_ones():
    store = event_store(env := Env([]), cache_bytes=2 * ENTRY_OVERHEAD)
    store.add(event(0), keep=99)
    store.add(event(1), keep=1)
    env.time = 2.0
    store.add(event(2))
    assert numbers(store) == [0, 2]
    assert not env.of_kind("limit_reached")


@pytest.mark.parametrize("way", ["expire", "remove", "release"])
def test_the_store_holds_as_many_events_of_each_class_after_many_times_its_capacity(way):
    room = 400
    store = event_store(env := Env([]), cache_bytes=room * ENTRY_OVERHEAD)
    for turn, options in enumerate([{"retained": True}, {"local": True}, {}] * 2):
        added = range(turn * 1000, turn * 1000 + 2 * room)
        entries = [store.add(event(number), keep=10, **options) for number in added]
        assert numbers(store) == list(added[-room:])
        assert store.bytes == store.max_bytes
        if way == "remove":
            for entry in entries:
                store.remove(entry.key)
        elif way == "release":
            for entry in entries[-room:]:
                store.release(entry, keep=1)
            env.time += 6
        else:
            env.time += 11
