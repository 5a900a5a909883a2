"""Flow control between the bridge and its broker's subscribers. No I/O; times are in seconds.

A broker acknowledges a message even if it then drops it for a subscriber whose queue is full. The only feedback is its
periodic report of all queued messages. After each report, a backlog may fill the queues up to a window, and then flow
at the rate at which they drained before. While the subscribers keep up, that rate grows by a window per report.
"""

import math
from collections import deque
from collections.abc import Callable
from typing import NamedTuple

from roamcast.extensions.deployment.mqtt.message import BACKLOG
from roamcast.node.client.received import Received

BACKLOG_AGE = 3.0  # An event that is this many seconds old belongs to a backlog.
WINDOW = 500  # messages; the other half of Mosquitto's default queue is for a subscriber that slows down
# Queues that have not shrunk for this many seconds belong to absent subscribers, which must not hold up the others.
STALL_TIME = 30.0


class Pacer:
    """Counts the messages with QoS 1 that the bridge publishes.

    Attributes:
        reported_at: The time of the latest report.
        sent_at: The time of the latest message.
    """

    def __init__(self, now: float) -> None:
        self.reported_at = now
        self.sent_at = -math.inf
        self._sent = 0  # since the latest report
        self._queued = 0  # at that report
        self._abandoned = 0  # of those, the messages for absent subscribers
        self._absent_share = 0.0  # of new messages, the share that also waits for absent subscribers
        self._inflow = (0, 0)  # the messages that were queued before the latest pause, and those sent since
        self._rate = 0.0  # messages per second
        self._interval = 0.0  # between the last two reports
        self._moved_at = now  # the latest report that showed short or shrinking queues

    def on_sent(self, now: float) -> None:
        self._sent += 1
        self.sent_at = now

    def on_connected(self, queued: int) -> None:
        """Note an earlier report, which may lack the latest messages."""
        self._queued = max(self._queued, queued)
        self._rate = 0.0

    def on_report(self, queued: int, now: float, dropped: int = 0) -> None:
        """Note how many messages wait in the broker's queues, and how many it has dropped since the last report."""
        was_paused = self._is_paused()
        abandoned_before = self._abandoned
        self._follow_absent(queued, dropped)
        self._interval = max(now - self.reported_at, 1.0)  # the first one can follow the start at once
        taken = self._queued + self._sent - queued + max(self._abandoned - abandoned_before, 0)
        rate = max(taken, 0) / self._interval
        ran_dry = was_paused and queued <= self._abandoned  # then `rate` is less than the subscribers can take
        self._rate = max(rate, self._rate) if ran_dry else rate
        if queued < self._queued or not was_paused:
            self._moved_at = now
        if not was_paused:
            self._inflow = self._queued, self._sent
        if now - self._moved_at >= STALL_TIME:
            self._abandon(queued)
        self._abandoned = min(self._abandoned, queued)
        self._queued = queued
        self._sent = 0
        self.reported_at = now

    def room(self, now: float) -> float:
        """Return how many messages of a backlog may be published now."""
        if self._is_paused():
            return 0.0
        drained = self._rate * min(now - self.reported_at, self._interval)
        return WINDOW - (self._queued - self._abandoned) - self._sent + drained

    def _abandon(self, queued: int) -> None:
        """Leave the stalled queues to absent subscribers, and expect them to grow as they did before the pause."""
        before, sent = self._inflow
        self._absent_share = min(max(queued - before, 0) / sent, 1.0) if sent else 0.0
        self._abandoned = queued

    def _follow_absent(self, queued: int, dropped: int) -> None:
        """Add the expected growth of the absent subscribers' queues. One that is full drops messages instead."""
        if self._sent:
            room_for = max(queued - self._abandoned + dropped, 0)  # less if a subscriber has returned
            self._absent_share = min(self._absent_share, room_for / self._sent)
        self._abandoned += max(round(self._absent_share * self._sent) - dropped, 0)

    def _is_paused(self) -> bool:
        """Only a pause tells long queues that drain from those that do not."""
        return self._queued - self._abandoned > WINDOW // 2


class _Held(NamedTuple):
    event: Received
    received_at: float
    due_at: float


class HeldEvents:
    """The events with QoS 1 that wait, in their order, for the pace. The subscriber's credit bounds them.

    Attributes:
        last_taken: The latest event that has left.
        taken: The number of events that have left.
    """

    def __init__(self, is_held: Callable[[Received, float], bool] = lambda _event, _now: False) -> None:
        """An event also waits while it `is_held` at the current time."""
        self.last_taken: Received | None = None
        self.taken = 0
        self._is_held = is_held
        self._queue: deque[_Held] = deque()

    def __len__(self) -> int:
        return len(self._queue)

    def put(self, event: Received, now: float, delay: float) -> None:
        """Append an event that waits for at least `delay`."""
        self._queue.append(_Held(event, now, now + delay))

    def take(self, now: float, room: float, limit: int) -> list[tuple[Received, float]]:
        """Return up to `limit` events with their times of arrival. A backlog gets only `room` of those places."""
        taken: list[tuple[Received, float]] = []
        while self._queue and len(taken) < limit:
            event, received_at, due_at = self._queue[0]
            is_backlog = event.age + now - received_at >= BACKLOG_AGE or BACKLOG in event.attributes
            if now < due_at or (is_backlog and len(taken) >= room) or self._is_held(event, now):
                break
            self._queue.popleft()
            self.last_taken = event
            self.taken += 1
            taken.append((event, received_at))
        return taken
