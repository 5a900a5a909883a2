"""Events that wait for a channel to take them, and those in it that are not acknowledged: in order, bounded.

cugola-murphy-picco-mobile-environment, section 4 (the messages addressed to a client that is away). Of both ends: a
broker's for one device, a device's for what it publishes. The policy: what does not fit drops the oldest event
that is not on the air, and what has waited longer than `age` is dropped. Whoever owns a buffer records that.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Iterable

from node import wire
from node.event import Held, id_of, version_of
from node.footprint import footprint_of
from node.ids import EventId

ON_THE_AIR = 16384  # bytes handed to a channel and not acknowledged, before more are
ROOM = 1024  # bytes that whatever carries an event may add to it
LARGEST = wire.MAX_MESSAGE - ROOM  # bytes of an event that can be carried
OWN_FOOTPRINT = 64 << 10  # bytes of memory that a buffer may take, whatever the others do
FOOTPRINT = 32 << 20  # likewise for the events of all devices, in each of: sessions, handoffs to here, and from here

Dropped = Callable[[EventId, str], object]  # told of each event that is dropped, and why: bytes, age


def most_footprint(client_buffer: int) -> int:
    """Whoever chooses large buffers has the memory for them."""
    return max(FOOTPRINT, 256 * client_buffer)


class Pool:
    """The memory that several buffers take together, in bytes."""

    def __init__(self, most: float = math.inf) -> None:
        self.most, self.taken = most, 0


class Entry:
    """An event that waits; `late`: later ones of its publisher may go before. `serial` and `end` are of its
    transmission: its number, the channel's position behind it."""

    __slots__ = ("end", "footprint", "held", "late", "serial", "since", "size")

    def __init__(self, held: Held, since: float, late: bool) -> None:
        self.held = held
        self.size = len(wire.encode_message(held.event))  # bytes
        self.footprint = 200 + footprint_of(held.event)
        self.since = since  # s
        self.late = late
        self.serial = 0  # 0: not sent so far
        self.end = 0


class Buffer:
    """A queue whose first entries are on the air, and the rest not."""

    def __init__(self, most: int, age: float, dropped: Dropped, pool: Pool | None = None) -> None:
        """`most` in bytes, `age` in s. While the `pool` is full, this buffer does not grow."""
        self._pool = pool or Pool()
        self.footprint = 0
        self._most = most
        self._age = age
        self._dropped = dropped
        self._entries: deque[Entry] = deque()
        self._sent = 0  # entries on the air
        self.bytes = 0
        self.bytes_on_the_air = 0

    def __len__(self) -> int:
        return len(self._entries)

    def events(self) -> list[Held]:
        return [entry.held for entry in self._entries]

    def add(self, held: Held, now: float, late: bool = False) -> None:
        self._add(Entry(held, now, late))

    def _add(self, entry: Entry) -> None:
        room = math.inf
        if self.footprint + entry.footprint > OWN_FOOTPRINT and self._pool.taken > self._pool.most:
            room = max(self.footprint, OWN_FOOTPRINT)

        def is_full() -> bool:
            return self.bytes + entry.size > self._most or self.footprint + entry.footprint > room

        while is_full() and self._sent < len(self._entries):
            self._drop(self._sent, "bytes")
        if is_full() or entry.size > LARGEST:
            self._dropped(id_of(entry.held.event), "bytes")
            return
        self._entries.append(entry)
        self.bytes += entry.size
        self.footprint += entry.footprint
        self._pool.taken += entry.footprint

    def expire(self, now: float) -> None:
        """Drop what has waited for too long."""
        while self._sent < len(self._entries) and now - self._entries[self._sent].since >= self._age:
            self._drop(self._sent, "age")

    def next(self) -> Entry | None:
        """The first entry that is not on the air, while there is room for it there."""
        if self._sent == len(self._entries) or self.bytes_on_the_air >= ON_THE_AIR:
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
            self._count_out(entry)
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
                self._count_out(entry)
            else:
                entry.serial = 0
                kept.append(entry)
        self._entries = kept

    def put_before(self, earlier: Iterable[Held], now: float) -> int:
        """Merge with what came earlier, each event once, those of one publisher in order; how many were there
        twice. Nothing must be on the air."""
        here = {version_of(entry.held.event): entry for entry in self._entries}
        both = [*earlier, *self.events()]
        events = {version_of(one.event): one for one in both}
        self.clear()
        for one in in_order(list(events.values())):
            entry = here.get(version_of(one.event)) or Entry(one, now, False)
            entry.serial = 0
            self._add(entry)
        return len(both) - len(events)

    def clear(self) -> list[Held]:
        """Take everything out."""
        events = self.events()
        self._entries.clear()
        self._pool.taken -= self.footprint
        self.bytes = self.footprint = self.bytes_on_the_air = self._sent = 0
        return events

    def _drop(self, place: int, why: str) -> None:
        entry = self._entries[place]
        del self._entries[place]
        self._count_out(entry)
        self._dropped(id_of(entry.held.event), why)

    def _count_out(self, entry: Entry) -> None:
        self.bytes -= entry.size
        self.footprint -= entry.footprint
        self._pool.taken -= entry.footprint


def in_order(events: list[Held]) -> list[Held]:
    """The same events, those of each publisher in the order of their numbers, at the places of that publisher's."""
    of: dict[int, list[Held]] = {}
    for one in events:
        of.setdefault(one.event.source, []).append(one)
    following = {source: iter(sorted(own, key=lambda one: id_of(one.event))) for source, own in of.items()}
    return [next(following[one.event.source]) for one in events]
