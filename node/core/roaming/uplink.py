"""A client's substitute for routing: its clients' filters and publications, and one channel to a broker.

Each new broker receives all filters. A publication is buffered until a broker has acknowledged it. Filters beyond any
broker's capacity are denied locally, because requesting them could overflow the channel at every attachment.
"""

from collections.abc import Iterable, Sequence
from typing import Protocol

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.core.roaming.buffer import Buffer, Entry
from roamcast.node.core.roaming.keepalive import state_digest
from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.core.routing.table import SubscriptionTable, batches
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId
from roamcast.node.wire.events import BufferedEvent, age_of, id_of, key_of

FRAMING_BYTES = 8  # upper bound on the overhead of WANT per filter
RETRY_BEACONS = 10  # beacon intervals between requests for denied filters


class Delivery(Protocol):
    def deliver(self, client: str, event: wire.Event, published_at: float | None, overtaken: bool) -> None: ...
    def denied(self, keys: Iterable[bytes]) -> None: ...


class Uplink:
    """The router that a client's local clients use."""

    def __init__(self, endpoint: LocalNode, channels: ChannelManager, delivery: Delivery) -> None:
        self._env = endpoint.env
        config = endpoint.config
        self._channels = channels
        self._delivery = delivery
        self._observing_layers = endpoint.layers.with_hook("routed")
        self._table = SubscriptionTable()
        self._seen = SeenEvents(self._env.now, config.signatures)
        self._outbox = Buffer(config, self._record_dropped)
        self._link: LinkId | None = None  # the channel, while the client is attached
        self._serving = False
        self._denied: dict[bytes, None] = {}  # by the current broker, in retry order
        self._retry_interval = RETRY_BEACONS * config.hello_interval  # s
        self._retry_at = 0.0  # s
        self._requested: dict[bytes, int] = {}  # hash -> bytes, of the filters that the broker should have
        self._excess: list[bytes] = []  # not sent; denied by the next timer
        self._announced_position = 0  # of the channel, after the last change of filters

    @property
    def unsent(self) -> int:
        """The number of publications that no broker has acknowledged."""
        return len(self._outbox)

    @property
    def requested(self) -> int:
        """The number of filters that the broker was asked for and has not denied."""
        return len(self._requested)

    # ---- the channel
    def open(self, link: LinkId, served_at: float) -> None:
        """Send all filters to a new broker, followed by MOVE_IN. The client was last served at `served_at` (s)."""
        self._link = link
        self._denied.clear()
        self._requested.clear()
        self._excess.clear()
        filters = self._admit(subscription for _, subscription in self._table)
        for batch in batches(filters):
            self._announce(link, wire.Want(batch))
        self._announce(link, wire.MoveIn(len(filters), age_of(served_at, self._env.now())))

    def digest(self) -> bytes:
        """Return the digest for ALIVE, or no bytes while a change of filters is unacknowledged."""
        if self._link is None or self._channels.acknowledged_position(self._link) < self._announced_position:
            return b""
        return state_digest(self._requested, self._serving)

    def serve(self) -> None:
        """Start sending publications, after READY."""
        self._serving = True
        self._send_publications()

    def close(self) -> None:
        """Forget the channel. Unacknowledged publications are sent again on the next one."""
        self._link = None
        self._serving = False
        self._outbox.rewind()

    def acknowledged(self) -> None:
        """Handle an acknowledgement on the channel."""
        if self._link is not None:
            self._outbox.acknowledged(self._channels.acknowledged_position(self._link))
            self._send_publications()

    def denied(self, keys: Iterable[bytes]) -> list[tuple[str, Filter]]:
        """Mark filters as denied, and return each (client, filter) that has yet to be notified."""
        if not self._denied:
            self._retry_at = self._env.now() + self._retry_interval
        denials = []
        for key in keys:
            clients = self._table.hops_of(key)
            if not clients:
                continue
            self._requested.pop(key, None)
            if key in self._denied:
                continue
            self._denied[key] = None
            for client in clients:
                denials.append((str(client), self._table.filter(key)))
        return denials

    def retry(self) -> None:
        """Request the next batch of denied filters, round robin, if a retry is due."""
        if self._link is None or not self._denied or self._env.now() < self._retry_at:
            return
        self._retry_at = self._env.now() + self._retry_interval
        waiting = (self._table.filter(key) for key in self._denied if key not in self._requested)
        batch = next(batches(waiting), ())
        for subscription in batch:
            self._denied[subscription.hash] = self._denied.pop(subscription.hash)  # to the end of the order
        filters = self._admit(batch)
        if filters:
            self._announce(self._link, wire.Want(tuple(filters)))

    def expire(self) -> None:
        """Drop the publications that are older than `client_age`."""
        self._outbox.expire(self._env.now())

    def stop(self) -> None:
        """Record all unacknowledged publications as dropped."""
        self._record_dropped(self._outbox.clear(), "stopped")

    # ---- local clients
    def subscribe(self, client: str, subscription: Filter) -> None:
        """Request a filter, even if another client has it, since the broker then sends its retained values."""
        self._denied.pop(subscription.hash, None)
        self._table.add(client, subscription)
        if self._link is not None and (subscription.hash in self._requested or self._admit([subscription])):
            self._announce(self._link, wire.Want((subscription,)))

    def unsubscribe(self, client: str, key: bytes) -> None:
        self._table.remove(client, key)
        if self._table.hops_of(key):
            return
        self._denied.pop(key, None)
        if self._requested.pop(key, None) and self._link is not None:
            self._announce(self._link, wire.Unwant((key,)))

    def unsubscribe_all(self, client: str, keys: Sequence[bytes]) -> None:
        for key in keys:
            self.unsubscribe(client, key)

    def publish(self, event: wire.Event) -> None:
        self.receive(BufferedEvent(event), published_here=True)
        self._outbox.expire(self._env.now())
        self._outbox.add(BufferedEvent(event), self._env.now())
        self._send_publications()

    def receive(self, buffered: BufferedEvent, late: bool = False, published_here: bool = False) -> bool:
        """Deliver an event to the matching clients. Return False for a duplicate.

        One client may lack a stored event that the node has seen, so that client's cursor or filter decides.
        """
        event, published_at = buffered
        is_new = self._seen.add_if_new(*key_of(event), published_at)
        if not is_new and published_at is None:
            return False
        if event.options:
            for layer in self._observing_layers:
                layer.routed(event, published_at, published_here)
        _, clients = self._table.match(event.attributes)
        for client in clients:
            self._delivery.deliver(client, event, published_at, late)
        return is_new

    def _announce(self, link: LinkId, message: wire.Message) -> None:
        self._channels.send([link], message)
        self._announced_position = self._channels.sent_position(link)

    def _admit(self, filters: Iterable[Filter]) -> list[Filter]:
        """Return the filters that fit the capacity limits, and count them as requested. Deny the rest."""
        admitted = []
        available = capacity.CLIENT_FILTERS.encoded_bytes - sum(self._requested.values())
        for subscription in filters:
            size = len(subscription.key) + FRAMING_BYTES
            if len(self._requested) < capacity.FILTERS_PER_CLIENT and size <= available:
                self._requested[subscription.hash] = size
                available -= size
                admitted.append(subscription)
            elif subscription.hash not in self._requested:
                if not self._excess:
                    self._env.call_later(0.0, self._deny)  # after the program's request has returned
                self._excess.append(subscription.hash)
        return admitted

    def _deny(self) -> None:
        keys = self._excess
        self._excess = []
        self._delivery.denied([key for key in keys if key not in self._requested])

    def _send_publications(self) -> None:
        while self._link is not None and self._serving:
            entry = self._outbox.next()
            if entry is None:
                return
            if self._outbox.drop_if_outlived(entry, self._env.now()):
                continue
            queued = self._channels.enqueue([self._link], wire.Publish(entry.to_message(self._env.now())))
            self._outbox.sent(entry, 1, queued)

    def _record_dropped(self, entries: list[Entry], reason: str) -> None:
        for entry in entries:
            self._env.record("publication_dropped", event=str(id_of(entry.event)), reason=reason)
