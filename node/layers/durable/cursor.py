"""A subscriber's progress in one publisher's log.

A cursor has no position until the publisher's log is first located. Within an epoch, the position then only moves
forward, except by `rewind`. Handled numbers beyond the position mean that there is a hole, and unhandled ones before it
lie in a gap. Each epoch's ranges are sorted, and neither overlap nor touch.
"""

from __future__ import annotations

import json
from typing import NamedTuple

from roamcast.node.types import Epoch, NodeId
from roamcast.node.util import compact_json

# Sequence numbers and epochs have 32 bits on the wire.
MAX_SEQUENCE = 2**32 - 1
# A cursor recognizes duplicates from this many incarnations of the publisher. The limit bounds the cursor's text, which
# goes to the program with every event.
MAX_EPOCHS = 16
# A cursor keeps this many ranges per epoch, for the same reason. Only events that were delivered beyond a hole need
# more than two.
MAX_RANGES = 512


class LogPosition(NamedTuple):
    """A place in a log: just after the event with this number."""

    epoch: Epoch
    sequence: int


class Cursor:
    """The position from which to fetch, and the numbers that are *handled*: delivered, or known not to match.

    Attributes:
        position: None until the publisher has answered.
        epochs_ahead: The epochs from which events were delivered before the position reached them.
        settled: The number of the last claim whose events are all before the position (claims.py).
    """

    def __init__(self, publisher: NodeId) -> None:
        self.publisher = publisher
        self.position: LogPosition | None = None
        self.epochs_ahead: list[Epoch] = []
        self.settled = 0
        self._ranges: dict[Epoch, list[tuple[int, int]]] = {}  # sorted, and both ends are included

    def encode(self) -> str:
        """Return the text that a program stores."""
        ranges = list(self._ranges.items())
        optional = [{"settled": self.settled}] if self.settled else []
        return compact_json.dumps([self.publisher, self.position, *optional, self.epochs_ahead, ranges])

    @classmethod
    def decode(cls, text: str) -> Cursor:
        """Return the cursor for a result of `encode`. Raises ValueError."""
        try:
            # Cursors that were stored up to wire version 11 have a further item, which no longer matters.
            publisher, position, *optional, ahead, ranges = json.loads(text)
            cursor = cls(_number(publisher))
            if optional and isinstance(optional[0], dict):
                cursor.settled = _number(optional[0]["settled"])
            if position is not None:
                cursor.position = LogPosition(_number(position[0], lowest=1), _number(position[1]))
            cursor.epochs_ahead = list(map(_number, ahead))
            for epoch, spans in ranges:
                cursor._ranges[_number(epoch)] = [(_number(first), _number(last)) for first, last in spans]
        except (TypeError, LookupError, RecursionError) as error:
            raise ValueError(str(error)) from None
        return cursor

    def is_handled(self, event: LogPosition) -> bool:
        return any(first <= event.sequence <= last for first, last in self._ranges.get(event.epoch, ()))

    def is_in(self, epoch: Epoch) -> bool:
        """Return whether the position lies in this epoch."""
        return self.position is not None and self.position.epoch == epoch

    def highest(self, epoch: Epoch) -> int:
        """Return an epoch's highest number that is handled or before the position, or -1."""
        ranges = self._ranges.get(epoch)
        reached = self.position.sequence if self.position is not None and self.is_in(epoch) else -1
        return max(ranges[-1][1], reached) if ranges else reached

    def has_hole(self) -> bool:
        """Return whether events beyond the position were delivered."""
        position = self.position
        return bool(self.epochs_ahead) or (position is not None and self.highest(position.epoch) > position.sequence)

    def handled_ahead(self) -> list[tuple[Epoch, int, int]]:
        """Return the epoch, the first and the last number of each run of handled events beyond the position."""
        runs = [(epoch, *run) for epoch in self.epochs_ahead for run in self._ranges.get(epoch, ())]
        if (at := self.position) is None:
            return runs
        return [(at.epoch, low, high) for low, high in self._ranges.get(at.epoch, ()) if low > at.sequence] + runs

    def is_overtaken(self, event: LogPosition) -> bool:
        """Return whether a later event may have been delivered. Only the publisher knows the order of its epochs."""
        is_past_epoch = event.epoch in self._ranges and not self.is_in(event.epoch)
        return (
            event.sequence <= self.highest(event.epoch)
            or any(epoch != event.epoch for epoch in self.epochs_ahead)
            or (is_past_epoch and event.epoch not in self.epochs_ahead)
        )

    def advance(self, to: LogPosition) -> None:
        """Move the position forward over events that are all handled, and on over those that were handled before."""
        first = 0
        if self.position is not None and self.is_in(to.epoch):
            first = self.position.sequence + 1
        elif self.position is not None:
            self.mark(self.position.epoch, self.position.sequence + 1, MAX_SEQUENCE)
        self.skip(to)
        self.mark(to.epoch, first, to.sequence)
        for low, high in self._ranges.get(to.epoch, ()):
            if low <= to.sequence + 1 <= high:
                self.skip(LogPosition(to.epoch, high))

    def skip(self, to: LogPosition) -> None:
        """Move the position forward over a gap, whose events may still arrive by another way."""
        if self.position is None or not self.is_in(to.epoch) or to.sequence > self.position.sequence:
            self.position = to
        if to.epoch in self.epochs_ahead:
            self.epochs_ahead.remove(to.epoch)

    def mark(self, epoch: Epoch, first: int, last: int) -> None:
        """Note that the events from `first` to `last` are handled."""
        if first > last:
            return
        others = []
        for low, high in self._ranges.pop(epoch, ()):
            if low <= last + 1 and first <= high + 1:
                first = min(first, low)
                last = max(last, high)
            else:
                others.append((low, high))
        self._ranges[epoch] = sorted([*others, (first, last)])[-MAX_RANGES:]
        if len(self._ranges) > MAX_EPOCHS:
            del self._ranges[next(iter(self._ranges))]
            self.epochs_ahead = [one for one in self.epochs_ahead if one in self._ranges]

    def rewind(self, end: LogPosition) -> None:
        """Forget the numbers beyond the log's end, which only a forgery can have brought."""
        if self.position is not None and self.is_in(end.epoch):
            self.position = min(self.position, end)
        ranges = self._ranges.get(end.epoch, ())
        self._ranges[end.epoch] = [(low, min(high, end.sequence)) for low, high in ranges if low <= end.sequence]


def _number(value: object, lowest: int = 0) -> int:
    if type(value) is not int or not lowest <= value <= MAX_SEQUENCE:
        raise ValueError(f"{value!r:.20} is not a number of 32 bits")
    return value
