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
from roamcast.node.layers.carry.write_order import is_later, outranks, raised_above, revision_of, with_revision
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import AnyEvent, key_of, untagged
from roamcast.node.wire.options import options_of

# This many evicted values are remembered without their payloads, so that later subscribers get a notice.
MAX_EVICTED = 1024


class Value(NamedTuple):
    entry: CachedEvent
    clients: set[str]  # the local clients that have received it

    def supersedes(self, event: AnyEvent) -> bool:
        """Return whether an event with this value's key is an earlier value."""
        return key_of(self.entry.event) != key_of(event)

    def overrules(self, event: AnyEvent) -> bool:
        """Return whether the sender of an event with this value's key holds a loser, or too low a revision."""
        return self.supersedes(event) or revision_of(self.entry.event) > revision_of(event)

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

    def entries(self) -> list[CachedEvent]:
        """Return all values and tombstones."""
        return [value.entry for value in self._values.values()]

    def update(self, event: AnyEvent, published_at: float) -> CachedEvent | None:
        """Keep the later of a retained event and its key's value.

        Returns the value's entry if the value is new or its revision has risen (write_order.py), and otherwise None.
        """
        key = options_of(event).key
        old = self.get(key)
        if old is None:
            return self._add(event, published_at)
        held = old.entry.event
        if not old.supersedes(event):
            return self._revise(old.entry, with_revision(held, revision_of(event)))
        now = self._now()
        wins = is_later(event, now - published_at, held, now - old.entry.published_at)
        if wins is None:
            wins = outranks(event, held)
        if not wins:
            return self._revise(old.entry, raised_above(held, event))
        del self._values[key]
        self._store.release(old.entry, self._keep_replaced)
        return self._add(raised_above(event, held), published_at)

    def _add(self, event: AnyEvent, published_at: float) -> CachedEvent | None:
        entry = self._store.add(event, published_at, keep=math.inf, retained=True)
        if entry is None or entry.event.options != event.options:
            return None
        if entry.event.stamp != event.stamp:  # the store had another copy, and a stamp belongs to its copy's age
            entry.event = entry.event._replace(stamp=event.stamp)
            entry.published_at = published_at
        key = options_of(event).key
        self._values[key] = Value(entry, set())
        self._evicted.pop(key, None)
        return entry

    def _revise(self, entry: CachedEvent, event: AnyEvent) -> CachedEvent | None:
        if event is entry.event:
            return None
        entry.event = event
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
