"""What a device has in place of routing: what its clients want, what they publish, and one channel to a broker.

cugola-murphy-picco-mobile-environment, section 4. Each broker that the device attaches to is told all that is wanted;
what is published waits until a broker serves the device, and until that broker is known to have it.

The device itself denies what no broker would admit. Asking for it could overflow the channel.
That ends the attachment, and the next one would ask for the same.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Protocol

from roamcast.node import capacity, wire
from roamcast.node.filters import Attributes, Filter
from roamcast.node.interfaces import LocalNode
from roamcast.node.link.channels import ChannelManager
from roamcast.node.roaming import audit
from roamcast.node.roaming.buffer import Buffer, Entry
from roamcast.node.routing.duplicates import SeenEvents
from roamcast.node.routing.table import SubscriptionTable, batches
from roamcast.node.types import LinkId
from roamcast.node.wire.events import BufferedEvent, id_of

FRAMING = 8  # bytes at most that a WANT adds to each of its filters
RETRY = 10  # beacon intervals between two messages that ask for denied filters again


class Delivery(Protocol):
    def wanted_at(self, client: str, attributes: Attributes, published_at: float) -> bool: ...
    def deliver(self, client: str, event: wire.Event, recovered: bool = False) -> None: ...
    def denied(self, keys: Iterable[bytes]) -> None: ...


class Uplink:
    """The routing of a device, as its clients see it (`seams.Router`)."""

    def __init__(self, endpoint: LocalNode, channels: ChannelManager, delivery: Delivery) -> None:
        self._env, config = endpoint.env, endpoint.config
        self._channels = channels
        self._delivery = delivery
        self._table = SubscriptionTable()
        self._seen = SeenEvents(self._env.now, config.signatures)
        self._outbox = Buffer(config.client_buffer, config.client_age, self._unpublished)
        self._link: LinkId | None = None  # the channel, while the device is attached
        self._serving = False
        self._denied: dict[bytes, None] = {}  # once by the current broker; in the order of their next tries
        self._retry_pause, self._retry_at = RETRY * config.hello_interval, 0.0  # s
        self._asked: dict[bytes, int] = {}  # of it, and neither denied nor withdrawn -> bytes in the channel
        self._unasked: list[bytes] = []  # to be denied at the end of this instant
        self._told = 0  # the channel's position behind the last message about filters

    @property
    def unsent(self) -> int:
        """Events published and not known to have come to a broker."""
        return len(self._outbox)

    @property
    def requested(self) -> int:
        """The number of filters that the broker was asked for and has not denied."""
        return len(self._asked)

    # ---- the channel --------------------------------------------------------------------------
    def open(self, link: LinkId) -> None:
        """The device is attached: tell all that is wanted."""
        self._link = link
        self._denied.clear()
        self._asked.clear()
        self._unasked.clear()
        filters = self._fitting(wanted for _, wanted in self._table)
        for part in batches(filters):
            self._channels.send([link], wire.Want(part))
        self._channels.send([link], wire.MoveIn(min(len(filters), 0xFFFF)))
        self._told = self._channels.sent_position(link)

    def digest(self) -> bytes:
        """For ALIVE; empty while the broker may still lack a change."""
        if self._link is None or self._channels.acknowledged_position(self._link) < self._told:
            return b""
        return audit.digest(self._asked, self._serving)

    def serve(self) -> None:
        """The broker takes what is published."""
        self._serving = True
        self._send()

    def close(self) -> None:
        """The channel is closed; what was not acknowledged is sent over the next."""
        self._link, self._serving = None, False
        self._outbox.rewind()

    def acknowledged(self) -> None:
        """The broker has acknowledged something of the channel."""
        if self._link is not None:
            self._outbox.acknowledged(self._channels.acknowledged_position(self._link))
            self._send()

    def denied(self, keys: Iterable[bytes]) -> list[tuple[str, Filter]]:
        """The broker has no room for these filters; returns each (client, filter) that does not know yet."""
        wanted = [key for key in dict.fromkeys(keys) if self._table.hops_of(key)]
        news = [key for key in wanted if key not in self._denied]
        if not self._denied:
            self._retry_at = self._env.now() + self._retry_pause
        self._denied.update(dict.fromkeys(news))
        for key in wanted:
            self._asked.pop(key, None)
        return [(str(client), self._table.filter(key)) for key in news for client in self._table.hops_of(key)]

    def retry(self) -> None:
        """Now and then, ask for denied filters again, by turns. Room comes back."""
        if self._link is None or not self._denied or self._env.now() < self._retry_at:
            return
        self._retry_at = self._env.now() + self._retry_pause
        turn = next(batches(self._table.filter(key) for key in self._denied if key not in self._asked), ())
        for wanted in turn:
            self._denied[wanted.hash] = self._denied.pop(wanted.hash)
        if filters := self._fitting(turn):
            self._channels.send([self._link], wire.Want(tuple(filters)))
            self._told = self._channels.sent_position(self._link)

    def expire(self) -> None:
        """Drop what has waited for a broker for too long."""
        self._outbox.expire(self._env.now())

    def stop(self) -> None:
        """The device ends its life."""
        self._unpublished(self._outbox.clear(), "stopped")

    # ---- what clients do ------------------------------------------------------------------------
    def subscribe(self, client: str, wanted: Filter) -> None:
        fresh = not self._table.hops_of(wanted.hash) or wanted.hash in self._denied
        self._denied.pop(wanted.hash, None)
        self._table.add(client, wanted)
        if fresh and self._link is not None and self._fitting([wanted]):
            self._channels.send([self._link], wire.Want((wanted,)))
            self._told = self._channels.sent_position(self._link)

    def unsubscribe(self, client: str, key: bytes) -> None:
        self._table.remove(client, key)
        if self._table.hops_of(key):
            return
        self._denied.pop(key, None)
        if self._asked.pop(key, None) and self._link is not None:
            self._channels.send([self._link], wire.Unwant((key,)))
            self._told = self._channels.sent_position(self._link)

    def unsubscribe_all(self, client: str, keys: Sequence[bytes]) -> None:
        for key in keys:
            self.unsubscribe(client, key)

    def publish(self, event: wire.Event) -> None:
        self.receive(BufferedEvent(event))
        self._outbox.expire(self._env.now())
        self._outbox.add(BufferedEvent(event), self._env.now())
        self._send()

    def receive(self, held: BufferedEvent, late: bool = False) -> bool:
        """Deliver an event to the clients that want it, and wanted it when it was published if it comes late; False if
        it was here before."""
        event, published_at = held
        if not self._seen.add_if_new(*event[:4], published_at):
            return False
        for client in self._table.match(event.attributes)[1]:
            if published_at is None or self._delivery.wanted_at(client, event.attributes, published_at):
                self._delivery.deliver(client, event, late)
        return True

    def _fitting(self, filters: Iterable[Filter]) -> list[Filter]:
        """Those that the broker may be asked for, and count as asked from now on."""
        fitting, room = [], capacity.CLIENT_FILTERS.encoded_bytes - sum(self._asked.values())
        for wanted in filters:
            size = len(wanted.key) + FRAMING
            if len(self._asked) < capacity.FILTERS_PER_CLIENT and size <= room:
                self._asked[wanted.hash] = size
                room -= size
                fitting.append(wanted)
            elif wanted.hash not in self._asked:
                if not self._unasked:
                    self._env.call_later(0.0, self._deny)  # a program hears of it after its request has returned
                self._unasked.append(wanted.hash)
        return fitting

    def _deny(self) -> None:
        keys, self._unasked = self._unasked, []
        self._delivery.denied([key for key in keys if key not in self._asked])

    def _send(self) -> None:
        """Hand to the channel what it has room for."""
        while self._link is not None and self._serving and (entry := self._outbox.next()) is not None:
            self._channels.send([self._link], wire.Publish(entry.event))
            self._outbox.sent(1, self._channels.sent_position(self._link))

    def _unpublished(self, entries: list[Entry], reason: str) -> None:
        for entry in entries:
            self._env.record("publication_dropped", event=str(id_of(entry.event)), reason=reason)
