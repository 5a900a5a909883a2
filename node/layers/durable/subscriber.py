"""A durable subscriber at its node: its filters, its credit, and a stream for each publisher.

A subscriber is *ready* for a stream while it has credit, and a subscription or an open claim (claims.py). It starts
without credit, so that all filters are in place before the first delivery. While it is not ready, the stream is paused,
and the backlog stays in the publisher's log. Every update carries the cursor that follows it. The credit can become
negative, because a batch is delivered as a whole.
"""

import math
import sys
from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple, cast

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.filters import Filter, Index
from roamcast.node.filters.location.locator import Locator
from roamcast.node.layers.carry.write_order import is_later, outranks
from roamcast.node.layers.durable.claims import Claims
from roamcast.node.layers.durable.cursor import Cursor, LogPosition
from roamcast.node.layers.durable.own_filters import OwnFilters
from roamcast.node.layers.durable.program import UPDATE_COST, Claim, Gap, Lag
from roamcast.node.layers.durable.saved_parts import SavedParts
from roamcast.node.layers.durable.scheduler import FetchScheduler
from roamcast.node.layers.durable.sink import Arrival
from roamcast.node.layers.durable.stream import MAX_WAIT, Stream
from roamcast.node.types import EventId, NodeId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import MAX_AGE, id_text, key_of
from roamcast.node.wire.options import FORMER_NODE, VERSION, options_of
from roamcast.node.wire.stamp import stamp_of, with_stamp

# The latest delivery is remembered for this many retained keys, which bounds the memory. For a forgotten key, an older
# value can follow a newer one.
MAX_VALUES = 8192


class Update(NamedTuple):
    """An event, a gap notice or neither, with the cursor that the program must store after handling the update."""

    publisher: NodeId
    cursor: str
    event: wire.Event | None = None
    gap: Gap | None = None
    recovered: bool = False
    late: bool = False  # a later event of the publisher may have been delivered
    age: float = 0.0  # real s since the publication, at least


type OnUpdate = Callable[[Update], object]


@dataclass(frozen=True, kw_only=True)
class Context:
    """The collaborators that a node's subscribers share."""

    node: LocalNode
    uptime: Callable[[], float]
    scheduler: FetchScheduler
    parts: SavedParts
    locator: Locator
    on_filters_changed: Callable[[OwnFilters, bool], None]  # told whether a filter was added


class _Value(NamedTuple):
    event: wire.Event  # without its content
    published_at: float
    was_in_order: bool


class Subscriber:
    """Matches the events of its streams against the subscriptions, and passes them to the program as a `sink.Sink`.

    Attributes:
        filters: The filters of all subscriptions.
        max_wait: The seconds, by the node's clock, for which later events wait for a missing one.
        room: The bytes that the streams may still hold.
        parts: The node's saved parts of large events.
    """

    def __init__(
        self, ctx: Context, client: str, filters: OwnFilters, on_update: OnUpdate, max_wait: float | None = None
    ) -> None:
        """`max_wait` is in real seconds, and None stands for MAX_WAIT."""
        self.filters = filters
        self.max_wait = MAX_WAIT if max_wait is None else max_wait / ctx.node.config.time_scale
        self.room = max(ctx.node.config.cache_bytes, wire.MAX_MESSAGE)
        self.parts = ctx.parts
        self._ctx = ctx
        self._env = ctx.node.env
        self._time_scale = ctx.node.config.time_scale
        self._client = client
        self._on_update = on_update
        self._index = Index()  # matches an event to the filters' starts
        self._claims = Claims(filters, lambda: OwnFilters(ctx.node.local.node, self._env.random.getrandbits(32)))
        self._streams: BoundedDict[NodeId, Stream] = BoundedDict(capacity.DURABLE_PUBLISHERS)
        self._values: BoundedDict[str, _Value] = BoundedDict(MAX_VALUES)
        self._credit = 0.0  # bytes
        self._paused_at = self._env.now()

    # ---- the program's requests
    def seek(self, cursor: Cursor, must_fetch: bool = True) -> None:
        """Continue a publisher's stream from a cursor, by default with a request."""
        if cursor.publisher in self._streams:
            self._close_stream(self._streams[cursor.publisher])
        self._claims.last_number = max(self._claims.last_number, cursor.settled)
        stream = Stream(self._env, self, self._ctx.scheduler.add, cursor, must_fetch)
        if evicted := self._streams.put(cursor.publisher, stream):
            self._ctx.node.limiter.limit_reached("durable_publishers", capacity.DURABLE_PUBLISHERS)
            self._close_stream(evicted[1])

    def subscribe(self, subscription: Filter, start: float | None) -> None:
        """Add a subscription that began at `start` (s of the host's uptime), by default now."""
        was_ready = self._takes_new_events()
        start = min(self._ctx.uptime(), math.inf if start is None else start)
        self.filters.add(subscription, start)
        self._index.add(subscription, start)
        self._claims.make_room()
        self._ctx.on_filters_changed(self.filters, True)
        if not was_ready:
            self._resume_soon()

    def unsubscribe(self, subscription: Filter) -> None:
        self._index.remove(subscription, self.filters.remove(subscription))
        self._ctx.on_filters_changed(self.filters, False)

    def new_claim(self, subscription: Filter) -> Claim:
        """Return the claim of a subscription that is about to end.

        `claim` sets the end, because a journal replays only the clock readings that are part of an input.
        """
        return Claim(self._claims.last_number + 1, self.start_of(subscription), sys.float_info.max)

    def claim(self, subscription: Filter, claim: Claim) -> Claim | None:
        """Deliver the outstanding events of an ended subscription.

        Returns the claim with its end no later than now, or None for a number that is out of order.
        """
        if not self._claims.follows(claim.number):
            return None
        claim = claim._replace(end=min(claim.end, self._ctx.uptime()))
        own = self._streams.get(self._ctx.node.local.node)
        # This node's events are offered at once, so a request could only bring some from just after the end.
        has_own_events = own is None or own.has_backlog() or self.has_open_claims(own.cursor)
        self._claims.add(subscription, claim)
        if own is not None and not has_own_events:
            self.settle_claims(own.cursor, math.inf)
            self.report(own.cursor, None)
        self._env.call_later(0.0, self._resume)
        return claim

    def start_of(self, subscription: Filter) -> float:
        """Return the value of `start` with which the program can continue a subscription."""
        return self.filters.starts[subscription]

    def grant(self, credit: float) -> None:
        """Allow further updates of `credit` bytes."""
        was_ready = self._takes_new_events()
        self._credit += credit
        if not was_ready:
            self._resume_soon()

    def lags(self) -> list[Lag]:
        """Return the lag behind each known publisher whose events the subscriber wants."""
        lags = []
        for publisher, stream in sorted(self._streams.items()):
            if not self._wants_events(stream.cursor):
                continue
            heard_at = stream.end.heard_at
            silence = None if heard_at is None else round((self._env.now() - heard_at) * self._time_scale, 3)
            lags.append(Lag(publisher, stream.end.lag(stream.cursor), silence))
        return lags

    def close(self) -> None:
        self._credit = 0
        for stream in self._streams.values():
            self._close_stream(stream)

    def _close_stream(self, stream: Stream) -> None:
        stream.close()
        self._ctx.scheduler.cancel(stream)
        self._claims.forget(stream.cursor.publisher)

    def _takes_new_events(self) -> bool:
        return self._credit > 0 and bool(self.filters.starts)

    def _resume_soon(self) -> None:
        for stream in self._streams.values():
            stream.extend_wait(self._env.now() - self._paused_at)
        self._paused_at = self._env.now()
        self._env.call_later(0.0, self._resume)

    def _resume(self) -> None:
        for publisher, stream in list(self._streams.items()):
            if self.is_ready(stream.cursor):
                # The streams take turns, in case the credit does not suffice for all.
                self._streams.move_to_end(publisher)
                stream.resume()

    # ---- input from the network
    def stream(self, publisher: NodeId) -> Stream:
        """Return a publisher's stream, which may be new."""
        if publisher not in self._streams:
            self.seek(Cursor(publisher), must_fetch=False)
        self._streams.move_to_end(publisher)
        return self._streams[publisher]

    def contact_began(self) -> None:
        """Ask at once for what is known to be missing, because the contact may be brief."""
        for stream in list(self._streams.values()):
            stream.resume()
            self._ctx.scheduler.hurry(stream)

    def offer(self, event: wire.Event, published_at: float | None) -> bool:
        """Take an event from the routing. Return False for a stored retained value, which needs no place in the order.

        `published_at` (s, by the node's clock) is None unless the event is late.
        """
        age = 0.0 if published_at is None else (self._env.now() - published_at) * self._time_scale
        arrival = Arrival(event, self._ctx.uptime() - age, published_at is not None, self._env.now())
        is_due = self._start_for(event) <= arrival.published_at
        stream = self.stream(event.source)
        if is_due and not stream.cursor.is_handled(LogPosition(event.epoch, event.sequence)):
            stream.event_received(arrival)
            return True
        return options_of(event).key is None or not self._remember_if_newer(arrival, is_in_order=False)

    def report_eviction(self, event: wire.Event) -> None:
        """Pass the program a notice for a retained value that the store has dropped."""
        self.report(self.stream(event.source).cursor, _gap_of(event, "evicted"))

    def _start_for(self, event: wire.Event) -> float:
        return min(cast("set[float]", self._index.match(event.attributes)), default=math.inf)

    def _has_handled_original(self, event: wire.Event) -> bool:
        """Return whether an event came under its publisher's former id, with the same epoch and number."""
        former = event.attributes[FORMER_NODE]
        stream = self._streams.get(former) if type(former) is int and former != event.source else None
        return stream is not None and stream.cursor.is_handled(LogPosition(event.epoch, event.sequence))

    def _remember_if_newer(self, arrival: Arrival, is_in_order: bool) -> bool:
        """Store a retained value's version, and return whether it is the newest. Any other event counts as new."""
        event = arrival.event
        if (key := options_of(event).key) is None:
            return True
        version = event.attributes.get(VERSION)
        summary = event._replace(attributes={VERSION: version} if type(version) is int else {}, payload=b"")
        if arrival.time_error:  # the age is the log's
            summary = with_stamp(summary, stamp_of(event)._replace(waited=0.0, uncertainty=arrival.time_error))
        new = _Value(summary, arrival.published_at, is_in_order)
        if (old := self._values.get(key)) is not None and not self._replaces(key, new, old):
            return False
        self._values.put(key, new)
        return True

    def _replaces(self, key: str, new: _Value, old: _Value) -> bool:
        """Return whether a value follows the delivered one. Without evidence, the node's own value wins."""
        if key_of(new.event) == key_of(old.event):
            return False
        if new.was_in_order and old.was_in_order and new.event.source == old.event.source:
            return True
        now = self._ctx.uptime()
        verdict = is_later(new.event, now - new.published_at, old.event, now - old.published_at)
        if verdict is not None:
            return verdict
        for layer in self._ctx.node.layers.with_hook("retained_value"):
            held = layer.retained_value(key)
            if held is not None and key_of(held) in (key_of(new.event), key_of(old.event)):
                return key_of(held) == key_of(new.event)
        return outranks(new.event, old.event)

    # ---- Sink
    def is_ready(self, cursor: Cursor) -> bool:
        """Return whether the program takes updates from the cursor's publisher."""
        return self._credit > 0 and self._wants_events(cursor)

    def _wants_events(self, cursor: Cursor) -> bool:
        return bool(self.filters.starts or self.filters_for(cursor).starts)

    def filters_for(self, cursor: Cursor) -> OwnFilters:
        """Return the filters of the subscriptions, and of the claims that are open at the cursor's publisher."""
        return self._claims.filters_for(cursor)

    def has_open_claims(self, cursor: Cursor) -> bool:
        return self._claims.is_open(cursor)

    def settle_claims(self, cursor: Cursor, read_until: float) -> bool:
        """Note that a log is read up to a time (s of the host's uptime). Return whether a claim was forfeited."""
        return self._claims.is_open(cursor) and self._claims.settle(cursor, read_until)

    def uptime(self, margin: float = 0.0) -> float:
        """Return the host's uptime (real s) after `margin` (s, by the node's clock)."""
        return self._ctx.uptime() + margin * self._time_scale

    def first_start(self) -> float:
        """Return the start of the oldest subscription or claim, in s of the host's uptime."""
        return min(self.filters.first_start(), self._claims.first_start)

    def age(self, margin: float) -> int:
        """Return the real ms that the oldest subscription will have lasted after `margin` (s, by the node's clock)."""
        seconds = self.uptime(margin) - self.first_start()
        return int(min(seconds * 1000, MAX_AGE))

    def verify(self, event: wire.Event) -> bool:
        return self._ctx.node.layers.admit(event, event.source)

    def deliver(self, cursor: Cursor, arrival: Arrival, is_late: bool) -> None:
        """Pass an event to the program, if a matching subscription existed at its publication."""
        event = arrival.event
        if self._start_for(event) > arrival.published_at and not self._claims.covers(cursor, arrival):
            return
        if FORMER_NODE in event.attributes and self._has_handled_original(event):
            return
        age = self._ctx.uptime() - arrival.published_at
        if not self._ctx.locator.is_addressed(event.attributes, self._env.now() - age / self._time_scale):
            return
        options = options_of(event)
        if options.lifetime and age > options.lifetime:
            self.report(cursor, _gap_of(event, "expired"))
        elif self._remember_if_newer(arrival, is_in_order=not is_late):
            recovered = arrival.recovered or is_late
            self._env.record(
                "delivered",
                client=self._client,
                event=id_text(event),
                hops=event.hop_count,
                published=event.published,
                recovered=recovered,
            )
            self._send(Update(event.source, cursor.encode(), event, None, recovered, is_late, age))
        elif self._values[str(options.key)].event[:3] != event[:3]:
            self.report(cursor, _gap_of(event, "replaced"))

    def report(self, cursor: Cursor, gap: Gap | None) -> None:
        """Pass the program a gap notice, or only the cursor."""
        if gap is not None:
            self._env.record("gap", client=self._client, **gap._asdict())
        self._send(Update(cursor.publisher, cursor.encode(), gap=gap))

    def _send(self, update: Update) -> None:
        self._credit -= UPDATE_COST + (0 if update.event is None else len(update.event.payload))
        self._paused_at = self._env.now()
        self._on_update(update)


def _gap_of(event: wire.Event, reason: str) -> Gap:
    after, before = (str(EventId(event.source, event.epoch, event.sequence + step)) for step in (-1, 1))
    return Gap(event.source, after, before, reason)
