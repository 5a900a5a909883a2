"""Source routing outside the tree, for the papers' "out-of-band" messages.

Each hop is acknowledged (relay.py), but there is no end-to-end retransmission. Fragments leave one at a time, as the
first hop acknowledges them. Sent together, they would time out in the radio's queue and cause needless retries.
Flows take turns, so a short message does not wait for a long one of another flow.
"""

from __future__ import annotations

import math
from functools import partial

from roamcast.node import wire
from roamcast.node.component import Component
from roamcast.node.interfaces import LocalNode, SourceRouteListener
from roamcast.node.link.fair_queue import flow_of_message
from roamcast.node.link.fragment_queue import FragmentQueue, Transfer
from roamcast.node.link.fragments import Fragmenter
from roamcast.node.link.relay import Relay
from roamcast.node.types import NodeId, Peer, Route, route_index

POLL_INTERVAL = 0.002  # s between checks whether the next fragment may be sent
MAX_QUEUED_FRAGMENTS = 512  # for all neighbors together
MAX_PACED_FRAGMENTS = 4096  # likewise for `send_paced`: the largest event, to ten neighbors


class SourceRouter(Component):
    """Sends, forwards and receives ROUTED messages."""

    def __init__(self, endpoint: LocalNode, relay: Relay, listener: SourceRouteListener) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._local = endpoint.local.node
        self._relay = relay
        self._listener = listener
        self._fragmenter = Fragmenter(endpoint.env.now, lambda: endpoint.dropped("incomplete"))
        self._waiting: dict[NodeId, FragmentQueue] = {}  # by first hop
        self.last_fragment_at = -math.inf  # s; when a fragment for this node last arrived
        self.relay_handlers = {wire.Routed: self._on_routed}

    def send(self, route: Route, message: wire.Message) -> None:
        """Send a message along `route`, which starts with this node. The message may be lost."""
        fragments = self._split(route, message)
        if len(fragments) == 1:
            self._forward(1, fragments[0])
        elif fragments:
            self._enqueue(message, fragments, MAX_QUEUED_FRAGMENTS)

    def send_paced(self, route: Route, message: wire.Message) -> bool:
        """Like `send`, but a short message also waits for its turn. Return whether the message was queued."""
        fragments = self._split(route, message)
        return bool(fragments) and self._enqueue(message, fragments, MAX_PACED_FRAGMENTS)

    def is_sending(self, neighbor: NodeId) -> bool:
        """Return whether fragments are waiting for this first hop."""
        return neighbor in self._waiting

    def _split(self, route: Route, message: wire.Message) -> list[wire.Routed]:
        try:
            return [wire.Routed(route, fragment) for fragment in self._fragmenter.split(message)]
        except wire.TooLong:
            self._endpoint.dropped("oversize")
            return []

    def _enqueue(self, message: wire.Message, fragments: list[wire.Routed], limit: int) -> bool:
        neighbor = fragments[0].route[1]
        flow = flow_of_message(message, self._endpoint.config)
        while len(fragments) + sum(map(len, self._waiting.values())) > limit:
            self._endpoint.limiter.limit_reached("source_route_queue", limit)
            self._endpoint.dropped("not_relayed")
            waiting = self._waiting[neighbor].length_of(flow) if neighbor in self._waiting else 0
            if not self._drop_from_longest(waiting + len(fragments)):
                return False
        if not self._waiting:
            self._endpoint.env.call_later(0.0, self._send_fragments)
        self._waiting.setdefault(neighbor, FragmentQueue()).add(flow, fragments)
        return True

    def _drop_from_longest(self, length: int) -> bool:
        """Drop a message of the longest flow, if that has more than `length` fragments. Return whether it has."""
        longest: tuple[FragmentQueue, Transfer] | None = None
        for queue in self._waiting.values():
            for candidate_length, transfer in queue.droppable():
                if candidate_length > length:
                    length, longest = candidate_length, (queue, transfer)
        if longest is not None:
            longest[0].cancel(longest[1])
        return longest is not None

    def _send_fragments(self) -> None:
        for neighbor, queue in list(self._waiting.items()):
            if not queue:
                del self._waiting[neighbor]
            elif not self._relay.has_in_flight(neighbor):
                transfer, fragment = queue.pop()
                self._relay.send(neighbor, fragment, partial(self._on_fragment_failed, queue, transfer))
        if self._waiting:
            self._endpoint.env.call_later(POLL_INTERVAL, self._send_fragments)

    def _on_fragment_failed(self, queue: FragmentQueue, transfer: Transfer) -> None:
        queue.cancel(transfer)
        self._endpoint.dropped("not_relayed")

    def _forward(self, index: int, message: wire.Routed) -> None:
        self._relay.send(message.route[index], message, lambda: self._endpoint.dropped("not_relayed"))

    def _on_routed(self, sender: Peer, message: wire.Routed) -> None:
        route = message.route
        index = route_index(route, self._local, sender.node)
        if not index:
            self._endpoint.dropped("bad_route")
        elif index + 1 < len(route):
            self._forward(index + 1, message)
        elif type(message.message) is wire.RoutedFragment:
            self.last_fragment_at = self._endpoint.env.now()
            try:
                reassembled = self._fragmenter.put(route[0], message.message)
            except wire.Malformed as error:
                self._endpoint.dropped(error.reason)
                return
            if reassembled is not None:
                self._listener.routed_message(route, reassembled)
        else:
            self._listener.routed_message(route, message.message)
