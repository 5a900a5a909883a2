"""The handoff of handoff.py in a network where some or all brokers have no tree.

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
    """Handoffs over tree links where there are any, and over radio links. `args` are the arguments of `Handoffs`."""

    def __init__(self, neighbors: Neighborhood, router: SourceRouting, *args: Any) -> None:
        super().__init__(*args)
        self._neighbors = neighbors
        self._router = router
        self.hop_handlers = {wire.StopFlood: self._on_stop_flood}
        self.routed_handlers = {
            wire.Handed: partial(self._on_routed, self._on_handed),
            wire.Fetch: partial(self._on_routed, self._on_fetch),
        }

    def _on_stop_flood(self, sender: Peer, envelope: wire.StopFlood) -> None:
        message = envelope.message
        if type(message) is not wire.Stop or message.tree_path:
            self._endpoint.dropped("misplaced")
        elif self._broadcasts() and sender.node in self._neighbors.two_way and self._local not in message.route:
            self._on_stop(sender.node, message)

    def _on_routed(self, handler: Callable[[NodeId, Any], None], route: Route, message: Any) -> None:
        handler(route[-2], message)

    def _broadcasts(self) -> bool:
        return self._routing.mode() != "tree"

    def _flood(self, message: wire.Stop, previous_hop: NodeId | None) -> None:
        if self._routing.mode() != "broadcast":
            super()._flood(message, previous_hop)
        if self._broadcasts():
            head_start = HEAD_START * self._config.handoff_wait
            delay = head_start if previous_hop is None else JITTER * self._env.random.random()
            self._env.call_later(delay, lambda: self._endpoint.broadcast(wire.StopFlood(message)))

    def _forward(self, message: wire.Handed | wire.Fetch, index: int) -> None:
        hop = message.route[index : index + 2]
        if self._broadcasts() and len(hop) == 2 and self._link_to(hop[1]) is None:
            self._router.send(hop, message)
        else:
            super()._forward(message, index)
