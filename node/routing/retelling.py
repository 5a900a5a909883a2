"""One rate for what a broker tells again, over all its links and tables (docs/security.md).

A few short messages can draw a whole table, or all recent events: a new link, a request for a snapshot, an
advertisement, or the end of a filter that covers the others. Limits for each link do not bound that, because links and
ids cost nothing. Beyond the rate, jobs wait under the umbrella, and replays take turns.
"""

from __future__ import annotations

import math
from collections.abc import Generator

from roamcast.node.allowance import PAUSE
from roamcast.node.bucket import Bucket
from roamcast.node.environment import Runtime
from roamcast.node.routing.backlog import WAIT

FILTERS = 2 << 20, 64 << 10  # bytes at once, which are ten full tables, and per second
EVENTS = 2 << 20, 128 << 10  # likewise


class Rate:
    """Of bytes. Whoever finds some left may overdraw it."""

    def __init__(self, env: Runtime, what: str, limits: tuple[int, int] | None) -> None:
        """`what` names it in the record `refused`."""
        self._env, self._what, self._limits = env, what, limits
        self._bucket = limits and Bucket(*limits, env.now())
        self._recorded = -math.inf  # s

    def charge(self, size: int) -> None:
        if self._bucket is not None:
            self._bucket.charge(size, self._env.now())

    def refuses(self) -> bool:
        """Whether it is used up. That is recorded, but not each time."""
        now = self._env.now()
        if self._bucket is None or self._limits is None or self._bucket.holds(0, now):
            return False
        if now - self._recorded >= PAUSE:
            self._recorded = now
            self._env.record("refused", what=self._what, limit=self._limits[1])
        return True

    def waiting(self) -> Generator[int, None, None]:
        """The step of a job that lasts until some of the rate is left."""
        while self.refuses():
            yield WAIT


class Retelling:
    """Two rates, so that a crowd that draws tables does not hold up replays."""

    def __init__(self, env: Runtime, limited: bool = True) -> None:
        """The papers' brokers are not `limited`."""
        what = "bytes a second of filters told again, so links are asked for all events meanwhile"
        self.filters = Rate(env, what, FILTERS if limited else None)
        self.events = Rate(env, "bytes a second of replayed events, so links take turns", EVENTS if limited else None)
