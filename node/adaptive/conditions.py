"""Measures how well a tree can work around this node.

One node sees too few link breaks for a quick and steady estimate. So each update first averages the estimate with those
of the neighbors, and then adds the node's own sample: diffusion adaptation (Lopes and Sayed, IEEE TSP 2008).
"""

from __future__ import annotations

import math
from collections.abc import Collection
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.adaptive.offered_load import OfferedLoad
from roamcast.node.routing.strategy import Context
from roamcast.node.types import NodeId

# The values that count as 1 in `Conditions`.
BREAK_RATE_LIMIT = 0.016  # per link and second; hosts at about 4 m/s with a range of 150 m
SPLIT_LIMIT = 0.08  # share of the neighbors
BACKLOG_LIMIT = 0.05  # share of the time
LOAD_LIMIT = 0.1  # share of `base_rate`

MAX_LEVEL = 1.3  # bounds the time until an estimate has decayed
MAX_SPLIT = 0.3  # Largest share of split neighbors in a sample: one short repair near the root must not weigh much.
LIGHT_LOAD = 0.5  # Load level above which a backlog is no fault of the tree.
REPORT_LEVEL = 0.5  # Level below which a node on the tree does not report its estimate.
TIME_CONSTANT = 12.0  # s
INITIAL_TIME_CONSTANT = 2.0  # s, since a new node has no earlier samples
MIN_DEGREE = 6  # a smaller neighborhood is padded with stable links, or a single break would decide
GOOD_ETX = 1.5  # Most expected transmissions per frame on a link whose break counts.
MIN_SILENCE = 5.0  # s from which a link counts as broken, even if the neighbor table still waits
SILENT_BEACONS = 3  # Missed beacons that make a link count as broken, if they take longer than MIN_SILENCE.
DISCOVERY_BEACONS = 6  # Beacon intervals until the first links can have broken.
FORMATION_BEACONS = 10  # Beacon intervals after the tree's start in which separate trees are normal.
MIN_BEACON_INTERVAL = 0.5  # Shortest interval assumed for those two counts, in seconds.


class Conditions(NamedTuple):
    """Each value is a *level*: a multiple of its limit."""

    breaks: float  # the rate at which good radio links break
    stalls: float  # how often the tree is split, or has a backlog at a light load
    load: float  # the airtime of one broadcast of every event


# A neighbor without a report counts like this node, up to these levels. Only the load is the same everywhere.
UNREPORTED = Conditions(REPORT_LEVEL / 2, REPORT_LEVEL / 2, math.inf)


class ConditionEstimator:
    """Keeps moving averages over time and over the nearby nodes.

    Attributes:
        estimate: The average to report, with this node's latest sample.
        levels: The average to decide by, in which this node weighs no more than a neighbor.
        max_silence: The time (s) after which a silent neighbor has probably left.
    """

    def __init__(self, ctx: Context, offered_load: OfferedLoad) -> None:
        assert ctx.neighbors is not None, "the strategy needs a radio"
        self._now = ctx.endpoint.env.now
        self._base_rate = ctx.endpoint.config.base_rate
        self._beacon_interval = max(ctx.endpoint.config.hello_interval, MIN_BEACON_INTERVAL)
        self._neighbors = ctx.neighbors
        self._tree = ctx.tree
        self._is_congested = ctx.is_congested
        self._offered_load = offered_load
        self._leaders: dict[NodeId, NodeId] = {}  # of the two-way neighbors
        self._good_neighbors: set[NodeId] = set()  # a marginal link comes and goes without any movement
        self._breaks = 0
        self._counted_bytes = 0
        self._started_at = self.updated_at = self.tree_started_at = math.inf  # s
        self.estimate = self.levels = Conditions(0.0, 0.0, 0.0)
        self.max_silence = MIN_SILENCE

    def start(self) -> None:
        self._started_at = self.updated_at = self.tree_started_at = self._now()

    def hello_received(self, neighbor: NodeId, hello: wire.Hello) -> None:
        self._leaders[neighbor] = hello.leader

    def neighbor_down(self, neighbor: NodeId) -> None:
        self._leaders.pop(neighbor, None)
        self._count_break(neighbor)

    def update(self, reported: Collection[Conditions], off_tree: Collection[NodeId]) -> None:
        """Add a sample, given the neighbors' estimates and the neighbors that have left the tree on purpose."""
        elapsed = self._now() - self.updated_at
        self.updated_at = self._now()
        self.max_silence = max(MIN_SILENCE, SILENT_BEACONS * elapsed)
        load = self._airtime() / elapsed / LOAD_LIMIT
        sample = self._break_share() / elapsed / BREAK_RATE_LIMIT, self._stall_level(off_tree, load), load
        observed = self.updated_at - self._started_at - DISCOVERY_BEACONS * self._beacon_interval
        gain = 1 - math.exp(-elapsed / min(INITIAL_TIME_CONSTANT + max(observed, 0.0), TIME_CONSTANT))

        silent = max(len(self._neighbors.two_way) - len(reported), 0)
        nodes = 1 + len(reported) + silent
        weight = min(nodes / (1 + MIN_DEGREE), 1.0)
        means = [
            min((sum(values) + silent * min(values[0], unreported)) / nodes, MAX_LEVEL / weight)
            for unreported, *values in zip(UNREPORTED, self.estimate, *reported, strict=True)
        ]
        self.levels = Conditions(weight * means[0], weight * means[1], means[2])
        self.estimate = Conditions(*[mean + gain * (new - mean) for mean, new in zip(means, sample, strict=True)])

    def _count_break(self, neighbor: NodeId) -> None:
        if neighbor in self._good_neighbors:
            self._good_neighbors.remove(neighbor)
            self._breaks += 1

    def _break_share(self) -> float:
        heard_since = self.updated_at - self.max_silence
        for neighbor in self._neighbors.two_way:
            heard_at = self._neighbors.heard_at(neighbor)
            if heard_at < heard_since:
                self._count_break(neighbor)
            elif neighbor not in self._good_neighbors and self._neighbors.etx(neighbor) <= GOOD_ETX:
                self._good_neighbors.add(neighbor)
        share = self._breaks / max(len(self._good_neighbors) + self._breaks, MIN_DEGREE)
        self._breaks = 0
        return share

    def _stall_level(self, off_tree: Collection[NodeId], load: float) -> float:
        if self.updated_at - self.tree_started_at < FORMATION_BEACONS * self._beacon_interval:
            return 0.0
        if max(load, self.levels.load) < LIGHT_LOAD and self._is_congested():
            return 1 / BACKLOG_LIMIT
        status = self._tree.status()
        apart = [
            neighbor
            for neighbor, leader in self._leaders.items()
            if (status.repairing or leader != status.leader) and neighbor not in off_tree
        ]
        return min(len(apart) / max(len(self._leaders), MIN_DEGREE), MAX_SPLIT) / SPLIT_LIMIT

    def _airtime(self) -> float:
        new_bytes = self._offered_load.published_bytes - self._counted_bytes
        self._counted_bytes += new_bytes
        return 8 * new_bytes / self._base_rate
