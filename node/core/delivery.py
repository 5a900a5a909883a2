"""Decides which events reach a broker's local clients and roaming clients.

The routing and the layers pass their events to `EventDelivery.deliver`, and need not know of each other. An event is
delivered if it is still valid, the client had subscribed by its publication, and the client does not have it yet. The
last two facts belong to the client (`LocalClients.deliver`), so a roaming client checks them itself.

Times are in seconds on the local clock.
"""

from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.roaming.sessions import Sessions
from roamcast.node.core.routing.local_clients import LocalClients
from roamcast.node.filters import Attributes
from roamcast.node.wire.events import AnyEvent, untagged
from roamcast.node.wire.stamp import with_wait


class EventDelivery:
    """Implements `Delivery` (base/interfaces.py)."""

    def __init__(self, node: LocalNode, clients: LocalClients, sessions: Sessions, store: EventCache) -> None:
        self._env = node.env
        self._clients = clients
        self._sessions = sessions
        self._store = store
        self._dating_layers = node.layers.with_hook("publication_time")
        self._deciding_layers = node.layers.with_hook("is_new_for")

    def subscribers(self, attributes: Attributes) -> list[str]:
        """Return the local clients and the roaming clients' hops that are now subscribed to such an event."""
        roaming = [
            hop
            for hop, session in self._sessions.hops.items()
            if any(subscription.matches(attributes) for subscription in session.filters.values())
        ]
        return self._clients.subscribers(attributes, self._env.now()) + roaming

    def deliver(self, client: str, event: AnyEvent, published_at: float | None = None) -> bool:
        """Return whether the event was handed to the local or roaming client. Only a late event has `published_at`."""
        if published_at is not None:
            if self._has_expired(event, published_at):
                return False
            for layer in self._dating_layers:
                dated = layer.publication_time(published_at)
                event = with_wait(event, dated - published_at)
                published_at = dated
        known_new = False
        for layer in self._deciding_layers:
            is_new = layer.is_new_for(client, event)
            if is_new is False:
                return False
            known_new |= is_new is True
        session = self._sessions.hops.get(client)
        if session is not None:
            return session.deliver(untagged(event), published_at)
        if client not in self._clients:  # a corrupt table entry can outlive its client
            return False
        return self._clients.deliver(client, untagged(event), published_at, known_new=known_new)

    def _has_expired(self, event: AnyEvent, published_at: float) -> bool:
        lifetime = self._store.lifetime(event)
        if not lifetime:
            return False
        return published_at + lifetime < self._env.now()
