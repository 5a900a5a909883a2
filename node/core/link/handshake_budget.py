"""The share of the channel that challenges and their replies may take.

Each pair of neighbors needs a handshake, and lost frames cause further ones, so unlimited handshakes can congest a slow
channel for good. Unicasts cannot be overheard. Each node therefore takes an equal part of its neighborhood's share.
"""

from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.types import NodeId
from roamcast.node.util.ratelimit import Rate, TokenBucket

# Handshakes by unicast may take this many seconds of airtime around a node, at once and per second.
UNICAST_AIRTIME = Rate(burst=0.03, per_second=0.03)
# The replies on beacons may take this share of the airtime. Together, handshakes thus get 5 %, like the beacons.
BROADCAST_SHARE = 0.02
# A handshake takes this many frames to verify both ends.
HANDSHAKE_FRAMES = 3
# A frame of a handshake typically has this many bytes, including the repeated beacon.
FRAME_BYTES = 64
# The nodes in range are counted over this many seconds, which exceed the longest interval of a beacon backoff.
COUNTING_PERIOD = 5.0
# At most this many nodes are counted, as many as the neighbor table holds. Their ids are not verified yet, so the set
# needs a bound.
MAX_COUNTED = 256


class HandshakeBudget:
    """Counts the nodes in range, whether verified or not, and spaces this node's challenges accordingly."""

    def __init__(self, node: LocalNode) -> None:
        self._env = node.env
        self._unicasts = TokenBucket(UNICAST_AIRTIME, node.env.now())
        # A new neighbor is at the edge of the range, where unicasts fall back to the base rate.
        self._handshake_airtime = HANDSHAKE_FRAMES * broadcast_cost(FRAME_BYTES, node.config.base_rate)
        self._rate = node.config.base_rate
        self._heard: set[NodeId] = set()
        self._heard_since = node.env.now()
        self._previous_count = 0

    def beacon_heard(self, sender: NodeId) -> None:
        """Count the sender of a beacon."""
        if self._env.now() - self._heard_since > COUNTING_PERIOD:
            self._heard_since = self._env.now()
            self._previous_count = len(self._heard)
            self._heard.clear()
        if len(self._heard) < MAX_COUNTED:
            self._heard.add(sender)

    def try_unicast(self) -> bool:
        """Charge a handshake by unicast and return True, or return False if the budget is used up."""
        if self._unicasts.delay(0.0, self._env.now()):
            return False
        self._unicasts.consume(self._nodes() * self._handshake_airtime, self._env.now())
        return True

    def broadcast_interval(self, reply_bytes: int) -> float:
        """Return the shortest time (s) between two challenges that all neighbors answer on their beacons."""
        return self._nodes() ** 2 * 8 * reply_bytes / self._rate / BROADCAST_SHARE

    def _nodes(self) -> int:
        return 1 + max(len(self._heard), self._previous_count)
