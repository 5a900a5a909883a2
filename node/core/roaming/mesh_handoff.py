"""The handoff of handoff.py in a network that has no tree, or may leave it.

STOP is flooded by broadcasts and records its route, like a route request of DSR (RFC 4728). HANDED and FETCH follow
that route with per-hop acknowledgements. No FIFO channel keeps STOP behind the subscriptions and the events in transit,
so the new broker gives them a head start. The client has heard both brokers, so the first STOP travels only three
hops, as in an expanding ring search (RFC 3561, section 6.4).

Buffered events are recovery (link/recovery_budget.py). A jam makes clients change their brokers, so the handoffs would
otherwise sustain it.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Neighborhood, Radio, SessionRouter, SourceRouting
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.core.overlay.tree import Tree
from roamcast.node.core.roaming.handoff import Handoffs, SessionTable
from roamcast.node.core.roaming.previous_brokers import listed_in
from roamcast.node.types import NodeId, Peer, Route
from roamcast.node.util.containers import BoundedDict

HEAD_START = 0.25  # of `handoff_wait`
IDLE_HEAD_START = 0.05  # likewise below IDLE_LOAD, where no event waits in a queue
SEARCH_HEAD_STARTS = 3  # a search takes one before STOP leaves, one for its way, and one for the answer's
IDLE_LOAD = 0.1  # share of the time that this broker and its neighbors take
MESH_BATCH_BYTES = 640  # Bytes of the events in one HANDED, which then needs no fragments. Each STOP repeats one batch.
JITTER = 0.01  # s before a rebroadcast, at most


class MeshHandoffs(Handoffs):
    """Handoffs over tree links where there are any, and over radio links."""

    def __init__(
        self,
        endpoint: Radio,
        channels: ChannelManager,
        routing: SessionRouter,
        tree: Tree,
        sessions: SessionTable,
        neighbors: Neighborhood,
        router: SourceRouting,
        budget: RecoveryBudget,
    ) -> None:
        super().__init__(endpoint, channels, routing, tree, sessions)
        self._neighbors = neighbors
        self._router = router
        self._budget = budget
        self._waiting: BoundedDict[NodeId, wire.Handed] = BoundedDict(self._max_buffers)  # the latest, by client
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
            self._on_stop(sender.node, message, envelope.is_nearby)

    def _on_routed(self, handler: Callable[[NodeId, Any], None], route: Route, message: Any) -> None:
        handler(route[-2], message)

    def _broadcasts(self) -> bool:
        return not self._routing.is_on_tree()

    def _flood(self, message: wire.Stop, previous_hop: NodeId | None, is_nearby: bool) -> None:
        if not self._broadcasts():
            super()._flood(message, previous_hop, is_nearby)
        elif not is_nearby or self._is_on_the_way(message):
            delay = self._head_start() if previous_hop is None else JITTER * self._env.random.random()
            self._env.call_later(delay, lambda: self._endpoint.broadcast(wire.StopFlood(message, is_nearby)))

    def _head_start(self) -> float:
        is_idle = self._budget.load.neighborhood().total() < IDLE_LOAD
        return (IDLE_HEAD_START if is_idle else HEAD_START) * self._config.handoff_wait

    def _search_time(self) -> float:
        if not self._broadcasts():
            return super()._search_time()
        return SEARCH_HEAD_STARTS * self._head_start()

    def _is_on_the_way(self, message: wire.Stop) -> bool:
        """Return whether this is the new broker, or a neighbor that may be needed to reach a previous broker."""
        hops_from_new_broker = len(message.route) - 1
        if hops_from_new_broker == 0:
            return True
        sought = [previous.broker for previous in listed_in(message) if previous.broker != self._local]
        if hops_from_new_broker == 1:
            return bool(sought)
        return not self._neighbors.two_way.keys().isdisjoint(sought)

    def _batch_bytes(self) -> int:
        return MESH_BATCH_BYTES if self._broadcasts() else super()._batch_bytes()

    def _forward(self, message: wire.Handed | wire.Fetch, index: int) -> None:
        hop = message.route[index : index + 2]
        if not self._broadcasts() or len(hop) < 2:
            super()._forward(message, index)
        elif index == 0 and isinstance(message, wire.Handed) and message.events:
            self._waiting.put(message.device, message)
            self._budget.request(self._send_waiting)
        else:
            self._router.send(hop, message)

    def _send_waiting(self) -> None:
        """Send one batch, and pay for all its hops."""
        if not self._waiting:
            return
        _, message = self._waiting.popitem(last=False)
        first_hop = message.route[:2]
        self._router.send(first_hop, message)
        airtime = self._budget.load.count_unicast(len(wire.encode_message(message)))
        hops = len(message.route) - 1
        self._budget.charge(airtime * hops)
        if self._waiting:
            self._budget.request(self._send_waiting)
