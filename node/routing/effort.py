"""How many steps a broker spends on matching events against the filters of links and devices (docs/security.md)."""

from __future__ import annotations

import math

from node.environment import Runtime
from node.filters.meter import Meter

STEPS = 4000  # per instant; a step takes about a microsecond
EACH = 100  # more for each event, so that no burst exhausts a table that is cheap to match
PAUSE = 60.0  # s between two records that the steps did not suffice


class Effort(Meter):
    """A meter that can be filled again, and records when it runs out."""

    __slots__ = ("_env", "_instant", "_recorded", "_what")

    def __init__(self, env: Runtime, what: str) -> None:
        """`what`: for the `refused` record."""
        super().__init__(STEPS)
        self._env, self._what = env, what
        self._instant = self._recorded = -math.inf

    def refill(self) -> None:
        self.left = STEPS

    def next_event(self) -> None:
        """`now()` is constant during an input, so the events of one datagram share the steps."""
        if (now := self._env.now()) != self._instant:
            self._instant, self.left = now, STEPS
        else:
            self.left = max(self.left, 0) + EACH

    def _ran_out(self) -> None:
        if (now := self._env.now()) - self._recorded >= PAUSE:
            self._recorded = now
            self._env.record("refused", what=self._what, limit=STEPS)
