"""Events that wait, in order, until those of the previous tree have arrived.

jaeger-self-managing-thesis, section 4.5.4.
"""

from __future__ import annotations

from collections.abc import Callable

from node.environment import Runtime


class Waiting:
    """A queue that exists for a limited time. If it overflows, it opens early: order is lost, but no event."""

    def __init__(self, env: Runtime, seconds: float, most: int) -> None:
        """`most`: bytes."""
        self._env, self._most = env, most
        self._steps: list[Callable[[], None]] = []
        self._bytes = 0
        self.over = False
        env.call_later(seconds, self.release)

    def add(self, size: int, step: Callable[[], None]) -> None:
        """Run `step`, which sends an event of `size` bytes on its way, when the wait is over."""
        self._steps.append(step)
        self._bytes += size
        if self.over:
            self.release()
        elif self._bytes > self._most:
            self._env.record("refused", what="bytes of events that wait for their order", limit=self._most)
            self.release()

    def release(self) -> None:
        steps, self._steps, self.over = self._steps, [], True
        for step in steps:
            step()
