"""The part that all mesh strategies share: the envelope, duplicate detection, delivery and records.

An event's first copy is delivered to the local clients, and then passed to `on_event`. Every further copy goes only to
`on_duplicate`. No event is sent on once it has reached the hop limit.
"""

from collections.abc import Iterable, Sequence
from typing import Any, ClassVar, Final

from roamcast.node import wire
from roamcast.node.core.base.selfishness import withholds
from roamcast.node.core.parts import message_codec
from roamcast.node.core.routing.strategy import Context, Strategy
from roamcast.node.filters import Filter
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.subscribers import WILDCARD
from roamcast.node.types import NodeId
from roamcast.node.util.containers import SeenSet
from roamcast.node.util.ratelimit import Rate
from roamcast.node.wire.events import AnyEvent, EventVersion, age_of, key_of, record_fields, untagged, version_of

# An event that is older than this many seconds is late, and goes only to the clients that were subscribed at its
# publication. A first flood or route usually takes much less.
LATE_AFTER: Final = 1.0
# This many events are remembered individually, beside the windows of the duplicate filter. Otherwise forged events
# could evict each other's windows, and circulate for ever.
RECENT_EVENTS: Final = 4096
# Beyond this many bytes of filters, a strategy sees only the wildcard. Strategies repeat these filters in their
# messages, which must stay short.
MAX_SUBSCRIPTION_BYTES: Final = 8192


def is_late(event: Event, now: float, started_at: float, local: NodeId) -> bool:
    """Return whether a new event is older than LATE_AFTER, or than the node `local`. Times are in seconds."""
    # An age omits the wait in queues, but only an earlier incarnation can have published an own event that is new here.
    if event.message.source == local:
        return True
    return event.published_at < now - LATE_AFTER or event.published_at <= started_at


def rebroadcast_rate(flood_rate: int) -> Rate:
    """Return the token bucket for the setting `flood_rate`, which allows bursts of two seconds."""
    return Rate(burst=2 * flood_rate, per_second=flood_rate)


@mypyc_attr(allow_interpreted_subclasses=True)
class MeshForwarding(Strategy):
    """Receives events from radio neighbors, and leaves to a subclass where they go next.

    `Mpl` derives from this class directly, so that it can be compiled. `MeshStrategy` adds the services of plug-ins.
    """

    header: ClassVar[type | None] = None

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        assert ctx.transport is not None, "these strategies need a radio"
        if self.header is not None:
            message_codec.check(self.header)
        # Mangled names, so that the attributes of plug-ins cannot collide with them.
        self.__store = ctx.store
        self.__started_at = self._env.now()
        self.__recent: SeenSet[EventVersion] = SeenSet(RECENT_EVENTS)
        self.__change_pending = False
        self.hop_handlers[wire.StrategyEvent] = lambda sender, envelope: self.__received(sender.node, envelope)
        self.routed_handlers[wire.StrategyEvent] = lambda route, envelope: self.__received(route[-2], envelope)
        self.hop_handlers[wire.BroadcastFragment] = ctx.transport.fragment_received

    # ---- callbacks, whose results are ignored
    def on_event(self, event: Event, sender: int | None, header: Any) -> object:
        """Called once for each new event. For a local publication, `sender` and `header` are None. Required."""
        raise NotImplementedError

    def on_duplicate(self, event: Event, sender: int, header: Any) -> object:
        """Called for each further copy of an event."""
        return None

    def on_subscriptions_changed(self) -> object:
        """Called after local or roaming clients have subscribed or unsubscribed."""
        return None

    # ---- services
    @property
    def subscriptions(self) -> tuple[Filter, ...]:
        """The distinct filters of this node's clients. Beyond 8 kB, one filter that matches everything."""
        if self.table.quota.encoded_bytes > MAX_SUBSCRIPTION_BYTES:
            self._endpoint.limiter.limit_reached("subscription_bytes", MAX_SUBSCRIPTION_BYTES)
            return WILDCARD
        return tuple(self.table.distinct())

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

    # ---- the broker's side
    def publish(self, event: AnyEvent) -> None:
        if self._accept_publication(event):
            self._deliver_locally(event)
            if event.source != self._local:
                self._env.record("event_received", **record_fields(event), sender=event.source)
            self.on_event(Event(untagged(event), self._env.now()), None, None)

    def refresh(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        super().refresh(subscriptions)
        self.__schedule_change()

    def unsubscribe_all(self, client: str, keys: Sequence[bytes]) -> None:
        super().unsubscribe_all(client, keys)
        self.__schedule_change()

    def __schedule_change(self) -> None:
        if not self.__change_pending:
            self.__change_pending = True
            self._env.call_later(0.0, self.__report_change)

    def __report_change(self) -> None:
        self.__change_pending = False
        self.on_subscriptions_changed()

    # ---- sending
    def _event_envelope(self, event: Event, header: Any) -> wire.StrategyEvent | None:
        """Return the message for the event's next hop, or None if the event must not go on.

        Raises ValueError unless `header` has the declared class.
        """
        self._check_header(header)
        return self._wrap_event(event, header)

    def _check_header(self, header: Any) -> None:
        if type(header) is not (self.header or type(None)):
            raise ValueError(f"found the header {header!r}, but {type(self).__name__}.header is {self.header}")

    def _wrap_event(self, event: Event, header: Any) -> wire.StrategyEvent | None:
        if withholds(self._endpoint, event.message):
            return None
        if self._is_at_hop_limit(event.message):
            self._endpoint.dropped("not_repeated")
            return None
        try:
            data = b"" if header is None else self._envelope_header(header)
        except wire.TooLong as error:
            self._endpoint.limiter.limit_reached("strategy_message_bytes", message_codec.MAX_BYTES, str(error))
            return None
        onward = wire.forwarded(event.message)
        return wire.StrategyEvent(data, age_of(event.published_at, self._env.now()), onward)

    def _envelope_header(self, header: Any) -> bytes:
        return message_codec.encode(header)

    def _record_event_sent(self, event: Event, recipient: object) -> None:
        self._env.record("event_sent", **record_fields(event.message), recipient=recipient)

    # ---- receiving
    def _deliver_received(self, event: Event, header: Any) -> None:
        late = is_late(event, self._env.now(), self.__started_at, self._local)
        self._deliver_locally(event.message, event.published_at if late else None)

    def __received(self, sender: NodeId, envelope: wire.StrategyEvent) -> None:
        message = envelope.event
        age = envelope.age / 1000
        header = None if self.header is None else message_codec.decode(self.header, envelope.header)
        if type(message) is not wire.Event or (header is None and self.header is not None):
            self._endpoint.dropped("misplaced")
            return
        event = Event(message, self._env.now() - age)
        if self._is_new(event):
            self._env.record("event_received", **record_fields(event.message), sender=sender)
            self._deliver_received(event, header)
            self.on_event(event, sender, header)
        else:
            self.on_duplicate(event, sender, header)

    def _is_new(self, event: Event) -> bool:
        """Return whether an event is new. Duplicates are routine, so record only one that is rejected as too old."""
        if not self.__recent.add_if_new(version_of(event.message)):
            return False
        source, epoch, sequence, published = key_of(event.message)
        if self._seen.add_if_new(source, epoch, sequence, published, event.published_at):
            return True
        if self._seen.is_outside_window(source, epoch, sequence):
            self._env.record("duplicate", **record_fields(event.message), link=None)
        return False
