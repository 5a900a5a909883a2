"""The `queueing` record, which shows how long events waited in a node's backlogs."""

from collections.abc import Callable
from typing import Final

from roamcast.node.environment import Runtime

# A wait of less than this many seconds is not counted, because a real host takes about that long to process an event.
MIN_DELAY: Final = 0.005


class QueueStats:
    """Writes a record `interval` seconds after an event has waited or was dropped. An idle node writes none."""

    def __init__(self, env: Runtime, interval: float, queued: Callable[[], int]) -> None:
        """`queued` returns the number of messages that are waiting."""
        self._env = env
        self._interval = interval
        self._queued = queued
        self._events = self._dropped = 0
        self._total_delay = self._max_delay = 0.0

    def waited(self, delay: float) -> None:
        """Count an event that is sent after `delay` seconds."""
        if delay < MIN_DELAY:
            return
        self._schedule()
        self._events += 1
        self._total_delay += delay
        self._max_delay = max(self._max_delay, delay)

    def dropped(self) -> None:
        self._schedule()
        self._dropped += 1

    def _schedule(self) -> None:
        if not self._events and not self._dropped:
            self._env.call_later(self._interval, self._report)

    def _report(self) -> None:
        self._env.record(
            "queueing",
            events=self._events,
            mean_delay=round(self._total_delay / max(self._events, 1), 6),
            max_delay=round(self._max_delay, 6),
            queued=self._queued(),
            dropped=self._dropped,
        )
        self._events = self._dropped = 0
        self._total_delay = self._max_delay = 0.0
