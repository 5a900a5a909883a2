"""Gossip's view of the event store (costa-epidemic-reliability, section 4, Cache).

An event is served for `lifetime` from its publication, so that caches cannot renew it from each other forever.
"""

from collections.abc import Callable
from typing import NamedTuple

from roamcast.extensions.papers.gossip.counters import EventTag, tags_of
from roamcast.node.core.base.event_cache import CachedEvent, EventCache
from roamcast.node.filters import Attributes, Filter
from roamcast.node.types import EventId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import AnyEvent, id_of

MAX_SCANS = 1024  # patterns whose matches are memoized
MAX_MATCHES = 1 << 16  # memoized matches of all patterns together


class _Entry(NamedTuple):
    stored: CachedEvent
    serial: int  # counts insertions
    attributes: Attributes


class Cache:
    """An index of stored events by id, tag and pattern. `lifetime` is in seconds."""

    def __init__(self, store: EventCache, lifetime: float, now: Callable[[], float]) -> None:
        self.store = store
        self._lifetime = lifetime
        self._now = now
        self._entries: dict[EventId, _Entry] = {}  # oldest first
        self._by_tag: dict[EventTag, EventId] = {}
        self._scans: BoundedDict[bytes, tuple[int, list[EventId]]] = BoundedDict(MAX_SCANS)  # last serial, matches
        self._serial = 0
        store.on_remove.append(self._removed)

    def __len__(self) -> int:
        return sum(self.store.holds(entry.stored) for entry in self._entries.values())

    def add(self, event: AnyEvent, local: bool, published_at: float | None = None) -> None:
        """Store an event, which is `local` if published or delivered here. `published_at` (s) defaults to now."""
        event_id = id_of(event)
        age = 0.0 if published_at is None else self._now() - published_at
        if self.published_at(event_id) is not None:
            return
        if (stored := self.store.add(event, published_at, local, age + self._lifetime)) is None:
            return
        if stored.event is not event and stored.event[5:7] == event[5:7] and stored.event.options == event.options:
            stored.event = event  # carrying may have stored it without its tags
        self._serial += 1
        self._entries[event_id] = _Entry(stored, self._serial, stored.event.attributes)
        for tag in tags_of(stored.event):
            self._by_tag[tag] = event_id

    def get(self, event_id: EventId | None) -> AnyEvent | None:
        entry = None if event_id is None else self._entries.get(event_id)
        return entry.stored.event if entry is not None and self._serves(entry.stored, self._now()) else None

    def get_by_tag(self, tag: EventTag) -> AnyEvent | None:
        return self.get(self._by_tag.get(tag))

    def published_at(self, event_id: EventId) -> float | None:
        """Return the estimated publication time (s), or None if the event is not cached."""
        entry = self._entries.get(event_id)
        if entry is None or not self.store.holds(entry.stored):
            return None
        if entry.stored.added_at < self._now() - self._lifetime:  # only other users of the store still need the event
            self._removed(entry.stored)
            return None
        return entry.stored.published_at

    def matching(self, pattern: Filter) -> list[EventId]:
        """Return the ids of the matching events, oldest first. Only events added since the last call are tested."""
        entries = self._entries
        now = self._now()
        scanned, matches = self._scans.get(pattern.hash, (0, []))
        matches = [event_id for event_id in matches if (entry := entries.get(event_id)) and entry.serial <= scanned]
        added = []
        for event_id, new in reversed(entries.items()):
            if new.serial <= scanned:
                break
            if pattern.matches(new.attributes):
                added.append(event_id)
        matches += reversed(added)
        self._scans.put(pattern.hash, (self._serial, matches))
        excess = sum([len(ids) for _, ids in self._scans.values()]) - max(MAX_MATCHES, len(matches))
        while excess > 0:
            excess -= len(self._scans.popitem(last=False)[1][1])
        return [event_id for event_id in matches if self._serves(entries[event_id].stored, now)]

    def _serves(self, stored: CachedEvent, now: float) -> bool:
        return stored.published_at >= now - self._lifetime and stored.expires_at >= now

    def _removed(self, stored: CachedEvent) -> None:
        if self._entries.pop(event_id := id_of(stored.event), None):
            for tag in tags_of(stored.event):
                if self._by_tag.get(tag) == event_id:
                    del self._by_tag[tag]
