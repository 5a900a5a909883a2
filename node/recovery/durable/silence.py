"""Tells subscribers which of a publisher's numbers their filters hide (Bhola et al., DSN 2002, section 2).

Each set of filters has a *slot*. Its *silence* is the number of the latest events that did not match. A silence may be
understated, which only costs the subscriber a request.

A silence is never overstated, because the subscriber would then skip a matching event. Slots are numbered
consecutively, and no number is used twice within an epoch, so a subscriber whose slot was evicted cannot read another's
silence as its own.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from hashlib import blake2s
from typing import NamedTuple, cast

import cbor2

from roamcast.node import schema, wire
from roamcast.node.filters import Filter, Index
from roamcast.node.schema import canonical

# A publisher has at most this many slots, because a heartbeat has one byte for each.
MAX_SLOTS = schema.bound("HEARTBEAT", "silences")
# The encoded filters of all slots take at most this many bytes. That bounds the memory, and lets every slot have
# filters of the size that a heartbeat can announce.
MAX_FILTER_BYTES = 64 << 10
# The silences in one event take at most this many bytes, as the schema allows. Those of the oldest slots are left out.
MAX_FIELD_BYTES = schema.bound("EVENT", "silences")
# This clock may run faster than a subscriber's by this share. It is 100 ppm, the order of an ordinary crystal's
# tolerance.
CLOCK_DRIFT = 1e-4

# A silence of this many seconds, the highest number of 32 bits, covers the whole log.
FOREVER = 2**32 - 1


class Silence(NamedTuple):
    """The silence that an event ends in a slot. The last two fields appear once after each announcement."""

    slot: int
    events: int
    filters: int | None = None  # see `hash_filters`
    seconds: int = 0  # real s since the previous match, at least


@dataclass(slots=True)
class _Slot:
    filters: frozenset[Filter]
    sequence: int  # of the last event that may match
    time: float  # s, of that event
    is_announced: bool = False


class SilenceTable:
    """A publisher's slots, which are numbered consecutively. A full table evicts the oldest."""

    def __init__(self) -> None:
        self.first_slot = 0
        self._numbers: dict[frozenset[Filter], int] = {}
        self._slots: dict[int, _Slot] = {}
        self._index = Index()
        self._bytes = 0

    def __contains__(self, filters: Iterable[Filter]) -> bool:
        return frozenset(filters) in self._numbers

    def is_full(self) -> bool:
        return len(self._slots) >= MAX_SLOTS

    def register(self, filters: Iterable[Filter], sequence: int, time: float) -> int:
        """Return the slot of these filters. No event after the one with this number and time (s) may match them."""
        key = frozenset(filters)
        if key in self._numbers:
            return self._numbers[key]
        number = self._numbers[key] = self.first_slot + len(self._slots)
        self._slots[number] = _Slot(key, sequence, time)
        for subscription in key:
            self._index.add(subscription, number)
            self._bytes += len(subscription.key)
        while len(self._slots) > MAX_SLOTS or self._bytes > MAX_FILTER_BYTES:
            self._evict()
        return number

    def announced(self, filters: Iterable[Filter]) -> None:
        """Let the next matching event tell the subscribers of these filters their slot, if they have one."""
        if (number := self._numbers.get(frozenset(filters))) is not None:
            self._slots[number].is_announced = True

    def _evict(self) -> None:
        filters = self._slots.pop(self.first_slot).filters
        for subscription in filters:
            self._index.remove(subscription, self.first_slot)
            self._bytes -= len(subscription.key)
        del self._numbers[filters]
        self.first_slot += 1

    def stamp(self, event: wire.Event, now: float) -> wire.Event:
        """Return a new publication with the silence that it ends in each matching slot."""
        silences = []
        for number in sorted(cast("set[int]", self._index.match(event.attributes))):
            slot = self._slots[number]
            events = event.sequence - 1 - slot.sequence
            if slot.is_announced:
                seconds = int(min((now - slot.time) * (1 - CLOCK_DRIFT), FOREVER))
                silences.append([number, events, hash_filters(slot.filters), seconds])
            elif events:
                silences.append([number, events])
            self._slots[number] = _Slot(slot.filters, event.sequence, now)
        if not silences:
            return event
        while len(encoded := cbor2.dumps(silences)) > MAX_FIELD_BYTES:
            del silences[: len(silences) // 8]
        return event._replace(silences=encoded)

    def silences(self, sequence: int) -> bytes:
        """Return one byte per slot for a heartbeat. `sequence` is the number of the publisher's last event."""
        return bytes(min(sequence - slot.sequence, 0xFF) for slot in self._slots.values())


def hash_filters(filters: Iterable[Filter]) -> int:
    """Return 32 bits that identify a set of filters."""
    return int.from_bytes(blake2s(b"".join(sorted(one.hash for one in filters)), digest_size=4).digest())


def silences_of(event: wire.Event) -> list[Silence]:
    """Return an event's silences. A malformed field has none."""
    try:
        rows = canonical.loads(event.silences, 2) if event.silences else []
        if isinstance(rows, list) and all(type(item) is int and 0 <= item <= FOREVER for row in rows for item in row):
            return [Silence(*row) for row in rows]
    except (canonical.NotCbor, canonical.NotCanonical, TypeError):
        pass
    return []


def match_before(event: wire.Event, slot: int | None) -> int:
    """Return the number of the last earlier event that may match the slot."""
    return event.sequence - 1 - next((silence.events for silence in silences_of(event) if silence.slot == slot), 0)


def last_match(heartbeat: wire.Heartbeat, slot: int | None) -> int:
    """Return the number of the last event up to a heartbeat that may match the slot."""
    index = -1 if slot is None else slot - heartbeat.first_slot
    return (heartbeat.sequence or 0) - (heartbeat.silences[index] if 0 <= index < len(heartbeat.silences) else 0)
