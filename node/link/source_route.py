"""Messages off the tree, along a list of ids: the papers' "out-of-band" messages of reconciliation.

Each broker of the list hands the message to the next by node/link/relay.py, which repeats it until it is
acknowledged; nobody repeats it end to end, so it may get lost, and whoever waits for it has a timer.

The parts of a long message leave only as fast as the first hop acknowledges them. Sent at once, they would wait in the
radio's queue for longer than the relay waits for an answer, and their repetitions would fill the air.
"""

from __future__ import annotations

import math
from collections import deque
from functools import partial

from roamcast.node import wire
from roamcast.node.interfaces import HopHandlers, LocalNode, SourceRouteListener
from roamcast.node.link.fragments import Fragmenter
from roamcast.node.link.relay import Relay
from roamcast.node.types import NodeId, Peer, Route, route_index

PACE = 0.002  # s between two looks at whether a part may leave
MAX_QUEUED_FRAGMENTS = 512  # parts for all neighbors together


class SourceRouter:
    def __init__(self, endpoint: LocalNode, relay: Relay, listener: SourceRouteListener) -> None:
        self._endpoint = endpoint
        self._local = endpoint.local.node
        self._relay = relay
        self._listener = listener
        self._parts = Fragmenter(endpoint.env.now, lambda: endpoint.dropped("incomplete"))
        self._waiting: dict[NodeId, deque[deque[wire.Routed]]] = {}  # by first hop: what is left of each message
        self.last_fragment_at = -math.inf  # s, the latest of a long message for this node
        self.relay_handlers: HopHandlers = {wire.Routed: self._routed}

    def send(self, route: Route, message: wire.Message) -> None:
        """From this node, the first of the route, to the last."""
        try:
            parts = [wire.Routed(route, part) for part in self._parts.cut(message)]
        except wire.TooLong:
            self._endpoint.dropped("oversize")
            return
        if len(parts) == 1:
            self._pass_on(1, parts[0])
        elif len(parts) + sum(len(rest) for queue in self._waiting.values() for rest in queue) > MAX_QUEUED_FRAGMENTS:
            self._endpoint.limiter.limit_reached("source_route_queue", MAX_QUEUED_FRAGMENTS)
            self._endpoint.dropped("not_relayed")
        else:
            if not self._waiting:
                self._endpoint.env.call_later(0.0, self._send_parts)
            self._waiting.setdefault(route[1], deque()).append(deque(parts))

    def _send_parts(self) -> None:
        for to, queue in list(self._waiting.items()):
            while queue and not queue[0]:
                queue.popleft()
            if not queue:
                del self._waiting[to]
            elif not self._relay.has_in_flight(to):
                self._relay.send(to, queue[0].popleft(), partial(self._part_failed, queue[0]))
        if self._waiting:
            self._endpoint.env.call_later(PACE, self._send_parts)

    def _part_failed(self, rest: deque[wire.Routed]) -> None:
        """The message cannot become whole any more."""
        rest.clear()
        self._endpoint.dropped("not_relayed")

    def _pass_on(self, at: int, message: wire.Routed) -> None:
        self._relay.send(message.route[at], message, lambda: self._endpoint.dropped("not_relayed"))

    def _routed(self, sender: Peer, message: wire.Routed) -> None:
        route = message.route
        at = route_index(route, self._local, sender.node)
        if not at:
            self._endpoint.dropped("bad_route")
        elif at + 1 < len(route):
            self._pass_on(at + 1, message)
        elif type(message.message) is wire.Part:
            self.last_fragment_at = self._endpoint.env.now()
            try:
                whole = self._parts.put(route[0], message.message)
            except wire.Malformed as error:
                self._endpoint.dropped(error.reason)
                return
            if whole is not None:
                self._listener.routed_message(route, whole)
        else:
            self._listener.routed_message(route, message.message)
