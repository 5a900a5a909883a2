"""One publisher's events on their way to one durable subscriber: the reorder buffer, and the decision to fetch."""

from __future__ import annotations

import math
from bisect import insort
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple, Protocol

from roamcast.node import schema, wire
from roamcast.node.durable.cursor import Cursor, LogPosition, Registration
from roamcast.node.durable.gap import Gap
from roamcast.node.durable.log_end import LogEnd
from roamcast.node.durable.reply_entry import GAPS, Entry, Kind
from roamcast.node.durable.silence import hash_filters, last_match, match_before, silences_of
from roamcast.node.environment import Runtime, Timer
from roamcast.node.filters import Filter
from roamcast.node.types import AGE_ERROR, Epoch, EventId, NodeId
from roamcast.node.wire.events import decode_event, size_of

MAX_WAIT = 60.0  # Seconds without progress after which missing events are reported, and held ones delivered.
REORDER_DELAY = 1.0  # Seconds in which the routing usually fills a hole by itself.
SAVE_DISTANCE = 256  # Hidden events after which the program gets a cursor without an event.
MAX_LISTED = schema.bound("LOG_REQUEST", "held")


class Arrival(NamedTuple):
    """An event that has reached the subscriber's node."""

    event: wire.Event
    published_at: float  # s of the host's uptime; an estimate
    recovered: bool  # from a log or a store


class Sink(Protocol):
    """The subscriber, as its streams see it; see subscriber.py."""

    filters: tuple[Filter, ...]
    digest: str
    room: int

    def is_ready(self) -> bool: ...
    def first_start(self) -> float: ...
    def age(self, margin: float) -> int: ...
    def deliver(self, cursor: Cursor, arrival: Arrival, is_late: bool, is_due: bool) -> None: ...
    def report(self, cursor: Cursor, gap: Gap | None) -> None: ...
    def fetch(self, stream: Stream, delay: float) -> None: ...
    def verify(self, event: wire.Event) -> bool: ...


class Request(NamedTuple):
    """A stream's state when it began to fetch a batch."""

    message: wire.LogRequest
    sent_at: float  # s
    timeout: float  # s
    digest: str
    highest: dict[Epoch, int]  # of the handled and held events
    heartbeat: wire.Heartbeat | None


class Stream:
    """Passes each event to the sink once, in order or marked as late."""

    def __init__(self, env: Runtime, sink: Sink, cursor: Cursor, must_fetch: bool) -> None:
        self.cursor = cursor
        self.hops = 1  # to the publisher, roughly
        self.end = LogEnd()
        self._env = env
        self._sink = sink
        self._held: dict[LogPosition, Arrival] = {}
        self._held_numbers: dict[Epoch, list[int]] = {}  # sorted
        self._partial = b""  # the start of the large event after `_partial_after`
        self._partial_after: LogPosition | None = None
        self._heartbeat: wire.Heartbeat | None = None  # the latest, until the position has reached it
        self._at_heartbeat: LogPosition | None = None  # the highest handled event when the previous heartbeat arrived
        self._must_fetch = must_fetch
        self._is_silent = False  # nothing has come from the publisher since the last request
        self._hidden = 0  # events that heartbeats have skipped since the last cursor without an event
        self._waiting_since = 0.0  # s
        self._timer: Timer | None = None
        self._is_unanswered = False  # the last request has had no reply
        self._restored_in: Epoch | None = None  # the publisher's epoch, while a restored log is read from its start
        self._missing_since = env.now()  # s
        self._missing_timer: Timer | None = None

    def close(self) -> None:
        """Drop the held events, and fetch no more."""
        for position in list(self._held):
            self._take(position)
        self._set_partial(b"")
        for timer in (self._timer, self._missing_timer):
            if timer is not None:
                timer.cancel()

    def is_behind(self) -> bool:
        """Return whether the log may have events for which the subscriber is ready."""
        is_missing = self._must_fetch or self._held or self._heartbeat is not None or self.cursor.has_hole()
        return bool(is_missing) and self._sink.is_ready()

    # ---- input from the routing
    def event_received(self, arrival: Arrival) -> None:
        """Deliver or hold an event. Without room, the event is left to a later request."""
        position = LogPosition(arrival.event.epoch, arrival.event.sequence)
        if position in self._held or self.cursor.is_handled(position):
            return
        self._is_silent = False
        if not arrival.recovered:
            self.end.event_received(position, self._env.now())
        if not self._held:
            self._waiting_since = self._env.now()
        self.hops = arrival.event.hop_count
        self._held[position] = arrival
        insort(self._held_numbers.setdefault(position.epoch, []), position.sequence)
        self._sink.room -= size_of(arrival.event)
        self._release()
        if self._sink.room < 0 and position in self._held:
            self._take(position)
            self._must_fetch = True
        self._fetch_if_behind(position.epoch)

    def heartbeat_received(self, heartbeat: wire.Heartbeat) -> None:
        """Skip the hidden events, or fetch the missing ones."""
        earlier = self._at_heartbeat
        # Without a slot, a heartbeat may show only hidden events. No notice is due while a probe can still tell.
        if self._last_missing() is None or not (self._needs_fetch() or self._is_unanswered):
            self._missing_since = self._env.now()
        self.end.heartbeat_received(heartbeat, self._env.now())
        if earlier is not None and earlier.epoch == heartbeat.epoch and earlier.sequence > (heartbeat.sequence or 0):
            self._must_fetch = True  # events overtake one heartbeat, but not two
        self._at_heartbeat = LogPosition(heartbeat.epoch, self.cursor.highest(heartbeat.epoch))
        self._heartbeat = heartbeat
        self.hops = len(heartbeat.route)
        self._is_silent = False
        self._release()
        self._fetch_if_behind(heartbeat.epoch)

    def resume(self) -> None:
        """Continue after the subscriber has become ready."""
        self._release()
        self._fetch_if_behind(None)

    def extend_wait(self, seconds: float) -> None:
        """Discount a time in which the subscriber was not ready, so that nothing was fetched."""
        self._waiting_since = min(self._waiting_since + seconds, self._env.now())
        self._missing_since = min(self._missing_since + seconds, self._env.now())

    def _needs_fetch(self) -> bool:
        has_slot = self._heartbeat is not None and self._slot(self._heartbeat.epoch) is not None
        return has_slot or self._must_fetch or bool(self._held) or self.cursor.has_hole()

    def _fetch_if_behind(self, epoch: Epoch | None) -> None:
        """Fetch, unless the only sign is a heartbeat without a slot. The scheduler then probes when it can."""
        if self.is_behind():
            if not self._is_silent and self._needs_fetch():
                self._sink.fetch(self, 0.0 if self._slot(epoch) is None else REORDER_DELAY)
            if self._held and self._timer is None:
                self._check_wait()
        if self._missing_timer is None:
            self._check_missing()

    # ---- delivering in order
    def _registration(self) -> Registration | None:
        registration = self.cursor.registration
        return registration if registration is not None and registration.filters == self._sink.digest else None

    def _slot(self, epoch: Epoch | None) -> int | None:
        registration = self._registration()
        return registration.slot if registration is not None and registration.epoch == epoch else None

    def _first_held(self, epoch: Epoch) -> Iterator[LogPosition]:
        """Yield the epoch's lowest held event again and again. The caller must remove each."""
        while numbers := self._held_numbers.get(epoch):
            yield LogPosition(epoch, numbers[0])

    def _take(self, position: LogPosition) -> Arrival:
        arrival = self._held.pop(position)
        self._sink.room += size_of(arrival.event)
        numbers = self._held_numbers[position.epoch]
        numbers.remove(position.sequence)
        if not numbers:
            del self._held_numbers[position.epoch]
        return arrival

    def _release(self) -> None:
        """Deliver the held events that follow no unreported hole, and then apply the heartbeat."""
        cursor = self.cursor
        if not self._sink.is_ready():
            return
        if self._heartbeat is not None:
            self._enter_epoch(self._heartbeat)
        for epoch in list(self._held_numbers):
            for position in self._first_held(epoch):
                if self._slot(epoch) is None:
                    self._adopt_slot(self._held[position])
                if not cursor.is_in(epoch) and epoch not in cursor.epochs_ahead:
                    break
                previous = match_before(self._held[position].event, self._slot(epoch))
                if not self._sink.is_ready() or previous > cursor.highest(epoch):
                    break
                self._waiting_since = self._missing_since = self._env.now()
                if self._is_next(previous, position):
                    self._deliver_next(self._take(position))
                else:
                    self._deliver_out_of_turn(self._take(position))
        if self._heartbeat is not None and self._sink.is_ready():
            self._skip_silence(self._heartbeat)

    def _adopt_slot(self, arrival: Arrival) -> None:
        """Register without a request, if an event names the slot, and its silence leaves nothing to fetch."""
        cursor = self.cursor
        event = arrival.event
        wanted = hash_filters(self._sink.filters)
        silence = next((one for one in silences_of(event) if one.filters == wanted), None)
        if silence is None or cursor.has_hole():
            return
        previous = max(event.sequence - 1 - silence.events, 0)
        is_first_due = arrival.published_at + AGE_ERROR - silence.seconds < self._sink.first_start()
        if is_first_due and (cursor.position is None or cursor.is_in(event.epoch)):
            cursor.advance(LogPosition(event.epoch, previous))
        if self._is_next(previous, LogPosition(event.epoch, event.sequence)):
            cursor.registration = Registration(self._sink.digest, event.epoch, silence.slot)
            self._must_fetch = False

    def _enter_epoch(self, heartbeat: wire.Heartbeat) -> None:
        """Move to the start of the heartbeat's epoch without a request, if nothing is missing before."""
        at = self.cursor.position
        if at is None:
            may_enter = heartbeat.previous is None and LogPosition(heartbeat.epoch, 1) in self._held
        else:
            may_enter = heartbeat.previous == at and at.epoch not in self._held_numbers
        if may_enter and not self.cursor.has_hole():
            self.cursor.advance(LogPosition(heartbeat.epoch, 0))
            self._must_fetch = False

    def _is_next(self, previous: int, event: LogPosition) -> bool:
        at = self.cursor.position
        return at is not None and at.epoch == event.epoch and previous <= at.sequence < event.sequence

    def _skip_silence(self, heartbeat: wire.Heartbeat) -> None:
        at = self.cursor.position
        if at is None or at.epoch != heartbeat.epoch or last_match(heartbeat, self._slot(at.epoch)) > at.sequence:
            return
        self._heartbeat = None
        end = LogPosition(heartbeat.epoch, heartbeat.sequence or 0)
        self.cursor.advance(end)
        self._hidden += max(end.sequence - at.sequence, 0)
        if self._hidden >= SAVE_DISTANCE:
            self._hidden = 0
            self._sink.report(self.cursor, None)

    def _deliver_next(self, arrival: Arrival) -> None:
        """Move the position to an event before which nothing is missing."""
        cursor = self.cursor
        position = LogPosition(arrival.event.epoch, arrival.event.sequence)
        is_new = not cursor.is_handled(position)
        is_late = cursor.is_overtaken(position) or self._restored_in not in (None, position.epoch)
        cursor.advance(position)
        if is_new:
            cursor.mark(position.epoch, position.sequence, position.sequence)
            # The registration followed the start of all subscriptions, so later events need no estimate of their age.
            self._sink.deliver(cursor, arrival, is_late, is_due=self._registration() is not None)

    def _deliver_out_of_turn(self, arrival: Arrival, is_late: bool = False) -> None:
        """Deliver an event without moving the position."""
        cursor = self.cursor
        event = arrival.event
        position = LogPosition(event.epoch, event.sequence)
        if cursor.is_handled(position):
            return
        is_late = is_late or cursor.is_overtaken(position)
        first = max(match_before(event, self._slot(event.epoch)) + 1, 0)
        cursor.mark(event.epoch, first, event.sequence)
        self._sink.deliver(cursor, arrival, is_late, is_due=False)

    # ---- the bounded wait
    def _check_wait(self) -> None:
        self._timer = None
        if not self._held or not self._sink.is_ready():
            return
        remaining = self._waiting_since + MAX_WAIT - self._env.now()
        if remaining > REORDER_DELAY:
            self._timer = self._env.call_later(remaining, self._check_wait)
            return
        for epoch in sorted(self._held_numbers, key=self._estimated_order):
            self._give_up(epoch)

    def _last_missing(self) -> LogPosition | None:
        registration = self._registration()
        return self.end.last_missing(self.cursor, None if registration is None else registration.slot)

    def _check_missing(self) -> None:
        """Report the announced events that neither arrive nor precede a held event."""
        self._missing_timer = None
        if not self._sink.is_ready() or (last := self._last_missing()) is None:
            return
        now = self._env.now()
        if self._sink.age(self.end.announced_at - now) < 0:  # the events precede all subscriptions
            return
        remaining = self._missing_since + MAX_WAIT - now
        if remaining > REORDER_DELAY or self._held:  # `_give_up` comes first, and may leave nothing to report
            self._missing_timer = self._env.call_later(max(remaining, REORDER_DELAY), self._check_missing)
            return
        self.end.mark_reported(last)
        self._report_gap(self._last_before_hole(last.epoch), LogPosition(last.epoch, last.sequence + 1), "timeout")

    def _last_before_hole(self, epoch: Epoch) -> LogPosition | None:
        highest = self.cursor.highest(epoch)
        return self.cursor.position if highest < 0 else LogPosition(epoch, highest)

    def _estimated_order(self, epoch: Epoch) -> float:
        return -math.inf if self.cursor.is_in(epoch) else self._held[next(self._first_held(epoch))].published_at

    def _give_up(self, epoch: Epoch) -> None:
        """Report one gap up to the epoch's last hole, and deliver the held events."""
        cursor = self.cursor
        highest = cursor.highest(epoch)
        before = self._held_numbers[epoch][0]
        for sequence in self._held_numbers[epoch]:
            if match_before(self._held[LogPosition(epoch, sequence)].event, self._slot(epoch)) > highest:
                before = sequence
            highest = sequence
        self._report_gap(self._last_before_hole(epoch), LogPosition(epoch, before), "timeout")
        if cursor.highest(epoch) < 0:
            cursor.epochs_ahead.append(epoch)
        for position in self._first_held(epoch):
            self._deliver_out_of_turn(self._take(position))

    def _report_gap(self, after: LogPosition | None, before: LogPosition, reason: str) -> None:
        publisher = self.cursor.publisher
        start = None if after is None else str(EventId(publisher, *after))
        self._sink.report(self.cursor, Gap(publisher, start, str(EventId(publisher, *before)), reason))

    # ---- fetching
    def request(self, local: NodeId, number: int, max_bytes: int, timeout: float) -> Request:
        """Return the request for the next batch. Its reply is expected within `timeout` (s)."""
        self._is_silent = self._is_unanswered = True
        cursor = self.cursor
        if self._partial_after != cursor.position:
            self._set_partial(b"")
        held = ((epoch, sequence) for epoch, numbers in self._held_numbers.items() for sequence in numbers)
        message = wire.LogRequest(
            subscriber=local,
            publisher=cursor.publisher,
            request=number,
            is_retry=False,
            filters=self._sink.filters,
            position=None if cursor.position is None else (cursor.position.epoch, cursor.position.sequence),
            age=self._sink.age(timeout) if cursor.position is None else 0,
            held=tuple(islice(held, MAX_LISTED)),
            received_bytes=len(self._partial),
            max_bytes=max_bytes,
        )
        epochs = [
            *cursor.epochs_ahead,
            *self._held_numbers,
            *([self._at_heartbeat.epoch] if self._at_heartbeat else []),
        ]
        highest = {epoch: max([cursor.highest(epoch), *self._held_numbers.get(epoch, ())]) for epoch in epochs}
        return Request(message, self._env.now(), timeout, self._sink.digest, highest, self._heartbeat)

    def reply_received(self, request: Request, reply: wire.LogReply, uptime: float) -> bool:
        """Deliver a batch, and return whether the stream has advanced. `uptime` (s) is the host's."""
        cursor = self.cursor
        self._is_silent = self._is_unanswered = False
        asked_at = request.message.position
        is_in_same_epoch = cursor.position is None if asked_at is None else cursor.is_in(asked_at[0])
        if request.digest != self._sink.digest or not is_in_same_epoch:  # the reply would move the position back
            return False
        before = cursor.position, len(self._partial)
        end = LogPosition(*reply.end)
        if request.highest.get(end.epoch, 0) > end.sequence:
            self._forget_beyond(end)
        entries = list(map(Entry._make, reply.entries))
        if asked_at is not None and entries and entries[0].kind == Kind.LOG_LOST and entries[0].epoch != asked_at[0]:
            self._restart(entries.pop(0), end.epoch)
        for entry in entries:
            if not self._apply(entry, request.message, reply.hop_count, uptime - entry.age / 1000):
                return False
        cursor.advance(LogPosition(*reply.position))
        self._partial_after = LogPosition(*reply.position)
        self._must_fetch = not reply.is_last
        self.end.reply_received(reply, request.sent_at, self._env.now())
        if reply.is_last:
            self._finish(request, reply)
        self._sink.report(cursor, None)
        self._release()
        if has_advanced := before != (cursor.position, len(self._partial)):
            self._waiting_since = self._missing_since = self._env.now()
        if self._missing_timer is None:
            self._check_missing()
        return has_advanced

    def _restart(self, start: Entry, current: Epoch) -> None:
        """Go to the start of a log that lacks the position's epoch. Its events may precede those already delivered."""
        after = self.cursor.position
        self.cursor.skip(LogPosition(start.epoch, start.sequence))
        self._restored_in = current
        self._report_gap(after, LogPosition(current, 1 + (start.sequence if start.epoch == current else 0)), "log_lost")

    def _apply(self, entry: Entry, request: wire.LogRequest, hop_count: int, published_at: float) -> bool:
        """Handle an entry, and return whether it was valid."""
        position = LogPosition(entry.epoch, entry.sequence)
        if entry.kind in GAPS:
            self._skip_gap(position, Kind(entry.kind), published_at)
            return True
        if position in self._held:
            self._deliver_next(self._take(position)._replace(published_at=published_at))
            return True
        if self.cursor.is_handled(position):
            self.cursor.advance(position)
            return True
        continues = request.position == (entry.epoch, entry.sequence - 1)
        data = self._partial + entry.data if continues else entry.data
        self._set_partial(b"")
        if entry.kind == Kind.PART:
            self._set_partial(data if len(data) < wire.MAX_MESSAGE else b"")
            return bool(self._partial)
        event = decode_event(data)
        if event is None or event[:3] != (self.cursor.publisher, *position) or not self._sink.verify(event):
            return False
        self._deliver_next(Arrival(event._replace(hop_count=hop_count), published_at, recovered=True))
        return True

    def _set_partial(self, data: bytes) -> None:
        self._sink.room += len(self._partial) - len(data)
        self._partial = data

    def _skip_gap(self, last: LogPosition, kind: Kind, published_at: float) -> None:
        cursor = self.cursor
        after = cursor.position
        if after is not None and after.epoch == last.epoch and after.sequence >= last.sequence:
            return
        if kind is Kind.EXPIRED:
            cursor.advance(last)
        else:
            cursor.skip(last)
        if published_at >= self._sink.first_start():
            self._report_gap(after, LogPosition(last.epoch, last.sequence + 1), kind.name.lower())

    def _finish(self, request: Request, reply: wire.LogReply) -> None:
        """At the log's end, settle the epochs that were known at the request and are not the current one."""
        cursor = self.cursor
        current = reply.end[0]
        cursor.registration = Registration(request.digest, current, reply.slot)
        self._restored_in = None
        if self._heartbeat is request.heartbeat:
            self._heartbeat = None
        for epoch in request.highest:
            if epoch != current:
                # The fetch would have passed through an epoch with matching events, had the log still known it.
                is_lost = epoch in cursor.epochs_ahead or (epoch in self._held_numbers and cursor.highest(epoch) < 0)
                if epoch in cursor.epochs_ahead:
                    cursor.epochs_ahead.remove(epoch)
                if is_lost:
                    self._report_gap(LogPosition(epoch, 0), LogPosition(current, 1), "log_lost")
                for position in self._first_held(epoch):
                    self._deliver_out_of_turn(self._take(position), is_late=True)

    def _forget_beyond(self, end: LogPosition) -> None:
        self.cursor.rewind(end)
        for position in [one for one in self._held if one.epoch == end.epoch and one.sequence > end.sequence]:
            self._take(position)
