"""Link quality prediction from signal strength, beacon loss and retries. The papers only react to broken links.

Each measure is extrapolated and scaled so that 1 is perfect and 0 is weak: the link still works, but should be
replaced. The quality is the worst of the three. Signal strength, if the radio reports it, warns first, because 802.11
retries hide unicast losses until the link is nearly gone.
"""

import math
from typing import Final, NamedTuple

from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.link.discovery.neighbors import Neighbors
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.types import LinkId, NodeId
from roamcast.node.util.containers import BoundedDict

# The signal is extrapolated by this many seconds, which leave time to replace the link before it breaks.
SIGNAL_HORIZON: Final = 3.0
# Loss is extrapolated by only this many seconds, because a few collisions look like a trend.
LOSS_HORIZON: Final = 0.5
# The weight of a signal sample falls to 1/e in this many seconds. A longer time would smooth more fading, but notice
# movement later.
SIGNAL_TIME_CONSTANT = 2.0
# The weight of a loss sample falls to 1/e in this many seconds. Each sample is only 0 or 1, so loss needs a longer
# average than the signal.
LOSS_TIME_CONSTANT = 4.0
# A signal counts as perfect from this many decibels above `weak_signal`, which is ten times the power. The margin only
# scales the signal against the other measures.
STRONG_MARGIN: Final = 10.0
# A link is weak if it misses this share of the beacons. The value was found by experiment: a lower one replaces links
# that only suffer collisions, and a higher one warns too late.
WEAK_LOSS: Final = 0.45
# A link is weak if this share of its transmissions are retries, so that a segment needs two tries on average.
WEAK_RETRIES: Final = 0.5
# This many successful transmissions are assumed beforehand, so that a single retry on an idle link has little weight.
PRIOR_SUCCESSES: Final = 4.0
# A radio can report these signal strengths, in dBm. Any other value is dropped.
VALID_SIGNALS: Final = range(-127, 31)
# Trends are kept for this many nodes and links, as many as the neighbor table holds.
MAX_PEERS: Final = 256


class Trend:
    """Exponentially weighted linear regression. A sample's weight falls to 1/e in `time_constant` seconds."""

    __slots__ = ("_sampled_at", "_time_constant", "_t", "_tt", "_ty", "_y", "latest", "weight")

    def __init__(self, time_constant: float) -> None:
        self._time_constant = time_constant
        self._sampled_at = -math.inf
        self.latest = 0.0  # the last sample
        self.weight = self._t = self._tt = self._y = self._ty = 0.0  # sums, with time counted from `_sampled_at`

    def add(self, now: float, value: float, weight: float = 1.0) -> None:
        """Add a sample at `now` (s), which must not be earlier than the previous one."""
        if self.weight:
            elapsed = now - self._sampled_at
            decay = math.exp(-elapsed / self._time_constant)
            self._tt = decay * (self._tt - 2 * elapsed * self._t + elapsed * elapsed * self.weight)
            self._t = decay * (self._t - elapsed * self.weight)
            self._ty = decay * (self._ty - elapsed * self._y)
            self._y *= decay
            self.weight *= decay
        self._sampled_at = now
        self.latest = value
        self.weight += weight
        self._y += weight * value

    def predict(self, seconds: float) -> float:
        """Return the fitted value `seconds` after the last sample, or 0 without samples."""
        if self.weight < 1e-9:
            return 0.0
        t = self._t / self.weight
        y = self._y / self.weight
        variance = self._tt / self.weight - t * t
        # Ridge term: samples that are close in time must not give a steep slope.
        slope = (self._ty / self.weight - t * y) / (variance + self._time_constant**2 / 8)
        return y + slope * (seconds - t)


class Quality(NamedTuple):
    value: float  # at most 1; below 0 the link is weak
    cause: str  # the worst measure: signal, beacons or retries


class _Retries(NamedTuple):
    trend: Trend
    sent: int  # transmissions at the last sample
    resent: int


class QualityEstimator:
    """Estimates the quality of the links to all neighbors."""

    def __init__(self, endpoint: LocalNode, neighbors: Neighbors, channels: ChannelManager) -> None:
        self._endpoint = endpoint
        self._neighbors = neighbors
        self._channels = channels
        self._signals: BoundedDict[NodeId, Trend] = BoundedDict(MAX_PEERS)
        self._retries: BoundedDict[LinkId, _Retries] = BoundedDict(MAX_PEERS)

    def heard(self, node: NodeId, signal: int) -> None:
        """Add the signal strength (dBm) of a datagram from this node."""
        if signal not in VALID_SIGNALS:
            self._endpoint.dropped("bad_signal")
            return
        trend = self._signals.get(node)
        if trend is None:
            trend = Trend(SIGNAL_TIME_CONSTANT)
            self._signals.put(node, trend)
        self._signals.move_to_end(node)
        trend.add(self._endpoint.env.now(), signal)

    def signal(self, node: NodeId) -> float | None:
        """Return the smoothed signal strength (dBm) of a node, or None if the radio does not report it."""
        trend = self._signals.get(node)
        return None if trend is None else trend.predict(0.0)

    def last_signal(self, node: NodeId) -> float | None:
        """Return the signal strength (dBm) of a node's latest datagram, or None if the radio does not report it."""
        trend = self._signals.get(node)
        return None if trend is None else trend.latest

    def of_neighbor(self, node: NodeId) -> Quality:
        """Return the quality by signal strength and beacon loss."""
        quality = Quality(min(1.0 - self._beacon_loss(node) / WEAK_LOSS, 1.0), "beacons")
        if (signal := self._signals.get(node)) is not None:
            margin = signal.predict(SIGNAL_HORIZON) - self._endpoint.config.weak_signal
            quality = min(quality, Quality(margin / STRONG_MARGIN, "signal"))
        return quality

    def of_link(self, link: LinkId) -> Quality:
        """Return the quality of a tree link, including retries. Call this regularly: it samples the counters."""
        sent, resent = self._channels.transmissions(link)
        trend, sent_before, resent_before = self._retries.get(link) or _Retries(Trend(LOSS_TIME_CONSTANT), 0, 0)
        self._retries.put(link, _Retries(trend, sent, resent))
        new = max(sent - sent_before, 0)
        trend.add(self._endpoint.env.now(), (resent - resent_before) / max(new, 1), new)
        retries = trend.predict(LOSS_HORIZON) * trend.weight / (trend.weight + PRIOR_SUCCESSES)
        return min(
            self.of_neighbor(link.other_end(self._endpoint.local.node)),
            Quality(1.0 - retries / WEAK_RETRIES, "retries"),
        )

    def _beacon_loss(self, node: NodeId) -> float:
        received = self._neighbors.beacons(node)
        if all(received):
            return 0.0 if received else 1.0
        trend = Trend(LOSS_TIME_CONSTANT)
        for number, arrived in enumerate(received):
            trend.add(number * self._endpoint.config.hello_interval, not arrived)
        return trend.predict(LOSS_HORIZON)
