"""How replay on subscription is paced: what a link may have missed goes over it in portions, each once the one before
has come.

After a long break that is more than a channel should have to carry at once, beside what is published now. What waits is
in the memory of recent events (recent.py), and no longer than there: what that has forgotten meanwhile is given up, on
record.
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


class Passed:
    """An event that came through here."""

    __slots__ = ("arrived", "published_at", "event", "kept", "links", "size")

    def __init__(self, event: AnyEvent, arrived: float, published_at: float, links: set[LinkId]) -> None:
        self.event = event
        self.arrived, self.published_at = arrived, published_at  # s, by this node's clock; born: published, about
        self.links = links  # that it came or went over, and that are still open
        self.size = size_of(event)
        self.kept = True  # by `RecentEvents`; what waits longer is given up


class RecentEvents:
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


EVENTS, BYTES = 64, 16384  # sent over a link and not acknowledged, at most
PAUSE = 0.1  # s until it is looked whether they are; as long as an acknowledgement may wait for company


class _Link:
    """What is under way to the far end of one link."""

    __slots__ = ("bytes", "events", "position", "timer", "waiting")

    def __init__(self) -> None:
        self.waiting: deque[Passed] = deque()  # in the order in which they came here
        self.events, self.bytes, self.position = 0, 0, 0  # sent and not known to have come; of the channel, behind them
        self.timer: Timer | None = None


class Replay:
    """Of one broker. `forward(link, passed)` sends."""

    def __init__(
        self,
        env: Runtime,
        channels: Channels,
        recent: RecentEvents,
        forward: Callable[[LinkId, Passed], object],
    ) -> None:
        self._env = env
        self._channels = channels
        self._recent = recent
        self._forward = forward
        self._links: dict[LinkId, _Link] = {}

    def begin(self, link: LinkId, filters: Collection[Filter], since: float) -> None:
        """Send over the link what matches any of these filters, came since then (s) and has not been at its far end."""
        state = self._links.setdefault(link, _Link())
        state.waiting.extend(self._recent.missed(link, filters, since))
        if state.waiting and state.timer is None:
            self._portion(link, state)

    def is_pending(self, link: LinkId) -> bool:
        """Return whether a replay over the link has portions left to send."""
        return link in self._links and bool(self._links[link].waiting)

    def forget(self, link: LinkId) -> None:
        """The link is closed: what waited has not gone over it, and whatever takes its place asks for it."""
        self._recent.forget_link(link)
        state = self._links.pop(link, None)
        if state is not None and state.timer is not None:
            state.timer.cancel()
            self._record(link, [], len(state.waiting))

    def _portion(self, link: LinkId, state: _Link) -> None:
        """Send what there is room for, and look again if something waits."""
        state.timer = None
        if self._channels.acknowledged_position(link) >= state.position:
            state.events, state.bytes = 0, 0
        self._recent.forget_old(self._env.now())
        kept = [one for one in state.waiting if one.kept]
        given_up, state.waiting = len(state.waiting) - len(kept), deque(kept)
        portion = []
        while state.waiting and self._has_room(state, state.waiting[0]):
            one = state.waiting.popleft()
            state.events, state.bytes = state.events + 1, state.bytes + one.size
            portion.append(one)
        self._record(link, portion, given_up)
        for one in portion:
            self._forward(link, one)
        if portion:
            state.position = self._channels.sent_position(link)
        if state.waiting:
            state.timer = self._env.call_later(PAUSE, lambda: self._portion(link, state))

    @staticmethod
    def _has_room(state: _Link, one: Passed) -> bool:
        return not state.events or state.events < EVENTS and state.bytes + one.size <= BYTES

    def _record(self, link: LinkId, portion: list[Passed], given_up: int) -> None:
        if portion or given_up:
            self._env.record(
                "replayed", link=str(link), events=[str(id_of(one.event)) for one in portion], left=given_up
            )
