"""Measures the share of the time that a node and its neighbors take on the channel.

A UDP socket does not hear the unicasts of others. So each node measures its own transmissions and reports them with
its beacons, as vehicles share their channel busy ratio (ETSI TS 102 636-4-2). The mechanisms of recovery count their
own messages. All other traffic is *fresh*, including the beacons. Times are in seconds, and sizes in bytes.

The state consists of this node's moving averages and one report per neighbor. A node reports only its own load, never
the sum around it, so reports cannot feed back into each other. When its load falls below one unit, it sends one last
report of zero.
"""

import math
from typing import Final, NamedTuple

from roamcast.node import wire
from roamcast.node.core.base.component import Component
from roamcast.node.core.base.interfaces import Broadcaster, Neighborhood
from roamcast.node.core.link.airtime import broadcast_cost, transfer_cost
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.discovery.neighbors import MAX_NEIGHBORS
from roamcast.node.types import NodeId, Peer
from roamcast.node.util.recency import put_newest

# A neighborhood that takes this share of the time, with back-offs and acknowledgements, has no room for more. It is
# below 1 because collisions and the hosts that are too far to report take time too.
SATURATION: Final = 0.75
# A saturation is recorded each time that it has lasted this many seconds, which a short burst does not.
SATURATION_PERIOD: Final = 5.0
# LOAD gives shares of the time in this unit, so that one byte reaches 64 %. A node with less load sends no report.
UNIT: Final = 0.0025
# A node averages its load over about this many seconds, which span a few beacons.
TIME_CONSTANT: Final = 2.0
# A report expires after this many seconds. It must outlast several beacons, since a jam loses them.
REPORT_LIFETIME: Final = 8.0
# A neighbor that spends this share of the time on recovery counts as one whole sender. One that spends less counts in
# proportion, so that an occasional repair does not halve the share of a node with a backlog.
SENDER_LOAD: Final = 0.01
# A neighbor has lost a beacon if it is silent for this many of its beacon intervals: one, and a margin for the jitter.
MAX_SILENCE: Final = 1.2
# Unicasts need many retries if they take this multiple of their nominal airtime. Each further one then makes others
# fail too.
RETRY_FACTOR: Final = 2.5


class Load(NamedTuple):
    """Shares of the time on the channel."""

    fresh: float
    recovery: float

    def total(self) -> float:
        return self.fresh + self.recovery


class _Report:
    """A neighbor's load."""

    def __init__(self, message: wire.Load, received_at: float) -> None:
        self.fresh = message.fresh * UNIT
        self.recovery = message.recovery * UNIT
        self.received_at = received_at


class ChannelLoad(Component):
    """Keeps this node's load and its neighbors' reports."""

    def __init__(self, node: Broadcaster, neighbors: Neighborhood, monitor: CongestionMonitor) -> None:
        super().__init__()
        self._node = node
        self._env = node.env
        self._base_rate = node.config.base_rate
        self._data_rate = node.config.data_rate
        self._neighbors = neighbors
        self._monitor = monitor
        self._reports: dict[NodeId, _Report] = {}  # oldest first
        self._was_reporting = False
        self._saturated_since = math.inf
        self._sampled_at = self._env.now()
        self._broadcast_time = self._unicast_time = 0.0  # the node's totals at that time
        self._recovery_time = self._demand_time = 0.0  # since that time
        self._fresh = 0.0  # negative while recovery that is already counted waits in a queue
        self._recovery = 0.0
        self.hop_handlers = {wire.Load: self._report_received}

    @property
    def own(self) -> Load:
        """This node's moving averages. Its recovery includes the replies that it has asked for."""
        return Load(max(self._fresh, 0.0), self._recovery)

    # ---- prices
    def unicast_airtime(self, size: int) -> float:
        """Return the airtime of an acknowledged message of any size over one hop, with the radio's retries."""
        return transfer_cost(size, self._base_rate, self._data_rate) * self._monitor.unicast_factor(self._env.now())

    def broadcast_airtime(self, size: int) -> float:
        """Return the airtime of a broadcast message."""
        return broadcast_cost(wire.overhead() + size, self._base_rate)

    # ---- this node's recovery
    def count_unicast(self, size: int) -> float:
        """Count a message that this node unicasts as recovery, and return its airtime."""
        airtime = self.unicast_airtime(size)
        self._recovery_time += airtime
        return airtime

    def count_broadcast(self, size: int) -> float:
        """Count a message that this node broadcasts as recovery, and return its airtime."""
        airtime = self.broadcast_airtime(size)
        self._recovery_time += airtime
        return airtime

    def count_demand(self, airtime: float) -> None:
        """Count airtime that this node's recovery has caused, here or at the neighbor that replies."""
        self._demand_time += airtime

    # ---- the neighborhood
    def neighborhood(self) -> Load:
        """Return the load of this node and its neighbors together. A routed network shares no channel, and has none."""
        if self._monitor.routed:
            return Load(0.0, 0.0)
        self._sample()
        self._expire_reports()
        fresh = max(self._fresh, 0.0)
        recovery = self._recovery
        for report in self._reports.values():
            fresh += report.fresh
            recovery += report.recovery
        return Load(fresh, recovery)

    def share(self) -> float | None:
        """Return the total of `neighborhood`, or None on a routed network."""
        return None if self._monitor.routed else self.neighborhood().total()

    def is_saturated(self) -> bool:
        """Return whether the channel has no room for more, or one neighbor takes more time than LOAD can state."""
        if self.neighborhood().total() >= SATURATION:
            return True
        return any(report.fresh >= 0xFF * UNIT for report in self._reports.values())

    def is_heavy_sender(self) -> bool:
        """Return whether fresh traffic fills the channel around here, and this node sends at least an equal part."""
        fresh = self.neighborhood().fresh
        return fresh >= SATURATION and self.own.fresh * self.senders()[1] >= fresh

    def has_many_retries(self) -> bool:
        """Return whether this node's unicasts have lately needed many retries."""
        return self._monitor.unicast_factor(self._env.now()) >= RETRY_FACTOR

    def senders(self) -> tuple[float, int]:
        """Return the number of hosts around here that send recovery, and the number of those that could.

        Both include this node. A neighbor whose beacon is overdue is a sender, because a jam would hide its report.
        """
        if self._monitor.routed:
            return 1.0, 1
        heard = self._neighbors.heard_within(MAX_SILENCE)
        silent = self.silent_neighbors()
        reported = [one.recovery for node, one in self._reports.items() if node not in silent]
        senders = 1.0 + len(silent)
        for recovery in reported:
            senders += min(recovery / SENDER_LOAD, 1.0)
        return senders, 1 + len(silent) + max(len(heard), len(reported))

    def silent_neighbors(self) -> set[NodeId]:
        """Return the neighbors whose beacon is overdue."""
        if self._monitor.routed:
            return set()
        return self._neighbors.two_way.keys() - self._neighbors.heard_within(MAX_SILENCE)

    # ---- reports
    def for_beacon(self) -> tuple[wire.Message, ...]:
        """Return the report for the next beacon, if the load is worth one or has just ceased to be."""
        load = self.neighborhood()
        self._monitor.reported_load = load.total()
        self._record_saturation(load)
        own = self.own
        fresh = min(int(own.fresh / UNIT), 0xFF)
        recovery = min(int(own.recovery / UNIT), 0xFF)
        was_reporting = self._was_reporting
        self._was_reporting = bool(fresh or recovery)
        return (wire.Load(fresh, recovery),) if was_reporting or self._was_reporting else ()

    def _report_received(self, sender: Peer, message: wire.Load) -> None:
        put_newest(self._reports, sender.node, _Report(message, self._env.now()), MAX_NEIGHBORS)

    def _expire_reports(self) -> None:
        now = self._env.now()
        expired = []
        for node, report in self._reports.items():
            if now - report.received_at <= REPORT_LIFETIME:
                break
            expired.append(node)
        for node in expired:
            del self._reports[node]

    def _record_saturation(self, load: Load) -> None:
        """Record a lasting saturation. Only fresh traffic counts, since recovery is meant to fill the room left."""
        now = self._env.now()
        self._saturated_since = min(self._saturated_since, now) if load.fresh >= SATURATION else math.inf
        if (seconds := now - self._saturated_since) >= SATURATION_PERIOD:
            self._saturated_since = now
            self._env.record(
                "channel_saturated",
                seconds=round(seconds, 3),
                fresh=round(load.fresh, 3),
                recovery=round(load.recovery, 3),
            )

    def _sample(self) -> None:
        now = self._env.now()
        elapsed = now - self._sampled_at
        if elapsed <= 0:
            return
        broadcasts = self._node.broadcast_time - self._broadcast_time
        unicasts = (self._node.unicast_time - self._unicast_time) * self._monitor.unicast_factor(now)
        fresh = (broadcasts + unicasts - self._recovery_time) / elapsed
        recovery = max(self._recovery_time, self._demand_time) / elapsed
        gain = 1 - math.exp(-elapsed / TIME_CONSTANT)
        self._fresh += gain * (fresh - self._fresh)
        self._recovery += gain * (recovery - self._recovery)
        self._broadcast_time = self._node.broadcast_time
        self._unicast_time = self._node.unicast_time
        self._recovery_time = self._demand_time = 0.0
        self._sampled_at = now
