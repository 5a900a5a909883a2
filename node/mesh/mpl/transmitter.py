"""The queue of events that wait for their broadcast (RFC 7731, section 9).

Events wait here and not in the radio, so that overheard copies can still cancel them, and so that several small events
share a frame. Fresh events go first. Repairs also need room in their airtime budget.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.interfaces import LocalNode
from roamcast.node.link.airtime import AirtimeBudget, broadcast_cost
from roamcast.node.mesh.event import Event
from roamcast.node.mesh.mpl.history import Tag

MIN_JITTER = 0.015  # s
JITTER_FRAMES = 10  # the jitter must span several frames, or neighbors send before they hear each other
# With many events, a longer jitter packs more of them into a frame, and so avoids collisions.
LOADED_JITTER = 0.1  # s, at FULL_LOAD and above
FULL_LOAD = 0.08  # the share of the airtime that one copy of each event takes
LOAD_TIME_CONSTANT = 2.0  # s
REPAIR_SHARE = 0.18  # of the airtime
ENVELOPE_BYTES = 14  # at most, around an event
MAX_BATCH = 16  # events in a datagram
MAX_QUEUED = 512  # events in each of the two queues


def wire_size(event: Event) -> int:
    """Return an upper bound for the bytes that an event takes in a datagram."""
    return len(wire.encode_message(event.message)) + ENVELOPE_BYTES


@dataclass(slots=True)
class _Queued:
    event: Event
    size: int  # bytes
    copies: int  # further overheard copies that cancel the broadcast


class Transmitter:
    """Calls `broadcast(events, is_repair)` with one datagram's events at a time."""

    def __init__(self, node: LocalNode, broadcast: Callable[[list[Event], bool], None]) -> None:
        self._node = node
        self._env = node.env
        self._broadcast = broadcast
        self._fresh: dict[Tag, _Queued] = {}
        self._repairs: dict[Tag, _Queued] = {}
        self._timer: Timer | None = None
        self._due = math.inf  # s, of the timer
        self._idle_at = -math.inf  # s; the end of the pause after the last frame
        self._load = 0.0
        self._load_at = node.env.now()
        self.repair_budget = AirtimeBudget(node, REPAIR_SHARE)

    def jitter(self, size: int) -> float:
        """Return a random delay (s) that lets the neighbors take turns with messages of `size` bytes."""
        can_share = 2 * size <= wire.MAX_BODY
        for_load = LOADED_JITTER * min(self._current_load() / FULL_LOAD, 1.0) if can_share else 0.0
        return max(MIN_JITTER, JITTER_FRAMES * self._airtime(size), for_load) * self._env.random.random()

    def add_fresh(self, tag: Tag, event: Event, size: int, delay: float, copies: int) -> None:
        """Broadcast an event after `delay` s or with earlier events, unless `copies` further copies are heard.

        `size` is the event's `wire_size`.
        """
        self._load = self._current_load() + self._airtime(size) / LOAD_TIME_CONSTANT
        self._load_at = self._env.now()
        if not self._fresh:
            self._schedule(delay)
        self._enqueue(self._fresh, tag, _Queued(event, size, copies))

    def add_repair(self, tag: Tag, event: Event, size: int, delay: float) -> None:
        """Broadcast a requested event, likewise, unless a neighbor does so first."""
        if not self._fresh and not self._repairs:
            self._schedule(delay)
        self._enqueue(self._repairs, tag, _Queued(event, size, 1))

    def overheard(self, tag: Tag) -> None:
        """Count a neighbor's copy of an event."""
        for queue in (self._fresh, self._repairs):
            if queued := queue.get(tag):
                queued.copies -= 1
                if queued.copies <= 0:
                    del queue[tag]
        if self._timer is not None and not self._fresh and not self._repairs:
            self._timer.cancel()
            self._timer = None
            self._due = math.inf

    def _enqueue(self, queue: dict[Tag, _Queued], tag: Tag, queued: _Queued) -> None:
        if len(queue) < MAX_QUEUED:
            queue.setdefault(tag, queued)
        else:  # the summaries still list the event
            self._node.limiter.limit_reached("broadcast_queue", MAX_QUEUED)

    def _current_load(self) -> float:
        return self._load * math.exp((self._load_at - self._env.now()) / LOAD_TIME_CONSTANT)

    def _airtime(self, size: int) -> float:
        return broadcast_cost(size, self._node.config.base_rate)

    def _schedule(self, delay: float) -> None:
        now = self._env.now()
        due = max(now + delay, self._idle_at)
        if due < self._due:
            if self._timer is not None:
                self._timer.cancel()
            self._due = due
            self._timer = self._env.call_later(due - now, self._send)

    def _send(self) -> None:
        self._due = math.inf
        size = 0
        if self._fresh:
            size = self._send_datagram(self._fresh)
        elif self._repairs and not self.repair_budget.delay():
            # Latest first, or the backlog of one overload would delay all later repairs.
            self._repairs = dict(sorted(self._repairs.items(), key=lambda item: -item[1].event.published_at))
            size = self._send_datagram(self._repairs)
            self.repair_budget.sent(size)
        if self._fresh:
            datagrams = math.ceil(sum(queued.size for queued in self._fresh.values()) / wire.MAX_BODY)
            self._schedule(self.jitter(size) / datagrams)  # or the jitter would limit the throughput
        elif self._repairs:
            self._schedule(self.jitter(size) + self.repair_budget.delay())

    def _send_datagram(self, queue: dict[Tag, _Queued]) -> int:
        """Send the first events of a queue, and return their size in bytes."""
        events: list[Event] = []
        size = 0
        for tag, queued in list(queue.items()):
            if events and (size + queued.size > wire.MAX_BODY or len(events) == MAX_BATCH):
                break
            events.append(queued.event)
            size += queued.size
            self._fresh.pop(tag, None)
            self._repairs.pop(tag, None)
        self._broadcast(events, queue is self._repairs)
        self._idle_at = self._env.now() + self._airtime(size)
        return size
