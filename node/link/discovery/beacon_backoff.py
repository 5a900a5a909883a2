"""The choice of a node's beacon interval, as a multiple of `hello_interval`.

The interval grows with the number of neighbors and the size of the beacons, like that of RTCP (RFC 3550, section 6.2).
Beacons announce an upper bound for the time to the next one, as in Babel (RFC 8966, section 3.4.1).

A node is *idle* if no protocol needs to learn quickly of a broken link. An idle node also backs off within the budget:
among many neighbors, where a single link matters little, and while its neighbors stay the same.

A node that carries events may spend most of its time alone. After a long silence it is *isolated*, and uses the longest
interval until it hears a datagram, as Trickle does (RFC 6206). No neighbor is there to need an announcement first.
"""

from __future__ import annotations

import math
from collections import deque
from typing import Final

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.link.airtime import broadcast_cost
from roamcast.node.schema.record_values import MAX_BEACON_INTERVAL

BEACON_SHARE: Final = 0.05  # of the airtime, for the beacons of a node and its neighbors
MAX_FACTOR: Final = 8
MAX_IDLE_FACTOR: Final = 4
NEIGHBORS_PER_STEP: Final = 4  # of an idle node's factor
STABLE_TIME_PER_STEP: Final = 16  # likewise, in units of `hello_interval` without a change of neighbors
ISOLATION_TIME: Final = 16  # in units of `hello_interval` without a neighbor or a datagram
ANNOUNCEMENTS: Final = 4  # beacons that state a longer interval before the interval applies, since some get lost
SIZE_GAIN: Final = 1 / 4  # of the moving average


class BeaconBackoff:
    """Decides, once per `hello_interval`, whether a beacon is due."""

    def __init__(self, config: NodeConfig) -> None:
        # A fixed tree has no radio, and the colored tree's stabilization time assumes a constant interval.
        enabled = config.beacon_backoff and config.tree not in ("fixed", "colored")
        self._max_factor = min(max(int(MAX_BEACON_INTERVAL / config.hello_interval), 1), MAX_FACTOR) if enabled else 1
        self._budget = BEACON_SHARE * config.hello_interval  # s of airtime
        self._rate = config.base_rate
        self._airtime = broadcast_cost(wire.overhead(), self._rate)  # s, of this node's average beacon
        self._announced = deque([1], maxlen=ANNOUNCEMENTS)
        self._neighbors = 0
        self._since_beacon = 0
        self._since_change = 0
        self._may_isolate = config.carry != "none" and self._max_factor > 1
        self.silence = 0  # ticks without a neighbor or a datagram
        self.isolated = False  # if so, the next tick is due only after `factor` intervals
        self.budget_factor = 1  # the lowest that keeps to BEACON_SHARE
        self.factor = 1  # for the next beacon to announce

    def neighbors_changed(self) -> None:
        """Note that a node has come into range, or that a neighbor has gone."""
        self._since_change = 0

    def end_silence(self) -> None:
        """Note a datagram from another node."""
        self.silence = 0
        self.isolated = False

    def tick(self, idle: bool) -> bool:
        """Advance by `hello_interval`, update `factor`, and return whether a beacon is due."""
        self.silence = 0 if self._neighbors else self.silence + 1
        self.isolated = self._may_isolate and self.silence > ISOLATION_TIME
        if self.isolated:
            self.factor = self._max_factor
            return True
        self._since_beacon += 1
        self._since_change += 1
        wanted = self.budget_factor
        if idle:
            steps = max(self._neighbors // NEIGHBORS_PER_STEP, self._since_change // STABLE_TIME_PER_STEP)
            wanted = max(wanted, min(steps, MAX_IDLE_FACTOR, self._max_factor))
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
