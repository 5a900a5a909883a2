"""Events that wait, in order, until those of the previous tree have arrived.

jaeger-self-managing-thesis, section 4.5.4.
"""

from __future__ import annotations

from collections.abc import Callable

from roamcast.node.interfaces import Host


class Waiting:
    """Holds events for `seconds`. Beyond `channel_queue` bytes it opens early: order is lost, but no event."""

    def __init__(self, host: Host, seconds: float) -> None:
        self._limiter, self._max_bytes = host.limiter, host.config.channel_queue
        self._actions: list[Callable[[], None]] = []
        self._bytes = 0
        self.over = False
        host.env.call_later(seconds, self.release)

    def add(self, size: int, send: Callable[[], None]) -> None:
        """Call `send` for an event of `size` bytes when the wait is over."""
        self._actions.append(send)
        self._bytes += size
        if self.over:
            self.release()
        elif self._bytes > self._max_bytes:
            self._limiter.limit_reached("ordering_queue_bytes", self._max_bytes)
            self.release()

    def release(self) -> None:
        """End the wait, and send the events in order."""
        actions, self._actions, self.over = self._actions, [], True
        for send in actions:
            send()
