"""Limits the airtime of carrying, so that carrying yields to the routing. Sizes are in bytes, and times in seconds.

Each cost counts as if every neighbor had it too, so a share holds for a node and its neighbors together.
"""

from __future__ import annotations

import math

from roamcast.node import wire
from roamcast.node.interfaces import LocalNode, Neighborhood
from roamcast.node.link.airtime import broadcast_cost, transfer_cost
from roamcast.node.link.congestion import CongestionMonitor
from roamcast.node.util.ratelimit import Rate, TokenBucket

NEGOTIATION_AIRTIME = Rate(burst=0.1, per_second=0.02)  # Seconds of airtime for handshakes and declined offers.
NEGOTIATION_BYTES = 100  # Bytes of a handshake, an offer or their answers, roughly.
LIGHT_LOAD = Rate(burst=0.1, per_second=0.02)  # Seconds of airtime for routed events that leave transfers unlimited.
TRANSFER_SHARE = 0.05  # Share of the airtime for transfers under a higher load.
MAX_PAUSE = 60.0  # Seconds for which one transfer delays the next, at most.
FEW_NEIGHBORS = 3  # Neighbors with which a node is probably in a small partition, and must use each contact in full.


class CarryBudget:
    """Always limits fruitless negotiations. Limits transfers only while the routing loads the channel."""

    def __init__(self, node: LocalNode, neighbors: Neighborhood, monitor: CongestionMonitor) -> None:
        self._now = node.env.now
        self._neighbors = neighbors
        self._monitor = monitor
        self._base_rate = node.config.base_rate
        self._data_rate = node.config.data_rate
        self._negotiations = TokenBucket(NEGOTIATION_AIRTIME, self._now())
        self._routed = TokenBucket(LIGHT_LOAD, self._now())
        self._resume_at = -math.inf

    def routed(self, size: int) -> None:
        """Count another node's recent event, at the cost of flooding it. The debt is at most one burst."""
        now = self._now()
        airtime = self._for_all(broadcast_cost(size, self._base_rate))
        self._routed.consume(min(airtime, self._routed.available(now) + LIGHT_LOAD.burst), now)

    def negotiated(self) -> None:
        """Charge a handshake, or an offer that was declined entirely."""
        self._negotiations.consume(self._for_all(2 * self._cost(NEGOTIATION_BYTES)), self._now())

    def transferred(self, size: int) -> None:
        """Charge an offer, and the events that were requested."""
        if self.is_loaded():
            airtime = 2 * self._cost(NEGOTIATION_BYTES) + self._cost(size)
            pause = min(self._for_all(airtime) / TRANSFER_SHARE, MAX_PAUSE)
            self._resume_at = max(self._resume_at, self._now()) + pause

    def may_negotiate(self) -> bool:
        return self._negotiations.available(self._now()) > 0

    def may_transfer(self) -> bool:
        return not self.is_loaded() or self._now() >= self._resume_at

    def is_loaded(self) -> bool:
        """Return whether carrying must yield to the routing."""
        return len(self._neighbors.two_way) > FEW_NEIGHBORS and self._routed.available(self._now()) < 0

    def _cost(self, size: int) -> float:
        """Return the airtime of an acknowledged message. Under load, the round trip reveals retries and queues."""
        airtime = transfer_cost(size, self._base_rate, self._data_rate)
        if not self.is_loaded():
            return airtime
        return max(airtime, math.ceil(size / wire.MAX_BODY) * self._monitor.round_trip(self._now()))

    def _for_all(self, airtime: float) -> float:
        return airtime * (len(self._neighbors.two_way) + 1)
