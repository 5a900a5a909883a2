"""The events that wait for a channel: their turns, and which of them are dropped under overload.

A message in the backlog has no sequence number yet, so it can still be overtaken or dropped. The messages of a
channel fall into three classes (`priority` in schema/messages.toml):

    urgent      control messages whose meaning does not depend on earlier events; they overtake the backlog
    fence       all other control messages; they follow everything that was sent before them
    event       flows take turns, fragment by fragment (fair_queue.py); backfill and carried events are one more flow

A message is *waiting* until its first segment leaves, and then *started* until its last one does. Only a waiting
message can be dropped. The messages of one flow start in their order.
"""

import math
from collections import OrderedDict
from collections.abc import Callable, Iterator
from typing import Final

from roamcast.node.core.link.fair_queue import FairQueue
from roamcast.node.core.link.reliable.segment import MAX_FRAGMENT_BYTES, QueuedMessage, Segment
from roamcast.node.environment import Runtime
from roamcast.node.wire.stamp import MIN_WAIT

# Backfill and carried events share this flow. It is negative and differs from NO_EVENT, so nothing else has it.
BACKFILL_FLOW: Final = -2
# A backlog of up to this many bytes keeps its order. It leaves within a round trip, so taking turns would gain nothing.
FIFO_BYTES: Final = 6000
# A message is overtaken by at most this many later ones. That is half the window of a duplicate filter, which rejects
# older events.
MAX_OVERTAKING: Final = 2048
# At most this many messages of a channel are started at a time, because the receiver needs a buffer for each.
MAX_INTERLEAVED: Final = 16
# Dropping for delay spares this many bytes at the end of a backlog. They leave in two datagrams, so dropping would gain
# nothing.
MIN_STANDING_BYTES: Final = 2400
# The delay may stay at twice the target for this multiple of the target before events are dropped. A higher value lets
# longer bursts pass, but ends a standing queue later.
BURST_TOLERANCE: Final = 8
# For this multiple of the target after a drop, any delay above the target causes further drops. The overload has
# probably not ended, so the queue must not build up again.
RELAPSE_TIME: Final = 8
# A wait of less than this many seconds is not counted, because a real host takes about that long to process an event.
MIN_DELAY: Final = 0.005


class DelayControl:
    """Tells a standing queue from a burst by the waiting time, as CoDel does (RFC 8289).

    CoDel then drops a few packets and relies on TCP to slow down. Publishers need not slow down, so we drop the
    oldest events until the delay is well below `target` (s). Soon after a drop, no further burst is tolerated.
    """

    def __init__(self, target: float) -> None:
        self._target = target
        self.acceptable = target / 3  # s, the delay at which dropping ends
        self._excess = 0.0  # s², the delay above the target, integrated over time as in PIE (RFC 8033)
        self._checked_at = self._dropped_at = -math.inf

    def should_drop(self, delay: float, now: float) -> bool:
        """Return whether to drop the message at the head, which has waited for `delay` seconds."""
        checked_at, self._checked_at = self._checked_at, now
        if delay <= self.acceptable:
            self._excess = 0.0
            return False
        elapsed = min(now - checked_at, delay)
        self._excess = max(self._excess + (delay - elapsed / 2 - self._target) * elapsed, 0.0)
        relapse = delay > self._target and now - self._dropped_at < RELAPSE_TIME * self._target
        if relapse or self._excess > BURST_TOLERANCE * self._target**2:
            self._excess = math.inf
            self._dropped_at = now
        return self._excess == math.inf


class Backlog:
    """The waiting events and backfill of one channel. A message is never dropped once its first fragment has left."""

    def __init__(
        self, target: float, on_sent: Callable[[float], None], on_drop: Callable[[str | None, str], None]
    ) -> None:
        """`on_sent` takes a message's waiting time (s). `on_drop` takes the id of its event, if any, and a reason."""
        self._on_sent = on_sent
        self._on_drop = on_drop
        self._control = DelayControl(target)
        self._queue: FairQueue[QueuedMessage] = FairQueue()  # with the message numbers as keys
        self._started: dict[QueuedMessage, int] = {}  # the index of the next fragment
        self._droppable: OrderedDict[int, QueuedMessage] = OrderedDict()  # by number
        self._droppable_bytes = 0
        self.bytes = 0

    def __len__(self) -> int:
        return len(self._queue)

    def __iter__(self) -> Iterator[QueuedMessage]:
        return iter(self._queue)

    def add(self, message: QueuedMessage) -> None:
        if not self._queue.add(message.flow, message.number, message, message.size):
            return
        self.bytes += message.size
        if message.droppable:
            self._droppable[message.number] = message
            self._droppable_bytes += message.size

    def delay(self, now: float) -> float:
        """Return how long the oldest fresh event has waited for its first transmission, in s."""
        for message in self._droppable.values():
            if message.flow != BACKFILL_FLOW:
                return now - message.queued_at
        return 0.0

    def peek(self) -> tuple[QueuedMessage, Segment | None]:
        """Return the next message, and its next segment unless that has yet to be cut. One must be waiting."""
        message = self._next()
        index = self._started.get(message, 0)
        return message, message.segments[index] if index < len(message.segments) else None

    def pop(self, now: float, room: int = MAX_FRAGMENT_BYTES) -> tuple[QueuedMessage, list[Segment]]:
        """Remove and return a message's next fragment, or all its segments if they cannot be interleaved.

        A message must be waiting. Overdue ones are dropped first. A new fragment has up to `room` bytes.
        """
        message = self._next()
        if message not in self._started and self._control.should_drop(self._longest_wait(now), now):
            self._drop_overdue(now)
            message = self._next()
        index = self._started.get(message, 0)
        if not index:
            self._protect(message)
            if now > message.queued_at:
                self._on_sent(now - message.queued_at)
            if message.is_retained and now - message.queued_at >= MIN_WAIT:
                return self._pop_stamped(message, now)
        segments = [message.segment(index, room)] if message.interleaved else message.segments
        size = segments[0].size if message.interleaved else message.size
        if self.bytes > FIFO_BYTES:
            self._queue.charge(size)
        self.bytes -= size
        if segments[-1].last:
            self._queue.remove(message.number)
            self._started.pop(message, None)
        else:
            self._queue.shrink(message.number, size)
            self._started[message] = index + 1
        return message, segments

    def _pop_stamped(self, message: QueuedMessage, now: float) -> tuple[QueuedMessage, list[Segment]]:
        if self.bytes > FIFO_BYTES:
            self._queue.charge(message.size)
        self.bytes -= message.size
        self._queue.remove(message.number)
        stamped = message.stamped(now)
        return stamped, stamped.all_segments()

    def evict(self, newcomer: QueuedMessage) -> bool:
        """Drop the oldest message of the longest flow, counting the newcomer. Return False if that flow has none."""
        sizes = self._queue.bytes_by_flow()
        sizes[newcomer.flow] = sizes.get(newcomer.flow, 0) + newcomer.size
        longest = max(sizes, key=lambda flow: sizes[flow])
        for message in self._queue.items_of(longest):
            if message.number in self._droppable:
                self._drop(message, "overflow")
                return True
        return False

    def clear(self) -> None:
        self._queue.clear()
        self._started.clear()
        self._droppable.clear()
        self.bytes = self._droppable_bytes = 0

    def _next(self) -> QueuedMessage:
        oldest = self._queue.oldest()
        message = oldest if self.bytes <= FIFO_BYTES else self._queue.peek()
        assert oldest is not None
        assert message is not None
        if message.number - oldest.number > MAX_OVERTAKING:
            message = oldest
        if message.interleaved and len(self._started) == MAX_INTERLEAVED and message not in self._started:
            return next(iter(self._started))
        return message

    def _longest_wait(self, now: float) -> float:
        return now - next(iter(self._droppable.values())).queued_at if self._droppable else 0.0

    def _drop_overdue(self, now: float) -> None:
        """Drop the messages that have waited too long, but spare the flows with under half the mean backlog."""
        sizes = self._queue.bytes_by_flow()
        short = self.bytes / len(sizes) / 2
        overdue: list[QueuedMessage] = []
        behind = self._droppable_bytes
        for message in self._droppable.values():
            behind -= message.size
            if now - message.queued_at <= self._control.acceptable or behind < MIN_STANDING_BYTES:
                break
            if sizes[message.flow] >= short:
                overdue.append(message)
        for message in overdue:
            self._drop(message, "congestion")
        self._control.should_drop(self._longest_wait(now), now)  # ends the dropping if the delay is now acceptable

    def _protect(self, message: QueuedMessage) -> None:
        if self._droppable.pop(message.number, None) is not None:
            self._droppable_bytes -= message.size

    def _drop(self, message: QueuedMessage, reason: str) -> None:
        self._protect(message)
        self._queue.remove(message.number)
        self.bytes -= message.size
        self._on_drop(message.event_id, reason)


class QueueStats:
    """Writes `queueing` `interval` seconds after an event has waited in any backlog or was dropped, and only then."""

    def __init__(self, env: Runtime, interval: float, queued: Callable[[], int]) -> None:
        """`queued` returns the number of messages that are waiting."""
        self._env = env
        self._interval = interval
        self._queued = queued
        self._events = self._dropped = 0
        self._total_delay = self._max_delay = 0.0

    def waited(self, delay: float) -> None:
        """Count an event that is sent after `delay` seconds."""
        if delay < MIN_DELAY:
            return
        self._schedule()
        self._events += 1
        self._total_delay += delay
        self._max_delay = max(self._max_delay, delay)

    def dropped(self) -> None:
        self._schedule()
        self._dropped += 1

    def _schedule(self) -> None:
        if not self._events and not self._dropped:
            self._env.call_later(self._interval, self._report)

    def _report(self) -> None:
        self._env.record(
            "queueing",
            events=self._events,
            mean_delay=round(self._total_delay / max(self._events, 1), 6),
            max_delay=round(self._max_delay, 6),
            queued=self._queued(),
            dropped=self._dropped,
        )
        self._events = self._dropped = 0
        self._total_delay = self._max_delay = 0.0
