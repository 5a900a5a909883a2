"""How many steps a broker spends on matching events against the filters of links and devices (docs/security.md).

Each input has a limit, and each neighbor a rate. Beyond either, an event goes to more hops than want it. Making the
neighbor wait instead would lose events: the filters that make them costly may be another member's.
"""

from __future__ import annotations

import math

from roamcast.node.bucket import Bucket
from roamcast.node.environment import Runtime
from roamcast.node.filters.meter import Meter
from roamcast.node.ids import LinkId, NodeId
from roamcast.node.memory import Memory

STEPS = 4000  # per instant; a step takes about a microsecond
EACH = 100  # more for each event, so that no burst exhausts a table that is cheap to match
BURST, A_SECOND = 200_000, 100_000  # steps beyond EACH, for the events of one neighbor
NEIGHBORS = 256  # whose rates are remembered
PAUSE = 60.0  # s between two records that the steps did not suffice


class Effort(Meter):
    """A meter that can be filled again, and records when it runs out."""

    __slots__ = ("_env", "_granted", "_instant", "_limit", "_rates", "_recorded", "_what")

    def __init__(self, env: Runtime, what: str) -> None:
        """`what`: for the `refused` record."""
        super().__init__(STEPS)
        self._env, self._what = env, what
        self._instant = self._recorded = -math.inf
        self._granted, self._limit = self.left, STEPS  # of the latest event
        self._rates: Memory[tuple[NodeId, NodeId] | None, Bucket] = Memory(NEIGHBORS)

    def refill(self) -> None:
        self.left = STEPS

    def next_event(self, arrival: LinkId | None) -> None:
        """`now()` is constant during an input, so the events of one datagram share the steps. Events that came over no
        link share one rate."""
        if (now := self._env.now()) != self._instant:
            self._instant, self.left = now, STEPS
        else:
            self.left = max(self.left, 0) + EACH
        self._limit = STEPS
        if self._rates and (rate := self._rates.get(_ends(arrival))) is not None and rate.wait(now):
            self.left = self._limit = EACH
        self._granted = self.left

    def matched(self, arrival: LinkId | None) -> None:
        """Charge the neighbor for what its event has taken since `next_event`."""
        if (extra := self._granted - max(self.left, 0) - EACH) > 0:
            rate = self._rates.get(_ends(arrival)) or Bucket(BURST, A_SECOND, self._instant)
            rate.charge(int(extra), self._instant)
            self._rates.remember(_ends(arrival), rate)

    def _ran_out(self) -> None:
        if (now := self._env.now()) - self._recorded >= PAUSE:
            self._recorded = now
            self._env.record("refused", what=self._what, limit=self._limit)


def _ends(link: LinkId | None) -> tuple[NodeId, NodeId] | None:
    """Without the nonce, so that a new link brings no new rate."""
    return None if link is None else (link.low, link.high)
