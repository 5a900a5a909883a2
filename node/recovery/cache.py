"""The event cache, bounded in bytes and in time.

Source: costa-epidemic-reliability, section 4 (Cache) and section 5 (eviction). Events in transit are evicted before
those published or delivered here. Random eviction keeps an event from leaving all caches at the same time.

An event is served for `lifetime` from its publication, so that caches cannot renew it from each other forever.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from itertools import takewhile
from random import Random
from typing import NamedTuple

from roamcast.node.filters import Filter
from roamcast.node.recovery.counters import EventTag, tags_of
from roamcast.node.types import EventId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import AnyEvent, id_of, size_of

MAX_SCANS = 1024  # patterns whose matches are memoized
MAX_MATCHES = 1 << 16  # memoized matches of all patterns together


class _Entry(NamedTuple):
    event: AnyEvent
    size: int  # bytes
    added_at: float  # s
    serial: int  # counts insertions
    published_at: float  # s, estimated


class Cache:
    """Events by id, tag and pattern. `lifetime` is in seconds, and `eviction` is "fifo" or "random"."""

    def __init__(self, max_bytes: int, lifetime: float, eviction: str, now: Callable[[], float], rng: Random) -> None:
        self.max_bytes, self._lifetime, self._now = max_bytes, lifetime, now
        self._entries: OrderedDict[EventId, _Entry] = OrderedDict()  # oldest first
        self._by_tag: dict[EventTag, EventId] = {}
        self._transit, self._local = _EvictionPool(eviction, rng), _EvictionPool(eviction, rng)
        self._scans: BoundedDict[bytes, tuple[int, list[EventId]]] = BoundedDict(MAX_SCANS)  # last serial, matches
        self._serial = 0
        self.bytes = 0

    def __len__(self) -> int:
        self._expire()
        return len(self._entries)

    def add(self, event: AnyEvent, local: bool, published_at: float | None = None) -> None:
        """Store an event, which is `local` if published or delivered here. `published_at` (s) defaults to now."""
        event_id, size, now = id_of(event), size_of(event), self._now()
        if event_id in self._entries or size > self.max_bytes:
            return
        self._expire()
        while self.bytes + size > self.max_bytes:
            if not local and not self._transit:
                return
            self._remove((self._transit or self._local).victim())
        self._serial += 1
        self._entries[event_id] = _Entry(event, size, now, self._serial, now if published_at is None else published_at)
        (self._local if local else self._transit).add(event_id)
        self.bytes += size
        for tag in tags_of(event):
            self._by_tag[tag] = event_id

    def get(self, event_id: EventId | None) -> AnyEvent | None:
        self._expire()
        entry = None if event_id is None else self._entries.get(event_id)
        return None if entry is None or entry.published_at < self._now() - self._lifetime else entry.event

    def get_by_tag(self, tag: EventTag) -> AnyEvent | None:
        return self.get(self._by_tag.get(tag))

    def published_at(self, event_id: EventId) -> float | None:
        """Return the estimated publication time (s), or None if the event is not cached."""
        entry = self._entries.get(event_id)
        return None if entry is None else entry.published_at

    def matching(self, pattern: Filter) -> list[EventId]:
        """Return the ids of the matching events, oldest first. Only events added since the last call are tested."""
        self._expire()
        entries = self._entries
        scanned, matches = self._scans.get(pattern.hash, (0, []))
        matches = [event_id for event_id in matches if (entry := entries.get(event_id)) and entry.serial <= scanned]
        added = list(takewhile(lambda item: item[1].serial > scanned, reversed(entries.items())))
        matches += [event_id for event_id, new in reversed(added) if pattern.matches(new.event.attributes)]
        self._scans.put(pattern.hash, (self._serial, matches))
        excess = sum([len(ids) for _, ids in self._scans.values()]) - max(MAX_MATCHES, len(matches))
        while excess > 0:
            excess -= len(self._scans.popitem(last=False)[1][1])
        cutoff = self._now() - self._lifetime
        return [event_id for event_id in matches if entries[event_id].published_at >= cutoff]

    def _expire(self) -> None:
        cutoff = self._now() - self._lifetime
        while self._entries and self._entries[oldest := next(iter(self._entries))].added_at < cutoff:
            self._remove(oldest)

    def _remove(self, event_id: EventId) -> None:
        entry = self._entries.pop(event_id)
        self.bytes -= entry.size
        (self._local if event_id in self._local else self._transit).remove(event_id)
        for tag in tags_of(entry.event):
            if self._by_tag.get(tag) == event_id:
                del self._by_tag[tag]


class _EvictionPool:
    """A set that finds its oldest or a random member in constant time."""

    def __init__(self, eviction: str, rng: Random) -> None:
        self._rng = rng if eviction == "random" else None
        self._indices: OrderedDict[EventId, int] = OrderedDict()
        self._members: list[EventId] = []

    def __len__(self) -> int:
        return len(self._members)

    def __contains__(self, event_id: EventId) -> bool:
        return event_id in self._indices

    def add(self, event_id: EventId) -> None:
        self._indices[event_id] = len(self._members)
        self._members.append(event_id)

    def victim(self) -> EventId:
        return next(iter(self._indices)) if self._rng is None else self._members[self._rng.randrange(len(self))]

    def remove(self, event_id: EventId) -> None:
        index, last = self._indices.pop(event_id), self._members.pop()
        if last != event_id:
            self._members[index] = last
            self._indices[last] = index
