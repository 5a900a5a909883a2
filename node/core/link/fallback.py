"""Rate fallback for gray zones, in which a neighbor receives our beacons but not our faster unicasts.

Lundgren, Nordström and Tschudin, WoWMoM 2002. A UDP socket cannot choose a frame's rate, but broadcasts use the base
rate. After a timeout, the endpoint therefore also broadcasts its datagrams for that neighbor, marked with ADDRESSED.

Towards each neighbor, a node sends *plain* unicasts, is in a *fallback period* after its own timeout, or was *asked* by
a marked datagram and copies its replies briefly. Both exceptions end by themselves. A copy never replaces the unicast,
and is left out if the neighborhood's airtime for copies is used up.
"""

import math
from typing import Final

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.environment import Runtime
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import Rate, TokenBucket

# A first fallback period lasts this many seconds, which cover a retransmission and its reply. The period quadruples
# each time that unicasts fail again soon afterwards.
MIN_DURATION = 0.1
# After three such steps, a period stays at this many seconds. Plain unicasts are then tried again, since the neighbor
# may have come closer.
MAX_DURATION = 6.4
# The copies in a neighborhood may take this many seconds of airtime, at once and per second. The share is small because
# congestion causes timeouts too, and copies would worsen it.
AIRTIME: Final = Rate(burst=0.03, per_second=0.03)
# A timeout suggests a gray zone only if this many latest beacons have all arrived. Otherwise the link is just weak.
GRAY_ZONE_BEACONS: Final = 3
# Periods are remembered for this many nodes, as many as the neighbor table holds.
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
