"""The handoff of handoff.py in a network without a tree.

STOP is flooded by broadcasts and records its route, like a route request of DSR (RFC 4728). HANDED and FETCH follow
that route with per-hop acknowledgements. No FIFO channel keeps STOP behind the subscriptions and the events in transit,
so the new broker gives them a head start.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from roamcast.node import wire
from roamcast.node.interfaces import Neighborhood, SourceRouting
from roamcast.node.roaming.handoff import Handoffs
from roamcast.node.types import NodeId, Peer, Route

HEAD_START = 0.25  # of `handoff_wait`
JITTER = 0.01  # s before a rebroadcast, at most


class MeshHandoffs(Handoffs):
    """Handoffs over radio links. `args` are the arguments of `Handoffs`."""

    def __init__(self, neighbors: Neighborhood, router: SourceRouting, *args: Any) -> None:
        super().__init__(*args)
        self._neighbors = neighbors
        self._router = router
        self.link_handlers = {}
        self.hop_handlers = {wire.StopFlood: self._on_stop_flood}
        self.routed_handlers = {
            wire.Handed: partial(self._on_routed, self._on_handed),
            wire.Fetch: partial(self._on_routed, self._on_fetch),
        }

    def _on_stop_flood(self, sender: Peer, envelope: wire.StopFlood) -> None:
        message = envelope.message
        if type(message) is not wire.Stop or message.tree_path:
            self._endpoint.dropped("misplaced")
        elif sender.node in self._neighbors.two_way and self._local not in message.route:
            self._on_stop(sender.node, message)

    def _on_routed(self, handler: Callable[[NodeId, Any], None], route: Route, message: Any) -> None:
        if route == message.route:
            handler(route[-2], message)
        else:
            self._endpoint.dropped("bad_route")

    def _flood(self, message: wire.Stop, previous_hop: NodeId | None) -> None:
        delay = HEAD_START * self._config.handoff_wait if previous_hop is None else JITTER * self._env.random.random()
        self._env.call_later(delay, lambda: self._endpoint.broadcast(wire.StopFlood(message)))

    def _forward(self, message: wire.Handed | wire.Fetch, index: int) -> None:
        self._router.send(message.route, message)
