"""A subscriber's progress, from which it catches up after a restart (docs/concepts/recovery.md).

Events have no common order, so no offset can mark the progress. A checkpoint holds a time for each subscription, before
which nothing is missing, and the ids of the latest events. The time errs towards the past, and the ids suppress the
repeats. Only a fresh event from another host advances the time, because silence may mean that this host is cut off.
"""

from __future__ import annotations

import math
import os
from collections import deque

from roamcast.node.host.control.protocol import MAX_RECEIVED, MAX_SINCE
from roamcast.node.types import AGE_ERROR

OVERLAP = 10.0  # s by which a fresh event may overtake others, during a repair
CATCH_UP_TIME = 20.0  # s after subscribing, in which missed events may still arrive


class Checkpoint:
    """A checkpoint in memory. Times are in seconds on one monotonic clock, and any text can be a subscription's key.

    Attributes:
        name: Identifies the subscriber in the records of all its nodes.
    """

    def __init__(self) -> None:
        self.name = os.urandom(4).hex()
        self._received: deque[tuple[str, float]] = deque(maxlen=MAX_RECEIVED)  # ids and times of arrival
        self._complete_until: dict[str, float] = {}  # by key
        self._subscribed_at: dict[str, float] = {}  # by key, at the current node
        self._connected_at = -math.inf  # the arrival of the latest fresh event

    def resume(self) -> list[str]:
        """Begin a new connection to a node, and return the ids of the latest events."""
        self._advance()
        self._subscribed_at.clear()
        return [event for event, _ in self._received]

    def since(self, key: str, now: float) -> float:
        """Return the seconds that a subscription must reach back; 0 for a new one."""
        start = self._complete_until.get(key, now)
        if len(self._received) == MAX_RECEIVED:  # the ids of earlier events are forgotten
            start = max(start, self._received[0][1] + AGE_ERROR)
        return min(max(now - start, 0.0), MAX_SINCE)

    def subscribed(self, key: str, now: float) -> None:
        """Note that the node has accepted a subscription."""
        self._complete_until.setdefault(key, now)
        self._subscribed_at.setdefault(key, now)

    def unsubscribed(self, key: str) -> None:
        """Forget a subscription, so that a later one does not reach back."""
        self._complete_until.pop(key, None)
        self._subscribed_at.pop(key, None)

    def received(self, event: str, arrived_at: float, is_fresh: bool) -> None:
        """Note that the program has an event. `is_fresh` means that it came from another host, and not late."""
        self._received.append((event, arrived_at))
        if is_fresh:
            self._connected_at = arrived_at

    def close(self) -> None:
        """Release the checkpoint's file, if it has one."""

    def _advance(self) -> None:
        for key, subscribed_at in self._subscribed_at.items():
            if self._connected_at >= subscribed_at + CATCH_UP_TIME:
                self._complete_until[key] = self._connected_at - OVERLAP
