"""Retained events: the last value of each key, as in MQTT 3.1.1, section 3.3.1.3.

Every broker holds all values, so a value outlives its publisher and a late subscriber gets it at once. The event that
clears a key stays as a tombstone. Otherwise a returning host would bring the old value back.
"""

import math
from collections.abc import Callable, Collection
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.core.base.event_cache import CachedEvent, EventCache
from roamcast.node.filters import Filter
from roamcast.node.types import AGE_ERROR
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import MAX_AGE, AnyEvent, key_of, untagged
from roamcast.node.wire.options import MAX_REVISION, VERSION, options_of

SEQUENCE_HORIZON = 30.0  # s beyond which ages also order one publisher's events, so that a forgery does not last
UNDATED = MAX_AGE / 1000  # Seconds of age that stand for an unknown age, as after a reboot without a clock.
# This many evicted values are remembered without their payloads, so that later subscribers get a notice.
MAX_EVICTED = 1024


class Value(NamedTuple):
    entry: CachedEvent
    clients: set[str]  # the local clients that have received it

    def supersedes(self, event: AnyEvent) -> bool:
        """Return whether an event with this value's key is an earlier value."""
        return key_of(self.entry.event) != key_of(event)

    def add_recipient(self, client: str) -> bool:
        """Note a delivery to a local client, and return whether it is the first."""
        is_first = client not in self.clients
        self.clients.add(client)
        return is_first


class RetainedValues:
    """An index of the store by key. A replaced value stays stored for `keep_replaced` seconds, for backfill."""

    def __init__(self, store: EventCache, keep_replaced: float, now: Callable[[], float]) -> None:
        self._now = now
        self._store = store
        self._keep_replaced = keep_replaced
        self._values: dict[str | None, Value] = {}
        self._evicted: BoundedDict[str | None, wire.Event] = BoundedDict(MAX_EVICTED)
        store.on_remove.append(self._removed)

    def get(self, key: str | None) -> Value | None:
        """Return the key's value or tombstone, which may have expired."""
        return self._values.get(key)

    def next_revision(self, key: str) -> int:
        value = self.get(key)
        return 0 if value is None else min(options_of(value.entry.event).revision + 1, MAX_REVISION)

    def update(self, event: AnyEvent, published_at: float) -> CachedEvent | None:
        """Make a retained event its key's value and return its entry, unless it is known, outdated or too large."""
        key = options_of(event).key
        if (old := self.get(key)) is not None:
            now = self._now()
            if not replaces(event, now - published_at, old.entry.event, now - old.entry.published_at):
                return None
            del self._values[key]
            self._store.release(old.entry, self._keep_replaced)
        entry = self._store.add(event, published_at, keep=math.inf, retained=True)
        if entry is None or entry.event.options != event.options:
            return None
        self._values[key] = Value(entry, set())
        self._evicted.pop(key, None)
        return entry

    def note_eviction(self, event: AnyEvent) -> None:
        """Remember a value for which the store has no room, until its key gets another."""
        self._evicted.put(options_of(event).key, untagged(event)._replace(payload=b""))

    def evicted(self, filters: Collection[Filter]) -> list[wire.Event]:
        """Return the values that a new subscriber would have got from a larger store, without their payloads."""
        return [event for event in self._evicted.values() if any(one.matches(event.attributes) for one in filters)]

    def matching(self, filters: Collection[Filter], tombstones: bool = False) -> list[CachedEvent]:
        """Return the values for a new subscriber, or else the tombstones, oldest first."""
        return [
            entry
            for entry, _ in self._values.values()
            if any(subscription.matches(entry.event.attributes) for subscription in filters)
            and self._store.holds(entry)
            and options_of(entry.event).clear == tombstones
        ]

    def remove_client(self, client: str) -> None:
        for value in self._values.values():
            value.clients.discard(client)

    def _removed(self, entry: CachedEvent) -> None:
        key = options_of(entry.event).key
        if key in self._values and self._values[key].entry is entry:
            del self._values[key]


def replaces(event: AnyEvent, age: float, old: AnyEvent, old_age: float) -> bool:
    """Return whether an event is newer. Where the ages (s) cannot tell, all nodes apply the same tie-break."""
    is_undated = max(age, old_age) >= UNDATED - AGE_ERROR and min(age, old_age) > AGE_ERROR
    later_by = 0.0 if is_undated else old_age - age
    if key_of(event) == key_of(old):
        return False
    version = event.attributes.get(VERSION)
    old_version = old.attributes.get(VERSION)
    if type(version) is int and type(old_version) is int and version != old_version:
        return version > old_version
    if event[:2] == old[:2] and abs(later_by) < SEQUENCE_HORIZON:
        return event.sequence > old.sequence
    if abs(later_by) > AGE_ERROR:
        return later_by > 0
    return (options_of(event).revision, event.published, event[:2]) > (options_of(old).revision, old.published, old[:2])
