"""Reads one publisher's log for one subscriber: builds each LOG_REQUEST, and applies its LOG_REPLY.

A fetcher is in one of three states. scheduler.py decides when a request is sent, and repeats an unanswered one.

    IDLE             no request has been sent, or a reply has come since the last one
    WAITING          a request is unanswered, and nothing else has come from the publisher since
    PUBLISHER_HEARD  a request is unanswered, but a new event or a heartbeat has come since

A request leads from any state to WAITING, and a reply to IDLE. The stream starts no further fetch while WAITING, so the
requests to an absent publisher come to an end.

A request names the version of the subscriber's filters. A publisher that lacks it says which one it has, and the next
request brings the changes. So no state depends on a message that may be lost or repeated.

A reply counts only if the subscriptions and the position's epoch are still those of its request. Within an epoch, it
moves the position back only if the position lies beyond the log's end, which takes a forgery. At most one large event
is partly received, and its bytes are charged to the subscriber's `room`. A request drops them if the position has moved
on.
"""

import math
from enum import auto
from typing import NamedTuple

from roamcast.node import schema, wire
from roamcast.node.environment import Runtime
from roamcast.node.layers.durable.cursor import Cursor, LogPosition
from roamcast.node.layers.durable.links import CLOCK_DRIFT
from roamcast.node.layers.durable.log_server import GAPS, Entry, Kind
from roamcast.node.layers.durable.own_filters import changes_message
from roamcast.node.layers.durable.reorder_buffer import ReorderBuffer
from roamcast.node.layers.durable.sink import Arrival, Sink
from roamcast.node.types import Epoch, NodeId
from roamcast.node.util.fsm import State
from roamcast.node.wire.events import decode_event

# A request lists at most this many runs of events, as its schema allows. The log sends the others again.
MAX_LISTED = schema.bound("LOG_REQUEST", "held")
# An entry's age is rounded down by less than this many seconds.
AGE_RESOLUTION = 0.001


class FetchState(State):
    """The module's docstring explains the states."""

    IDLE = auto()
    WAITING = auto()
    PUBLISHER_HEARD = auto()


class Request(NamedTuple):
    """A LOG_REQUEST, with the state of its stream at the time of sending."""

    message: wire.LogRequest
    sent_at: float  # s
    timeout: float  # s
    revision: int  # of the filters
    highest: dict[Epoch, int]  # of the handled and held events
    heartbeat: wire.Heartbeat | None


class Fetcher:
    """The requests and replies of one stream.

    Attributes:
        must_fetch: Whether the log must be read although no held event and no heartbeat shows a missing event, as
            after a restart or in the middle of a backlog.
    """

    def __init__(self, env: Runtime, sink: Sink, cursor: Cursor, buffer: ReorderBuffer, must_fetch: bool) -> None:
        self.state = FetchState.IDLE
        self.must_fetch = must_fetch
        self._env = env
        self._sink = sink
        self._cursor = cursor
        self._buffer = buffer
        self._partial = b""  # the start of the large event after `_partial_after`
        self._partial_after: LogPosition | None = None
        self._lacks_after: int | None = None  # the version of the filters at the publisher, if that lacks changes
        self._answered_revision = 0  # of the filters
        self._notified_in: Epoch | None = None  # the publisher's epoch at the last notice of a restored log

    def close(self) -> None:
        """Drop a partly received event."""
        self._set_partial(b"")

    def progress(self) -> tuple[object, ...]:
        """Return the position, the bytes that have arrived of the next event, and the state of the filters' upload."""
        return self._cursor.position, len(self._partial), self._lacks_after, self._answered_revision

    def publisher_heard(self) -> None:
        """Note a new event or a heartbeat of the publisher."""
        if self.state is FetchState.WAITING:
            self.state = FetchState.PUBLISHER_HEARD

    def request(
        self,
        local: NodeId,
        number: int,
        max_bytes: int,
        timeout: float,
        heartbeat: wire.Heartbeat | None,
        heartbeat_epoch: Epoch | None,
    ) -> Request:
        """Return the request for the next batch. Its reply is expected within `timeout` (s).

        `heartbeat` is the one that the position has yet to reach, and `heartbeat_epoch` the epoch of the latest one.
        """
        self.state = FetchState.WAITING
        cursor = self._cursor
        buffer = self._buffer
        if self._partial_after != cursor.position:
            self._set_partial(b"")
        saved = self._sink.parts.get(cursor.publisher, cursor.position)
        if len(saved) > len(self._partial):
            self._set_partial(saved)
            self._partial_after = cursor.position
        epochs = [*cursor.epochs_ahead, *buffer.epochs()]
        if heartbeat_epoch is not None:
            epochs.append(heartbeat_epoch)
        filters = self._sink.filters_for(cursor)
        uptime = self._sink.uptime()
        filters.issue(uptime)
        upload = b""
        if self._lacks_after is not None and self._lacks_after < filters.announcement.version:
            upload = wire.encode_message(changes_message(filters.announcement, self._lacks_after, uptime))
        held = [(epoch, sequence, sequence) for epoch in buffer.epochs() for sequence in buffer.numbers(epoch)]
        message = wire.LogRequest(
            subscriber=local,
            publisher=cursor.publisher,
            request=number,
            is_retry=False,
            generation=filters.announcement.generation,
            version=filters.announcement.version,
            tag=filters.tag,
            filters=upload,
            deadline=math.ceil(self._sink.uptime(timeout) * 1000),
            position=None if cursor.position is None else (cursor.position.epoch, cursor.position.sequence),
            age=self._sink.age(timeout) if cursor.position is None else 0,
            held=tuple([*cursor.handled_ahead(), *held][:MAX_LISTED]),
            received_bytes=len(self._partial),
            max_bytes=max_bytes,
        )
        highest = {epoch: max([cursor.highest(epoch), *buffer.numbers(epoch)]) for epoch in epochs}
        return Request(message, self._env.now(), timeout, filters.revision, highest, heartbeat)

    def reply_received(self, request: Request, reply: wire.LogReply, uptime: float) -> bool:
        """Deliver a batch. Return False if there is none, or it is outdated or invalid. `uptime` (s) is the host's."""
        self.state = FetchState.IDLE
        self._lacks_after = reply.lacks_after
        self._answered_revision = request.revision
        if reply.lacks_after is not None:
            return False
        cursor = self._cursor
        asked_at = request.message.position
        is_in_same_epoch = cursor.position is None if asked_at is None else cursor.is_in(asked_at[0])
        if not self._has_same_filters(request) or not is_in_same_epoch:
            return False
        end = LogPosition(*reply.end)
        if request.highest.get(end.epoch, 0) > end.sequence:
            cursor.rewind(end)
            self._buffer.drop_beyond(end)
        entries = list(map(Entry._make, reply.entries))
        if asked_at is not None and entries and entries[0].kind == Kind.LOG_LOST and entries[0].epoch != asked_at[0]:
            self._restart(entries.pop(0), end.epoch)
        sent_at = self._sink.uptime(request.sent_at - self._env.now())
        read_until = -math.inf
        for entry in entries:
            if entry.kind not in GAPS:
                self._deliver_unlogged(entry.epoch)
            published_at = uptime - entry.age / 1000
            earliest = _earliest_time(entry, end.epoch, sent_at)
            if not self._apply(entry, request.message, reply.hop_count, published_at, published_at - earliest):
                return False
            if entry.kind in (Kind.EVENT, Kind.PART, Kind.HELD):  # other entries may bear the time of the reply
                read_until = earliest
        self._deliver_unlogged(reply.position[0])
        cursor.advance(LogPosition(*reply.position))
        self._partial_after = LogPosition(*reply.position)
        self.must_fetch = not reply.is_last
        if reply.is_last:
            self._finish(request, reply)
            read_until = sent_at
        if self._sink.settle_claims(cursor, read_until) and asked_at is not None:
            self._buffer.report_gap(None, LogPosition(end.epoch, end.sequence + 1), "unsubscribed")
        return True

    def _deliver_unlogged(self, next_epoch: Epoch) -> None:
        """Before the position leaves an epoch, deliver its held events, which have missed the publisher's disk."""
        at = self._cursor.position
        if at is not None and at.epoch != next_epoch:
            for position in self._buffer.lowest(at.epoch):
                self._buffer.deliver_in_turn(self._buffer.take(position))

    def _has_same_filters(self, request: Request) -> bool:
        filters = self._sink.filters_for(self._cursor)
        return (request.message.generation, request.revision) == (filters.announcement.generation, filters.revision)

    def _restart(self, start: Entry, current: Epoch) -> None:
        """Go to the start of a log that lacks the position's epoch. Its events may precede those already delivered."""
        after = self._cursor.position
        self._cursor.skip(LogPosition(start.epoch, start.sequence))
        self._buffer.restored_in = self._notified_in = current
        before = LogPosition(current, 1 + (start.sequence if start.epoch == current else 0))
        self._buffer.report_gap(after, before, "log_lost")

    def _apply(
        self, entry: Entry, request: wire.LogRequest, hop_count: int, published_at: float, time_error: float
    ) -> bool:
        """Handle an entry, and return whether it was valid."""
        buffer = self._buffer
        position = LogPosition(entry.epoch, entry.sequence)
        if entry.kind in GAPS:
            self._skip_gap(position, Kind(entry.kind), published_at)
            return True
        if entry.kind == Kind.RESTORED:
            self._pass_marker(position, published_at)
            return True
        if position in buffer:
            buffer.deliver_in_turn(buffer.take(position)._replace(published_at=published_at, time_error=time_error))
            return True
        if self._cursor.is_handled(position):
            self._cursor.advance(position)
            return True
        after = LogPosition(entry.epoch, entry.sequence - 1)
        continues = request.position == after
        data = self._partial[: request.received_bytes] + entry.data if continues else entry.data
        self._set_partial(b"")
        if entry.kind == Kind.PART:
            self._set_partial(data if len(data) < wire.MAX_MESSAGE else b"")
            self._sink.parts.save(self._cursor.publisher, after, self._partial)
            return bool(self._partial)
        self._sink.parts.discard(self._cursor.publisher, after)
        event = decode_event(data)
        if event is None or event[:3] != (self._cursor.publisher, *position) or not self._sink.verify(event):
            return False
        event = event._replace(hop_count=hop_count)
        buffer.deliver_in_turn(Arrival(event, published_at, recovered=True, time_error=time_error))
        return True

    def _set_partial(self, data: bytes) -> None:
        self._sink.room += len(self._partial) - len(data)
        self._partial = data

    def _skip_gap(self, last: LogPosition, kind: Kind, published_at: float) -> None:
        cursor = self._cursor
        after = cursor.position
        if after is not None and after.epoch == last.epoch and after.sequence >= last.sequence:
            return
        if kind is Kind.EXPIRED:
            cursor.advance(last)
        else:
            cursor.skip(last)
        if published_at >= self._sink.first_start():
            self._buffer.report_gap(after, LogPosition(last.epoch, last.sequence + 1), kind.name.lower())

    def _pass_marker(self, marker: LogPosition, restored_at: float) -> None:
        """Report a restore that another subscriber has revealed. The log cannot tell which events it has forgotten."""
        is_new = not self._cursor.is_handled(marker) and marker.epoch != self._notified_in
        self._cursor.advance(marker)
        if is_new and restored_at >= self._sink.first_start():
            self._buffer.report_gap(None, LogPosition(marker.epoch, 1), "log_lost")

    def _finish(self, request: Request, reply: wire.LogReply) -> None:
        """At the log's end, settle the epochs that were known at the request and are not the current one."""
        cursor = self._cursor
        buffer = self._buffer
        current = reply.end[0]
        buffer.restored_in = None
        for epoch in request.highest:
            if epoch != current:
                # The fetch would have passed through an epoch with matching events, had the log still known it.
                is_lost = epoch in cursor.epochs_ahead or (epoch in buffer.epochs() and cursor.highest(epoch) < 0)
                if epoch in cursor.epochs_ahead:
                    cursor.epochs_ahead.remove(epoch)
                if is_lost:
                    buffer.report_gap(LogPosition(epoch, 0), LogPosition(current, 1), "log_lost")
                for position in buffer.lowest(epoch):
                    buffer.deliver_out_of_turn(buffer.take(position), is_late=True)


def _earliest_time(entry: Entry, current: Epoch, sent_at: float) -> float:
    """Return the earliest possible time of an entry. Like `sent_at` of the request, it is in s of the host's uptime."""
    if entry.epoch != current:  # the age lacks any time for which the publisher's host was off
        return -math.inf
    return sent_at - (entry.age / 1000 + AGE_RESOLUTION) * (1 + 3 * CLOCK_DRIFT)
