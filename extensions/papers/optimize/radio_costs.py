"""Message costs over radio, in transmissions. jaeger-self-managing-thesis, section 5.2.1, leaves the unit open."""

from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.link import airtime
from roamcast.node.core.link.discovery.neighbors import Neighbors
from roamcast.node.core.link.quality import QualityEstimator
from roamcast.node.types import NodeId

TYPICAL_DATAGRAM = 200  # bytes
MAX_LOSS = 0.9


class RadioCosts:
    def __init__(self, endpoint: LocalNode, neighbors: Neighbors, qualities: QualityEstimator) -> None:
        self._neighbors = neighbors
        self._qualities = qualities
        config = endpoint.config
        self._avoids_weak = config.make_before_break == "on"  # which would remove a weak link again
        self._processing = airtime.BYSTANDER_COST / airtime.unicast_cost(
            TYPICAL_DATAGRAM, config.base_rate, config.data_rate
        )

    def link_cost(self, other: NodeId) -> float | None:
        """Return the expected transmission count (ETX), rounded so that the tree does not follow measurement noise."""
        if other not in self._neighbors.two_way:
            return None
        if self._avoids_weak and self._qualities.of_neighbor(other).value < 0:
            return None
        return float(round((1 - min(self._neighbors.loss(other), MAX_LOSS)) ** -2))

    def processing_cost(self) -> float:
        """Return the processing time of a datagram, relative to its airtime."""
        return self._processing
