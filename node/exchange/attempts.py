"""The initiator's request for an exchange, which is tried again while others hold the cycle.

jaeger-self-managing-thesis, section 4.4.4: two overlapping locks can refuse each other for ever, so each starts again
after a random time.
"""

from __future__ import annotations

from collections.abc import Callable

from roamcast.node.environment import Runtime

ATTEMPTS = 4
FIRST_PAUSE = 1 / 8  # of exchange_wait, at most; it doubles with each attempt


class Attempts:
    def __init__(
        self, env: Runtime, wait: float, lock: Callable[[Attempts], None], done: Callable[[str], None]
    ) -> None:
        """`lock(self)` makes one attempt, whose outcome goes to `ended`. `wait`: exchange_wait (s)."""
        self._env, self._wait, self._lock, self._done = env, wait, lock, done
        self.count = 0

    def make(self) -> None:
        self.count += 1
        self._lock(self)

    def ended(self, outcome: str) -> None:
        if outcome == "busy" and self.count < ATTEMPTS:
            longest = self._wait * FIRST_PAUSE * 2 ** (self.count - 1)
            self._env.call_later(longest * self._env.random.random(), self.make)
        else:
            self._env.call_later(0.0, lambda: self._done(outcome))
