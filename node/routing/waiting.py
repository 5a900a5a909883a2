"""Events that wait, in order, until those of the previous tree have arrived.

jaeger-self-managing-thesis, section 4.5.4.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Iterable

from roamcast.node.environment import Runtime
from roamcast.node.intake import Intake
from roamcast.node.routing.backlog import PAUSE, RELEASED, one_slice
from roamcast.node.turnstile import Turnstile

Step = tuple[int, Callable[[], None]]  # the bytes of an event, and what sends it on its way


class Outlet:
    """All queues of a broker open at one moment, and each new link has one. So they share the slice of that instant,
    and beyond it take turns."""

    def __init__(self, env: Runtime) -> None:
        self._env, self._turns = env, Turnstile(env)
        self._instant, self._released = -math.inf, 0

    def take(self, events: int, release: Callable[[], None]) -> None:
        """Call `release` for a queue of so many events, now or in an input of its own."""
        if (now := self._env.now()) != self._instant:
            self._instant, self._released = now, 0
        if self._released < RELEASED:
            self._released += events
            release()
        else:
            self._turns.call_later(0.0, release)


class Waiting:
    """A queue that exists for a limited time. If it overflows, it opens early: order is lost, but no event."""

    def __init__(
        self, env: Runtime, seconds: float, most: int, intake: Intake | None, outlet: Outlet, first: Iterable[Step] = ()
    ) -> None:
        """`most`: bytes. `first`: what another queue has handed over."""
        self._env, self._most, self._intake, self._outlet = env, most, intake, outlet
        self._steps = deque(first)
        self._bytes = sum(size for size, _ in self._steps)
        self._open = False
        env.call_later(seconds, self.release)

    @property
    def over(self) -> bool:
        """Whether events may pass the queue by."""
        return self._open and not self._steps

    def add(self, size: int, step: Callable[[], None]) -> None:
        """Run `step`, which sends an event of `size` bytes on its way, when the wait is over."""
        self._steps.append((size, step))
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
        """The events would soon outlive their color, so they no longer yield to the work for devices."""
        self._intake = None
        self.release()

    def hand_over(self) -> deque[Step]:
        """End the wait, and give up the events that this input has no time for."""
        self.release()
        rest, self._steps = self._steps, deque()
        return rest

    def _release_first(self) -> None:
        self._steps.popleft()[1]()

    def _slice(self) -> None:
        if self._steps:
            self._outlet.take(len(self._steps), self._release_some)

    def _release_some(self) -> None:
        one_slice(self._steps, self._release_first, self._intake)
        if self._steps:
            self._env.call_later(PAUSE, self._slice)
