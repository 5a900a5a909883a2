"""What a message costs over radio, in transmissions. The thesis leaves the unit open (section 5.2.1)."""

from __future__ import annotations

from roamcast.node.interfaces import LocalNode
from roamcast.node.link import airtime
from roamcast.node.link.neighbors import Neighbors
from roamcast.node.link.quality import QualityEstimator
from roamcast.node.types import NodeId

TYPICAL = 200  # bytes of a datagram with an event
WORST_LOSS = 0.9


class RadioCosts:
    def __init__(self, endpoint: LocalNode, neighbors: Neighbors, qualities: QualityEstimator) -> None:
        self._neighbors, self._qualities = neighbors, qualities
        config = endpoint.config
        self._avoids_weak = config.make_before_break == "on"  # which would remove a weak link again
        self._processing = airtime.BYSTANDER_COST / airtime.unicast_cost(TYPICAL, config.base_rate, config.data_rate)

    def link_cost(self, other: NodeId) -> float | None:
        """The expected number of tries until a frame and its acknowledgement both arrive; None unless `other` is a
        two-way neighbor. The number is rounded, or the tree would follow the noise in the measured loss."""
        if other not in self._neighbors.two_way:
            return None
        if self._avoids_weak and self._qualities.of_neighbor(other).value < 0:
            return None
        return float(round((1 - min(self._neighbors.loss(other), WORST_LOSS)) ** -2))

    def processing_cost(self) -> float:
        """The time to handle a datagram, relative to the time that it takes on the air."""
        return self._processing
