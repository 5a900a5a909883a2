"""What a subscriber has heard of the end of a publisher's log. Times are in seconds, by the node's clock."""

from __future__ import annotations

import math
from collections.abc import Callable

from roamcast.node import wire
from roamcast.node.recovery.durable.cursor import Cursor, LogPosition
from roamcast.node.recovery.durable.silence import last_match
from roamcast.node.types import Epoch


class LogEnd:
    """Gives the subscriber's lag, and the events for which the subscriber is owed a delivery or a notice.

    Attributes:
        heard_at: The time of the publisher's latest event, heartbeat or reply, or None.
        announced_at: The time of the latest heartbeat or reply that has shown unread events.
    """

    def __init__(self) -> None:
        self.heard_at: float | None = None
        self.announced_at = -math.inf
        self._last: LogPosition | None = None
        self._heartbeat: wire.Heartbeat | None = None  # until a fetch has read past it
        self._backlog_end: LogPosition | None = None  # of a fetch in progress
        self._reported: LogPosition | None = None

    def event_received(self, event: LogPosition, now: float) -> None:
        """Note an event that has just been published."""
        self.heard_at = now
        if self._last is None or self._last.epoch != event.epoch or self._last.sequence < event.sequence:
            self._last = event

    def heartbeat_received(self, heartbeat: wire.Heartbeat, now: float) -> None:
        self.heard_at = self.announced_at = now
        self._last = LogPosition(heartbeat.epoch, heartbeat.sequence or 0)
        self._heartbeat = heartbeat
        self._backlog_end = None

    def reply_received(self, reply: wire.LogReply, asked_at: float, now: float) -> None:
        self.heard_at = now
        self._last = LogPosition(*reply.end)
        self._backlog_end = None if reply.is_last else self._last
        if not reply.is_last:
            self.announced_at = now
        if not reply.is_last or self.announced_at <= asked_at:
            self._heartbeat = None

    def last_missing(self, cursor: Cursor, slot_in: Callable[[Epoch], int | None]) -> LogPosition | None:
        """Return the last announced event that may match, unless it is handled or reported.

        `slot_in` returns the subscriber's slot in an epoch, if it has one.
        """
        last = self._backlog_end
        if (heartbeat := self._heartbeat) is not None and heartbeat.sequence:
            last = LogPosition(heartbeat.epoch, last_match(heartbeat, slot_in(heartbeat.epoch)))
        elif heartbeat is not None and heartbeat.previous is not None:
            last = LogPosition(*heartbeat.previous)
        if last is None or last.sequence <= cursor.highest(last.epoch):
            return None
        reported = self._reported
        return None if reported and reported.epoch == last.epoch and reported.sequence >= last.sequence else last

    def is_reached_by(self, event: LogPosition) -> bool:
        """Return whether the publisher has been heard, and has shown no event after this one."""
        last = self._last
        return last is not None and last.epoch == event.epoch and last.sequence <= event.sequence

    def mark_reported(self, last: LogPosition) -> None:
        self._reported = last

    def lag(self, cursor: Cursor) -> int:
        """Return the known events beyond the cursor's position, whether they match or not."""
        ends = {} if self._last is None else {self._last.epoch: self._last.sequence}
        if self._heartbeat is not None and self._heartbeat.previous is not None:
            ends.setdefault(*self._heartbeat.previous)
        lag = 0
        for epoch, sequence in ends.items():
            if cursor.position is not None and cursor.is_in(epoch):
                lag += max(sequence - cursor.position.sequence, 0)
            elif epoch in cursor.epochs_ahead or not cursor.is_handled(LogPosition(epoch, sequence)):
                lag += sequence
        return lag
