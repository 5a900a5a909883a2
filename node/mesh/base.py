"""The base of the strategies that forward events between radio neighbors, without an overlay."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, ClassVar

from roamcast.node import wire
from roamcast.node.filters import Attributes, Filter
from roamcast.node.mesh.event import Event
from roamcast.node.mesh.subscribers import WILDCARD, Subscribers
from roamcast.node.routing import message_codec
from roamcast.node.routing.services import BaseStrategy
from roamcast.node.routing.strategy import Context
from roamcast.node.selfishness import withholds
from roamcast.node.types import NodeId
from roamcast.node.util.containers import SeenSet
from roamcast.node.wire.events import AnyEvent, EventVersion, age_of, key_of, record_fields, untagged, version_of
from roamcast.node.wire.options import options_of

LATE_AFTER = 1.0  # s; an older event goes only to the clients that were subscribed at its publication
RECENT_EVENTS = 4096  # remembered individually, or forged events could evict each other's windows and circulate
MAX_SUBSCRIPTION_BYTES = 8192


class MeshStrategy(BaseStrategy):
    """A strategy without a tree, which decides only where events go next.

    The node verifies signatures, detects duplicates and delivers to its clients. So no strategy can deliver an event
    twice, or to a client that has not subscribed.

    Attributes:
        header: The NamedTuple class of the data that travels with each event, if any. Set this in the class body.
        subscribers: A `Subscribers` table, empty until the strategy fills it.
    """

    header: ClassVar[type | None] = None

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        assert ctx.transport is not None
        assert ctx.store is not None
        if self.header is not None:
            message_codec.check(self.header)
        self.subscribers = Subscribers(ctx.endpoint.limiter)
        self.__transport = ctx.transport
        self.__store = ctx.store
        self.__recent: SeenSet[EventVersion] = SeenSet(RECENT_EVENTS)
        self.__change_pending = False
        self._register_handler(wire.StrategyEvent, self.__received)
        self.hop_handlers[wire.BroadcastFragment] = ctx.transport.fragment_received

    # ---- callbacks
    def on_event(self, event: Event, sender: int | None, header: Any) -> None:
        """Called once for each new event. For a local publication, `sender` and `header` are None. Required."""
        raise NotImplementedError

    def on_duplicate(self, event: Event, sender: int, header: Any) -> None:
        """Called for each further copy of an event."""

    def on_subscriptions_changed(self) -> None:
        """Called after local or roaming clients have subscribed or unsubscribed."""

    @classmethod
    def why_undeliverable(
        cls, attributes: Attributes, subscriber: int | None, wanted: Filter, parameters: Any
    ) -> str | None:
        """Return why the protocol cannot bring such an event to a node whose filter matches, and what would work.

        Called before a run, which is refused unless the result is None for all of its workload. `subscriber` is the
        node's id, or None for a roaming client.
        """
        return None

    # ---- services
    @property
    def subscriptions(self) -> tuple[Filter, ...]:
        """The distinct filters of this node's clients. Beyond 8 kB, one filter that matches everything."""
        if self.table.quota.encoded_bytes > MAX_SUBSCRIPTION_BYTES:
            self._endpoint.limiter.limit_reached("subscription_bytes", MAX_SUBSCRIPTION_BYTES)
            return WILDCARD
        return tuple(self.table.distinct())

    def has_seen(self, event_id: tuple[int, int, int]) -> bool:
        """Return whether this node has received or published the event."""
        return self._seen.contains(*event_id)

    def broadcast_event(self, event: Event, header: Any = None, retransmit: bool = True) -> None:
        """Send an event once to all nodes in range. Raises ValueError unless `header` has the declared class.

        `retransmit` matters only if the event exceeds a datagram and the strategy uses "neighbors". Each neighbor then
        gets its own, acknowledged fragments. Otherwise they are broadcast once, and a node needs all of them.
        """
        if (envelope := self.__wrap(event, header)) and self._broadcast_envelope(envelope, retransmit):
            self._env.record("event_sent", **record_fields(event.message), recipient=None)

    def send_event(
        self,
        neighbor: int,
        event: Event,
        header: Any = None,
        retransmit: bool = True,
        on_failure: Callable[[bool], None] | None = None,
    ) -> None:
        """Send an event to one node, like `send`. Raises ValueError unless `header` has the declared class."""
        envelope = self.__wrap(event, header)
        if envelope and self.__transport.send(neighbor, envelope, retransmit, on_failure):
            self._env.record("event_sent", **record_fields(event.message), recipient=neighbor)

    def store_event(self, event: Event, lifetime: float | None = None) -> bool:
        """Put an event into the node's store, and return False if it has expired or does not fit.

        An event without a lifetime of its own stays until `lifetime` seconds after its publication, by default
        `carry_lifetime`. The store evicts events beyond `cache_bytes`.
        """
        return self.__store.add(event.message, event.published_at, event.hop_count == 0, lifetime) is not None

    def stored_event(self, event_id: tuple[int, int, int]) -> Event | None:
        """Return a stored event, or None."""
        entry = self.__store.get(event_id)
        return None if entry is None else Event(untagged(entry.event), entry.published_at)

    def stored_events(self) -> list[Event]:
        """Return all stored events, in the order of their arrival."""
        return [Event(untagged(entry.event), entry.published_at) for entry in self.__store]

    def discard_event(self, event_id: tuple[int, int, int]) -> None:
        """Remove an event from the store, unless it is a retained value."""
        if (entry := self.__store.get(event_id)) and not options_of(entry.event).retain:
            self.__store.remove(event_id)

    # ---- the broker's side
    def publish(self, event: AnyEvent) -> None:
        if self._accept_publication(event):
            self._deliver_locally(event)
            if event.source != self.node:
                self._env.record("event_received", **record_fields(event), sender=event.source)
            self.on_event(Event(untagged(event), self.now()), None, None)

    def refresh(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        super().refresh(subscriptions)
        self.__schedule_change()

    def unsubscribe_all(self, client: str, keys: Sequence[bytes]) -> None:
        super().unsubscribe_all(client, keys)
        self.__schedule_change()

    def _unicast_event(
        self, neighbor: int, event: Event, header: Any, on_failure: Callable[[bool], None] | None = None
    ) -> None:
        """Like `send_event`, but give up early, as `OneHopTransport.unicast` does."""
        envelope = self.__wrap(event, header)
        if envelope and self.__transport.unicast(neighbor, envelope, True, on_failure):
            self._env.record("event_sent", **record_fields(event.message), recipient=neighbor)

    def _broadcast_together(self, events: Sequence[Event], header: Any) -> None:
        """Broadcast one event of any size, or several that fit a datagram together."""
        if len(events) == 1:
            self.broadcast_event(events[0], header, retransmit=False)
            return
        envelopes = []
        for event in events:
            if envelope := self.__wrap(event, header):
                envelopes.append(envelope)
                self._env.record("event_sent", **record_fields(event.message), recipient=None)
        if envelopes:
            self._endpoint.broadcast(*envelopes)

    def _deliver_received(self, event: Event, header: Any) -> None:
        is_late = event.published_at < self.now() - LATE_AFTER
        self._deliver_locally(event.message, event.published_at if is_late else None)

    def __schedule_change(self) -> None:
        if not self.__change_pending:
            self.__change_pending = True
            self.call_later(0.0, self.__report_change)

    def __report_change(self) -> None:
        self.__change_pending = False
        self.on_subscriptions_changed()

    def __wrap(self, event: Event, header: Any) -> wire.StrategyEvent | None:
        if type(header) is not (self.header or type(None)):
            raise ValueError(f"found the header {header!r}, but {type(self).__name__}.header is {self.header}")
        if withholds(self._endpoint, event.message):
            return None
        if event.hop_count >= self._hop_limit:
            self._endpoint.dropped("not_repeated")
            return None
        try:
            data = b"" if header is None else message_codec.encode(header)
        except wire.TooLong as error:
            self._endpoint.limiter.limit_reached("strategy_message_bytes", message_codec.MAX_BYTES, str(error))
            return None
        onward = wire.forwarded(event.message)
        return wire.StrategyEvent(data, age_of(event.published_at, self.now()), onward)

    def __received(self, sender: NodeId, envelope: wire.StrategyEvent) -> None:
        message = envelope.event
        age = envelope.age / 1000
        header = None if self.header is None else message_codec.decode(self.header, envelope.header)
        if type(message) is not wire.Event or (header is None and self.header is not None):
            self._endpoint.dropped("misplaced")
            return
        event = Event(message, self._env.now() - age)
        if self.__recent.add_if_new(version_of(message)) and self.__accept(event):
            self._env.record("event_received", **record_fields(event.message), sender=sender)
            self._deliver_received(event, header)
            self.on_event(event, sender, header)
        else:
            self.on_duplicate(event, sender, header)

    def __accept(self, event: Event) -> bool:
        """Return whether an event is new. Duplicates are routine, so record only one that is rejected as too old."""
        if self._seen.add_if_new(*key_of(event.message), event.published_at):
            return True
        if self._seen.is_outside_window(*event.id):
            self._env.record("duplicate", **record_fields(event.message), link=None)
        return False
