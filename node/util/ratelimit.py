"""Token buckets, the node's table of rate limits, and the `limit_reached` record.

The limits keep a faulty or hostile neighbor from making a node send without bound. They do not promise availability
during an attack (docs/security.md). Acknowledgements are never limited.
"""

import math
from collections.abc import Hashable, Mapping
from typing import NamedTuple

from roamcast.node.environment import Runtime
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict

LOG_INTERVAL = 60.0  # s between two records with the same key
MAX_TRACKED = 1024  # per-neighbor buckets, and log keys; the least recently used are evicted


class Rate(NamedTuple):
    """A sustained rate and the largest burst, in tokens."""

    burst: float
    per_second: float


class Limit(NamedTuple):
    """The rates of one message class. None means unlimited."""

    per_neighbor: Rate | None = None
    total: Rate | None = None


# Message classes, by their name in `limit_reached` records. A token is one message unless the name says bytes.
LIMITS: Mapping[str, Limit] = {
    # Authentication. Only handshakes with unverified peers count: the radio retries every unicast to an absent one.
    "challenges": Limit(total=Rate(32, 8)),
    "challenge_replies": Limit(per_neighbor=Rate(16, 4), total=Rate(32, 8)),
    "event_rejected_records": Limit(total=Rate(256, 1)),
    # Link layer
    "relay_retries": Limit(total=Rate(4, 4)),  # to unresponsive neighbors
    "stall_notices": Limit(total=Rate(8, 1)),  # repeated for neighbors
    "unknown_sender_replies": Limit(total=Rate(16, 8)),
    # Overlay. In a dense cell, a response to a broadcast costs several tokens.
    "route_requests": Limit(per_neighbor=Rate(64, 8)),
    "route_replies": Limit(per_neighbor=Rate(48, 64), total=Rate(96, 64)),
    "dense_cell_replies": Limit(total=Rate(2, 0.5)),  # beyond this, only a random few nodes answer a route request
    "route_requests_to_parent": Limit(per_neighbor=Rate(16, 16), total=Rate(32, 16)),
    "offers_to_parent": Limit(per_neighbor=Rate(16, 16), total=Rate(32, 16)),
    "joins_to_parent": Limit(per_neighbor=Rate(24, 32), total=Rate(48, 32)),
    "peer_requests": Limit(total=Rate(512, 128)),  # on a fixed network, where all starting brokers ask the seeds
    "colored_tree_joins": Limit(total=Rate(128, 4)),
    # Roaming. Each attachment may send a STOP through the whole tree.
    "attachments": Limit(total=Rate(256, 32)),
    "handoff_requests": Limit(per_neighbor=Rate(256, 32)),
    "solicitations": Limit(total=Rate(16, 1)),  # of a roaming client whose carrier or link keeps failing
    "solicitation_answers": Limit(total=Rate(16, 8)),
    # Parts
    "route_queries": Limit(per_neighbor=Rate(64, 16)),  # each is a flood
    # Planned exchanges
    "scout_replies": Limit(total=Rate(20, 20)),
    "discovery_requests": Limit(per_neighbor=Rate(16, 4)),
    # Recovery
    "log_requests": Limit(total=Rate(128, 128)),  # each is a read of the log
    "publisher_searches": Limit(total=Rate(32, 8)),  # each is a flood
    "gossip_reply_bytes": Limit(total=Rate(307200, 131072)),
}


class TokenBucket:
    """Allows `rate.per_second` tokens per second, in bursts of up to `rate.burst`. Starts full; times are in s."""

    def __init__(self, rate: Rate, now: float) -> None:
        self.rate = rate
        self._tokens = float(rate.burst)
        self._updated_at = now

    def available(self, now: float) -> float:
        """Return the number of tokens, which is negative after an overdraft. Changes no state."""
        return min(self._tokens + (now - self._updated_at) * self.rate.per_second, self.rate.burst)

    def try_consume(self, tokens: float, now: float) -> bool:
        """Remove the tokens and return True, or return False if too few remain."""
        if self.available(now) < tokens:
            return False
        self.consume(tokens, now)
        return True

    def consume(self, tokens: float, now: float) -> None:
        """Remove the tokens, even if that overdraws the bucket."""
        self._tokens = self.available(now) - tokens
        self._updated_at = now

    def set_rate(self, rate: Rate, now: float) -> None:
        """Change the rate from now on. A debt remains, and tokens beyond the new burst are lost."""
        self.consume(0.0, now)
        self.rate = rate

    def delay(self, tokens: float, now: float) -> float:
        """Return the seconds until this many tokens are available."""
        return max((tokens - self.available(now)) / self.rate.per_second, 0.0)


class RateLimiter:
    """Enforces a node's rate limits and throttles its repetitive records. All components share one instance.

    Attributes:
        enforced: False only in the papers' simulators, whose algorithms have no rate limits.
    """

    def __init__(self, env: Runtime, limits: Mapping[str, Limit] = LIMITS) -> None:
        self._env = env
        self.enforced = True
        self._limits = dict(limits)
        self._total: dict[str, TokenBucket] = {}
        self._per_neighbor: BoundedDict[tuple[str, NodeId], TokenBucket] = BoundedDict(MAX_TRACKED)
        self._logged_at: BoundedDict[Hashable, float] = BoundedDict(MAX_TRACKED)

    def configure(self, name: str, limit: Limit) -> None:
        """Add a message class whose rates depend on the node's settings. Call this before the class is used."""
        self._limits[name] = limit

    def allow(self, name: str, neighbor: NodeId | None = None, cost: float = 1) -> bool:
        """Charge `cost` tokens to a message class and return True, or record `limit_reached` and return False.

        A refusal charges nothing. Without `neighbor`, only the total applies. Raises KeyError for an unknown class.
        """
        if not self.enforced:
            return True
        now = self._env.now()
        buckets = self._buckets(name, neighbor)
        for bucket in buckets:
            if bucket.available(now) < cost:
                self.limit_reached(name, bucket.rate.per_second, None if neighbor is None else f"neighbor {neighbor}")
                return False
        for bucket in buckets:
            bucket.consume(cost, now)
        return True

    def limit_reached(self, name: str, limit: float, detail: str | None = None) -> None:
        """Record that a rate or capacity limit changed the node's behavior, at most once per name and LOG_INTERVAL.

        `name` is a fixed snake_case identifier; variable text such as "link 1-2.7" belongs in `detail`. `limit` is
        rounded up.
        """
        if self.should_log(name):
            self._env.record("limit_reached", name=name, limit=math.ceil(limit), detail=detail)

    def should_log(self, key: Hashable) -> bool:
        """Return True at most once per LOG_INTERVAL for each key, such as `("identity_conflict", node)`."""
        now = self._env.now()
        if now - self._logged_at.get(key, -math.inf) < LOG_INTERVAL:
            return False
        self._logged_at.put(key, now)
        return True

    def _buckets(self, name: str, neighbor: NodeId | None) -> list[TokenBucket]:
        limit = self._limits[name]
        now = self._env.now()
        buckets = []
        if limit.per_neighbor is not None and neighbor is not None:
            bucket = self._per_neighbor.get((name, neighbor)) or TokenBucket(limit.per_neighbor, now)
            self._per_neighbor.put((name, neighbor), bucket)
            buckets.append(bucket)
        if limit.total is not None:
            if name not in self._total:
                self._total[name] = TokenBucket(limit.total, now)
            buckets.append(self._total[name])
        return buckets
