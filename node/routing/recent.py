"""Replay on subscription: events of late, for a link that comes to want them because the tree changed.

No paper has it; costa-epidemic-reliability recovers the same losses by gossip. While a tree is broken, events still
reach every broker of the publisher's part that wants them, and get no further. The SUB that then comes over the link
that mends the tree names exactly who lacks them. It travels up to brokers that had all events of its filters
(observation 1 of cugola-frey-murphy-picco-dynamic-topology), or to the publishers, and says since when they may have
been missed; each broker on its way sends what it had, and what it sends is passed on as any event is, once.

So nothing that a closed channel left unacknowledged is lost: it has not gone over the link that takes its place.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Collection

from roamcast.node import capacity
from roamcast.node.event import AnyEvent, size_of
from roamcast.node.filters import Filter, Index
from roamcast.node.types import LinkId
from roamcast.node.util.ratelimit import RateLimiter


class Passed:
    """An event that came through here."""

    __slots__ = ("arrived", "published_at", "event", "kept", "links", "size")

    def __init__(self, event: AnyEvent, arrived: float, published_at: float, links: set[LinkId]) -> None:
        self.event = event
        self.arrived, self.published_at = arrived, published_at  # s, by this node's clock; born: published, about
        self.links = links  # that it came or went over, and that are still open
        self.size = size_of(event)
        self.kept = True  # by `Recent`; what waits longer is given up


class Recent:
    """What came through this node within a window of time."""

    def __init__(self, window: float, limiter: RateLimiter) -> None:
        """`window`: s that an event is remembered."""
        self._window = window
        self._limiter = limiter
        self._evicted_until = -math.inf  # s; arrival of the newest event that was evicted for lack of memory
        self._events: deque[Passed] = deque()  # in the order in which they came
        self._bytes = 0

    def passed(
        self, event: AnyEvent, now: float, published_at: float, arrival: LinkId | None, links: Collection[LinkId]
    ) -> None:
        """Remember an event that came by `arrival` and goes on over `links`."""
        one = Passed(event, now, published_at, {*links} if arrival is None else {arrival, *links})
        self._events.append(one)
        self._bytes += one.size
        self.forget_old(now)

    def forget_old(self, now: float) -> None:
        """Keep no more than the window and the memory allow."""
        while self._events and (self._bytes > capacity.BACKFILL_BYTES or self._events[0].arrived < now - self._window):
            forgotten = self._events.popleft()
            forgotten.kept = False
            if forgotten.arrived >= now - self._window:
                self._evicted_until = forgotten.arrived
            self._bytes -= forgotten.size

    def forget_link(self, link: LinkId) -> None:
        """The link is closed."""
        for one in self._events:
            one.links.discard(link)

    def missed(self, link: LinkId, filters: Collection[Filter], since: float) -> list[Passed]:
        """Return the matching events that arrived since `since` (s) and have not crossed the link, oldest first.

        From now on they count as having crossed it.
        """
        if since <= self._evicted_until:
            self._limiter.limit_reached("backfill_bytes", capacity.BACKFILL_BYTES, f"link {link}")
        candidates = [one for one in self._events if one.arrived >= since and link not in one.links]
        if not candidates:
            return []
        index = Index()
        for subscription in filters:
            index.add(subscription, link)
        found = [one for one in candidates if index.match(one.event.attributes)]
        for one in found:
            one.links.add(link)
        return found
