"""Joins a carrier to its broker: which events it sees, and which of its events the broker's clients get."""

from collections.abc import Iterable
from functools import partial

from roamcast.node import wire
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.broker import BaseBroker
from roamcast.node.core.roaming.session import Session
from roamcast.node.filters import Filter
from roamcast.node.layers.carry.carrier import Carrier, Context
from roamcast.node.layers.carry.offers import BATCH_EVENTS
from roamcast.node.layers.carry.retained import MAX_EVICTED, RetainedValues
from roamcast.node.layers.carry.write_order import new_write
from roamcast.node.storage import CARRIED, Opened, StorageError
from roamcast.node.types import LinkId, Peer
from roamcast.node.wire.events import AnyEvent, id_of, untagged
from roamcast.node.wire.options import options_of

# A broker that cannot write its disk still takes a client's values, but leaves them owed.
DECLINES_NONE = wire.EventRequest(2**BATCH_EVENTS - 1)


class Carrying(Layer):
    """Without the setting `carry`, only the first retained event creates the `carrier`."""

    def __init__(self, broker: BaseBroker) -> None:
        super().__init__()
        self._broker = broker
        self._env = broker.endpoint.env
        self._carries_all = "carrying" in broker.config.features()
        self.carrier: Carrier | None = None
        self.hop_handlers = {wire.Contact: self._contact_received}
        self.session_handlers = {wire.CarryOffer: self._client_offers, wire.Carried: self._client_hands_over}
        broker.database.on_open.append(self._restore)
        if self._carries_all:
            self.require_carrier()

    def require_carrier(self) -> Carrier:
        if self.carrier is None:
            broker = self._broker
            ctx = Context(
                endpoint=broker.endpoint,
                neighbors=broker.neighbors,
                channels=broker.links,
                budget=broker.budget,
                tree=broker.tree,
                store=broker.store,
                database=broker.database,
                tree_links=broker.core.tree_links,
                subscribers=broker.delivery.subscribers,
                was_routed=broker.core.was_routed,
                deliver=broker.delivery.deliver,
                report_eviction=self._schedule_eviction,
            )
            self.carrier = Carrier(ctx)
        return self.carrier

    def _restore(self, opened: Opened) -> None:
        if self.carrier is not None or self._broker.database.read(CARRIED, 0, 1):
            self.require_carrier().restore(opened.has_rebooted)

    # ---- neighbors
    def uses_contacts(self) -> bool:
        return self.carrier is not None

    def tracks_links(self) -> bool:
        return self._carries_all

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        if self.carrier is not None:
            self.carrier.hello_received(peer, hello)

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        if self.carrier is not None:
            self.carrier.neighbor_down(peer)

    def _contact_received(self, sender: Peer, message: wire.Contact) -> None:
        self.require_carrier().contacts.contact_received(sender, message)

    # ---- the retained values of roaming clients (roaming.py)
    def _client_offers(self, link: LinkId, offer: wire.CarryOffer) -> None:
        """Answer once the values are on the disk, because the client will not offer a declined one again."""
        request = self.require_carrier().select(self._broker.sessions.links[link].client, offer)
        self._broker.database.commit_soon()
        self._broker.database.when_committed(partial(self._answer_client, link, request))

    def _answer_client(self, link: LinkId, request: wire.EventRequest, error: StorageError | None) -> None:
        if link in self._broker.sessions.links:
            self._broker.links.send([link], request if error is None else DECLINES_NONE)

    def _client_hands_over(self, link: LinkId, message: wire.Carried) -> None:
        session = self._broker.sessions.links[link]
        self.require_carrier().receive(Peer(session.client, session.epoch), message)

    # ---- events
    def published(self, event: wire.Event) -> wire.Event:
        """Number a retained value after the one that it replaces."""
        if not event.options or (key := options_of(event).key) is None:
            return event
        return new_write(event, self.retained_value(key), self._broker.database.date())

    def routed(self, event: AnyEvent, published_at: float | None, published_here: bool) -> None:
        if not self._carries_all and not event.options:
            return
        if self.carrier is not None or options_of(event).key:
            self.require_carrier().observe(event, published_at, published_here)
            if published_here:  # more events may follow, and a tree delivers them sooner
                self._broker.neighbors.end_sparse_mode()

    # ---- clients
    def retained_value(self, key: str) -> AnyEvent | None:
        value = None if self.carrier is None else self.carrier.retained.get(key)
        return None if value is None else value.entry.event

    def is_new_for(self, hop: str, event: AnyEvent) -> bool | None:
        """A retained value can be older than the window of a duplicate filter, so the value lists its recipients."""
        if self.carrier is None or (value := self.carrier.retained.get(options_of(event).key)) is None:
            return None
        if value.supersedes(event):
            return False
        return value.add_recipient(hop) if hop in self._broker.clients else None

    def detached(self, client: str) -> None:
        if self.carrier is not None:
            self.carrier.retained.remove_client(client)

    def subscribed(self, hop: str, filters: list[Filter], resumes: bool) -> None:
        """Deliver the matching retained values, after the client's request has been answered."""
        if self.carrier is not None:
            self._env.call_later(0.0, partial(self._deliver_retained, self.carrier.retained, hop, filters))

    def _deliver_retained(self, retained: RetainedValues, hop: str, filters: list[Filter]) -> None:
        delivery = self._broker.delivery
        for entry in retained.matching(filters):
            if hop in delivery.subscribers(entry.event.attributes):
                delivery.deliver(hop, entry.event, entry.published_at)
        for event in retained.evicted(filters):
            self._broker.clients.report_eviction(hop, event)
        if session := self._broker.sessions.hops.get(hop):
            self._notify_client(session, retained.evicted(filters))

    def _schedule_eviction(self, event: AnyEvent) -> None:
        """Tell the matching durable subscribers of an evicted retained value, once the store has made its room."""
        self._env.call_later(0.0, partial(self._report_eviction, event))

    def _report_eviction(self, event: AnyEvent) -> None:
        if self.require_carrier().retained.get(options_of(event).key) is not None:  # a newer value has come
            return
        clients = self._broker.clients
        for client in clients.subscribers(event.attributes, self._env.now()):
            clients.report_eviction(client, untagged(event))
        for session in self._broker.sessions.links.values():
            self._notify_client(session, [event])

    def _notify_client(self, session: Session, evicted: Iterable[AnyEvent]) -> None:
        """Tell a served roaming client of the evicted values that it wants. Each attachment repeats all of them."""
        if session.link is None or not session.is_served or not self._broker.links.accepts_control(session.link):
            return
        wanted = []
        for event in evicted:
            for key, subscription in session.filters.items():
                if subscription.matches(event.attributes):
                    wanted.append((*id_of(event), key))
        if wanted:
            self._broker.links.send([session.link], wire.Evicted(tuple(wanted[-MAX_EVICTED:])))

    def session_served(self, hop: str, timed_out: bool) -> None:
        """Send carried events to a roaming client that has just attached. The client drops those that it has seen.

        After a prompt handoff, the roaming client comes from this partition and has nearly all. Under load, that must
        suffice.
        """
        if self.carrier is None:
            return
        session = self._broker.sessions.hops[hop]
        self._notify_client(session, self.carrier.retained.evicted(session.filters.values()))
        if session.previous_brokers and not timed_out and self.carrier.is_loaded():
            return
        room = self._broker.config.client_buffer // 2 - session.buffer.bytes  # the other half is for fresh events
        for entry in self.carrier.latest(session.filters.values(), room):
            self._broker.delivery.deliver(hop, entry.event, entry.published_at)
