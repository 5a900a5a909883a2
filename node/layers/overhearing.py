"""Delivery of events that a node hears on their way to other nodes (the setting `overhearing`).

Our addition, after the opportunistic reception of ExOR (Biswas and Morris, SIGCOMM 2005). An overheard event is only
a spare copy: it is delivered, as a late event, if the tree has not brought it within HOLD_TIME. It is never forwarded,
so the routing is unaffected.
"""

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import Delivery, LocalNode
from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.core.routing.local_clients import LocalClients
from roamcast.node.layers.signatures import Signatures
from roamcast.node.types import NodeId
from roamcast.node.wire.events import EventVersion, key_of, size_of, version_of
from roamcast.node.wire.options import options_of

HOLD_TIME = 1.0  # seconds for which an overheard event waits for the tree's copy


class Overhearing:
    """Holds overheard events for local clients. `routed` is the routing's duplicate filter."""

    def __init__(
        self,
        node: LocalNode,
        routed: SeenEvents,
        clients: LocalClients,
        delivery: Delivery,
        signatures: Signatures | None,
    ) -> None:
        self._env = node.env
        self._limiter = node.limiter
        self._routed = routed
        self._clients = clients
        self._delivery = delivery
        self._signatures = signatures
        self._held: set[EventVersion] = set()
        self._held_bytes = 0

    def overheard(self, sender: NodeId, message: wire.Message) -> None:
        """Handle a message that `sender` has addressed to other nodes."""
        now = self._env.now()
        event, age = (message.event, message.age) if type(message) is wire.Late else (message, 0)
        if type(event) is not wire.Event or not self._clients.has_subscriber(event.attributes, now):
            return
        if options_of(event).key:  # carrying brings retained events to every node
            return
        if self._routed.has(*key_of(event)) or version_of(event) in self._held:
            return
        if self._signatures is None or self._signatures.verify(message, sender):
            self._hold(event, now - age / 1000)

    def _hold(self, event: wire.Event, published_at: float) -> None:
        if self._held_bytes + size_of(event) > capacity.OVERHEARD_BYTES:
            self._limiter.limit_reached("overheard_bytes", capacity.OVERHEARD_BYTES)
            return
        self._held.add(version_of(event))
        self._held_bytes += size_of(event)
        self._env.call_later(HOLD_TIME, lambda: self._release(event, published_at))

    def _release(self, event: wire.Event, published_at: float) -> None:
        self._held.remove(version_of(event))
        self._held_bytes -= size_of(event)
        if not self._routed.has(*key_of(event), published_at):
            for client in self._clients.subscribers(event.attributes, self._env.now()):
                self._delivery.deliver(client, event, published_at)
