"""Sends messages of any length to radio neighbors, outside the channels."""

import math
from functools import partial

from roamcast.node import schema, wire
from roamcast.node.core.base.interfaces import Neighborhood, Radio, SourceRouteListener
from roamcast.node.core.link.unicast.fragment_queue import OnFailure
from roamcast.node.core.link.unicast.fragments import Fragmenter
from roamcast.node.core.link.unicast.source_route import SourceRouter
from roamcast.node.types import NodeId, Peer, SendFailure

# A broadcast fragment has up to this many bytes of data, as its schema allows.
FRAGMENT_BYTES = schema.bound("BROADCAST_FRAGMENT", "data")
# There is room for the incomplete broadcasts of this many senders. That is twice as much as for unicasts, because in a
# flood many neighbors send their copies at the same time.
MAX_REASSEMBLIES = 32
# This many fragments are sent back to back. A whole event could overflow the radio's queue.
BURST_FRAGMENTS = 16
# The next burst follows after this many seconds, which suffice for a burst at 1 Mbit/s.
BURST_INTERVAL = 0.2
# At most this many fragments of all events wait for their burst, which bounds the memory at about 4.5 MB.
MAX_WAITING_FRAGMENTS = 4096


class OneHopTransport:
    """Broadcasts and unicasts the messages of strategies.

    A message goes in a datagram of its own or over a source route, so its receiver needs handlers for both.
    """

    def __init__(
        self, endpoint: Radio, neighbors: Neighborhood, router: SourceRouter, listener: SourceRouteListener
    ) -> None:
        self._endpoint = endpoint
        self._neighbors = neighbors
        self._router = router
        self._listener = listener
        self._fragmenter = Fragmenter(
            endpoint.env.now,
            on_discard=lambda: endpoint.dropped("incomplete"),
            kind=wire.BroadcastFragment,
            size=FRAGMENT_BYTES,
            capacity=MAX_REASSEMBLIES,
        )
        self._waiting_fragments = 0

    @property
    def last_fragment_at(self) -> float:
        """The arrival time (s) of the latest fragment of a long unicast."""
        return self._router.last_fragment_at

    def is_sending(self, neighbor: NodeId) -> bool:
        """Return whether unicasts for the neighbor are waiting in the queue."""
        return self._router.is_sending(neighbor)

    def broadcast(self, message: wire.Message) -> bool:
        """Broadcast a message, or unicast a long one to each neighbor. Return whether any copy was accepted."""
        if not wire.fits(message):
            return sum(self.unicast(neighbor, message, True) for neighbor in self._neighbors.two_way) > 0
        self._endpoint.broadcast(message)
        return True

    def unicast(
        self, neighbor: NodeId, message: wire.Message, retransmit: bool, on_failure: OnFailure | None = None
    ) -> bool:
        """Send a message, and return whether it was accepted. Fragments are always retransmitted.

        For `on_failure`, see `SourceRouter.send_paced`.
        """
        if neighbor not in self._neighbors.two_way and on_failure is None:
            self._endpoint.dropped("not_relayed")
            return False
        if retransmit or not wire.fits(message):
            return self._router.send_paced((self._endpoint.local.node, neighbor), message, on_failure)
        self._endpoint.unicast(neighbor, message)
        return True

    def send(self, node: NodeId, message: wire.Message, retransmit: bool, on_failure: OnFailure | None) -> bool:
        """Like `unicast`, but to any node that was heard, and `on_failure` does not shorten the attempts.

        This serves baselines and plug-ins. Without `retransmit`, they get the radio's own feedback where there is one.
        """
        if node in self._neighbors.two_way and on_failure is None:
            return self.unicast(node, message, retransmit)
        if self._neighbors.heard_at(node) == -math.inf:  # a real host would not know the address
            self._endpoint.dropped("not_relayed")
            if on_failure is not None:
                self._endpoint.env.call_later(0.0, partial(on_failure, SendFailure.NO_ACK))
            return False
        if not retransmit and on_failure is not None and wire.fits(message):
            if self._endpoint.try_unicast_with_feedback(node, message, on_failure):
                return True
        if retransmit or on_failure is not None or not wire.fits(message):
            return self._router.send_direct(node, message, on_failure)
        self._endpoint.unicast(node, message)
        return True

    def broadcast_once(self, message: wire.Message) -> bool:
        """Broadcast a message, in fragments if it is long, and return whether it was accepted. Needs no beacons."""
        if wire.fits(message):
            self._endpoint.broadcast(message)
            return True
        try:
            fragments = list(self._fragmenter.split(message))
        except wire.TooLong:
            self._endpoint.dropped("oversize")
            return False
        if self._waiting_fragments + len(fragments) > MAX_WAITING_FRAGMENTS:
            self._endpoint.limiter.limit_reached("broadcast_queue", MAX_WAITING_FRAGMENTS)
            return False
        self._waiting_fragments += len(fragments)
        self._send_burst(fragments)
        return True

    def _send_burst(self, fragments: list[wire.Message]) -> None:
        for fragment in fragments[:BURST_FRAGMENTS]:
            self._endpoint.broadcast(fragment)
            self._waiting_fragments -= 1
        if remaining := fragments[BURST_FRAGMENTS:]:
            self._endpoint.env.call_later(BURST_INTERVAL, lambda: self._send_burst(remaining))

    def fragment_received(self, sender: Peer, fragment: wire.BroadcastFragment) -> None:
        """Pass a completed message to the listener as if it had been source-routed, which verifies a signature."""
        try:
            message = self._fragmenter.put(sender, fragment)
        except wire.Malformed as error:
            self._endpoint.dropped(error.reason)
            return
        if isinstance(message, (wire.StrategyEvent, wire.StrategyControl, wire.HostFilters)):
            self._listener.routed_message((sender.node, self._endpoint.local.node), message)
        elif message is not None:
            self._endpoint.dropped("misplaced")
