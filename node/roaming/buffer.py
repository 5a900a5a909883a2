"""A send buffer for events, bounded in bytes and age.

A broker has one for each device (cugola-murphy-picco-mobile-environment, section 4), and a device has one for its
publications. On overflow, the oldest event that is not in flight is dropped.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Sequence
from operator import attrgetter

from roamcast.node import wire
from roamcast.node.environment import Runtime
from roamcast.node.types import NodeId
from roamcast.node.wire.events import BufferedEvent, record_fields, version_of
from roamcast.node.wire.options import options_of

WINDOW_BYTES = 16384  # sending pauses while this many are unacknowledged
MAX_EVENT_BYTES = wire.MAX_MESSAGE - 1024  # the rest is for the enclosing message
MIN_ENTRY_BYTES = 128  # a smaller event counts as this many, so that the byte limit also bounds the entries

DropCallback = Callable[[list["Entry"], str], object]  # receives the dropped entries and the reason: bytes or age


class Entry:
    """A buffered event. Stored encoded, because decoded attributes can take many times the memory."""

    __slots__ = ("_encoded", "published_at", "end", "late", "lifetime", "serial", "since", "version")

    def __init__(self, buffered: BufferedEvent, since: float = 0.0, late: bool = False) -> None:
        self._encoded = wire.encode_message(buffered.event)
        self.version = version_of(buffered.event)
        self.published_at = buffered.published_at
        self.lifetime = options_of(buffered.event).lifetime  # s
        self.since = since  # s, when it entered the buffer
        self.late = late  # later events of its publisher may have been delivered already
        self.serial = 0  # of its transmission; 0 until it is sent
        self.end = 0  # the channel's position after its transmission

    @property
    def size(self) -> int:
        """The bytes that count against the buffer's limit."""
        return max(len(self._encoded), MIN_ENTRY_BYTES)

    @property
    def event(self) -> wire.Event:
        event = wire.decode_message(self._encoded)
        assert isinstance(event, wire.Event)
        return event

    @property
    def buffered(self) -> BufferedEvent:
        return BufferedEvent(self.event, self.published_at)


class Buffer:
    """A FIFO queue whose first entries are in flight."""

    def __init__(self, max_bytes: int, max_age: float, on_drop: DropCallback) -> None:
        """`max_age` is in seconds."""
        self._max_bytes = max_bytes
        self._max_age = max_age
        self._on_drop = on_drop
        self._entries: deque[Entry] = deque()
        self._sent = 0  # number of entries in flight
        self.bytes = 0
        self.bytes_in_flight = 0

    def __len__(self) -> int:
        return len(self._entries)

    def add(self, buffered: BufferedEvent, now: float, late: bool = False) -> None:
        """Append the event, and drop the oldest unsent ones until the buffer fits its limit."""
        self._append(Entry(buffered, now, late))

    def expire(self, now: float) -> None:
        """Drop the unsent events that have reached the age limit."""
        while self._sent < len(self._entries) and now - self._entries[self._sent].since >= self._max_age:
            self._drop_oldest("age")

    def next(self) -> Entry | None:
        """Return the first unsent entry, or None if there is none or the window is full."""
        if self._sent == len(self._entries) or self.bytes_in_flight >= WINDOW_BYTES:
            return None
        return self._entries[self._sent]

    def drop_if_outlived(self, now: float, time_scale: float) -> bool:
        """Drop the entry from `next` and return True, if its event's own lifetime has ended."""
        entry = self._entries[self._sent]
        age = now - (entry.since if entry.published_at is None else entry.published_at)
        if outlived := entry.lifetime is not None and age * time_scale > entry.lifetime:
            self._drop_oldest("age")
        return outlived

    def sent(self, serial: int, end: int) -> None:
        """Mark the entry from `next` as in flight."""
        entry = self._entries[self._sent]
        entry.serial = serial
        entry.end = end
        self._sent += 1
        self.bytes_in_flight += entry.size

    def acknowledged(self, position: int) -> None:
        """Remove the entries that the channel has delivered, up to `position`."""
        while self._sent and self._entries[0].end <= position:
            self._sent -= 1
            entry = self._entries.popleft()
            self.bytes -= entry.size
            self.bytes_in_flight -= entry.size

    def rewind(self) -> None:
        """Mark all entries as unsent, after the channel has closed."""
        self._sent = self.bytes_in_flight = 0

    def trim(self, serial: int) -> None:
        """Remove the entries that the peer has received, up to `serial`, and mark the rest as unsent."""
        self.rewind()
        kept: deque[Entry] = deque()
        for entry in self._entries:
            if 0 < entry.serial <= serial:
                self.bytes -= entry.size
            else:
                entry.serial = 0
                kept.append(entry)
        self._entries = kept

    def put_before(self, earlier: Sequence[Entry], now: float) -> int:
        """Insert earlier events at the front, sort each publisher's events, and return the number of duplicates.

        No entry may be in flight.
        """
        for entry in earlier:
            entry.since = now
            entry.late = False
        entries = [*earlier, *self.clear()]
        unique = {entry.version: entry for entry in entries}
        for entry in _in_publisher_order(list(unique.values())):
            entry.serial = 0
            self._append(entry)
        return len(entries) - len(unique)

    def clear(self) -> list[Entry]:
        """Remove and return all entries."""
        entries = list(self._entries)
        self._entries.clear()
        self.bytes = self.bytes_in_flight = self._sent = 0
        return entries

    def _append(self, entry: Entry) -> None:
        if entry.size > MAX_EVENT_BYTES:
            self._on_drop([entry], "bytes")
            return
        self._entries.append(entry)
        self.bytes += entry.size
        while self.bytes > self._max_bytes:
            self._drop_oldest("bytes")

    def _drop_oldest(self, reason: str) -> None:
        """Drop the oldest entry that is not in flight."""
        entry = self._entries[self._sent]
        del self._entries[self._sent]
        self.bytes -= entry.size
        self._on_drop([entry], reason)


def _in_publisher_order(entries: list[Entry]) -> list[Entry]:
    """Sort each publisher's events within the positions that they occupy in the list."""
    sources = [entry.event.source for entry in entries]
    by_source: defaultdict[NodeId, list[Entry]] = defaultdict(list)
    for source, entry in zip(sources, entries, strict=True):
        by_source[source].append(entry)
    for group in by_source.values():
        group.sort(key=attrgetter("version"), reverse=True)
    return [by_source[source].pop() for source in sources]


def record_dropped(env: Runtime, device: NodeId, entries: Sequence[Entry], reason: str) -> None:
    """Record that a broker has dropped these events of a device."""
    for entry in entries:
        env.record("buffer_dropped", device=device, **record_fields(entry.event), reason=reason)
