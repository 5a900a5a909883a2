"""Answers on their way out: events from the cache, paced, to those who asked.

costa-epidemic-reliability, section 4 ("the sending of the missing event": out of band). Whoever asks for much, often,
or for the same thing again and again is served no faster than this: the relay carries the tree's repairs too.
One short request can name a whole cache, and each answer crosses every hop of its route. So their bytes have a rate.
All caches in range can be asked at once, and their answers take the same air. So a crowd shares the pace.
"""

from __future__ import annotations

from collections import deque

from roamcast.node import wire
from roamcast.node.bucket import Bucket
from roamcast.node.event import AnyEvent, Key, age_of, key_of, size_of
from roamcast.node.ids import NodeId
from roamcast.node.memory import Memory
from roamcast.node.parts import PIECE
from roamcast.node.seams import Host, OffTree

WAITING = 512  # answers that wait
AT_ONCE, BYTES = 8, 16384  # that leave together, and their bytes ...
PACE = 0.02  # s, ... this often
GIVEN = 262144, 131072  # bytes of answers to all together: at once, and per second
FEW, CROWD = 3, 64  # neighbors that are no crowd yet; the most that count, because ids can be made up
SHARED = 640  # hops of small answers a second, for a whole crowd
HOPS = 5  # of a way that count; the tree of one cell is flat
REMEMBERED = 4096  # answers given lately


class Answers:
    def __init__(self, station: Host, courier: OffTree) -> None:
        self._station = station
        self._env = station.env
        self._interval = station.config.gossip_interval  # s
        self._courier = courier
        self._waiting: deque[tuple[tuple[NodeId, ...], AnyEvent, float]] = deque()
        self._given: Memory[tuple[NodeId, Key], float] = Memory(REMEMBERED)
        self._running = False
        self._free_at = self._env.now()  # s: in a crowd, when all that waits will have left
        self._allowed = Bucket(*GIVEN, self._env.now())

    def put(self, route: tuple[NodeId, ...], event: AnyEvent, born: float) -> None:
        """Send an event that was published at `born` (s) along the route, this node's id first. What went there less
        than a gossip interval ago, and what finds no room, is not sent."""
        now, key = self._env.now(), (route[-1], key_of(*event[:3]))
        if now - self._given.get(key, -self._interval) < self._interval:
            return
        # in a crowd, an answer could wait until its asker has turned to another cache
        full = len(self._waiting) >= WAITING or self._free_at - now > self._interval
        if full or not self._allowed.take(size_of(event), now):
            self._station.dropped("flooded")
            return
        self._given.remember(key, now)
        self._free_at = max(self._free_at, now) + self._pause(route, event)
        self._waiting.append((route, event, born))
        if not self._running:
            self._running = True
            self._env.call_later(0.0, self._send)

    def _pause(self, route: tuple[NodeId, ...], event: AnyEvent) -> float:
        """After this answer in a crowd (s); 0 elsewhere. Its asker chooses the way, and all hops may be in range."""
        if (neighbors := self._courier.neighbors) <= FEW:
            return 0.0
        try:
            air = min(len(route) - 1, HOPS) * (1 + len(wire.encode_message(event)) / PIECE)
        except wire.TooLong:  # the courier drops it
            air = 1
        return air * min(neighbors, CROWD) / SHARED

    def _send(self) -> None:
        room, pause = BYTES, 0.0
        for _ in range(min(AT_ONCE, len(self._waiting))):
            route, event, born = self._waiting.popleft()
            self._courier.send(route, wire.GossipAnswer(age_of(born, self._env.now()), event))
            room, pause = room - size_of(event), self._pause(route, event)
            if room < 0 or pause:
                break
        self._running = bool(self._waiting or pause)
        if self._running:
            self._env.call_later(pause or PACE, self._send)
