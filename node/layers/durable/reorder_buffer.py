"""The events of one publisher that wait for an earlier one, and their delivery to the subscriber.

An event is *held* from `add` until `take`. It is then delivered *in turn*, which moves the cursor's position to the
event, or *out of turn*, which leaves the position before the hole. Both ways mark the event as handled, and neither
delivers a handled event, so no event is delivered twice. Each held event is charged to the subscriber's `room`.
"""

import math
from bisect import insort
from collections.abc import Iterator, Sequence

from roamcast.node.layers.durable.cursor import Cursor, LogPosition
from roamcast.node.layers.durable.program import Gap
from roamcast.node.layers.durable.sink import Arrival, Sink
from roamcast.node.types import AGE_ERROR, Epoch, EventId
from roamcast.node.wire.events import size_of


class ReorderBuffer:
    """Holds events by their position, and passes events and gap notices to the sink. The caller decides when.

    Attributes:
        restored_in: The publisher's epoch while a restored log is read from its start, or else None. Events of other
            epochs are then late.
    """

    def __init__(self, sink: Sink, cursor: Cursor) -> None:
        self.restored_in: Epoch | None = None
        self._sink = sink
        self._cursor = cursor
        self._held: dict[LogPosition, Arrival] = {}
        self._numbers: dict[Epoch, list[int]] = {}  # sorted, and never empty

    # ---- holding
    def __len__(self) -> int:
        return len(self._held)

    def __contains__(self, position: LogPosition) -> bool:
        return position in self._held

    def __getitem__(self, position: LogPosition) -> Arrival:
        return self._held[position]

    def epochs(self) -> list[Epoch]:
        """Return the epochs of the held events."""
        return list(self._numbers)

    def numbers(self, epoch: Epoch) -> Sequence[int]:
        """Return the sequence numbers of an epoch's held events, in ascending order."""
        return self._numbers.get(epoch, ())

    def held_since(self) -> float:
        """Return the time (s) at which the longest held event came, or infinity."""
        return next((arrival.received_at for arrival in self._held.values()), math.inf)

    def lowest(self, epoch: Epoch) -> Iterator[LogPosition]:
        """Yield the position of the epoch's lowest held event until none is left. The caller must take each event."""
        while numbers := self._numbers.get(epoch):
            yield LogPosition(epoch, numbers[0])

    def add(self, position: LogPosition, arrival: Arrival) -> None:
        """Hold an event that is not held yet, even if the subscriber's room then becomes negative."""
        self._held[position] = arrival
        insort(self._numbers.setdefault(position.epoch, []), position.sequence)
        self._sink.room -= size_of(arrival.event)

    def take(self, position: LogPosition) -> Arrival:
        """Remove and return a held event."""
        arrival = self._held.pop(position)
        self._sink.room += size_of(arrival.event)
        numbers = self._numbers[position.epoch]
        numbers.remove(position.sequence)
        if not numbers:
            del self._numbers[position.epoch]
        return arrival

    def drop_beyond(self, end: LogPosition) -> None:
        """Drop the held events that follow `end` in its epoch."""
        for position in [one for one in self._held if one.epoch == end.epoch and one.sequence > end.sequence]:
            self.take(position)

    def clear(self) -> None:
        """Drop all held events."""
        for position in list(self._held):
            self.take(position)

    # ---- the numbers that the filters hide (links.py)
    def owed_before(self, arrival: Arrival) -> int:
        """Return the number of the last event before this one that the subscriber may be owed."""
        linked = self.link_of(arrival)
        return arrival.event.sequence - 1 if linked is None else linked

    def link_of(self, arrival: Arrival) -> int | None:
        """Like `owed_before`, but return None if the event has no valid link."""
        # The age of a late event is only an estimate, and the time of writing must never be too early.
        written_at = min(arrival.published_at + AGE_ERROR * arrival.recovered, self._sink.uptime())
        filters = self._sink.filters_for(self._cursor)
        return filters.last_owed(arrival.event.silences, arrival.event.sequence - 1, written_at)

    # ---- delivering
    def deliver_in_turn(self, arrival: Arrival) -> None:
        """Move the position to an event before which nothing is missing, and deliver the event unless it is handled."""
        cursor = self._cursor
        position = LogPosition(arrival.event.epoch, arrival.event.sequence)
        is_new = not cursor.is_handled(position)
        is_late = cursor.is_overtaken(position) or self.restored_in not in (None, position.epoch)
        cursor.advance(position)
        if is_new:
            cursor.mark(position.epoch, position.sequence, position.sequence)
            self._sink.deliver(cursor, arrival, is_late)

    def deliver_out_of_turn(self, arrival: Arrival, is_late: bool = False) -> None:
        """Deliver an event without moving the position, unless the event is handled."""
        cursor = self._cursor
        event = arrival.event
        position = LogPosition(event.epoch, event.sequence)
        if cursor.is_handled(position):
            return
        # A recovered event of another epoch may precede the position, because the log has not placed that epoch yet.
        is_unplaced = arrival.recovered and cursor.position is not None and not cursor.is_in(event.epoch)
        is_late = is_late or is_unplaced or cursor.is_overtaken(position)
        first = max(self.owed_before(arrival) + 1, 0)
        cursor.mark(event.epoch, first, event.sequence)
        self._sink.deliver(cursor, arrival, is_late)

    def report_gap(self, after: LogPosition | None, before: LogPosition, reason: str) -> None:
        """Tell the subscriber that events between the two positions may be missing."""
        publisher = self._cursor.publisher
        start = None if after is None else str(EventId(publisher, *after))
        self._sink.report(self._cursor, Gap(publisher, start, str(EventId(publisher, *before)), reason))
