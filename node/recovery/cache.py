"""The event cache: what passed through this node and may be asked for, within bytes and for a time.

costa-epidemic-reliability, section 4 (Cache) and section 5 (which events to discard). The policy: every event that
passes is kept; when room is needed those go first for which this node is neither source nor subscriber, and among
equals the oldest ("fifo") or any ("random", so that an event does not leave all caches at about the same time).

An event is given out for `lifetime` from its publication, not from its arrival. Otherwise caches could renew it from
each other for ever, if a forger keeps the nodes from remembering it.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Iterable
from itertools import takewhile
from random import Random
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.filters import Filter
from roamcast.node.types import Epoch, EventId, NodeId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import AnyEvent, EventKey, id_of, key_of, size_of

SCANS = 1024  # filters whose events are remembered
FOUND = 1 << 16  # events of all of them together; a member can have each filter match the whole cache

Number = tuple[bytes, NodeId, Epoch, int]  # filter's hash, source, its epoch, number among its events for the filter


def key_of_number(number: Number) -> EventKey:
    """The salt of the filter's hash would not keep a tuple's hash from colliding."""
    return number[0] + key_of(*number[1:])


class Entry(NamedTuple):
    event: AnyEvent
    size: int  # bytes
    added: float  # s
    serial: int
    published_at: float  # s; published, about


class Cache:
    """Events by their id, and by the numbers that they carry."""

    def __init__(self, most: int, lifetime: float, eviction: str, now: Callable[[], float], chance: Random) -> None:
        """`most`: bytes; `lifetime`: s; `eviction`: "fifo" or "random"."""
        self._most, self._lifetime = most, lifetime
        self._now = now
        self._entries: OrderedDict[EventKey, Entry] = OrderedDict()
        self._numbered: dict[EventKey, EventKey] = {}
        self._others = _Pool(eviction, chance)  # neither published nor subscribed here: they go first
        self._ours = _Pool(eviction, chance)
        self._scans: BoundedDict[bytes, tuple[int, dict[EventKey, EventId]]] = BoundedDict(SCANS)
        self._serial = 0
        self.bytes = 0

    def __len__(self) -> int:
        self._expire()
        return len(self._entries)

    def add(self, event: AnyEvent, ours: bool, published_at: float | None = None) -> None:
        """Keep an event; `ours` when it was published here or a local client wants it. `published_at`: when it was published
        (s), about; None: just now."""
        name, size = key_of(*event[:3]), size_of(event)
        if name in self._entries or size > self._most:
            return
        self._expire()
        while self.bytes + size > self._most:
            if not ours and not self._others:
                return  # it would be the first to go
            self._drop((self._others or self._ours).victim())
        self._serial += 1
        now = self._now()
        self._entries[name] = Entry(event, size, now, self._serial, now if published_at is None else published_at)
        (self._ours if ours else self._others).add(name)
        self.bytes += size
        for number in _numbers(event):
            self._numbered[number] = name

    def get(self, name: EventId) -> AnyEvent | None:
        self._expire()
        return self._given(key_of(*name))

    def _given(self, name: EventKey) -> AnyEvent | None:
        entry = self._entries.get(name)
        return None if entry is None or entry.published_at < self._now() - self._lifetime else entry.event

    def published_at(self, name: EventId) -> float | None:
        """When an event that is kept was published (s), about."""
        entry = self._entries.get(key_of(*name))
        return entry.published_at if entry is not None else None

    def numbered(self, number: Number) -> AnyEvent | None:
        """The event that carries this number."""
        self._expire()
        name = self._numbered.get(key_of_number(number))
        return self._given(name) if name is not None else None

    def matching(self, wanted: Filter) -> list[EventId]:
        """Of all events that match, the oldest first. Each event is held against each filter once only."""
        self._expire()
        before, found = self._scans.get(wanted.hash, (0, {}))
        # an event that went and came again since then is among the fresh ones
        found = {
            name: one for name, one in found.items() if (kept := self._entries.get(name)) and kept.serial <= before
        }
        fresh = list(takewhile(lambda item: item[1].serial > before, reversed(self._entries.items())))
        for name, entry in reversed(fresh):
            if wanted.matches(entry.event.attributes):
                found[name] = id_of(entry.event)
        self._scans.put(wanted.hash, (self._serial, found))
        excess = sum([len(one) for _, one in self._scans.values()]) - max(FOUND, len(found))
        while excess > 0:
            excess -= len(self._scans.popitem(last=False)[1][1])
        oldest = self._now() - self._lifetime
        return [one for name, one in found.items() if self._entries[name].published_at >= oldest]

    def _expire(self) -> None:
        """Entries stand in the order in which they came."""
        before = self._now() - self._lifetime
        while self._entries:
            name = next(iter(self._entries))
            if self._entries[name].added >= before:
                break
            self._drop(name)

    def _drop(self, name: EventKey) -> None:
        event = self._entries[name].event
        self.bytes -= self._entries.pop(name).size
        (self._ours if name in self._ours else self._others).remove(name)
        for number in _numbers(event):
            if self._numbered.get(number) == name:
                del self._numbered[number]


def _numbers(event: AnyEvent) -> Iterable[EventKey]:
    if type(event) is not wire.TaggedEvent:
        return ()
    return [key_of_number((key, event.source, event.epoch, number)) for key, number in event.counters]


class _Pool:
    """Events that may make room, in the order in which they came, and drawn from in constant time."""

    def __init__(self, eviction: str, chance: Random) -> None:
        self._chance = chance if eviction == "random" else None
        self._places: OrderedDict[EventKey, int] = OrderedDict()
        self._list: list[EventKey] = []

    def __len__(self) -> int:
        return len(self._list)

    def __contains__(self, name: EventKey) -> bool:
        return name in self._places

    def add(self, name: EventKey) -> None:
        self._places[name] = len(self._list)
        self._list.append(name)

    def victim(self) -> EventKey:
        if self._chance is None:
            return next(iter(self._places))
        return self._list[self._chance.randrange(len(self._list))]

    def remove(self, name: EventKey) -> None:
        place, last = self._places.pop(name), self._list.pop()
        if last != name:
            self._list[place] = last
            self._places[last] = place
