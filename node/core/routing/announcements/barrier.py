"""Orders messages behind the subscriptions that still wait in the work queue.

FLUSH and a handoff's STOP promise that all earlier subscriptions have gone ahead of them in the channel. They wait here
while any link is lagging. After a timeout, the wildcard takes the place of the missing filters, which keeps the
promise.
"""

from collections.abc import Callable

from roamcast.node.environment import Runtime, Timer

TIMEOUT = 1.0  # s
MAX_WAITING = 256  # actions; one more ends the wait early


class Barrier:
    """Holds actions back, in order, from `close` until `open`. `on_timeout` must lead to `open`."""

    def __init__(self, env: Runtime, on_timeout: Callable[[], None]) -> None:
        self._env = env
        self._on_timeout = on_timeout
        self._timer: Timer | None = None  # None while open
        self._waiting: list[Callable[[], object]] = []

    def run(self, action: Callable[[], object]) -> None:
        """Run an action now, or when the barrier opens."""
        if self._timer is None:
            action()
            return
        self._waiting.append(action)
        if len(self._waiting) > MAX_WAITING:
            self._on_timeout()

    def close(self) -> None:
        """Start the timeout, unless it is running."""
        if self._timer is None:
            self._timer = self._env.call_later(TIMEOUT, self._on_timeout)

    def open(self) -> None:
        """Run the waiting actions."""
        if self._timer is not None:
            self._timer.cancel()
            waiting = self._waiting
            self._waiting = []
            self._timer = None
            for action in waiting:
                action()
