"""How good the radio link to a neighbor will be shortly: signal, beacon loss and retries, each with its trend.

The papers notice a link only when it is gone. Here each of the three measures is extrapolated a little and put on
one scale, where 1 is flawless and 0 is weak: the link still works, but should be exchanged. A link's quality is the
worst of the three. Signal warns first, because the radio's own retries hide the loss of unicasts until the link is
nearly gone. A radio that reports no signal leaves the other two.
"""

from __future__ import annotations

import math
from typing import NamedTuple

from roamcast.node.interfaces import LocalNode
from roamcast.node.link.channels import ChannelManager
from roamcast.node.link.neighbors import Neighbors
from roamcast.node.types import LinkId, NodeId
from roamcast.node.util.containers import BoundedDict

SIGNAL_AHEAD, LOSS_AHEAD = 3.0, 0.5  # s that a trend is followed; a few collisions look like a trend of losses
SIGNAL_MEMORY, LOSS_MEMORY = 2.0, 4.0  # s in which a sample's weight falls to 1/e
STRONG = 10.0  # dB above `weak_signal` from which a signal is flawless
WEAK_LOSS, WEAK_RETRIES = 0.45, 0.5  # share of beacons missed, and of transmissions that are repetitions
FEW_MESSAGES = 4.0  # assumed to have arrived at the first try, so that one retry on an idle link proves nothing
SIGNALS = range(-127, 31)  # dBm that a radio can report
PEERS = 256  # neighbors whose signal and retries are remembered


class Trend:
    """A straight line through samples that count less as they age (weighted least squares)."""

    __slots__ = ("_at", "_memory", "_t", "_tt", "_ty", "_y", "weight")

    def __init__(self, memory: float) -> None:
        """`memory`: s in which a sample's weight falls to 1/e."""
        self._memory = memory
        self._at = -math.inf
        self.weight = self._t = self._tt = self._y = self._ty = 0.0  # sums, with time counted from `_at`

    def add(self, now: float, value: float, weight: float = 1.0) -> None:
        """Take a sample at `now` (s), which must not be before the last one."""
        if self.weight:
            passed = now - self._at
            kept = math.exp(-passed / self._memory)
            self._tt = kept * (self._tt - 2 * passed * self._t + passed * passed * self.weight)
            self._t = kept * (self._t - passed * self.weight)
            self._ty = kept * (self._ty - passed * self._y)
            self._y *= kept
            self.weight *= kept
        self._at = now
        self.weight += weight
        self._y += weight * value

    def ahead(self, seconds: float) -> float:
        """The value that the line has so long after the last sample; 0 without samples."""
        if self.weight < 1e-9:
            return 0.0
        t, y = self._t / self.weight, self._y / self.weight
        spread = self._tt / self.weight - t * t
        # samples that lie close together in time say little about the slope, and must not make it steep
        slope = (self._ty / self.weight - t * y) / (spread + self._memory**2 / 8)
        return y + slope * (seconds - t)


class Quality(NamedTuple):
    value: float  # at most 1; below 0 the link is weak
    cause: str  # the worst measure: signal, beacons or retries


class _Retries(NamedTuple):
    trend: Trend
    sent: int  # transmissions at the last look
    repeated: int


class QualityEstimator:
    """The quality of the links to all neighbors."""

    def __init__(self, host: LocalNode, neighbors: Neighbors, channels: ChannelManager) -> None:
        self._host, self._neighbors, self._channels = host, neighbors, channels
        self._env = host.env
        self._signals: BoundedDict[NodeId, Trend] = BoundedDict(PEERS)
        self._retries: BoundedDict[LinkId, _Retries] = BoundedDict(PEERS)

    def heard(self, node: NodeId, signal: int) -> None:
        """A datagram of this node arrived with `signal` (dBm)."""
        if signal not in SIGNALS:
            self._host.dropped("bad_signal")
            return
        trend = self._signals.get(node) or Trend(SIGNAL_MEMORY)
        self._signals.put(node, trend)
        trend.add(self._env.now(), signal)

    def of_neighbor(self, node: NodeId) -> Quality:
        """The quality by signal and beacons, which every neighbor has."""
        found = Quality(min(1.0 - self._beacon_loss(node) / WEAK_LOSS, 1.0), "beacons")
        if (signal := self._signals.get(node)) is not None:
            margin = signal.ahead(SIGNAL_AHEAD) - self._host.config.weak_signal
            found = min(found, Quality(margin / STRONG, "signal"))
        return found

    def of_link(self, link: LinkId) -> Quality:
        """The quality of a tree link, with its retries. Call it regularly: it samples the channel's counts."""
        sent, repeated = self._channels.transmissions(link)
        trend, sent_before, repeated_before = self._retries.get(link) or _Retries(Trend(LOSS_MEMORY), 0, 0)
        self._retries.put(link, _Retries(trend, sent, repeated))
        new = max(sent - sent_before, 0)
        trend.add(self._env.now(), (repeated - repeated_before) / max(new, 1), new)
        retries = trend.ahead(LOSS_AHEAD) * trend.weight / (trend.weight + FEW_MESSAGES)
        return min(
            self.of_neighbor(link.other_end(self._host.local.node)), Quality(1.0 - retries / WEAK_RETRIES, "retries")
        )

    def _beacon_loss(self, node: NodeId) -> float:
        came = self._neighbors.beacons(node)
        if all(came):
            return 0.0 if came else 1.0
        trend = Trend(LOSS_MEMORY)
        for number, arrived in enumerate(came):
            trend.add(number * self._host.config.hello_interval, not arrived)
        return trend.ahead(LOSS_AHEAD)
