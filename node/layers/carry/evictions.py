"""A roaming client's side of EVICTED: the notices for retained values that its broker has dropped."""

from roamcast.node import wire
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.routing.local_clients import LocalClients
from roamcast.node.layers.carry.retained import MAX_EVICTED
from roamcast.node.types import EventId, LinkId
from roamcast.node.util.containers import SeenSet


class EvictionNotices(Layer):
    """Tells a client of each value once, although every broker repeats it."""

    def __init__(self, clients: LocalClients) -> None:
        super().__init__()
        self._clients = clients
        self._reported: SeenSet[tuple[str, EventId]] = SeenSet(MAX_EVICTED)
        self.session_handlers = {wire.Evicted: self._evicted_received}

    def _evicted_received(self, link: LinkId, message: wire.Evicted) -> None:
        clients: dict[bytes, list[str]] = {}
        for client, subscription in self._clients.subscriptions():
            clients.setdefault(subscription.hash, []).append(client)
        for source, epoch, sequence, key in message.events:
            for client in clients.get(key, ()):
                if self._reported.add_if_new((client, EventId(source, epoch, sequence))):
                    self._clients.report_eviction(client, wire.Event(source, epoch, sequence, 0.0, 0, {}, b""))
