"""Events that wait for a channel to take them, and those in it that are not acknowledged: in order, bounded.

cugola-murphy-picco-mobile-environment, section 4 (the messages addressed to a client that is away). Of both ends: a
broker's for one device, a device's for what it publishes. The policy: what does not fit drops the oldest event
that is not on the air, and what has waited longer than `age` is dropped. Whoever owns a buffer records that.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Sequence
from operator import attrgetter

from roamcast.node import wire
from roamcast.node.environment import Runtime
from roamcast.node.types import NodeId
from roamcast.node.wire.events import BufferedEvent, record_fields, version_of

ON_THE_AIR = 16384  # bytes handed to a channel and not acknowledged, before more are
ROOM = 1024  # bytes that whatever carries an event may add to it
LARGEST = wire.MAX_MESSAGE - ROOM  # bytes of an event that can be carried
MIN_ENTRY_BYTES = 64  # a smaller event counts as this many, so that the byte limit also bounds the entries

Dropped = Callable[[list["Entry"], str], object]  # told of the events that are dropped, and why: bytes, age


class Entry:
    """A buffered event. Stored encoded, because decoded attributes can take many times the memory."""

    __slots__ = ("_encoded", "published_at", "end", "late", "serial", "since", "version")

    def __init__(self, held: BufferedEvent, since: float = 0.0, late: bool = False) -> None:
        self._encoded = wire.encode_message(held.event)
        self.version = version_of(held.event)
        self.published_at = held.published_at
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
    def held(self) -> BufferedEvent:
        return BufferedEvent(self.event, self.published_at)


class Buffer:
    """A queue whose first entries are on the air, and the rest not."""

    def __init__(self, most: int, age: float, dropped: Dropped) -> None:
        """`most` in bytes, `age` in s."""
        self._most = most
        self._age = age
        self._dropped = dropped
        self._entries: deque[Entry] = deque()
        self._sent = 0  # entries on the air
        self.bytes = 0
        self.bytes_on_the_air = 0

    def __len__(self) -> int:
        return len(self._entries)

    def events(self) -> list[BufferedEvent]:
        return [entry.held for entry in self._entries]

    def add(self, held: BufferedEvent, now: float, late: bool = False) -> None:
        """Append the event, and drop the oldest unsent ones until the buffer fits its limit."""
        self._append(Entry(held, now, late))

    def expire(self, now: float) -> None:
        """Drop the unsent events that have reached the age limit."""
        while self._sent < len(self._entries) and now - self._entries[self._sent].since >= self._age:
            self._drop_oldest("age")

    @property
    def is_full(self) -> bool:
        """Whether there is no more room on the air."""
        return self.bytes_on_the_air >= ON_THE_AIR

    def next(self) -> Entry | None:
        """The first entry that is not on the air, while there is room for it there."""
        if self._sent == len(self._entries) or self.is_full:
            return None
        return self._entries[self._sent]

    def sent(self, serial: int, end: int) -> None:
        """The entry that `next` gave is on the air."""
        entry = self._entries[self._sent]
        entry.serial, entry.end = serial, end
        self._sent += 1
        self.bytes_on_the_air += entry.size

    def acknowledged(self, position: int) -> None:
        """The far end has all that the channel carried up to this position."""
        while self._sent and self._entries[0].end <= position:
            self._sent -= 1
            entry = self._entries.popleft()
            self.bytes -= entry.size
            self.bytes_on_the_air -= entry.size

    def rewind(self) -> None:
        """The channel has ended: nothing is on the air, and whether the last ones came is not known."""
        self._sent = self.bytes_on_the_air = 0

    def trim(self, serial: int) -> None:
        """The far end had all up to this number of those that were sent; later numbers are void."""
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
            entry.since, entry.late = now, False
        entries = [*earlier, *self.clear()]
        unique = {entry.version: entry for entry in entries}
        for entry in _in_publisher_order(list(unique.values())):
            entry.serial = 0
            self._append(entry)
        return len(entries) - len(unique)

    def clear(self) -> list[Entry]:
        """Take everything out."""
        entries = list(self._entries)
        self._entries.clear()
        self.bytes = self.bytes_on_the_air = self._sent = 0
        return entries

    def _append(self, entry: Entry) -> None:
        if entry.size > LARGEST:
            self._dropped([entry], "bytes")
            return
        self._entries.append(entry)
        self.bytes += entry.size
        while self.bytes > self._most:
            self._drop_oldest("bytes")

    def _drop_oldest(self, reason: str) -> None:
        """Drop the oldest entry that is not in flight."""
        entry = self._entries[self._sent]
        del self._entries[self._sent]
        self.bytes -= entry.size
        self._dropped([entry], reason)


def _in_publisher_order(entries: list[Entry]) -> list[Entry]:
    """Sort each publisher's events within the positions that they occupy in the list."""
    sources = [entry.event.source for entry in entries]
    by_source: defaultdict[NodeId, list[Entry]] = defaultdict(list)
    for source, entry in zip(sources, entries, strict=True):
        by_source[source].append(entry)
    for own in by_source.values():
        own.sort(key=attrgetter("version"), reverse=True)
    return [by_source[source].pop() for source in sources]


def record_dropped(env: Runtime, device: NodeId, entries: Sequence[Entry], reason: str) -> None:
    """Record that a broker has dropped these events of a device."""
    for entry in entries:
        env.record("buffer_dropped", device=device, **record_fields(entry.event), reason=reason)
