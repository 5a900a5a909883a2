"""The events with QoS 1 that wait, in their order, until the broker should get them. No I/O; times are in seconds."""

from collections import deque
from typing import NamedTuple

from roamcast.node.client.mqtt.message import BACKLOG
from roamcast.node.client.received import Received

BACKLOG_AGE = 3.0  # An event that is this many seconds old belongs to a backlog.


class _Held(NamedTuple):
    event: Received
    received_at: float
    due_at: float


class HeldEvents:
    """A queue, which the subscriber's credit bounds.

    Attributes:
        last_taken: The latest event that has left.
    """

    def __init__(self) -> None:
        self.last_taken: Received | None = None
        self._queue: deque[_Held] = deque()

    def __bool__(self) -> bool:
        return bool(self._queue)

    def put(self, event: Received, now: float, delay: float) -> None:
        """Append an event that waits for at least `delay`."""
        self._queue.append(_Held(event, now, now + delay))

    def take(self, now: float, room: float, limit: int) -> list[tuple[Received, float]]:
        """Return up to `limit` events with their times of arrival. A backlog gets only `room` of those places."""
        taken: list[tuple[Received, float]] = []
        while self._queue and len(taken) < limit:
            event, received_at, due_at = self._queue[0]
            is_backlog = event.age + now - received_at >= BACKLOG_AGE or BACKLOG in event.attributes
            if now < due_at or (is_backlog and len(taken) >= room):
                break
            self._queue.popleft()
            self.last_taken = event
            taken.append((event, received_at))
        return taken
