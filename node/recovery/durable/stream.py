"""One publisher's events on their way to one durable subscriber: when to deliver, to fetch, and to stop waiting.

A stream is *behind* while it holds an event (reorder_buffer.py), has delivered events beyond a hole, has not reached
the latest heartbeat, or must read the log for another reason (fetcher.py). Otherwise it is up to date, as far as it
knows. While the subscriber takes no updates, the stream is paused: it starts no fetch, delivers only the replies that
it has already asked for, and does not count the time as waiting.

Every event up to the cursor's position is delivered, matches no subscription of its time, or lies in a reported gap.
An event is delivered at most once, and either in its publisher's order or marked as late. After MAX_WAIT without
progress, the stream reports a gap and delivers the held events. The position then stays before the hole, so the missing
events can still be fetched. The gap's reason is `timeout` only if MIN_REQUESTS requests were in vain. Otherwise the
channel has left no room to ask, and the reason is `congestion`.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable

from roamcast.node import wire
from roamcast.node.environment import Runtime, Timer
from roamcast.node.recovery.durable.cursor import Cursor, LogPosition, Registration
from roamcast.node.recovery.durable.fetcher import Fetcher, FetchState, Request
from roamcast.node.recovery.durable.log_end import LogEnd
from roamcast.node.recovery.durable.reorder_buffer import ReorderBuffer
from roamcast.node.recovery.durable.silence import last_match, new_slot_of, silences_of
from roamcast.node.recovery.durable.sink import Arrival, Sink
from roamcast.node.types import AGE_ERROR, Epoch, NodeId

# After this many seconds without progress, missing events are reported and held ones are delivered. The wait spans
# four heartbeats, each of which can bring a new route. A longer one would avoid more notices, but stall newer events.
MAX_WAIT = 60.0
# A timeout needs this many requests in vain, so that neither a lost request nor a long queue causes one.
MIN_REQUESTS = 3
# This many seconds before MAX_WAIT is over, a stream that has sent too few requests asks again, and retries.
RETRY_MARGIN = 15.0
# The routing usually fills a hole by itself within this many seconds, so a request waits that long.
REORDER_DELAY = 1.0
# After this many hidden events, the program gets a cursor without an event. Each such update costs the program a write,
# while an older cursor only makes the log scan further after a restart.
SAVE_DISTANCE = 256


class Stream:
    """Passes each event to the sink once, in order or marked as late.

    `fetch(stream, delay)` has the scheduler send requests, the first one after `delay` (s).

    Attributes:
        hops: The approximate distance to the publisher.
        has_been_up_to_date: Whether the stream has once lacked nothing. The routing may still fill a later hole.
        end: What the subscriber has heard of the end of the publisher's log.
    """

    def __init__(
        self, env: Runtime, sink: Sink, fetch: Callable[[Stream, float], None], cursor: Cursor, must_fetch: bool
    ) -> None:
        self.cursor = cursor
        self.hops = 1
        self.has_been_up_to_date = False
        self.end = LogEnd()
        self._env = env
        self._sink = sink
        self._fetch = fetch
        self._buffer = ReorderBuffer(sink, cursor)
        self._fetcher = Fetcher(env, sink, cursor, self._buffer, must_fetch)
        self._heartbeat: wire.Heartbeat | None = None  # the latest, until the position has reached it
        self._at_heartbeat: LogPosition | None = None  # the highest handled event when the previous heartbeat arrived
        self._hidden = 0  # events that heartbeats have skipped since the last cursor without an event
        self._requested_at: deque[float] = deque(maxlen=MIN_REQUESTS + 1)  # s, of the latest requests
        # The wait for the events before the held ones.
        self._waiting_since = 0.0  # s
        self._timer: Timer | None = None
        # The wait for the events that only a heartbeat or a reply has shown.
        self._missing_since = env.now()  # s
        self._missing_timer: Timer | None = None

    def close(self) -> None:
        """Drop the held events, and fetch no more."""
        self._buffer.clear()
        self._fetcher.close()
        for timer in (self._timer, self._missing_timer):
            if timer is not None:
                timer.cancel()

    def is_behind(self) -> bool:
        """Return whether the log may have events for which the subscriber is ready."""
        return (self._lacks_events() or self._heartbeat is not None) and self._sink.is_ready()

    # ---- input from the routing
    def event_received(self, arrival: Arrival) -> None:
        """Deliver or hold an event. Without room, the event is left to a later request."""
        position = LogPosition(arrival.event.epoch, arrival.event.sequence)
        if position in self._buffer or self.cursor.is_handled(position):
            return
        self._fetcher.publisher_heard()
        if not arrival.recovered:
            self.end.event_received(position, self._env.now())
        if not self._buffer:
            self._waiting_since = self._env.now()
        self.hops = arrival.event.hop_count
        self._buffer.add(position, arrival)
        self._release()
        if self._sink.room < 0 and position in self._buffer:
            self._buffer.take(position)
            self._fetcher.must_fetch = True
        self._fetch_if_behind(position.epoch)

    def heartbeat_received(self, heartbeat: wire.Heartbeat) -> None:
        """Skip the hidden events, or fetch the missing ones."""
        earlier = self._at_heartbeat
        if (slot := new_slot_of(heartbeat, self._sink.filters)) is not None:
            self._buffer.name_slot(heartbeat.epoch, slot)
        # Without a slot, a heartbeat may show only hidden events. No notice is due while a probe can still tell.
        if self._last_missing() is None or (self._fetcher.state is FetchState.IDLE and not self._needs_fetch()):
            self._missing_since = self._env.now()
        self.end.heartbeat_received(heartbeat, self._env.now())
        if earlier is not None and earlier.epoch == heartbeat.epoch and earlier.sequence > (heartbeat.sequence or 0):
            # The cursor has been ahead of the publisher for two heartbeats, which no reordering explains. Ask the log.
            self._fetcher.must_fetch = True
        self._at_heartbeat = LogPosition(heartbeat.epoch, self.cursor.highest(heartbeat.epoch))
        self._heartbeat = heartbeat
        self.hops = len(heartbeat.route)
        self._fetcher.publisher_heard()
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

    def _lacks_events(self) -> bool:
        """Return whether anything but a heartbeat calls for a request."""
        return self._fetcher.must_fetch or bool(self._buffer) or self.cursor.has_hole()

    def _needs_fetch(self) -> bool:
        """Return whether a request is due. A heartbeat counts only with a slot, which shows that an event matches."""
        has_slot = self._heartbeat is not None and self._buffer.slot(self._heartbeat.epoch) is not None
        return has_slot or self._lacks_events()

    def _fetch_if_behind(self, epoch: Epoch | None) -> None:
        """Fetch, unless the only sign is a heartbeat without a slot. The scheduler then probes when it can."""
        self.has_been_up_to_date |= self.cursor.position is not None and not self._lacks_events()
        if self.is_behind():
            if self._fetcher.state is not FetchState.WAITING and self._needs_fetch():
                self._fetch(self, 0.0 if self._buffer.slot(epoch) is None else REORDER_DELAY)
            if self._buffer and self._timer is None:
                self._check_wait()
        if self._missing_timer is None:
            self._check_missing()

    # ---- delivering in order
    def _release(self) -> None:
        """Deliver the held events that follow no unreported hole, and then apply the heartbeat."""
        cursor = self.cursor
        if not self._sink.is_ready():
            return
        if self._heartbeat is not None:
            self._enter_epoch(self._heartbeat)
        for epoch in self._buffer.epochs():
            for position in self._buffer.lowest(epoch):
                registration = self._buffer.registration()
                if registration is None or registration.epoch != epoch:
                    self._adopt_slot(self._buffer[position])
                if not cursor.is_in(epoch) and epoch not in cursor.epochs_ahead:
                    break
                previous = self._buffer.match_before(position)
                if not self._sink.is_ready() or previous > cursor.highest(epoch):
                    break
                self._waiting_since = self._missing_since = self._env.now()
                if self._is_next(previous, position):
                    self._buffer.deliver_in_turn(self._buffer.take(position))
                    if self.end.is_reached_by(position):
                        # The routing has taken over, and the next event or heartbeat will show any further hole.
                        self._fetcher.must_fetch = False
                else:
                    self._buffer.deliver_out_of_turn(self._buffer.take(position))
        if self._heartbeat is not None and self._sink.is_ready():
            self._skip_silence(self._heartbeat)

    def _adopt_slot(self, arrival: Arrival) -> None:
        """Register without a request, if an event names the slot, and its silence leaves nothing to fetch."""
        cursor = self.cursor
        event = arrival.event
        wanted = self._sink.filters.short_hash
        silence = next((one for one in silences_of(event) if one.filters == wanted), None)
        if silence is None or cursor.has_hole():
            return
        previous = max(event.sequence - 1 - silence.events, 0)
        is_first_due = arrival.published_at + AGE_ERROR - silence.seconds < self._sink.first_start()
        if is_first_due and (cursor.position is None or cursor.is_in(event.epoch)):
            cursor.advance(LogPosition(event.epoch, previous))
        if self._is_next(previous, LogPosition(event.epoch, event.sequence)):
            cursor.registration = Registration(self._sink.digest, event.epoch, silence.slot)
            self._fetcher.must_fetch = False

    def _enter_epoch(self, heartbeat: wire.Heartbeat) -> None:
        """Move to the start of the heartbeat's epoch without a request, if nothing is missing before."""
        at = self.cursor.position
        if at is None:
            slot = self._buffer.slot(heartbeat.epoch)
            is_silent = slot is not None and last_match(heartbeat, slot) == 0
            may_enter = heartbeat.previous is None and (is_silent or LogPosition(heartbeat.epoch, 1) in self._buffer)
        else:
            may_enter = heartbeat.previous == at and at.epoch not in self._buffer.epochs()
        if may_enter and not self.cursor.has_hole():
            self.cursor.advance(LogPosition(heartbeat.epoch, 0))
            self._fetcher.must_fetch = False

    def _is_next(self, previous: int, event: LogPosition) -> bool:
        """Return whether an event is in turn, given the number of the last earlier event that may match."""
        at = self.cursor.position
        return at is not None and at.epoch == event.epoch and previous <= at.sequence < event.sequence

    def _skip_silence(self, heartbeat: wire.Heartbeat) -> None:
        """Move the position to the heartbeat's last event, if the filters hide all events up to there."""
        at = self.cursor.position
        if at is None or at.epoch != heartbeat.epoch:
            return
        if last_match(heartbeat, self._buffer.slot(at.epoch)) > at.sequence:
            return
        self._heartbeat = None
        end = LogPosition(heartbeat.epoch, heartbeat.sequence or 0)
        self.cursor.advance(end)
        self._hidden += max(end.sequence - at.sequence, 0)
        if self._hidden >= SAVE_DISTANCE:
            self._hidden = 0
            self._sink.report(self.cursor, None)

    # ---- the bounded wait
    def _check_wait(self) -> None:
        """Give up on the events before the held ones once MAX_WAIT has passed without progress."""
        self._timer = None
        if not self._buffer or not self._sink.is_ready():
            return
        remaining = self._waiting_since + MAX_WAIT - self._env.now()
        has_asked = self._has_asked_in_vain(self._waiting_since)
        if remaining > RETRY_MARGIN + REORDER_DELAY:
            self._timer = self._env.call_later(remaining - RETRY_MARGIN, self._check_wait)
        elif remaining > REORDER_DELAY:
            if not has_asked:
                self._fetch(self, 0.0)
            self._timer = self._env.call_later(remaining, self._check_wait)
        else:
            for epoch in sorted(self._buffer.epochs(), key=self._estimated_order):
                self._give_up(epoch, "timeout" if has_asked else "congestion")

    def _has_asked_in_vain(self, since: float) -> bool:
        """Return whether enough requests since a time (s) have had their chance."""
        latest = self._env.now() - REORDER_DELAY
        return sum(since <= time <= latest for time in self._requested_at) >= MIN_REQUESTS

    def _last_missing(self) -> LogPosition | None:
        return self.end.last_missing(self.cursor, self._buffer.slot)

    def _check_missing(self) -> None:
        """Report the announced events that neither arrive nor precede a held event."""
        self._missing_timer = None
        if not self._sink.is_ready() or (last := self._last_missing()) is None:
            return
        now = self._env.now()
        if self._sink.age(self.end.announced_at - now) < 0:  # the events precede all subscriptions
            return
        remaining = self._missing_since + MAX_WAIT - now
        # With held events, `_give_up` comes first, and may leave nothing to report.
        is_due = remaining <= REORDER_DELAY and not self._buffer
        if not is_due or not self._has_asked_in_vain(self._missing_since):
            if is_due:  # no event waits, so the notice can wait for the requests
                self._fetcher.must_fetch = True
                self._fetch(self, 0.0)
            self._missing_timer = self._env.call_later(max(remaining, REORDER_DELAY), self._check_missing)
            return
        self.end.mark_reported(last)
        before = LogPosition(last.epoch, last.sequence + 1)
        self._buffer.report_gap(self._last_before_hole(last.epoch), before, "timeout")

    def _last_before_hole(self, epoch: Epoch) -> LogPosition | None:
        highest = self.cursor.highest(epoch)
        return self.cursor.position if highest < 0 else LogPosition(epoch, highest)

    def _estimated_order(self, epoch: Epoch) -> float:
        """Return a sort key that puts the position's epoch first, and the others by their first held event's time."""
        return -math.inf if self.cursor.is_in(epoch) else self._buffer[next(self._buffer.lowest(epoch))].published_at

    def _give_up(self, epoch: Epoch, reason: str) -> None:
        """Report one gap up to the epoch's last hole, and deliver the held events."""
        cursor = self.cursor
        highest = cursor.highest(epoch)
        before = self._buffer.numbers(epoch)[0]
        for sequence in self._buffer.numbers(epoch):
            if self._buffer.match_before(LogPosition(epoch, sequence)) > highest:
                before = sequence
            highest = sequence
        self._buffer.report_gap(self._last_before_hole(epoch), LogPosition(epoch, before), reason)
        if cursor.highest(epoch) < 0:
            cursor.epochs_ahead.append(epoch)
        for position in self._buffer.lowest(epoch):
            self._buffer.deliver_out_of_turn(self._buffer.take(position))

    # ---- fetching
    def request(self, local: NodeId, number: int, max_bytes: int, timeout: float) -> Request:
        """Return the request for the next batch. Its reply is expected within `timeout` (s)."""
        self._requested_at.append(self._env.now())
        heartbeat_epoch = None if self._at_heartbeat is None else self._at_heartbeat.epoch
        return self._fetcher.request(local, number, max_bytes, timeout, self._heartbeat, heartbeat_epoch)

    def reply_received(self, request: Request, reply: wire.LogReply, uptime: float) -> bool:
        """Deliver a batch, and return whether the stream has advanced. `uptime` (s) is the host's."""
        before = self._fetcher.progress()
        if not self._fetcher.reply_received(request, reply, uptime):
            if has_advanced := before != self._fetcher.progress():
                # The publisher answers, so no timeout is due. The held events still wait no longer than MAX_WAIT.
                self._requested_at.clear()
                self._missing_since = self._env.now()
            return has_advanced
        self.end.reply_received(reply, request.sent_at, self._env.now())
        if reply.is_last and self._heartbeat is request.heartbeat:
            self._heartbeat = None
        self._sink.report(self.cursor, None)
        self._release()
        if has_advanced := before != self._fetcher.progress():
            self._waiting_since = self._missing_since = self._env.now()
        if self._missing_timer is None:
            self._check_missing()
        return has_advanced
