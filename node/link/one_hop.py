"""Sends messages of any length to radio neighbors, outside the channels."""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.interfaces import Neighborhood, Radio
from roamcast.node.link.source_route import SourceRouter
from roamcast.node.types import NodeId


class OneHopTransport:
    """A message goes in a datagram of its own or over a source route, so its receiver needs handlers for both."""

    def __init__(self, endpoint: Radio, neighbors: Neighborhood, router: SourceRouter) -> None:
        self._endpoint = endpoint
        self._neighbors = neighbors
        self._router = router

    def broadcast(self, message: wire.Message) -> bool:
        """Broadcast a message, or unicast a long one to each neighbor. Return whether any copy was accepted."""
        if not wire.fits(message):
            return sum(self.unicast(neighbor, message, True) for neighbor in self._neighbors.two_way) > 0
        self._endpoint.broadcast(message)
        return True

    def unicast(self, neighbor: NodeId, message: wire.Message, retransmit: bool) -> bool:
        """Send a message, and return whether it was accepted. Fragments are always retransmitted."""
        if neighbor not in self._neighbors.two_way:
            self._endpoint.dropped("not_relayed")
            return False
        if retransmit or not wire.fits(message):
            return self._router.send_paced((self._endpoint.local.node, neighbor), message)
        self._endpoint.unicast(neighbor, message)
        return True
