"""A limit on the share of the radio channel that one kind of traffic takes."""

from __future__ import annotations

from roamcast.node.interfaces import LocalNode
from roamcast.node.link.airtime import broadcast_cost
from roamcast.node.util.ratelimit import Rate, TokenBucket

BURST_TIME = 1.0  # s for which an unused share is saved


class AirtimeBudget:
    """A token bucket of airtime. Overheard messages count too, so the share holds for any number of neighbors."""

    def __init__(self, node: LocalNode, share: float) -> None:
        self._now = node.env.now
        self._rate = node.config.base_rate
        self._bucket = TokenBucket(Rate(burst=share * BURST_TIME, per_second=share), self._now())

    def sent(self, size: int) -> None:
        """Charge a broadcast of `size` bytes."""
        self._bucket.consume(broadcast_cost(size, self._rate), self._now())

    def overheard(self, size: int) -> None:
        """Charge a neighbor's broadcast. The debt is limited, so a neighbor cannot silence this node for long."""
        if self.delay() < BURST_TIME:
            self.sent(size)

    def delay(self) -> float:
        """Return the seconds until the next message may be sent."""
        return self._bucket.delay(0.0, self._now())
