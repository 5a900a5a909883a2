"""What a subscriber has heard of the end of a publisher's log. Times are in seconds, by the node's clock."""

import math

from roamcast.node import wire
from roamcast.node.layers.durable.cursor import Cursor, LogPosition
from roamcast.node.layers.durable.links import NO_EVENT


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
        self._last_owed = 0  # the number of its last event that may be owed
        self._cleared: LogPosition | None = None  # nothing seems to be missing up to here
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
        self._last_owed = heartbeat.sequence or 0
        self._cleared = None
        self._backlog_end = None

    def narrow(self, last_owed: int) -> None:
        """Note the number of the latest heartbeat's last event that may be owed; see links.py."""
        self._last_owed = last_owed

    def clear(self) -> None:
        """Note that the latest heartbeat shows no missing event, although the position may not have reached it."""
        if self._heartbeat is not None:
            self._cleared = LogPosition(self._heartbeat.epoch, self._heartbeat.sequence or 0)
        self._heartbeat = None

    def reply_received(self, reply: wire.LogReply, asked_at: float, now: float) -> None:
        self.heard_at = now
        self._last = LogPosition(*reply.end)
        self._backlog_end = None if reply.is_last else self._last
        if not reply.is_last:
            self.announced_at = now
        if not reply.is_last or self.announced_at <= asked_at:
            self._heartbeat = None

    def last_missing(self, cursor: Cursor) -> LogPosition | None:
        """Return the last announced event that may be owed, unless it is handled or reported."""
        last = self._backlog_end
        if (heartbeat := self._heartbeat) is not None:
            if self._last_owed > 0:
                last = LogPosition(heartbeat.epoch, self._last_owed)
            elif heartbeat.previous is not None and self._last_owed != NO_EVENT:
                epoch, end = heartbeat.previous
                last = LogPosition(epoch, max(end + self._last_owed, 0))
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
        """Return the known events that the subscriber has yet to get or to skip, whether they match or not."""
        if self._last is not None and self._cleared is not None and self._cleared.epoch == self._last.epoch:
            return min(self._lag_of_position(cursor), max(self._last.sequence - self._cleared.sequence, 0))
        return self._lag_of_position(cursor)

    def _lag_of_position(self, cursor: Cursor) -> int:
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
