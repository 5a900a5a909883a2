"""A send buffer for events, bounded in bytes and age.

A broker has one for each client (cugola-murphy-picco-mobile-environment, section 4), and a client has one for its
publications. On overflow, the flow with the most bytes loses its oldest event that is not in flight. Each flow has its
own window, so the channel can let flows take turns (link/reliable/backlog.py).
"""

import math
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Sequence
from itertools import islice
from operator import attrgetter

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.link.fair_queue import flow_of_message
from roamcast.node.core.link.reliable.segment import QueuedMessage
from roamcast.node.environment import Runtime
from roamcast.node.types import NodeId
from roamcast.node.wire.events import BufferedEvent, EventVersion, record_fields, version_of
from roamcast.node.wire.options import options_of
from roamcast.node.wire.stamp import with_wait

WINDOW_BYTES = 16384  # a flow pauses while this many are unacknowledged
MAX_OVERTAKEN = 1024  # events of paused flows that another may pass; well within the window of a duplicate filter
MAX_EVENT_BYTES = wire.MAX_MESSAGE - 1024  # the rest is for the enclosing message
MIN_ENTRY_BYTES = 128  # a smaller event counts as this many, so that the byte limit also bounds the entries

type DropCallback = Callable[[list["Entry"], str], object]  # receives the dropped entries and the reason: bytes or age


class Entry:
    """A buffered event. Stored encoded, because decoded attributes can take many times the memory."""

    __slots__ = ("_encoded", "_entered_at", "published_at", "flow", "late", "lifetime", "message", "serial", "since")

    def __init__(self, buffered: BufferedEvent, since: float = 0.0, late: bool = False) -> None:
        self._encoded = wire.encode_message(buffered.event)
        self._entered_at = since  # s, which no merge renews
        self.published_at = buffered.published_at
        self.lifetime = options_of(buffered.event).lifetime  # s
        self.since = since  # s, when it entered the buffer
        self.late = late  # later events of its publisher may have been delivered already
        self.serial = 0  # of its latest transmission
        self.message: QueuedMessage | None = None  # of that transmission; None once the serial is void
        self.flow = 0  # set by the buffer

    @property
    def end(self) -> float:
        """The channel's position after the transmission; infinite until that is known."""
        if self.message is None or not self.message.end:
            return math.inf
        return self.message.end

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
    def version(self) -> EventVersion:
        return version_of(self.event)

    def taken_at(self, now: float) -> BufferedEvent:
        """Return the event as it leaves this entry. A retained one without an age states how long it has waited."""
        if self.published_at is None:
            return BufferedEvent(with_wait(self.event, now - self._entered_at))
        return BufferedEvent(self.event, self.published_at)

    def to_message(self, now: float) -> wire.Event | wire.Late:
        """Return the event for sending."""
        return self.taken_at(now).to_message(now)


class Buffer:
    """The events in flight and the unsent ones, within `client_buffer` and `client_age`."""

    def __init__(self, config: NodeConfig, on_drop: DropCallback) -> None:
        self._config = config
        self._on_drop = on_drop
        self._entries: dict[Entry, None] = {}  # all, in the order of their arrival
        self._unsent: deque[Entry] = deque()
        self._in_flight: list[Entry] = []
        self._unsent_bytes: Counter[int] = Counter()  # by flow
        self._bytes_in_flight: Counter[int] = Counter()  # by flow
        self.bytes = 0

    def __len__(self) -> int:
        return len(self._entries)

    def add(self, buffered: BufferedEvent, now: float, late: bool = False) -> None:
        """Append the event, and drop unsent ones until the buffer fits its limit."""
        self._append(Entry(buffered, now, late), buffered.event)

    def expire(self, now: float) -> None:
        """Drop the unsent events that have reached the age limit."""
        while self._unsent and now - self._unsent[0].since >= self._config.client_age:
            self._drop(self._unsent[0], "age")

    def next(self) -> Entry | None:
        """Return the first unsent entry whose flow's window has room, if any."""
        open_flows = {flow for flow in self._unsent_bytes if self._bytes_in_flight[flow] < WINDOW_BYTES}
        if not open_flows:
            return None
        for entry in islice(self._unsent, MAX_OVERTAKEN):
            if entry.flow in open_flows:
                return entry
        return None

    def drop_if_outlived(self, entry: Entry, now: float) -> bool:
        """Drop an unsent entry and return True, if its event's own lifetime has ended."""
        if entry.lifetime is None:
            return False
        published_at = entry.since if entry.published_at is None else entry.published_at
        real_age = (now - published_at) * self._config.time_scale
        is_outlived = real_age > entry.lifetime
        if is_outlived:
            self._drop(entry, "age")
        return is_outlived

    def sent(self, entry: Entry, serial: int, message: QueuedMessage | None) -> None:
        """Mark the entry from `next` as in flight in this message."""
        self._remove_unsent(entry)
        entry.serial = serial
        entry.message = message
        self._in_flight.append(entry)
        self._bytes_in_flight[entry.flow] += entry.size

    def acknowledged(self, position: int) -> None:
        """Remove the entries that the channel has delivered, up to `position`."""
        for entry in self._in_flight:
            if entry.end <= position:
                _subtract(self._bytes_in_flight, entry)
                self._remove(entry)
        self._in_flight = [entry for entry in self._in_flight if entry.end > position]

    def rewind(self) -> None:
        """Mark all entries as unsent, after the channel has closed."""
        self._unsent = deque(self._entries)
        self._unsent_bytes += self._bytes_in_flight
        self._in_flight.clear()
        self._bytes_in_flight.clear()

    def trim(self, serial: int) -> None:
        """Remove the entry with the last serial that the peer has received, and those before it in the channel.

        The rest are marked as unsent.
        """
        self.rewind()
        position = self._position_after(serial)
        for entry in list(self._entries):
            if entry.end <= position < math.inf:
                self._remove_unsent(entry)
                self._remove(entry)
            entry.message = None

    def _position_after(self, serial: int) -> float:
        """Return the channel's position after the transmission with this serial, or 0 if there is none."""
        for entry in self._entries:
            if entry.message is not None and entry.serial == serial:
                return entry.end
        return 0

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
            entry.message = None
            self._append(entry, entry.event)
        return len(entries) - len(unique)

    def clear(self) -> list[Entry]:
        """Remove and return all entries."""
        entries = list(self._entries)
        self._entries.clear()
        self._unsent_bytes.clear()
        self._bytes_in_flight.clear()
        self.rewind()
        self.bytes = 0
        return entries

    def _append(self, entry: Entry, event: wire.Event) -> None:
        if entry.size > MAX_EVENT_BYTES:
            self._on_drop([entry], "bytes")
            return
        entry.flow = flow_of_message(event, self._config)
        self._entries[entry] = None
        self._unsent.append(entry)
        self._unsent_bytes[entry.flow] += entry.size
        self.bytes += entry.size
        while self.bytes > self._config.client_buffer:
            longest_flow = max(self._unsent_bytes, key=lambda flow: self._unsent_bytes[flow])
            its_oldest = next(one for one in self._unsent if one.flow == longest_flow)
            self._drop(its_oldest, "bytes")

    def _remove_unsent(self, entry: Entry) -> None:
        self._unsent.remove(entry)
        _subtract(self._unsent_bytes, entry)

    def _remove(self, entry: Entry) -> None:
        del self._entries[entry]
        self.bytes -= entry.size

    def _drop(self, entry: Entry, reason: str) -> None:
        self._remove_unsent(entry)
        self._remove(entry)
        self._on_drop([entry], reason)


def _subtract(bytes_by_flow: Counter[int], entry: Entry) -> None:
    bytes_by_flow[entry.flow] -= entry.size
    if not bytes_by_flow[entry.flow]:
        del bytes_by_flow[entry.flow]


def _in_publisher_order(entries: list[Entry]) -> list[Entry]:
    """Sort each publisher's events within the positions that they occupy in the list."""
    sources = [entry.event.source for entry in entries]
    by_source: defaultdict[NodeId, list[Entry]] = defaultdict(list)
    for source, entry in zip(sources, entries, strict=True):
        by_source[source].append(entry)
    for group in by_source.values():
        group.sort(key=attrgetter("version"), reverse=True)
    return [by_source[source].pop() for source in sources]


def record_dropped(env: Runtime, client: NodeId, entries: Sequence[Entry], reason: str) -> None:
    """Record that a broker has dropped these events of a client."""
    for entry in entries:
        env.record("buffer_dropped", device=client, **record_fields(entry.event), reason=reason)
