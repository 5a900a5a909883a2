"""Takes a part's message to a broker at any distance, under any strategy and with or without a tree.

As in DSR (RFC 4728, section 3.1), a flooded query records its route, and the destination's reply returns along it. The
message then follows that route with an acknowledgement on each hop. It is sent once, so it never arrives twice. The
destination answers with a receipt, without which the sender reports a failure.

The queries, replies and receipts travel like messages of the part, and count under the same purpose.
"""

import zlib
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple

from roamcast.node import schema, wire
from roamcast.node.core.base.interfaces import LocalNode, Neighborhood, SourceRouting
from roamcast.node.core.parts import message_codec
from roamcast.node.core.parts.part import Transport
from roamcast.node.schema.record_values import PURPOSES
from roamcast.node.types import MAX_NODE_ID, NodeId, Route, SendFailure, is_valid_route_record
from roamcast.node.util.containers import BoundedDict, ExpiringSet

type OnFailure = Callable[[SendFailure], None]

MAX_ROUTE = schema.bound("ROUTED", "route")  # nodes
# The hops and the wait (s) of each query. Most messages are for a broker that a client has just left, which is near.
RINGS = ((3, 0.25), (MAX_ROUTE - 1, 1.0), (MAX_ROUTE - 1, 2.0))
JITTER = 0.01  # s before a rebroadcast, at most
ROUTE_LIFETIME = 2.0  # s after the last sign that a route works; a message on a broken one is lost
RECEIPT_WAIT = 2.0  # s, besides the time that a long message takes
SECONDS_PER_BIT = 8  # for each hop, in units of 1 / data_rate, which leaves room for acknowledgements and other traffic
MAX_PENDING = 256  # messages that await a route or a receipt
MAX_REMEMBERED = 1024  # routes, and queries


class RouteQuery(NamedTuple):
    number: int
    destination: int
    max_hops: int
    route: tuple[int, ...]  # from the asking node to the latest sender


class RouteReply(NamedTuple):
    pass


class Receipt(NamedTuple):
    checksum: int  # of the message


# By their names on the wire, which are unlike the names of classes.
MESSAGES: dict[str, Any] = {"distant_query": RouteQuery, "distant_reply": RouteReply, "distant_receipt": Receipt}
_NAMES = {cls: name for name, cls in MESSAGES.items()}


@dataclass(eq=False)
class _Pending:
    destination: NodeId
    envelope: wire.StrategyControl
    on_failure: OnFailure | None
    is_sent: bool = False


class DistantSender:
    """One broker's share in the messages to distant brokers, as their sender, relay and destination."""

    def __init__(
        self, endpoint: LocalNode, neighbors: Neighborhood, transport: Transport, router: SourceRouting
    ) -> None:
        self._endpoint = endpoint
        self._env = endpoint.env
        self._local = endpoint.local.node
        self._neighbors = neighbors
        self._transport = transport
        self._router = router
        self._pending: list[_Pending] = []  # oldest first
        self._searches: dict[NodeId, int] = {}  # by destination: the number of the latest query
        self._routes: BoundedDict[NodeId, tuple[Route, float]] = BoundedDict(MAX_REMEMBERED)  # with their ends (s)
        self._seen: ExpiringSet[tuple[NodeId, int]] = ExpiringSet(MAX_REMEMBERED)  # queries

    # ---- the sender
    def send(self, destination: NodeId, envelope: wire.StrategyControl, on_failure: OnFailure | None) -> None:
        """Send a message to another broker. `on_failure` is called later unless its arrival is confirmed."""
        if destination in self._neighbors.two_way:
            self._transport.send(destination, envelope, True, on_failure)
            return
        pending = _Pending(destination, envelope, on_failure)
        self._pending.append(pending)
        route, expires_at = self._routes.get(destination, ((), 0.0))
        if len(self._pending) > MAX_PENDING:
            self._endpoint.limiter.limit_reached("distant_messages", MAX_PENDING)
            self._fail(pending, SendFailure.QUEUE_FULL)
        elif route and self._env.now() < expires_at:
            self._transmit(pending, route)
        elif destination not in self._searches:
            self._query(destination, envelope.kind, 0)

    def _query(self, destination: NodeId, kind: str, ring: int) -> None:
        max_hops, wait = RINGS[ring]
        number = self._searches[destination] = self._env.random.getrandbits(32)
        self._transport.broadcast(_wrap(RouteQuery(number, destination, max_hops, (self._local,)), kind))
        self._env.call_later(wait, partial(self._on_query_timeout, destination, kind, ring, number))

    def _on_query_timeout(self, destination: NodeId, kind: str, ring: int, number: int) -> None:
        if self._searches.get(destination) != number:
            return
        if ring + 1 < len(RINGS):
            self._query(destination, kind, ring + 1)
            return
        del self._searches[destination]
        for pending in self._awaiting_route(destination):
            self._fail(pending, SendFailure.NO_ROUTE)

    def _awaiting_route(self, destination: NodeId) -> list[_Pending]:
        return [pending for pending in self._pending if pending.destination == destination and not pending.is_sent]

    def _learn(self, arrived_by: Route) -> None:
        """Keep the reverse of a route that has just worked, and send what has waited for it."""
        destination = arrived_by[0]
        route = arrived_by[::-1]
        self._routes.put(destination, (route, self._env.now() + ROUTE_LIFETIME))
        self._searches.pop(destination, None)
        for pending in self._awaiting_route(destination):
            self._transmit(pending, route)

    def _transmit(self, pending: _Pending, route: Route) -> None:
        if len(route) == 2:  # the hop's acknowledgement is the receipt
            self._pending.remove(pending)
            self._transport.send(pending.destination, pending.envelope, True, pending.on_failure)
            return
        pending.is_sent = True
        self._router.send(route, pending.envelope)
        bits = 8 * sum(len(other.envelope.data) for other in self._pending if other.is_sent)
        wait = RECEIPT_WAIT + (len(route) - 1) * bits * SECONDS_PER_BIT / self._endpoint.config.data_rate
        self._env.call_later(wait, partial(self._on_receipt_timeout, pending))

    def _on_receipt(self, destination: NodeId, receipt: Receipt) -> None:
        for pending in self._pending:
            if pending.is_sent and (pending.destination, _checksum(pending.envelope)) == (
                destination,
                receipt.checksum,
            ):
                self._pending.remove(pending)
                return

    def _on_receipt_timeout(self, pending: _Pending) -> None:
        if pending in self._pending:
            self._routes.pop(pending.destination, None)
            self._fail(pending, SendFailure.NO_ACK)

    def _fail(self, pending: _Pending, failure: SendFailure) -> None:
        self._pending.remove(pending)
        self._endpoint.dropped("not_relayed")
        if pending.on_failure is not None:
            self._env.call_later(0.0, partial(pending.on_failure, failure))

    # ---- relays and the destination
    def confirm(self, route: Route, envelope: wire.StrategyControl) -> None:
        """Send the receipt for a part's message that has come over several hops."""
        self._router.send(route[::-1], _wrap(Receipt(_checksum(envelope)), envelope.kind))
        self._learn(route)

    def received(self, route: Route, envelope: wire.StrategyControl) -> None:
        """Handle one of `MESSAGES`, which has come along `route`."""
        message = message_codec.decode(MESSAGES[envelope.kind.rpartition(".")[2]], envelope.data)
        if message is None:
            self._endpoint.dropped("field")
        elif isinstance(message, RouteQuery):
            self._on_query(route[-2], message, envelope.kind)
        else:
            if isinstance(message, Receipt):
                self._on_receipt(route[0], message)
            self._learn(route)

    def _on_query(self, sender: NodeId, query: RouteQuery, kind: str) -> None:
        if sender not in self._neighbors.two_way or self._local in query.route:  # the reply needs the way back
            return
        route = (*query.route, self._local)
        has_node_ids = all(0 <= node <= MAX_NODE_ID for node in route)
        if not (has_node_ids and is_valid_route_record(query.route, self._local, sender) and len(route) <= MAX_ROUTE):
            self._endpoint.dropped("bad_route")
            return
        if not self._seen.add_if_new((route[0], query.number), self._env.now()):
            return
        if not self._endpoint.limiter.allow("route_queries", sender):
            return
        if query.destination == self._local:
            self._router.send(route[::-1], _wrap(RouteReply(), kind))
        elif len(route) <= min(query.max_hops, MAX_ROUTE - 1):
            envelope = _wrap(query._replace(route=route), kind)
            self._env.call_later(JITTER * self._env.random.random(), partial(self._rebroadcast, envelope))

    def _rebroadcast(self, envelope: wire.StrategyControl) -> None:
        self._transport.broadcast(envelope)


def is_own(envelope: wire.StrategyControl) -> bool:
    """Return whether a message is one of `MESSAGES`, with or without a purpose."""
    purpose, _, name = envelope.kind.rpartition(".")
    return name in MESSAGES and purpose in ("", *PURPOSES)


def _wrap(message: NamedTuple, kind: str) -> wire.StrategyControl:
    """Return one of `MESSAGES` with the purpose of a message whose name on the wire is `kind`."""
    purpose, dot, _ = kind.rpartition(".")
    return wire.StrategyControl(purpose + dot + _NAMES[type(message)], message_codec.encode(message))


def _checksum(envelope: wire.StrategyControl) -> int:
    return zlib.crc32(envelope.kind.encode() + envelope.data)
