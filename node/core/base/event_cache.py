"""The node's one event cache, which serves backfill, recovery, carrying and retained values.

An event is stored once, for the longest time that any component requests, or for its own lifetime if it has one. All
times are in seconds on the local clock: messages carry an event's age, as in the bundle protocol (RFC 9171, section
4.4.2).

Events belong to one of three classes: in transit, local (published here, or kept for recovery by a subscriber),
and retained. A full store first drops expired events, and then evicts from the class that takes the most bytes, so no
class starves another.
"""

import math
from collections import OrderedDict
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from operator import attrgetter
from typing import Final

from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent, size_of
from roamcast.node.wire.options import options_of

SWEEP_INTERVAL: Final = 5.0  # s between a full store's searches for expired events

type Key = tuple[int, int, int]  # an EventId


class CachedEvent:
    """An entry of the store."""

    __slots__ = ("added_at", "event", "expires_at", "key", "links", "pool", "published_at", "serial", "size")

    def __init__(self, key: Key, event: AnyEvent, published_at: float) -> None:
        self.key = key
        self.event = event
        self.size = size_of(event)  # bytes
        self.published_at = self.expires_at = self.added_at = published_at  # an estimate
        self.serial = 0  # orders the entries by `added_at`
        self.links: tuple[LinkId, ...] | None = None  # the open links crossed; None unless the tree routed the event
        self.pool: _Pool | None = None  # None after removal


class _Pool:
    """The entries of one class, oldest first."""

    def __init__(self) -> None:
        self.entries: OrderedDict[Key, CachedEvent] = OrderedDict()
        self.bytes = 0


class EventCache:
    """Events by id, limited to the setting `cache_bytes`. Iteration yields the unexpired entries, oldest first."""

    def __init__(self, node: LocalNode) -> None:
        self._node = node
        self._env = node.env
        config = node.config
        self.max_bytes = config.cache_bytes
        self.bytes = 0
        self.drop_policy: Callable[[Iterable[CachedEvent]], CachedEvent] | None = None  # of a plug-in
        self.on_remove: list[Callable[[CachedEvent], None]] = []
        self.evicts_transit_first = False  # if so, events in transit never displace local ones
        self._pools = self._transit, self._local, self._retained = _Pool(), _Pool(), _Pool()
        self._next_expiry = math.inf  # no pool's oldest entry expires earlier
        self._serial = 0
        self._evicted_until = -math.inf  # the latest `added_at` of an evicted entry
        self._swept_at = -math.inf

    def __iter__(self) -> Iterator[CachedEvent]:
        return iter(self.added_since(-math.inf))

    def __len__(self) -> int:
        return len(self.added_since(-math.inf))

    def add(
        self,
        event: AnyEvent,
        published_at: float | None = None,
        local: bool = False,
        keep: float | None = None,
        retained: bool = False,
    ) -> CachedEvent | None:
        """Store an event and return its entry, or None if the event has expired or does not fit.

        `published_at` defaults to now. An event without a lifetime stays until `keep` seconds after its publication,
        by default `carry_lifetime`. Adding a stored event again can only prolong its stay and raise its class.
        """
        now = self._env.now()
        key = (event.source, event.epoch, event.sequence)
        entry = self._find(key)
        if entry is not None and (entry.event.published != event.published or entry.expires_at < now):
            self._remove(entry)  # a forgery must not shadow the genuine event
            entry = None
        entry = entry or CachedEvent(key, event, now if published_at is None else published_at)
        if event.options:
            keep = self.lifetime(event) or keep
        expires_at = entry.published_at + (self._node.config.carry_lifetime if keep is None else keep)
        if expires_at > entry.expires_at:
            entry.expires_at = expires_at
        pool = self._local if local or entry.pool is self._local else self._transit
        if retained or entry.pool is self._retained:
            pool = self._retained
        if entry.pool is None:
            if entry.expires_at < now:
                return None
            if self._next_expiry < now:
                self._expire(now)
            if self.bytes + entry.size > self.max_bytes and not self._make_room(entry.size, pool, now):
                return None
            self.bytes += entry.size
        self._append(entry, pool, now)
        return entry

    def get(self, event_id: Key) -> CachedEvent | None:
        """Return the event's entry, unless it has expired."""
        entry = self._find(event_id)
        return entry if entry is not None and self.holds(entry) else None

    def holds(self, entry: CachedEvent) -> bool:
        """Return whether an entry is still stored and has not expired."""
        return entry.pool is not None and entry.expires_at >= self._env.now()

    def lifetime(self, event: AnyEvent) -> float | None:
        """Return the lifetime that the publisher gave the event, by this node's clock."""
        lifetime = options_of(event).lifetime if event.options else None
        return lifetime and lifetime / self._node.config.time_scale

    def added_since(self, since: float) -> list[CachedEvent]:
        """Return the unexpired entries that were added at or after `since`, oldest first."""
        now = self._env.now()
        recent: list[CachedEvent] = []
        for pool in self._pools:
            for entry in reversed(pool.entries.values()):
                if entry.added_at < since:
                    break
                if entry.expires_at >= now:
                    recent.append(entry)
        return sorted(recent, key=attrgetter("serial"))

    def check_complete(self, since: float) -> None:
        """Record that the store is too small, if it has evicted an event that was added at or after `since`."""
        if since <= self._evicted_until:
            self._node.limiter.limit_reached("cache_bytes", self.max_bytes)

    def release(self, entry: CachedEvent, keep: float) -> None:
        """Turn a retained entry into an ordinary one, which stays for at most `keep` more seconds."""
        entry.expires_at = min(entry.expires_at, self._env.now() + keep)
        self._append(entry, self._transit, self._env.now())

    def remove(self, event_id: Key) -> None:
        """Remove an event, if it is stored."""
        if entry := self._find(event_id):
            self._remove(entry)

    def remove_link(self, link: LinkId) -> None:
        """Forget which events have crossed a closed link."""
        for pool in self._pools:
            for entry in pool.entries.values():
                if entry.links and link in entry.links:
                    entry.links = tuple([other for other in entry.links if other != link])

    def _find(self, key: Key) -> CachedEvent | None:
        return self._transit.entries.get(key) or self._local.entries.get(key) or self._retained.entries.get(key)

    def _remove(self, entry: CachedEvent) -> None:
        if entry.pool is not None:
            self._unlink(entry, entry.pool)
            self.bytes -= entry.size
            for callback in self.on_remove:
                callback(entry)

    def _append(self, entry: CachedEvent, pool: _Pool, now: float) -> None:
        if entry.pool is not None:
            self._unlink(entry, entry.pool)
        self._serial += 1
        entry.pool = pool
        entry.serial = self._serial
        entry.added_at = now
        if not pool.entries:
            self._next_expiry = -math.inf
        pool.entries[entry.key] = entry
        pool.bytes += entry.size

    def _unlink(self, entry: CachedEvent, pool: _Pool) -> None:
        del pool.entries[entry.key]
        pool.bytes -= entry.size
        entry.pool = None
        self._next_expiry = -math.inf

    def _expire(self, now: float) -> None:
        """Remove the expired entries at the head of each pool."""
        next_expiry = math.inf
        for pool in self._pools:
            while pool.entries:
                oldest = next(iter(pool.entries.values()))
                if oldest.expires_at >= now:
                    if oldest.expires_at < next_expiry:
                        next_expiry = oldest.expires_at
                    break
                self._remove(oldest)
        self._next_expiry = next_expiry

    def _make_room(self, size: int, target: _Pool, now: float) -> bool:
        if now - self._swept_at >= SWEEP_INTERVAL:
            self._swept_at = now  # lifetimes differ, so expired events need not be the oldest
            for entry in [entry for pool in self._pools for entry in pool.entries.values() if entry.expires_at < now]:
                self._remove(entry)
        while self.bytes + size > self.max_bytes:
            self._node.limiter.limit_reached("event_store", self.max_bytes)
            pool = self._local if self._local.bytes > self._transit.bytes else self._transit
            if self._retained.bytes > pool.bytes:
                pool = self._retained
            if self.evicts_transit_first and (self._transit.entries or target is self._transit):
                pool = self._transit
            if size > self.max_bytes or not pool.entries:
                return False
            candidates = iter(pool.entries.values())
            if self._node.config.cache_eviction == "random":
                candidates = islice(candidates, self._node.env.random.randrange(len(pool.entries)), None)
            entry = next(candidates) if self.drop_policy is None else self.drop_policy(candidates)
            if entry.added_at > self._evicted_until:
                self._evicted_until = entry.added_at
            self._remove(entry)
        return True
