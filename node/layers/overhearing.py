"""Delivery of events that a node hears on their way to other nodes (the setting `overhearing`).

Our addition, after the opportunistic reception of ExOR (Biswas and Morris, SIGCOMM 2005). An overheard event is only
a spare copy: it is delivered, as a late event, if the tree has not brought it within HOLD_TIME. It is never forwarded,
so the routing is unaffected.
"""

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.broker import BaseBroker
from roamcast.node.types import NodeId
from roamcast.node.wire.events import EventVersion, key_of, size_of, version_of
from roamcast.node.wire.options import options_of

HOLD_TIME = 1.0  # seconds for which an overheard event waits for the tree's copy


class Overhearing(Layer):
    """Holds overheard events for local clients."""

    def __init__(self, broker: BaseBroker) -> None:
        super().__init__()
        self._env = broker.endpoint.env
        self._limiter = broker.endpoint.limiter
        self._layers = broker.endpoint.layers
        self._routed = broker.core.seen
        self._clients = broker.clients
        self._delivery = broker.delivery
        self._held: set[EventVersion] = set()
        self._held_bytes = 0

    def overheard(self, sender: NodeId, message: wire.Message) -> None:
        now = self._env.now()
        event, age = (message.event, message.age) if type(message) is wire.Late else (message, 0)
        if type(event) is not wire.Event or not self._clients.has_subscriber(event.attributes, now):
            return
        if options_of(event).key:  # carrying brings retained events to every node
            return
        if self._routed.has(*key_of(event)) or version_of(event) in self._held:
            return
        if self._layers.admit(message, sender):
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
