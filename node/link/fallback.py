"""Rate fallback for gray zones, in which a neighbor receives our beacons but not our faster unicasts.

Lundgren, Nordström and Tschudin, WoWMoM 2002. A UDP socket cannot choose a frame's rate, but broadcasts use the base
rate. After a timeout, the endpoint therefore also broadcasts its datagrams for that neighbor, marked with ADDRESSED.
"""

from __future__ import annotations

import math
from typing import Final

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Runtime
from roamcast.node.link.airtime import broadcast_cost
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import Rate, TokenBucket

MIN_DURATION, MAX_DURATION = 0.1, 6.4  # s; quadruples each time that unicasts fail again soon afterwards
AIRTIME: Final = Rate(burst=0.03, per_second=0.03)  # s of copies in a neighborhood, as congestion causes timeouts too
GRAY_ZONE_BEACONS: Final = 3  # the latest ones, which must all have arrived; otherwise the link is just weak
MAX_PEERS: Final = 256


class RateFallback:
    """Decides which unicasts get a copy at the base rate."""

    def __init__(self, config: NodeConfig, env: Runtime) -> None:
        self._config = config
        self._env = env
        self._periods: BoundedDict[NodeId, tuple[float, float]] = BoundedDict(MAX_PEERS)  # end and duration, in s
        self._asked_at: BoundedDict[NodeId, float] = BoundedDict(MAX_PEERS)
        self._airtime = TokenBucket(AIRTIME, env.now())
        self._active_until = -math.inf  # s; no node gets copies after this time

    def timed_out(self, node: NodeId) -> None:
        """Note that a unicast to the node was not acknowledged."""
        now = self._env.now()
        (end, duration) = self._periods.get(node, (-math.inf, 0.0))
        if now >= end and self._config.multicast and self._config.data_rate > self._config.base_rate:
            duration = min(4 * duration, MAX_DURATION) if now - end < MAX_DURATION else MIN_DURATION
            self._periods.put(node, (now + duration, duration))
            self._active_until = max(self._active_until, now + duration)

    def asked(self, node: NodeId) -> None:
        """Note that the node has had a timeout, possibly because our replies are lost."""
        self._asked_at.put(node, now := self._env.now())
        self._active_until = max(self._active_until, now + self._config.ack_delay + MIN_DURATION)

    def overheard(self, size: int) -> None:
        """Charge a neighbor's copy of `size` bytes, so that the limit holds at any density."""
        self._airtime.try_consume(broadcast_cost(size, self._config.base_rate), self._env.now())

    def marker(self, node: NodeId, messages: tuple[wire.Message, ...]) -> wire.Addressed | None:
        """Return the ADDRESSED to append to these messages for the node, or None for a plain unicast."""
        now = self._env.now()
        if now > self._active_until:
            return None
        timed_out = node in self._periods and now < self._periods[node][0]
        if not timed_out and now - self._asked_at.get(node, -math.inf) >= self._config.ack_delay + MIN_DURATION / 2:
            return None
        marker = wire.Addressed(node, timed_out)
        try:
            size = sum(map(wire.encoded_size, (*messages, marker)))
        except wire.TooLong:
            return None
        airtime = broadcast_cost(size, self._config.base_rate)
        return marker if size < wire.MAX_BODY and self._airtime.try_consume(airtime, now) else None
