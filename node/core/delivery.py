"""Decides which events reach a broker's local clients and roaming devices.

The routing and the protocols of recovery/ pass their events to `EventDelivery.deliver`, and need not know of each
other. An event is delivered if it is still valid, the client had subscribed by its publication, and the client does
not have it yet. The last two facts belong to the client (`LocalClients.deliver`), so a device checks them itself.

Times are in seconds on the local clock.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.roaming.session import Session
from roamcast.node.core.roaming.sessions import Sessions
from roamcast.node.core.routing.local_clients import LocalClients
from roamcast.node.filters import Attributes, Filter
from roamcast.node.layers.signatures import Signatures
from roamcast.node.wire.events import AnyEvent, untagged
from roamcast.node.wire.options import options_of

if TYPE_CHECKING:
    from roamcast.node.layers.carry.carrier import Carrier
    from roamcast.node.layers.carry.retained import RetainedValues


class EventDelivery:
    """Implements `Delivery` (interfaces.py), and serves new subscriptions from this node's store."""

    def __init__(
        self,
        node: LocalNode,
        clients: LocalClients,
        sessions: Sessions,
        store: EventCache,
        signatures: Signatures | None,
    ) -> None:
        self._env = node.env
        self._config = node.config
        self._clients = clients
        self._sessions = sessions
        self._store = store
        self._signatures = signatures
        self._carrier: Carrier | None = None
        self._retained: RetainedValues | None = None

    def use_carrier(self, carrier: Carrier) -> None:
        """Serve the carrier's retained values and carried events from now on."""
        self._carrier = carrier
        self._retained = carrier.retained

    def subscribers(self, attributes: Attributes) -> list[str]:
        """Return the local clients and the devices' hops that are now subscribed to such an event."""
        devices = [
            hop
            for hop, session in self._sessions.hops.items()
            if any(subscription.matches(attributes) for subscription in session.filters.values())
        ]
        return self._clients.subscribers(attributes, self._env.now()) + devices

    def deliver(self, client: str, event: AnyEvent, published_at: float | None = None) -> bool:
        """Return whether the event was handed to the client or device. Only a late event has `published_at`."""
        if published_at is not None:
            if self._has_expired(event, published_at):
                return False
            if self._signatures is not None:
                published_at = self._signatures.clamp_publication_time(published_at)
        value = None if self._retained is None else self._retained.get(options_of(event).key)
        if value is not None and value.supersedes(event):
            return False
        session = self._sessions.hops.get(client)
        if session is not None:
            return session.deliver(untagged(event), published_at)
        if client not in self._clients:  # a corrupt table entry can outlive its client
            return False
        # A retained value can be older than the window of a duplicate filter, so the value lists its recipients.
        if value is not None and not value.add_recipient(client):
            return False
        return self._clients.deliver(client, untagged(event), published_at, known_new=value is not None)

    def _has_expired(self, event: AnyEvent, published_at: float) -> bool:
        lifetime = self._store.lifetime(event)
        if not lifetime:
            return False
        return published_at + lifetime < self._env.now()

    def schedule_stored(self, client: str, subscription: Filter) -> None:
        """Offer a durable subscriber the stored events, whose publishers may be out of reach."""
        self._env.call_later(0.0, partial(self._deliver_stored, client, subscription))

    def schedule_retained(self, client: str, filters: list[Filter]) -> None:
        """Deliver the matching retained values, after the client's request has been answered."""
        if self._retained is not None:
            self._env.call_later(0.0, partial(self._deliver_retained, self._retained, client, filters))

    def schedule_eviction(self, event: AnyEvent) -> None:
        """Tell the matching durable subscribers of an evicted retained value, once the store has made its room."""
        self._env.call_later(0.0, partial(self._report_eviction, event))

    def _report_eviction(self, event: AnyEvent) -> None:
        if self._retained is None or self._retained.get(options_of(event).key) is not None:  # a newer value has come
            return
        for client in self._clients.subscribers(event.attributes, self._env.now()):
            self._clients.report_eviction(client, untagged(event))

    def _deliver_stored(self, client: str, subscription: Filter) -> None:
        for entry in self._store:
            if subscription.matches(entry.event.attributes) and not options_of(entry.event).is_value:
                self.deliver(client, entry.event, entry.published_at)

    def _deliver_retained(self, retained: RetainedValues, client: str, filters: list[Filter]) -> None:
        for entry in retained.matching(filters):
            if client in self.subscribers(entry.event.attributes):
                self.deliver(client, entry.event, entry.published_at)
        for event in retained.evicted(filters):
            self._clients.report_eviction(client, event)

    def deliver_carried(self, session: Session, waited: bool) -> None:
        """Send carried events to a device that has just attached. The device drops those that it has seen.

        After a prompt handoff, the device comes from this partition and has nearly all. Under load, that must suffice.
        """
        carrier = self._carrier
        if carrier is None:
            return
        if session.previous_brokers and not waited and carrier.is_loaded():
            return
        room = self._config.client_buffer // 2 - session.buffer.bytes  # the other half is for fresh events
        for entry in carrier.latest(session.filters.values(), room):
            self.deliver(session.hop, entry.event, entry.published_at)
