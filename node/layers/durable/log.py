"""The log of the events that a node has published, in all its incarnations.

A row's key, the *offset*, has the incarnation's number in its upper bits, and the sequence number in its lower 32.
Its data is the stored event. A full log first reduces expired events to *stubs*, which lack the payload. Filters can
still be matched against a stub, so only the subscribers that wanted the event get a notice. A *marker* takes
an event's number, and tells every subscriber that the log was restored from a copy before that incarnation.

Offsets only grow, also across restarts. The log has a row for every logged event after `start` and up to `end`. It
loses rows only from its oldest end, and `truncation` then tells up to where and why. A damaged database counts as a
truncation of everything.
"""

import math
from contextlib import suppress

from roamcast.node import wire
from roamcast.node.core.base import stored_event
from roamcast.node.core.base.group_commit import Database
from roamcast.node.layers.durable.chain_table import Recent
from roamcast.node.layers.durable.cursor import MAX_SEQUENCE, LogPosition
from roamcast.node.storage import EPOCHS, EXPIRY, LOG, MAX_KEY, ROW_OVERHEAD, TRUNCATION, Opened, Row, StorageError
from roamcast.node.types import Epoch
from roamcast.node.wire.options import options_of

# The sequence number takes this many bits of an offset, as it does on the wire.
SEQUENCE_BITS = 32
# A start recalls the attributes of this many of the last events, unless their rows exceed this many bytes. That spares
# a request for each subscriber that is not further behind.
MAX_RECALLED = 256
MAX_RECALLED_BYTES = 1 << 20
# A full log discards one part in this many at a time. That saves a truncation for each event, and keeps the log nearly
# full.
TRUNCATION_STEPS = 256
# A shorter payload than this many bytes stays after its expiry, because a row in EXPIRY would cost about as much.
MIN_EXPIRING_BYTES = 2 * ROW_OVERHEAD
# This byte marks a stub, because no encoded event begins with it.
STUB_PREFIX = b"\xff"
# A marker is a stub of no event.
MARKER = STUB_PREFIX


class PublicationLog:
    """Holds the latest `max_bytes` of events. Methods that read raise StorageError.

    Attributes:
        sequence: The number of this incarnation's last event, which may be uncommitted.
        previous: The last event of the earlier incarnations, or None.
        has_marker: Whether this incarnation has logged a marker.
        truncation: The offset and time of the last event that is gone, with the reason as its data; or None.
    """

    def __init__(self, database: Database, epoch: Epoch, max_bytes: int) -> None:
        self.sequence = 0
        self.previous: LogPosition | None = None
        self.bytes = 0
        self.has_marker = False
        self.truncation: Row | None = None
        self._database = database
        self._epoch = epoch
        self._max_bytes = max_bytes
        self._epochs: dict[int, Epoch] = {}  # by incarnation
        self._incarnations: dict[Epoch, int] = {}
        self._started_at: dict[int, float] = {}  # s, by incarnation
        self._base = 0  # the offset before this incarnation's first event
        self._expiries: dict[int, float] = {}  # s, of the rows in EXPIRY, by ascending offset
        database.on_open.append(self._load)

    def _load(self, opened: Opened) -> None:
        database = self._database
        rows = database.read(EPOCHS, 0, MAX_KEY)
        self._epochs = {row.key: int.from_bytes(row.data) or MAX_SEQUENCE for row in rows}
        incarnation = max(self._epochs, default=0) + 1
        self._epochs[incarnation] = self._epoch
        self._incarnations = {epoch: number for number, epoch in self._epochs.items()}
        self._started_at = {row.key: row.time for row in rows} | {incarnation: database.now()}
        self._base = incarnation << SEQUENCE_BITS
        self.bytes = opened.log_bytes
        self._expiries = {
            row.key: row.time + int.from_bytes(row.data) / 1000 for row in database.read(EXPIRY, 0, MAX_KEY) if row.data
        }
        self.truncation = next(iter(database.read(TRUNCATION, 0, 1)), None)
        database.put(EPOCHS, Row(incarnation, database.now(), self._epoch.to_bytes(4)))
        if opened.was_damaged or self.sequence:
            self._truncate(Row(self.end, database.now(), b"log_lost"))
            self.bytes = 0
        self.previous = self.position_of(self.offset_at(math.inf)) if self.has_published else None
        database.commit_soon()

    @property
    def has_published(self) -> bool:
        """Whether this or an earlier incarnation has logged an event."""
        return self.bytes > 0 or self.truncation is not None

    @property
    def start(self) -> int:
        """The offset after which the log is complete."""
        return 1 << SEQUENCE_BITS if self.truncation is None else self.truncation.key

    @property
    def end(self) -> int:
        """The offset of the last event, or of this incarnation's start."""
        return self._base + self.sequence

    def append(self, event: wire.Event, now: float) -> None:
        """Add an event with its time (s), and make room if the log is full."""
        self.sequence = event.sequence
        if len(event.payload) >= MIN_EXPIRING_BYTES and (lifetime := options_of(event).lifetime):
            self._expiries[self.end] = now + lifetime
            self._database.put(EXPIRY, Row(self.end, now, min(math.ceil(lifetime * 1000), MAX_KEY).to_bytes(8)))
        self._add_row(stored_event.encode(event), now)

    def append_marker(self, sequence: int, now: float) -> None:
        """Add a marker with a number that no event has, and its time (s)."""
        self.sequence = sequence
        self.has_marker = True
        self._add_row(MARKER, now)

    def _add_row(self, data: bytes, now: float) -> None:
        self.bytes += len(data) + ROW_OVERHEAD
        self._database.put(LOG, Row(self.end, now, data))
        self._database.commit_soon()
        if self.bytes > self._max_bytes:
            with suppress(StorageError):  # the database reports the error to the publisher
                self._make_room(now)

    def _make_room(self, now: float) -> None:
        target = self._max_bytes - self._max_bytes // TRUNCATION_STEPS
        for offset in [offset for offset, expires_at in self._expiries.items() if expires_at < now]:
            if self.bytes > target:
                self._remove_payload(offset)
        if self.bytes > self._max_bytes:
            self._discard(self.bytes - target)

    def _remove_payload(self, offset: int) -> None:
        # The read finds no row while the event is uncommitted.
        for row in self.read(offset - 1, 1):
            if row.key == offset and (event := stored_event.decode(row.data)) is not None:
                stub = STUB_PREFIX + stored_event.encode(event._replace(payload=b""))
                self.bytes -= len(row.data) - len(stub)
                self._database.put(LOG, row._replace(data=stub))
            del self._expiries[offset]
            self._database.delete(EXPIRY, offset, offset)

    def _discard(self, size: int) -> None:
        if rows := self.read(self.start, size):
            self.bytes -= sum(len(self._database.latest(LOG, row).data) + ROW_OVERHEAD for row in rows)
            self._truncate(rows[-1]._replace(data=b"overflow"))

    def _truncate(self, last: Row) -> None:
        self.truncation = last
        self._database.delete(LOG, 0, last.key)
        if self._expiries:
            self._expiries = {offset: time for offset, time in self._expiries.items() if offset > last.key}
            self._database.delete(EXPIRY, 0, last.key)
        self._database.delete(TRUNCATION, 0, last.key - 1)
        self._database.put(TRUNCATION, last)

    def read(self, after: int, max_bytes: int) -> list[Row]:
        """Return the committed rows after an offset, up to the row that reaches `max_bytes`."""
        return self._database.read(LOG, after, max_bytes)

    def previous_events(self) -> list[Recent]:
        """Return the last rows of the previous epoch, with numbers up to 0, and times (s) by the host's uptime.

        A first item without attributes stands for all earlier events, if there were any.
        """
        if self.previous is None or (end := self.offset_of(self.previous)) is None:
            return []
        uptime = self._database.uptime()
        after = max(end - MAX_RECALLED, end & ~MAX_SEQUENCE, self.start)
        rows = self.read(after, MAX_RECALLED_BYTES)
        if not rows or rows[-1].key != end:
            return [Recent(0, uptime, None)]
        recalled = []
        for row in rows:
            time = uptime - max(self._database.now() - row.time, 0.0)
            event = stored_event.decode(row.data.removeprefix(STUB_PREFIX))
            attributes, size = (None, 0) if event is None else (event.attributes, len(row.data) - len(event.payload))
            recalled.append(Recent(row.key - end, time, attributes, size))
        if self.truncation is None and self.read(self.start, 1) == rows[:1]:
            return recalled
        return [Recent(after - end, recalled[0].time, None), *recalled]

    def started_at(self, offset: int) -> float:
        """Return the time (s, by the database's clock) at which a row's incarnation began."""
        return self._started_at[offset >> SEQUENCE_BITS]

    def offset_at(self, time: float) -> int:
        """Return the offset of the last event before a time (s, by the database's clock), or else `start`."""

        def precedes_only_later_events(offset: int) -> bool:
            return all(row.time >= time for row in self.read(offset, 1))

        if precedes_only_later_events(self.start):
            return self.start
        low = self.start
        high = self.end
        while low < high:  # `bisect` takes only 2**31 offsets on a 32-bit system
            middle = (low + high) // 2
            if precedes_only_later_events(middle):
                high = middle
            else:
                low = middle + 1
        return low

    def offset_of(self, position: LogPosition) -> int | None:
        """Return a position's offset, or None if this log has never had the epoch."""
        incarnation = self._incarnations.get(position.epoch)
        return None if incarnation is None else incarnation << SEQUENCE_BITS | position.sequence

    def position_of(self, offset: int) -> LogPosition:
        return LogPosition(self._epochs[offset >> SEQUENCE_BITS], offset & MAX_SEQUENCE)
