"""Events that wait, in order, until those of the previous tree have arrived.

jaeger-self-managing-thesis, section 4.5.4.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from node.environment import Runtime
from node.intake import Intake
from node.routing.backlog import PAUSE, one_slice


class Waiting:
    """A queue that exists for a limited time. If it overflows, it opens early: order is lost, but no event."""

    def __init__(self, env: Runtime, seconds: float, most: int, intake: Intake | None) -> None:
        """`most`: bytes."""
        self._env, self._most, self._intake = env, most, intake
        self._steps: deque[Callable[[], None]] = deque()
        self._bytes = 0
        self._open = False
        env.call_later(seconds, self.release)

    @property
    def over(self) -> bool:
        """Whether events may pass the queue by."""
        return self._open and not self._steps

    def add(self, size: int, step: Callable[[], None]) -> None:
        """Run `step`, which sends an event of `size` bytes on its way, when the wait is over."""
        self._steps.append(step)
        self._bytes += size
        if self._open:  # one out for one in, so that the queue cannot grow
            self._release_first()
        elif self._bytes > self._most:
            self._env.record("refused", what="bytes of events that wait for their order", limit=self._most)
            self.release()

    def release(self) -> None:
        """End the wait. A long queue leaves in slices."""
        if not self._open:
            self._open = True
            self._slice()

    def hurry(self) -> None:
        """The events would soon outlive their color, so they leave however many devices want them."""
        self._intake = None
        self.release()

    def _release_first(self) -> None:
        self._steps.popleft()()

    def _slice(self) -> None:
        one_slice(self._steps, self._release_first, self._intake)
        if self._steps:
            self._env.call_later(PAUSE, self._slice)
