"""The choice of a node's beacon interval, as a multiple of `hello_interval`.

The interval grows with the number of neighbors and the size of the beacons, like that of RTCP (RFC 3550, section 6.2).
Beacons announce an upper bound for the time to the next one, as in Babel (RFC 8966, section 3.4.1).

A node is *idle* if no protocol needs to learn quickly of a broken link. An idle node at least doubles the interval.
It waits longer among many neighbors, where an outdated link has alternatives.

A node that carries events may spend most of its time alone. After a long silence it enters *sparse mode*, and uses
the longest interval. No neighbor is there to need an announcement first. Any datagram ends that mode, as in Trickle
(RFC 6206), except with epidemic routing, which needs no tree for a brief contact: two such nodes send a few quick
beacons to bring their link up, and stay in sparse mode.

Outside sparse mode, a node never waits longer than any of its last ANNOUNCEMENTS beacons has stated, and a stated
interval is at most twice the shortest of those. So the interval shrinks at once but grows slowly, and a neighbor that
misses a few beacons is not surprised.
"""

import math
from collections import deque
from typing import Final

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.schema.record_values import MAX_BEACON_INTERVAL

# The beacons of a node and its neighbors may take this share of the airtime, which is the share of RTCP.
BEACON_SHARE: Final = 0.05
# The interval grows to at most this multiple of `hello_interval`, by default 4 s. A broken link without data is noticed
# that much later.
MAX_FACTOR: Final = 8
# An idle node waits at least this multiple of `hello_interval`, which halves the cost of its beacons.
MIN_IDLE_FACTOR: Final = 2
# An idle node waits at most this multiple, since mesh routing still learns its neighbors and distances from
# the beacons.
MAX_IDLE_FACTOR: Final = 4
# In between, an idle node waits one `hello_interval` per this many neighbors. The beacons that a node hears per second
# then hardly depend on the density.
NEIGHBORS_PER_FACTOR: Final = 3
# Sparse mode begins after this many times `hello_interval` without a neighbor or a datagram. That is two of the longest
# intervals, so any node in range would have been heard.
ISOLATION_TIME: Final = 16
# Having neighbors for more than this many times `hello_interval`, by default two minutes, ends sparse mode. Such a
# contact lasts long enough to repay a tree.
BRIEF_CONTACT: Final = 240
# A sender with more than this many neighbors is not taken to be in sparse mode, since a crowd can also cause the
# longest interval.
MAX_SPARSE_NEIGHBORS: Final = 4
# This many beacons state a longer interval before it applies, since some get lost. That is one more than the default of
# `hello_losses`.
ANNOUNCEMENTS: Final = 4
# Each beacon has this weight in the moving average of the airtime, so that a single full HELLO does not decide the
# interval.
SIZE_GAIN: Final = 1 / 4


class BeaconBackoff:
    """Decides, once per `hello_interval`, whether a beacon is due."""

    def __init__(self, config: NodeConfig) -> None:
        enabled = config.beacon_backoff and config.is_active("slower_beacons")
        self._max_factor = min(max(int(MAX_BEACON_INTERVAL / config.hello_interval), 1), MAX_FACTOR) if enabled else 1
        self._sparse_interval = round(self._max_factor * config.hello_interval * 1000)  # ms
        self._budget = BEACON_SHARE * config.hello_interval  # s of airtime
        self._rate = config.base_rate
        self._airtime = broadcast_cost(wire.overhead(), self._rate)  # s, of this node's average beacon
        self._announced = deque([1], maxlen=ANNOUNCEMENTS)
        self._neighbors = 0
        self._since_beacon = 0
        self._has_sparse_mode = "sparse_mode" in config.features() and self._max_factor > 1
        self._stays_sparse = "brief_contacts" in config.features() and config.tree == "maodv"
        self._hello_up = config.hello_up
        self._quick_beacons = 0  # still to be sent in sparse mode
        self._contact_time = 0  # in units of `hello_interval` for which this node has had neighbors in sparse mode
        self.silence = 0  # ticks without a neighbor or a datagram
        self.sparse = False
        self.step = 1  # units of `hello_interval` until the next tick
        self.budget_factor = 1  # the lowest that keeps to BEACON_SHARE
        self.factor = 1  # for the next beacon to announce

    def wake(self, end_sparse_mode: bool) -> None:
        """Return to ticks of `hello_interval`, at least until a new link can be up."""
        self.silence = 0
        self.step = 1
        self._quick_beacons = self._hello_up + 1
        self.sparse = self.sparse and self._stays_sparse and not end_sparse_mode

    def sender_is_sparse(self, hello: wire.Hello) -> bool:
        """Return whether the sender of a beacon seems to be in sparse mode."""
        return hello.interval >= self._sparse_interval and hello.heard_count <= MAX_SPARSE_NEIGHBORS and not hello.depth

    def tick(self, idle: bool) -> bool:
        """Advance by `step`, update `step` and `factor`, and return whether a beacon is due."""
        self.silence = 0 if self._neighbors else self.silence + 1
        if self.sparse:
            self._contact_time = self._contact_time + self.step if self._neighbors else 0
            self.sparse = self._contact_time <= BRIEF_CONTACT
        elif self._has_sparse_mode and self.silence > ISOLATION_TIME:
            self.sparse = True
            self._quick_beacons = self._contact_time = 0
        if self.sparse:
            self._quick_beacons = max(self._quick_beacons - 1, 0)
            self.step = 1 if self._quick_beacons else self._max_factor
            self.factor = self._max_factor
            return True
        self.step = 1
        self._since_beacon += 1
        wanted = self.budget_factor
        if idle:
            idle_factor = min(max(self._neighbors // NEIGHBORS_PER_FACTOR, MIN_IDLE_FACTOR), MAX_IDLE_FACTOR)
            wanted = max(wanted, min(idle_factor, self._max_factor))
        promised = min(self._announced)
        self.factor = min(wanted, 2 * promised)
        return self._since_beacon >= min(wanted, promised)

    def sent(self, size: int, neighbors: int) -> None:
        """Register a beacon with `size` bytes of messages, at a time when this node hears `neighbors` nodes."""
        self._since_beacon = 0
        self._announced.append(self.factor)
        self._neighbors = neighbors
        self._airtime += SIZE_GAIN * (broadcast_cost(wire.overhead() + size, self._rate) - self._airtime)
        self.budget_factor = min(math.ceil((neighbors + 1) * self._airtime / self._budget), self._max_factor)
