"""Measures how well a tree can work around this node. The measures are the same with and without a tree.

One node sees too few link breaks for a quick and steady estimate. So each update first averages the estimate with those
of the neighbors, and then adds the node's own sample: diffusion adaptation (Lopes and Sayed, IEEE TSP 2008).
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection
from typing import Final, NamedTuple

from roamcast.node.adaptive.offered_load import OfferedLoad
from roamcast.node.interfaces import LocalNode, Neighborhood

# The values that count as 1 in `Conditions`.
BREAK_RATE_LIMIT: Final = 0.016  # Breaks per link and second; hosts at about 4 m/s with a range of 150 m.
LOSS_LIMIT: Final = 0.08  # Share of the beacons that are lost. From there on, the tree takes about twice the airtime.
LOAD_LIMIT: Final = 0.1  # Share of `base_rate` for one broadcast of every event.

MAX_LEVEL: Final = 1.3  # Highest level of an average, which bounds the time until an estimate has decayed.
REPORT_LEVEL = 0.5  # Level below which a node on the tree does not report its estimate.
TIME_CONSTANT: Final = 12.0  # Seconds over which the samples are averaged, or the node's uptime if that is shorter.
MAX_SILENCE: Final = 2.3  # Beacon intervals of silence from which a neighbor's losses do not count: its break will.
BUSY_MEMORY: Final = 8.0  # Seconds for which the beacon history shows the collisions of a busy moment.
MIN_DEGREE = 6  # Neighbors up to which a neighborhood is padded with stable links, or a single break would decide.


class Conditions(NamedTuple):
    """Each value is a *level*: a multiple of its limit."""

    breaks: float  # the rate at which radio links break
    losses: float  # the share of the neighbors' beacons that are lost
    load: float  # the airtime of one broadcast of every event

    def instability(self) -> float:
        """Return the level of the more frequent kind of link failure."""
        return max(self.breaks, self.losses)


# A neighbor without a report counts like this node, up to these levels. Breaks come in spikes, which say little about
# the neighbors, and only the load is the same everywhere.
UNREPORTED: Final = Conditions(REPORT_LEVEL / 2, REPORT_LEVEL, math.inf)


class ConditionEstimator:
    """Keeps moving averages over time and over the nearby nodes.

    Attributes:
        estimate: The average to report, with this node's latest sample.
        levels: The average to decide by, in which this node weighs no more than a neighbor.
    """

    def __init__(
        self, node: LocalNode, neighbors: Neighborhood, offered_load: OfferedLoad, is_busy: Callable[[], bool]
    ) -> None:
        self._is_busy = is_busy
        self._env = node.env
        self._base_rate = node.config.base_rate
        self._neighbors = neighbors
        self._offered_load = offered_load
        self._busy_at = -math.inf  # s
        self._breaks = 0
        self._counted_bytes = 0
        self._started_at = self.updated_at = math.inf  # s
        self.estimate = self.levels = Conditions(0.0, 0.0, 0.0)

    def start(self) -> None:
        self._started_at = self.updated_at = self._env.now()

    def count_break(self) -> None:
        self._breaks += 1

    def update(self, reported: Collection[Conditions]) -> None:
        """Add a sample, given the neighbors' estimates."""
        elapsed = self._env.now() - self.updated_at
        self.updated_at = self._env.now()
        gain = 1 - math.exp(-elapsed / min(self.updated_at - self._started_at, TIME_CONSTANT))

        silent = max(len(self._neighbors.two_way) - len(reported), 0)
        nodes = 1 + len(reported) + silent
        weight = min(nodes / (1 + MIN_DEGREE), 1.0)
        means = [
            min((sum(values) + silent * min(values[0], unreported)) / nodes, MAX_LEVEL / weight)
            for unreported, *values in zip(UNREPORTED, self.estimate, *reported, strict=True)
        ]
        self.levels = Conditions(weight * means[0], weight * means[1], means[2])
        sample = self._sample(elapsed)
        self.estimate = Conditions(*[mean + gain * (new - mean) for mean, new in zip(means, sample, strict=True)])

    def _sample(self, elapsed: float) -> Conditions:
        links = self._neighbors.two_way
        break_rate = self._breaks / max(len(links) + self._breaks, MIN_DEGREE) / elapsed
        present = [neighbor for neighbor in self._neighbors.heard_within(MAX_SILENCE) if neighbor in links]
        loss = sum([1 - 1 / math.sqrt(self._neighbors.etx(neighbor)) for neighbor in present]) / max(len(present), 1)
        load = 8 * (self._offered_load.published_bytes - self._counted_bytes) / self._base_rate / elapsed
        if self._is_busy():
            self._busy_at = self._env.now()
        if (
            self._env.now() - self._busy_at < BUSY_MEMORY
        ):  # collisions hide the quality of the links, so the estimate stays
            loss = self.estimate.losses * LOSS_LIMIT
        self._breaks = 0
        self._counted_bytes = self._offered_load.published_bytes
        return Conditions(break_rate / BREAK_RATE_LIMIT, loss / LOSS_LIMIT, load / LOAD_LIMIT)
