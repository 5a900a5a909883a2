"""The events that wait for a channel: their priority, and which of them are dropped under overload.

A message in the backlog has no sequence number yet, so it can still be overtaken or dropped. The messages of a
channel fall into four classes (`priority` in schema/messages.toml):

    urgent      control messages whose meaning does not depend on earlier events; they overtake the backlog
    fence       all other control messages; they follow everything that was sent before them
    event       first in, first out
    backfill    sent only while no event waits
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable
from typing import Final

from roamcast.node.link.reliable.segment import Segment

MIN_STANDING_BYTES: Final = 2400  # a shorter backlog leaves in two datagrams, so dropping gains nothing
BURST_TOLERANCE: Final = 8  # times the target: how long the delay may stay at twice the target
RELAPSE_TIME: Final = 8  # times the target
BACKFILL_TOLERANCE: Final = 6  # times the target of events


class Waiting:
    """One message in the backlogs of one or more channels."""

    __slots__ = ("queued_at", "segments", "size")

    def __init__(self, segments: list[Segment], queued_at: float) -> None:
        self.segments = segments
        self.queued_at = queued_at  # s
        self.size = 0  # bytes
        for segment in segments:
            self.size += segment.size


class DelayControl:
    """Tells a standing queue from a burst by the waiting time, as CoDel does (RFC 8289).

    CoDel then drops a few packets and relies on TCP to slow down. Publishers need not slow down, so we drop the
    oldest events until the delay is well below `target` (s). Soon after a drop, no further burst is tolerated.
    """

    def __init__(self, target: float) -> None:
        self._target = target
        self._excess = 0.0  # s², the delay above the target, integrated over time as in PIE (RFC 8033)
        self._checked_at = self._dropped_at = -math.inf

    def should_drop(self, delay: float, now: float) -> bool:
        """Return whether to drop the message at the head, which has waited for `delay` seconds."""
        checked_at, self._checked_at = self._checked_at, now
        if delay <= self._target / 3:
            self._excess = 0.0
            return False
        elapsed = min(now - checked_at, delay)
        self._excess = max(self._excess + (delay - elapsed / 2 - self._target) * elapsed, 0.0)
        relapse = delay > self._target and now - self._dropped_at < RELAPSE_TIME * self._target
        if relapse or self._excess > BURST_TOLERANCE * self._target**2:
            self._excess = math.inf
            self._dropped_at = now
        return self._excess == math.inf


class Backlog:
    """The waiting events and backfill of one channel."""

    def __init__(
        self, target: float, on_sent: Callable[[float], None], on_drop: Callable[[str | None, str], None]
    ) -> None:
        """`on_sent` takes a message's waiting time (s). `on_drop` takes the id of its event, if any, and a reason."""
        self._on_sent = on_sent
        self._on_drop = on_drop
        self.events: deque[Waiting] = deque()
        self.backfill: deque[Waiting] = deque()
        self.bytes = 0
        self._event_control = DelayControl(target)
        self._backfill_control = DelayControl(BACKFILL_TOLERANCE * target)

    def __len__(self) -> int:
        return len(self.events) + len(self.backfill)

    def add(self, waiting: Waiting, backfill: bool) -> None:
        (self.backfill if backfill else self.events).append(waiting)
        self.bytes += waiting.size

    def delay(self, now: float) -> float:
        """Return how long the oldest event has waited, in s."""
        return now - self.events[0].queued_at if self.events else 0.0

    def pop(self, now: float) -> Waiting | None:
        """Remove and return the next message to send. Overdue ones before it are dropped."""
        while self.bytes:
            control = self._event_control if self.events else self._backfill_control
            waiting = (self.events or self.backfill).popleft()
            self.bytes -= waiting.size
            delay = now - waiting.queued_at
            overdue = control.should_drop(delay, now)
            if not overdue or self.bytes < MIN_STANDING_BYTES or not waiting.segments[0].droppable:
                if delay:
                    self._on_sent(delay)
                return waiting
            self._on_drop(waiting.segments[0].event_id, "congestion")
        return None

    def evict(self, backfill_only: bool) -> bool:
        """Drop the oldest droppable message of the lowest priority. Return False if there is none."""
        for queue in (self.backfill,) if backfill_only else (self.backfill, self.events):
            for index, waiting in enumerate(queue):
                if waiting.segments[0].droppable:
                    del queue[index]
                    self.bytes -= waiting.size
                    self._on_drop(waiting.segments[0].event_id, "overflow")
                    return True
        return False

    def clear(self) -> None:
        self.events.clear()
        self.backfill.clear()
        self.bytes = 0
