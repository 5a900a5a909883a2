"""Source routing outside the tree, for the papers' "out-of-band" messages.

Each hop is acknowledged (relay.py), but there is no end-to-end retransmission. Fragments leave one at a time, as the
first hop acknowledges them. Sent together, they would time out in the radio's queue and cause needless retries.
Flows take turns, so a short message does not wait for a long one of another flow.

A queued message is *waiting*, then *started*, and finally sent or given up. Its next fragment leaves only while no
other relayed message to its first hop is in flight. If one fragment fails, the rest of its message is dropped.
`on_failure` is never called from within a call that sends.
"""

import math
from collections.abc import Callable
from functools import partial

from roamcast.node import wire
from roamcast.node.core.base.component import Component
from roamcast.node.core.base.interfaces import LocalNode, SourceRouteListener
from roamcast.node.core.link.airtime import unicast_cost
from roamcast.node.core.link.fair_queue import flow_of_message
from roamcast.node.core.link.unicast.fragment_queue import FragmentQueue, OnFailure, Transfer
from roamcast.node.core.link.unicast.fragments import Fragmenter
from roamcast.node.core.link.unicast.relay import ACK_TIMEOUTS, Relay
from roamcast.node.types import NodeId, Peer, Route, SendFailure, route_index

# The queues are checked at this interval, in seconds. It is about the airtime of a full fragment at 6 Mbit/s, so
# polling adds little delay.
POLL_INTERVAL = 0.002
# In a message that is routed hop by hop, a fragment follows the previous one after this many of its airtimes. The next
# hop needs the pause to pass the previous message on, and to hear the acknowledgements of a node that is hidden from
# this one.
FRAGMENT_SPACING = 3
# A queue counts as a backlog once a message has waited this many seconds. That is a tenth of MAX_WAIT, so publishers
# learn of the congestion well before messages are handed back.
BACKLOG_DELAY = 0.1
# A message with `on_failure` is handed back after waiting this many seconds, so that fresh ones need not wait as long.
MAX_WAIT = 1.0
# Each further node lengthens an encoded route by at most this many bytes.
NODE_BYTES = 6
# RELAY and ROUTED take at most this many bytes beside the route and the message.
ENVELOPE_BYTES = 16
# `send` queues at most this many fragments for all neighbors together, which suffice for the longest message.
MAX_QUEUED_FRAGMENTS = 512
# `send_paced` queues at most this many, which suffice for the largest event to ten neighbors.
MAX_PACED_FRAGMENTS = 4096
# Fragments are among these, because only the replies of a recovery take several hops in fragments.
_RECOVERY = wire.having("recovery")
_EVENT_CARRIERS = _RECOVERY & wire.having("carries_events")  # a selfish node does not relay them


class SourceRouter(Component):
    """Sends, forwards and receives ROUTED messages."""

    def __init__(
        self,
        endpoint: LocalNode,
        relay: Relay,
        listener: SourceRouteListener,
        on_recovery: Callable[[int], object] = lambda size: None,
    ) -> None:
        """`on_recovery` gets the size (bytes) of each message of a recovery that this node sends or forwards."""
        super().__init__()
        self._endpoint = endpoint
        self._local = endpoint.local.node
        self._relay = relay
        self._listener = listener
        self._on_recovery = on_recovery
        self._fragmenter = Fragmenter(endpoint.env.now, lambda: endpoint.dropped("incomplete"))
        self._waiting: dict[NodeId, FragmentQueue] = {}  # by first hop
        config = endpoint.config
        self._fragment_spacing = FRAGMENT_SPACING * unicast_cost(wire.MAX_BODY, config.base_rate, config.data_rate)  # s
        self.last_fragment_at = -math.inf  # s; when a fragment for this node last arrived
        self.relay_handlers = {wire.Routed: self._on_routed}

    def send(self, route: Route, message: wire.Message) -> None:
        """Send a message along `route`, which starts with this node. The message may be lost."""
        fragments = self._split(route, message)
        if len(fragments) == 1:
            self._forward(1, fragments[0])
        elif fragments:
            if type(message) in _RECOVERY:
                self._on_recovery(len(wire.encode_message(message)))
            self._enqueue(message, fragments, MAX_QUEUED_FRAGMENTS)

    def extend(self, route: Route, message: wire.Message, on_failure: Callable[[], None]) -> None:
        """Pass on a short message that has come along the start of `route` to the route's last node.

        That may be any node in range. The message gets one try, since another path costs less than a second one.
        """
        routed = wire.Routed(route, message)
        self._count(routed)
        self._relay.send(route[-1], routed, on_failure, force=True, tries=1)

    def send_paced(self, route: Route, message: wire.Message, on_failure: OnFailure | None = None) -> bool:
        """Like `send`, but a short message also waits for its turn. Return whether the message was queued.

        With `on_failure`, the first hop may be any node in range. The message is handed back if that node seems to
        have left, or if the queue is too long.
        """
        fragments = self._split(route, message)
        return bool(fragments) and self._enqueue(message, fragments, MAX_PACED_FRAGMENTS, on_failure)

    def send_direct(self, node: NodeId, message: wire.Message, on_failure: OnFailure | None) -> bool:
        """Like `send_paced`, to any node in range, but always by unicast and with all tries."""
        fragments = self._split((self._local, node), message)
        return bool(fragments) and self._enqueue(message, fragments, MAX_PACED_FRAGMENTS, on_failure, is_direct=True)

    def is_sending(self, neighbor: NodeId) -> bool:
        """Return whether fragments are waiting for this first hop."""
        return neighbor in self._waiting

    def waiting(self) -> int:
        """Return the number of fragments that wait for their turn."""
        return sum(map(len, self._waiting.values()))

    def has_backlog(self) -> bool:
        """Return whether any message has been waiting for long."""
        since = self._endpoint.env.now() - BACKLOG_DELAY
        return any(queue.waiting_since() < since for queue in self._waiting.values())

    def _split(self, route: Route, message: wire.Message) -> list[wire.Routed]:
        try:
            # A whole message needs no fragment's header, so it may be longer than a fragment.
            if len(wire.encode_message(message)) + ENVELOPE_BYTES + NODE_BYTES * len(route) <= wire.MAX_BODY:
                return [wire.Routed(route, message)]
            fragments = self._fragmenter.split(message, reserved=NODE_BYTES * max(len(route) - 2, 0))
            return [wire.Routed(route, fragment) for fragment in fragments]
        except wire.TooLong:
            self._endpoint.dropped("oversize")
            return []

    def _enqueue(
        self,
        message: wire.Message,
        fragments: list[wire.Routed],
        limit: int,
        on_failure: OnFailure | None = None,
        is_direct: bool = False,
    ) -> bool:
        neighbor = fragments[0].route[1]
        if len(fragments) == 1 and neighbor not in self._waiting and not self._relay.has_in_flight(neighbor):
            self._send_fragment(neighbor, None, Transfer(fragments, 0.0, on_failure, is_direct), fragments[0])
            return True
        flow = flow_of_message(message, self._endpoint.config)
        while len(fragments) + self.waiting() > limit:
            self._endpoint.limiter.limit_reached("source_route_queue", limit)
            self._endpoint.dropped("not_relayed")
            waiting = self._waiting[neighbor].length_of(flow) if neighbor in self._waiting else 0
            if not self._drop_from_longest(waiting + len(fragments)):
                self._hand_back(Transfer(fragments, 0.0, on_failure), SendFailure.QUEUE_FULL)
                return False
        if not self._waiting:
            self._endpoint.env.call_later(0.0, self._send_fragments)
        self._waiting.setdefault(neighbor, FragmentQueue()).add(
            flow, Transfer(fragments, self._endpoint.env.now(), on_failure, is_direct)
        )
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
            self._hand_back(longest[1], SendFailure.QUEUE_FULL)
        return longest is not None

    def _send_fragments(self) -> None:
        now = self._endpoint.env.now()
        for neighbor, queue in list(self._waiting.items()):
            for transfer in queue.overdue(now - MAX_WAIT):
                queue.cancel(transfer)
                self._hand_back(transfer, SendFailure.QUEUE_FULL)
            if not queue:
                del self._waiting[neighbor]
            elif now >= queue.resume_at and not self._relay.has_in_flight(neighbor):
                transfer, fragment = queue.pop()
                self._send_fragment(neighbor, queue, transfer, fragment)
                if transfer.fragments and transfer.on_failure is not None:
                    queue.resume_at = now + self._fragment_spacing
        if self._waiting:
            self._endpoint.env.call_later(POLL_INTERVAL, self._send_fragments)

    def _send_fragment(
        self, neighbor: NodeId, queue: FragmentQueue | None, transfer: Transfer, fragment: wire.Routed
    ) -> None:
        """Pass a fragment to the relay. `queue` is None for a short message that has not had to wait."""
        failed = partial(self._on_fragment_failed, neighbor, transfer)
        is_reroutable = transfer.on_failure is not None and not transfer.is_direct
        if not is_reroutable:
            tries = len(ACK_TIMEOUTS)
        elif queue is not None and queue.is_streaming():
            # The neighbor has just acknowledged a fragment, and a failure would waste all that it has received.
            tries = 2
        else:
            # The radio has retried already, and the relay goes on while it hears the neighbor. Another path costs less.
            tries = 1
        is_paced = transfer.is_fragmented or (queue is not None and queue.is_interleaving())
        may_delay_ack = is_reroutable and not is_paced
        force = is_reroutable or transfer.is_direct
        self._relay.send(neighbor, fragment, failed, force, tries, may_delay_ack)

    def _on_fragment_failed(self, neighbor: NodeId, transfer: Transfer) -> None:
        queue = self._waiting.get(neighbor) or FragmentQueue()
        queue.cancel(transfer)
        if transfer.on_failure is None:
            self._endpoint.dropped("not_relayed")
            return
        for failed in (transfer, *queue.reroutable()):
            queue.cancel(failed)
            self._hand_back(failed, SendFailure.NO_ACK)

    def _hand_back(self, transfer: Transfer, failure: SendFailure) -> None:
        if transfer.on_failure is not None:
            self._endpoint.env.call_later(0.0, partial(transfer.on_failure, failure))

    def _count(self, message: wire.Routed) -> None:
        if type(message.message) in _RECOVERY:
            self._on_recovery(len(wire.encode_message(message)))

    def _forward(self, index: int, message: wire.Routed) -> None:
        self._count(message)
        # A reply returns over hops that its request has just crossed, some of which beacons have yet to confirm.
        force = type(message.message) is wire.LogReply
        self._relay.send(message.route[index], message, lambda: self._endpoint.dropped("not_relayed"), force)

    def _on_routed(self, sender: Peer, message: wire.Routed) -> None:
        route = message.route
        index = route_index(route, self._local, sender.node)
        if not index:
            self._endpoint.dropped("bad_route")
        elif index + 1 < len(route):
            if self._endpoint.config.selfish and type(message.message) in _EVENT_CARRIERS:
                self._endpoint.dropped("not_relayed")
            else:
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
