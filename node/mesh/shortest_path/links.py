"""Rates the links to the neighbors as next hops. A cost is a distance in seconds (distances.py)."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Final

from roamcast.node.interfaces import LocalNode, Neighborhood
from roamcast.node.link.discovery.neighbors import MAX_NEIGHBORS
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict

LINK_COST: Final = 1.5  # Distance of a link without losses, in seconds.
WEAK_SIGNAL_COST: Final = 2.4  # Further links as which one at `weak_signal` counts, for its slow rate and its retries.
SIGNAL_DECAY: Final = 4.0  # Decibels over which that cost falls to 1/e.
FADING_EXPONENT: Final = 0.25  # Place of the useful rate between the base and the data rate, on a logarithmic scale.
MAX_SILENCE: Final = 2.3  # Beacon intervals of silence after which a neighbor is no next hop.


class LinkCosts:
    """`signal` returns a node's signal strength (dBm), if it is known."""

    def __init__(self, node: LocalNode, neighbors: Neighborhood, signal: Callable[[NodeId], float | None]) -> None:
        self._env = node.env
        self._base_rate = node.config.base_rate
        self._data_rate = node.config.data_rate
        self._weak_signal = node.config.weak_signal
        self._neighbors = neighbors
        self._signal = signal
        self._failed_at: BoundedDict[NodeId, float] = BoundedDict(MAX_NEIGHBORS)

    def cost(self, neighbor: NodeId) -> float:
        """Return the cost of a link, by its beacon loss and its signal."""
        links = math.sqrt(self._neighbors.etx(neighbor))
        if (signal := self._signal(neighbor)) is not None:
            links += WEAK_SIGNAL_COST * math.exp(min((self._weak_signal - signal) / SIGNAL_DECAY, 1.0))
        return LINK_COST * links

    def usable(self) -> dict[NodeId, float]:
        """Return the possible next hops with their costs."""
        neighbors = self._neighbors
        return {
            neighbor: self.cost(neighbor)
            for neighbor in neighbors.heard_within(MAX_SILENCE)
            if neighbors.heard_at(neighbor) > self._failed_at.get(neighbor, -math.inf)
        }

    def typical_rate(self) -> float:
        """Return the useful rate (bit/s) of a unicast. A radio that reports signals adapts its rate to them."""
        if all(self._signal(neighbor) is None for neighbor in self._neighbors.two_way):
            return self._data_rate
        return self._base_rate * math.pow(self._data_rate / self._base_rate, FADING_EXPONENT)

    def failed(self, neighbor: NodeId) -> None:
        """Exclude a neighbor that has not acknowledged a unicast, until it is heard again."""
        self._failed_at.put(neighbor, self._env.now())
