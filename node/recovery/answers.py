"""Answers on their way out: events from the cache, paced, to those who asked.

costa-epidemic-reliability, section 4 ("the sending of the missing event": out of band). Whoever asks for much, often,
or for the same thing again and again is served no faster than this: the relay carries the tree's repairs too.
One short request can name a whole cache, and each answer crosses every hop of its route. So their bytes have a rate.
"""

from __future__ import annotations

from collections import deque

from roamcast.node import wire
from roamcast.node.interfaces import LocalNode, SourceRouting
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import AnyEvent, EventKey, age_of, key_of, size_of

WAITING = 512  # answers that wait
AT_ONCE, BYTES = 8, 16384  # that leave together, and their bytes ...
PACE = 0.02  # s, ... this often
REMEMBERED = 4096  # answers given lately


class Answers:
    def __init__(self, endpoint: LocalNode, source_router: SourceRouting) -> None:
        self._endpoint = endpoint
        self._env = endpoint.env
        self._interval = endpoint.config.gossip_interval  # s
        self._source_router = source_router
        self._waiting: deque[tuple[tuple[NodeId, ...], AnyEvent, float]] = deque()
        self._given: BoundedDict[tuple[NodeId, EventKey], float] = BoundedDict(REMEMBERED)
        self._running = False

    def put(self, route: tuple[NodeId, ...], event: AnyEvent, published_at: float) -> None:
        """Send an event that was published at `published_at` (s) along the route, this node's id first. What went there less
        than a gossip interval ago, and what finds no room, is not sent."""
        now, key = self._env.now(), (route[-1], key_of(*event[:3]))
        if now - self._given.get(key, -self._interval) < self._interval:
            return
        if len(self._waiting) >= WAITING or not self._endpoint.limiter.allow("gossip_reply_bytes", cost=size_of(event)):
            self._endpoint.dropped("flooded")
            return
        self._given.put(key, now)
        self._waiting.append((route, event, published_at))
        if not self._running:
            self._running = True
            self._env.call_later(0.0, self._send)

    def _send(self) -> None:
        room = BYTES
        for _ in range(min(AT_ONCE, len(self._waiting))):
            route, event, published_at = self._waiting.popleft()
            self._source_router.send(route, wire.GossipAnswer(age_of(published_at, self._env.now()), event))
            room -= size_of(event)
            if room < 0:
                break
        self._running = bool(self._waiting)
        if self._running:
            self._env.call_later(PACE, self._send)
