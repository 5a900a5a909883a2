"""Backfill: resends the recent events that a link missed while the tree was broken (the setting `replay_window`).

Our addition; costa-epidemic-reliability recovers the same losses by gossip. A SUB over a new link states since when its
filters may have missed events. It travels to the publishers, or to brokers that received all those events
(cugola-frey-murphy-picco-dynamic-topology, observation 1). Each broker on the way answers from its cache. This also
recovers the events that the broken link left unacknowledged.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Collection

from roamcast.node import capacity
from roamcast.node.environment import Runtime, Timer
from roamcast.node.filters import Filter, Index
from roamcast.node.interfaces import Channels
from roamcast.node.types import LinkId
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.wire.events import AnyEvent, id_of, size_of

MAX_EVENTS_IN_FLIGHT, MAX_BYTES_IN_FLIGHT = 64, 16384  # per link
POLL_INTERVAL = 0.1  # s between checks for the acknowledgement; equals the longest ACK delay


class CachedEvent:
    """An event that passed through this broker."""

    __slots__ = ("arrived_at", "published_at", "event", "cached", "links", "size")

    def __init__(self, event: AnyEvent, arrived_at: float, published_at: float, links: set[LinkId]) -> None:
        self.event = event
        self.arrived_at, self.published_at = arrived_at, published_at  # s, local clock; the latter is an estimate
        self.links = links  # the open links that the event has crossed
        self.size = size_of(event)
        self.cached = True  # False after eviction


class RecentEvents:
    """The events of the last `window` seconds, limited to `capacity.BACKFILL_BYTES`."""

    def __init__(self, window: float, limiter: RateLimiter) -> None:
        self._window = window
        self._limiter = limiter
        self._evicted_until = -math.inf  # s; arrival of the newest event that was evicted for lack of memory
        self._events: deque[CachedEvent] = deque()  # oldest first
        self._bytes = 0

    def add(
        self, event: AnyEvent, now: float, published_at: float, in_link: LinkId | None, links: Collection[LinkId]
    ) -> None:
        """Cache an event that arrived over `in_link` and leaves over `links`."""
        entry = CachedEvent(event, now, published_at, {*links} if in_link is None else {in_link, *links})
        self._events.append(entry)
        self._bytes += entry.size
        self.expire(now)

    def expire(self, now: float) -> None:
        """Evict the events that exceed the time window or the memory limit."""
        while self._events and (
            self._bytes > capacity.BACKFILL_BYTES or self._events[0].arrived_at < now - self._window
        ):
            oldest = self._events.popleft()
            oldest.cached = False
            if oldest.arrived_at >= now - self._window:
                self._evicted_until = oldest.arrived_at
            self._bytes -= oldest.size

    def remove_link(self, link: LinkId) -> None:
        for entry in self._events:
            entry.links.discard(link)

    def missed(self, link: LinkId, filters: Collection[Filter], since: float) -> list[CachedEvent]:
        """Return the matching events that arrived since `since` (s) and have not crossed the link, oldest first.

        From now on they count as having crossed it.
        """
        if since <= self._evicted_until:
            self._limiter.limit_reached("backfill_bytes", capacity.BACKFILL_BYTES, f"link {link}")
        candidates = [entry for entry in self._events if entry.arrived_at >= since and link not in entry.links]
        if not candidates:
            return []
        index = Index()
        for subscription in filters:
            index.add(subscription, link)
        found = [entry for entry in candidates if index.match(entry.event.attributes)]
        for entry in found:
            entry.links.add(link)
        return found


class _Transfer:
    """The backfill in progress on one link."""

    __slots__ = ("bytes", "events", "position", "timer", "waiting")

    def __init__(self) -> None:
        self.waiting: deque[CachedEvent] = deque()  # oldest first
        self.events, self.bytes, self.position = 0, 0, 0  # in flight; the channel position after them
        self.timer: Timer | None = None


class Backfill:
    """Sends cached events with `forward` in batches, each after the previous batch is acknowledged.

    Events that leave the cache while they wait are dropped, and counted in the record `replayed`.
    """

    def __init__(
        self,
        env: Runtime,
        channels: Channels,
        recent: RecentEvents,
        forward: Callable[[AnyEvent, None, list[LinkId], float], object],
    ) -> None:
        self._env = env
        self._channels = channels
        self._recent = recent
        self._forward = forward
        self._links: dict[LinkId, _Transfer] = {}

    def start(self, link: LinkId, filters: Collection[Filter], since: float) -> None:
        """Send the matching events that arrived since `since` (s) and have not crossed the link."""
        transfer = self._links.setdefault(link, _Transfer())
        transfer.waiting.extend(self._recent.missed(link, filters, since))
        if transfer.waiting and transfer.timer is None:
            self._send_batch(link, transfer)

    def is_pending(self, link: LinkId) -> bool:
        """Return whether events still wait to be sent over the link."""
        return link in self._links and bool(self._links[link].waiting)

    def remove_link(self, link: LinkId) -> None:
        """Drop a closed link's waiting events. Its replacement will request them again."""
        self._recent.remove_link(link)
        transfer = self._links.pop(link, None)
        if transfer is not None and transfer.timer is not None:
            transfer.timer.cancel()
            self._record(link, [], len(transfer.waiting))

    def _send_batch(self, link: LinkId, transfer: _Transfer) -> None:
        transfer.timer = None
        if self._channels.acknowledged_position(link) >= transfer.position:
            transfer.events, transfer.bytes = 0, 0
        self._recent.expire(self._env.now())
        cached = [entry for entry in transfer.waiting if entry.cached]
        dropped, transfer.waiting = len(transfer.waiting) - len(cached), deque(cached)
        batch = []
        while transfer.waiting and self._fits(transfer, transfer.waiting[0]):
            entry = transfer.waiting.popleft()
            transfer.events, transfer.bytes = transfer.events + 1, transfer.bytes + entry.size
            batch.append(entry)
        self._record(link, batch, dropped)
        for entry in batch:
            self._forward(entry.event, None, [link], entry.published_at)
        if batch:
            transfer.position = self._channels.sent_position(link)
        if transfer.waiting:
            transfer.timer = self._env.call_later(POLL_INTERVAL, lambda: self._send_batch(link, transfer))

    @staticmethod
    def _fits(transfer: _Transfer, entry: CachedEvent) -> bool:
        return (
            not transfer.events
            or transfer.events < MAX_EVENTS_IN_FLIGHT
            and transfer.bytes + entry.size <= MAX_BYTES_IN_FLIGHT
        )

    def _record(self, link: LinkId, batch: list[CachedEvent], dropped: int) -> None:
        if batch or dropped:
            self._env.record(
                "replayed", link=str(link), events=[str(id_of(entry.event)) for entry in batch], left=dropped
            )
