"""One publisher's events on their way to one durable subscriber: when to deliver, to fetch, and to stop waiting.

A stream is *behind* while it holds an event (reorder_buffer.py), has delivered events beyond a hole, has not reached
the latest heartbeat, or must read the log for another reason (fetcher.py). Otherwise it is up to date, as far as it
knows. While the subscriber takes no updates, the stream is paused: it starts no fetch, delivers only the replies that
it has already asked for, and does not count the time as waiting.

Every event up to the cursor's position is delivered, matches no subscription of its time, or lies in a reported gap.
An event is delivered at most once, and either in its publisher's order or marked as late. After the subscriber's
`max_wait`, the stream reports a gap and delivers the held events. The position then stays before the hole, so the
missing events can still be fetched. The gap's reason is `timeout` only if MIN_REQUESTS requests were in vain. Otherwise
there has been no room or time to ask, and the reason is `congestion`.

A wait of at least MAX_WAIT begins anew with each progress, so that a long backlog arrives in order. A shorter one
holds for each event.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable

from roamcast.node import wire
from roamcast.node.environment import Runtime, Timer
from roamcast.node.layers.durable.cursor import Cursor, LogPosition
from roamcast.node.layers.durable.fetcher import Fetcher, FetchState, Request
from roamcast.node.layers.durable.links import NO_EVENT
from roamcast.node.layers.durable.log_end import LogEnd
from roamcast.node.layers.durable.reorder_buffer import ReorderBuffer
from roamcast.node.layers.durable.sink import Arrival, Sink
from roamcast.node.types import Epoch, NodeId

# After this many seconds without progress, missing events are reported, and by default held ones are delivered. The
# wait spans four heartbeats, each of which can bring a new route.
MAX_WAIT = 60.0
# A timeout needs this many requests in vain, so that neither a lost request nor a long queue causes one.
MIN_REQUESTS = 3
# This many seconds before its wait is over, a stream that has sent too few requests asks again, and retries.
RETRY_MARGIN = 15.0
# The routing usually fills a hole by itself within this many seconds, so a request waits that long.
REORDER_DELAY = 1.0
# A wait counts as over this many seconds before its end, since timers are not exact.
TIMER_SLACK = 0.001
# After this many hidden events, the program gets a cursor without an event. Each such update costs the program a write,
# while an older cursor only makes the log scan further after a restart.
SAVE_DISTANCE = 256


class Stream:
    """Passes each event to the sink once, in order or marked as late.

    `fetch(stream, delay)` has the scheduler send requests, the first one after `delay` (s).

    Attributes:
        hops: The approximate distance to the publisher.
        max_wait: The seconds for which later events wait for a missing one.
        end: What the subscriber has heard of the end of the publisher's log.
    """

    def __init__(
        self, env: Runtime, sink: Sink, fetch: Callable[[Stream, float], None], cursor: Cursor, must_fetch: bool
    ) -> None:
        self.cursor = cursor
        self.hops = 1
        self.max_wait = sink.max_wait
        self.end = LogEnd()
        self._env = env
        self._sink = sink
        self._fetch = fetch
        self._buffer = ReorderBuffer(sink, cursor)
        self._fetcher = Fetcher(env, sink, cursor, self._buffer, must_fetch)
        self._heartbeat: wire.Heartbeat | None = None  # the latest, until it shows nothing missing
        self._written_at = 0.0  # s of the host's uptime, at the latest, of that heartbeat
        self._latest: wire.Heartbeat | None = None
        self._linked_in: Epoch | None = None  # the publisher's epoch, if it is known to have the subscriber's filters
        self._at_heartbeat: LogPosition | None = None  # the highest handled event when the previous heartbeat arrived
        self._has_saved_cursor = False  # before it had a position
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
        return (self._lacks_events() or self._heartbeat is not None) and self._is_ready()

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
        # Without a link, a heartbeat may show only hidden events. No notice is due while a probe can still tell.
        if self._last_missing() is None or (self._fetcher.state is FetchState.IDLE and not self._needs_fetch()):
            self._missing_since = self._env.now()
        self.end.heartbeat_received(heartbeat, self._env.now())
        if earlier is not None and earlier.epoch == heartbeat.epoch and earlier.sequence > (heartbeat.sequence or 0):
            # The cursor has been ahead of the publisher for two heartbeats, which no reordering explains. Ask the log.
            self._fetcher.must_fetch = True
        self._at_heartbeat = LogPosition(heartbeat.epoch, self.cursor.highest(heartbeat.epoch))
        self._heartbeat = self._latest = heartbeat
        self._written_at = self._sink.uptime() - heartbeat.age / 1000
        self._linked_in = None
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

    def has_backlog(self) -> bool:
        """Return whether events are held, or known to wait in the log."""
        return self._fetcher.must_fetch or bool(self._buffer) or self.cursor.has_hole()

    def _is_ready(self) -> bool:
        return self._sink.is_ready(self.cursor)

    def _lacks_events(self) -> bool:
        """Return whether anything but a heartbeat calls for a request."""
        return self.has_backlog() or self._sink.has_open_claims(self.cursor)

    def _needs_fetch(self) -> bool:
        """Return whether a request is due. A heartbeat counts only with a link or a hint, which shows a match."""
        has_link = self._heartbeat is not None and self._heartbeat.epoch == self._linked_in
        return has_link or self._lacks_events()

    def _is_hole_known(self, epoch: Epoch) -> bool:
        """Return whether an event is known to be missing, so that the routing may still bring it."""
        first = next(self._buffer.lowest(epoch), None)
        if first is None or not self._buffer[first].event.silences:
            return epoch == self._linked_in
        return (self._buffer.link_of(self._buffer[first]) or 0) > 0

    def holds_events(self) -> bool:
        return bool(self._buffer)

    def _fetch_if_behind(self, epoch: Epoch | None) -> None:
        """Fetch, unless the only sign is a heartbeat without a link. The scheduler then probes when it can."""
        if self.is_behind():
            if epoch is not None and self.cursor.position is None and not self._has_saved_cursor:
                # A subscriber that ends before the reply then knows the publisher at its next start, and asks at once.
                self._has_saved_cursor = True
                self._sink.report(self.cursor, None)
            if self._fetcher.state is not FetchState.WAITING and self._needs_fetch():
                self._fetch(self, REORDER_DELAY if epoch is not None and self._is_hole_known(epoch) else 0.0)
            if self._buffer and self._timer is None:
                self._check_wait()
        if self._missing_timer is None:
            self._check_missing()

    # ---- delivering in order
    def _release(self) -> None:
        """Deliver the held events that follow no unreported hole, and then apply the heartbeat."""
        cursor = self.cursor
        if not self._is_ready():
            return
        if self._heartbeat is not None:
            self._enter_epoch(self._heartbeat.epoch, self._owed_by(self._heartbeat))
        for epoch in self._buffer.epochs():
            for position in self._buffer.lowest(epoch):
                previous = self._buffer.owed_before(self._buffer[position])
                self._enter_epoch(epoch, previous)
                if not cursor.is_in(epoch) and epoch not in cursor.epochs_ahead:
                    break
                if not self._is_ready() or previous > cursor.highest(epoch):
                    break
                if self._is_next(previous, position):
                    self._buffer.deliver_in_turn(self._buffer.take(position))
                    if self.end.is_reached_by(position):
                        # The routing has taken over, and the next event or heartbeat will show any further hole.
                        self._fetcher.must_fetch = False
                else:
                    self._buffer.deliver_out_of_turn(self._buffer.take(position))
                self._note_progress()
        if self._heartbeat is not None and self._is_ready():
            self._skip_silence(self._heartbeat)

    def _note_progress(self) -> None:
        now = self._missing_since = self._env.now()
        held_since = now if self.max_wait >= MAX_WAIT else min(self._buffer.held_since(), now)
        self._waiting_since = max(self._waiting_since, held_since)

    def _owed_by(self, heartbeat: wire.Heartbeat) -> int:
        """Return the number of the last event up to a heartbeat that may be owed, as far as its links prove."""
        last = heartbeat.sequence or 0
        linked = self._sink.filters_for(self.cursor).last_owed(heartbeat.silences, last, self._written_at)
        return last if linked is None else linked

    def _lacks_nothing(self, epoch: Epoch, owed: int) -> bool:
        """Return whether the position has passed the event with this number, or an epoch's start if that is earlier."""
        at = self.cursor.position
        if at is not None and at.epoch == epoch:
            return owed <= at.sequence
        if at is None and owed == NO_EVENT:
            return True
        if self._latest is None or self._latest.epoch != epoch:
            return False
        if at is None or self._latest.previous is None:
            return at is None and self._latest.previous is None and owed <= 0
        previous_epoch, end = self._latest.previous
        # A position beyond that end needs a request, since the log may have been restored.
        return at.epoch == previous_epoch and owed <= 0 and end + owed <= at.sequence <= end

    def _enter_epoch(self, epoch: Epoch, owed: int) -> None:
        """Move to an epoch's start without a request, if nothing is missing before. `owed` is from one of its links."""
        at = self.cursor.position
        if self.cursor.is_in(epoch) or self.cursor.has_hole() or (at is not None and self._buffer.numbers(at.epoch)):
            return
        # Without a position, the epoch's first events may precede the subscription, and only the log can tell.
        if self._lacks_nothing(epoch, owed if at is None else min(owed, 0)):
            self.cursor.advance(LogPosition(epoch, 0))
            self._fetcher.must_fetch = False

    def _is_next(self, previous: int, event: LogPosition) -> bool:
        """Return whether an event is in turn, given the number of the last earlier event that may match."""
        at = self.cursor.position
        return at is not None and at.epoch == event.epoch and previous <= at.sequence < event.sequence

    def _skip_silence(self, heartbeat: wire.Heartbeat) -> None:
        """Settle a heartbeat that shows no missing event. A link moves the position to its end, and a hint does not."""
        end = LogPosition(heartbeat.epoch, heartbeat.sequence or 0)
        filters = self._sink.filters_for(self.cursor)
        hinted = filters.last_owed(heartbeat.silences, end.sequence, self._written_at, heartbeat.nonce)
        if hinted is not None:
            self._linked_in = end.epoch
            self.end.narrow(hinted)
        if not self._lacks_nothing(end.epoch, end.sequence if hinted is None else hinted):
            return
        self._heartbeat = None
        self.end.clear()
        if self.end.is_reached_by(end) and self.cursor.highest(end.epoch) <= end.sequence:
            self._fetcher.must_fetch = False
        at = self.cursor.position
        if at is None or at.epoch != end.epoch or self._owed_by(heartbeat) > at.sequence:
            return
        self.cursor.advance(end)
        self._hidden += max(end.sequence - at.sequence, 0)
        if self._hidden >= SAVE_DISTANCE:
            self._hidden = 0
            self._sink.report(self.cursor, None)

    # ---- the bounded wait
    def _check_wait(self) -> None:
        """Give up on the events before the held ones once the wait is over."""
        self._timer = None
        if not self._buffer or not self._is_ready():
            return
        remaining = self._waiting_since + self.max_wait - self._env.now()
        has_asked = self._has_asked_in_vain(self._waiting_since)
        if remaining > RETRY_MARGIN + REORDER_DELAY:
            self._timer = self._env.call_later(remaining - RETRY_MARGIN, self._check_wait)
        elif remaining > TIMER_SLACK:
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
        return self.end.last_missing(self.cursor)

    def _check_missing(self) -> None:
        """Report the announced events that neither arrive nor precede a held event."""
        self._missing_timer = None
        if not self._is_ready() or (last := self._last_missing()) is None:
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
            if self._buffer.owed_before(self._buffer[LogPosition(epoch, sequence)]) > highest:
                before = sequence
            highest = sequence
        self._buffer.report_gap(self._last_before_hole(epoch), LogPosition(epoch, before), reason)
        if cursor.highest(epoch) < 0:
            cursor.epochs_ahead.append(epoch)
        for position in self._buffer.lowest(epoch):
            self._buffer.deliver_out_of_turn(self._buffer.take(position))

    # ---- fetching
    def request(self, local: NodeId, number: int, max_bytes: int, timeout: float, has_room: bool) -> Request:
        """Return the request for the next batch. Its reply is expected within `timeout` (s)."""
        if has_room:  # the loss of a request on a full channel is no sign of an absent publisher
            self._requested_at.append(self._env.now())
        heartbeat_epoch = None if self._at_heartbeat is None else self._at_heartbeat.epoch
        return self._fetcher.request(local, number, max_bytes, timeout, self._heartbeat, heartbeat_epoch)

    def reply_received(self, request: Request, reply: wire.LogReply, uptime: float) -> bool:
        """Deliver a batch, and return whether the stream has advanced. `uptime` (s) is the host's."""
        before = self._fetcher.progress()
        if not self._fetcher.reply_received(request, reply, uptime):
            if has_advanced := before != self._fetcher.progress():
                # The publisher answers, so no timeout is due. The held events still wait no longer.
                self._requested_at.clear()
                self._missing_since = self._env.now()
            return has_advanced
        self._linked_in = reply.end[0]
        self.end.reply_received(reply, request.sent_at, self._env.now())
        if reply.is_last and self._heartbeat is request.heartbeat:
            self._heartbeat = None
        self._sink.report(self.cursor, None)
        self._release()
        if has_advanced := before != self._fetcher.progress():
            self._note_progress()
        if self._missing_timer is None:
            self._check_missing()
        return has_advanced
