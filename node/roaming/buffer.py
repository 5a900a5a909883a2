"""Events that wait for a channel to take them, and those in it that are not acknowledged: in order, bounded.

cugola-murphy-picco-mobile-environment, section 4 (the messages addressed to a client that is away). Of both ends: a
broker's for one device, a device's for what it publishes. The policy: what does not fit drops the oldest event
that is not on the air, and what has waited longer than `age` is dropped. Whoever owns a buffer records that.
"""

from __future__ import annotations

import math
from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import accumulate, filterfalse, islice, takewhile
from operator import attrgetter, ge, itemgetter
from typing import TypeVar

from roamcast.node import wire
from roamcast.node.event import Held, Version, version_of
from roamcast.node.footprint import footprint_of
from roamcast.node.routing.backlog import Job

ON_THE_AIR = 16384  # bytes handed to a channel and not acknowledged, before more are
MANY_ON_THE_AIR = 256  # likewise events, because one input hands them all over
ROOM = 1024  # bytes that whatever carries an event may add to it
LARGEST = wire.MAX_MESSAGE - ROOM  # bytes of an event that can be carried
OWN_FOOTPRINT = 64 << 10  # bytes of memory that a buffer may take, whatever the others do
FOOTPRINT = 32 << 20  # likewise for the events of all devices, in each of: sessions, handoffs to here, and from here
PIECE = 512  # events between two pauses of a merge

T = TypeVar("T")
Dropped = Callable[[list["Entry"], str], object]  # told of the events that are dropped, and why: bytes, age
_SIZE, _FOOTPRINT, _VERSION = attrgetter("size"), attrgetter("footprint"), attrgetter("version")
_SOURCE = itemgetter(slice(4))  # of a version


def most_footprint(client_buffer: int) -> int:
    """Whoever chooses large buffers has the memory for them."""
    return max(FOOTPRINT, 256 * client_buffer)


class Pool:
    """The memory that several buffers take together, in bytes."""

    def __init__(self, most: float = math.inf) -> None:
        self.most, self.taken = most, 0
        self.latest: Entry | None = None  # the next buffer may get the same event


class Entry:
    """An event that waits; `late`: later ones of its publisher may go before. `serial` and `end` are of its
    transmission: its number, the channel's position behind it."""

    __slots__ = ("end", "event", "footprint", "held", "late", "serial", "since", "size", "version")

    def __init__(self, held: Held, since: float = 0.0, late: bool = False, other: Entry | None = None) -> None:
        """Measuring an event is slow. So entries are handed on whole, and an `other` one of this event is copied."""
        self.held = held
        self.event = event = held.event
        self.version = version_of(event)
        same = other if other and other.event.attributes is event.attributes and other.event == event else None
        self.size: int = same.size if same else len(wire.encode_message(event))  # bytes
        self.footprint: int = same.footprint if same else 200 + footprint_of(event)
        self.since = since  # s
        self.late = late
        self.serial = 0  # 0: not sent so far
        self.end = 0


class Plan:
    """How a buffer is to be merged with earlier events."""

    def __init__(self) -> None:
        self.own: list[Entry] = []  # what the buffer held when the plan was begun
        self.excess = 0  # of the earlier events, so many of the first have no room
        self.versions: dict[Version, Entry] = {}  # all others, each once
        self.twice = 0
        self.merged: list[Entry] = []  # the same in their order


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
        entry = self._pool.latest = Entry(held, now, late, self._pool.latest)
        self.extend([entry])

    def extend(self, entries: list[Entry]) -> None:
        """Append them, and drop the oldest that wait until all fit."""
        if max(map(_SIZE, entries), default=0) > LARGEST:
            self._dropped([entry for entry in entries if entry.size > LARGEST], "bytes")
            entries = [entry for entry in entries if entry.size <= LARGEST]
        if not entries:
            return
        free = self._pool.most - self._pool.taken
        room = max(self.footprint + (free + entries[-1].footprint if free >= 0 else 0), OWN_FOOTPRINT)
        self._entries.extend(entries)
        self._count(entries, 1)
        size, footprint, many = self.bytes, self.footprint, 0
        for entry in islice(self._entries, self._sent, None):
            if size <= self._most and footprint <= room:
                break
            size, footprint, many = size - entry.size, footprint - entry.footprint, many + 1
        self._drop(many, "bytes")

    def expire(self, now: float) -> int:
        """Drop what has waited for too long; how many."""
        many = 0
        for entry in islice(self._entries, self._sent, None):
            if now - entry.since < self._age:
                break
            many += 1
        self._drop(many, "age")
        return many

    @property
    def is_full(self) -> bool:
        """Whether there is no more room on the air."""
        return self._sent == MANY_ON_THE_AIR or self.bytes_on_the_air >= ON_THE_AIR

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
            self._count([entry], -1)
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
                self._count([entry], -1)
            else:
                entry.serial = 0
                kept.append(entry)
        self._entries = kept

    def put_before(self, earlier: Sequence[Entry], now: float, plan: Plan | None = None) -> int:
        """Merge with what came earlier, each event once, those of one publisher in order; how many were there
        twice. Nothing must be on the air. `plan`: one that `planning` has filled for these events."""
        if plan is None:
            for _ in self.planning(earlier, now, plan := Plan()):
                pass
        if plan.excess:
            self._dropped(list(earlier[: plan.excess]), "bytes")
        # Since the plan was begun, events can only have left at the front, and come at the end.
        own = self.clear()
        gone = plan.own.index(own[0]) if own and own[0] in plan.own else len(plan.own)
        come = own[len(plan.own) - gone :]
        fresh = [entry for entry in come if entry.version not in plan.versions]
        merged = list(filterfalse(set(plan.own[:gone]).__contains__, plan.merged)) if gone else plan.merged
        merged += fresh
        for entry in takewhile(attrgetter("serial"), own):  # those that were sent are the first
            entry.serial = 0
        if excess := self._excess(merged):
            self._dropped(merged[:excess], "bytes")
        self.extend(merged[excess:])
        return plan.twice + len(come) - len(fresh)

    def planning(self, earlier: Sequence[Entry], now: float, plan: Plan) -> Job:
        """The long part of `put_before`. It leaves the buffer alone, so it can pause or be given up."""
        plan.own, plan.excess = list(self._entries), self._excess(earlier)
        yield len(earlier) // 4
        for some in pieces(earlier[plan.excess :]):  # the others would not stay anyway
            for entry in some:
                entry.since, entry.late, entry.serial = now, False, 0
            plan.versions.update(zip(map(_VERSION, some), some))
            yield len(some) // 2
        for some in pieces(plan.own):
            plan.versions.update(zip(map(_VERSION, some), some))
            yield len(some) // 2
        plan.twice = len(earlier) - plan.excess + len(plan.own) - len(plan.versions)
        yield from in_order(plan.versions, plan.merged)

    def _excess(self, entries: Sequence[Entry]) -> int:
        """How many must go for the last ones to fit an empty buffer. Those stay unread: they lie all over the memory,
        so each pass over them takes milliseconds."""
        sums = accumulate(map(_SIZE, reversed(entries)))
        return len(entries) - len(list(takewhile(partial(ge, self._most), sums)))

    def clear(self) -> list[Entry]:
        """Take everything out."""
        entries = list(self._entries)
        self._entries.clear()
        self._pool.taken -= self.footprint
        self.bytes = self.footprint = self.bytes_on_the_air = self._sent = 0
        return entries

    def _drop(self, many: int, why: str) -> None:
        """The first ones that are not on the air."""
        if many:
            self._entries.rotate(-self._sent)
            gone = [self._entries.popleft() for _ in range(many)]
            self._entries.rotate(self._sent)
            self._count(gone, -1)
            self._dropped(gone, why)

    def _count(self, entries: list[Entry], sign: int) -> None:
        footprint = sign * sum(map(_FOOTPRINT, entries))
        self.bytes += sign * sum(map(_SIZE, entries))
        self.footprint += footprint
        self._pool.taken += footprint


def pieces(items: Sequence[T], size: int = PIECE) -> Iterator[Sequence[T]]:
    return (items[at : at + size] for at in range(0, len(items), size))


def in_order(entries: dict[Version, Entry], found: list[Entry]) -> Job:
    """Fill `found` with the same events, those of each publisher in the order of their numbers, at the places of that
    publisher's."""
    of_source: defaultdict[bytes, list[Version]] = defaultdict(list)
    places: list[list[Version]] = []
    for versions in pieces(list(entries)):
        for source, version in zip(map(_SOURCE, versions), versions):
            places.append(own := of_source[source])
            own.append(version)
        yield len(versions) // 2
    for own in of_source.values():
        own.sort(reverse=True)
        yield (1 + len(own)) // 2
    for some in pieces(places):
        found += [entries[own.pop()] for own in some]
        yield len(some) // 2
