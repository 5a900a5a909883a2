"""Tells subscribers which of a publisher's numbers their filters hide (Bhola et al., DSN 2002, section 2).

Each set of filters has a *slot*. Its *silence* is the number of the latest events that did not match. A silence may be
understated, which only costs the subscriber a request.

A silence is never overstated, because the subscriber would then skip a matching event. Slots are numbered
consecutively, and no number is used twice within an epoch, so a subscriber whose slot is gone cannot read another's
silence as its own.
"""

from __future__ import annotations

import struct
from dataclasses import dataclass
from typing import NamedTuple, cast

import cbor2

from roamcast.node import schema, wire
from roamcast.node.base import capacity
from roamcast.node.filters import Attributes, Index
from roamcast.node.recovery.durable.filter_upload import FilterSet
from roamcast.node.schema import canonical
from roamcast.node.types import NodeId
from roamcast.node.util.ratelimit import RateLimiter

# A publisher has at most this many slots, because a heartbeat has one byte for each.
MAX_SLOTS = schema.bound("HEARTBEAT", "silences")
# A heartbeat names a new slot by its index among the silences, and the short hash of its filters.
NEW_SLOT = struct.Struct(">BI")
# A heartbeat names at most this many new slots, as its schema allows. The others wait for the next one.
MAX_NEW_SLOTS = schema.bound("HEARTBEAT", "new_slots") // NEW_SLOT.size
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
    filters: int | None = None  # see `FilterSet.short_hash`
    seconds: int = 0  # real s since the previous match, at least


@dataclass(slots=True)
class _Slot:
    filters: FilterSet
    sequence: int  # of the last event that may match
    time: float  # s, of that event
    owner: NodeId | None  # the subscribers' node, or None if there are several
    origin: tuple[int, int] | None  # the hashes in the request that has uploaded the filters; see `result_of`
    is_announced: bool = False  # whether the next matching event names the slot
    is_named: bool = False  # whether a heartbeat or a reply has named the slot


class SilenceTable:
    """A publisher's slots, which are numbered consecutively. A full table evicts the oldest."""

    def __init__(self, limiter: RateLimiter) -> None:
        self._limiter = limiter
        self._next_number = 0
        self._numbers: dict[int, int] = {}  # by the hash of the filters
        self._slots: dict[int, _Slot] = {}  # by ascending number
        self._index = Index()
        self._quota = capacity.FilterQuota(capacity.DURABLE_FILTERS)

    @property
    def first_slot(self) -> int:
        """The number of the oldest slot."""
        return next(iter(self._slots), self._next_number)

    def is_full(self) -> bool:
        return self._next_number - self.first_slot >= MAX_SLOTS

    def filters_of(self, filters_hash: int) -> FilterSet | None:
        """Return the filters with this hash, if they have a slot."""
        number = self._numbers.get(filters_hash)
        return None if number is None else self._slots[number].filters

    def result_of(self, base_hash: int, wanted_hash: int) -> FilterSet | None:
        """Return the filters that a request with these hashes has uploaded, if they still have a slot."""
        return next((slot.filters for slot in self._slots.values() if slot.origin == (base_hash, wanted_hash)), None)

    def add(
        self, filters: FilterSet, subscriber: NodeId, sequence: int, time: float, origin: tuple[int, int] | None = None
    ) -> None:
        """Give new filters a slot. No event after the one with this number and time (s) may match them."""
        if self.is_full():
            self._remove(self.first_slot)
        number = self._next_number
        for subscription in filters.filters:
            while self._slots and (exceeded := self._quota.exceeded_by(subscription)):
                self._limiter.limit_reached("durable_filters", exceeded[1], exceeded[0])
                self._remove(self.first_slot)
            self._index.add(subscription, number)
            self._quota.add(subscription)
        self._slots[number] = _Slot(filters, sequence, time, subscriber, origin)
        self._numbers[filters.hash] = number
        self._next_number += 1

    def requested(self, filters: FilterSet, subscriber: NodeId) -> int:
        """Note a request with filters that have a slot, and return that slot for the reply."""
        number = self._use(filters, subscriber)
        self._slots[number].is_named = True
        return number

    def announced(self, filters: FilterSet, subscriber: NodeId) -> None:
        """Let the next matching event tell the subscribers of these filters their slot, if they have one."""
        if filters.hash in self._numbers:
            self._slots[self._use(filters, subscriber)].is_announced = True

    def _use(self, filters: FilterSet, subscriber: NodeId) -> int:
        number = self._numbers[filters.hash]
        if self._slots[number].owner != subscriber:
            self._slots[number].owner = None
        return number

    def release(self, filters_hash: int, subscriber: NodeId) -> None:
        """Remove the slot of filters that a subscriber has replaced, unless other nodes use that slot too."""
        number = self._numbers.get(filters_hash)
        if number is not None and self._slots[number].owner == subscriber:
            self._remove(number)

    def _remove(self, number: int) -> None:
        filters = self._slots.pop(number).filters
        del self._numbers[filters.hash]
        for subscription in filters.filters:
            self._index.remove(subscription, number)
            self._quota.remove(subscription)

    def matches(self, slot: int, attributes: Attributes) -> bool:
        """Return whether an event with these attributes matches a slot's filters."""
        return slot in self._index.match(attributes)

    def stamp(self, event: wire.Event, now: float) -> wire.Event:
        """Return a new publication with the silence that it ends in each matching slot."""
        silences = []
        for number in sorted(cast("set[int]", self._index.match(event.attributes))):
            slot = self._slots[number]
            events = event.sequence - 1 - slot.sequence
            if slot.is_announced:
                seconds = int(min((now - slot.time) * (1 - CLOCK_DRIFT), FOREVER))
                silences.append([number, events, slot.filters.short_hash, seconds])
            elif events:
                silences.append([number, events])
            slot.sequence = event.sequence
            slot.time = now
            slot.is_announced = False
        if not silences:
            return event
        while len(encoded := cbor2.dumps(silences)) > MAX_FIELD_BYTES:
            del silences[: len(silences) // 8]
        return event._replace(silences=encoded)

    def silences(self, sequence: int) -> bytes:
        """Return one byte per slot for a heartbeat. `sequence` is the number of the publisher's last event."""
        first = self.first_slot
        silences = bytearray(self._next_number - first)
        for number, slot in self._slots.items():
            silences[number - first] = min(sequence - slot.sequence, 0xFF)
        return bytes(silences)

    def take_new_slots(self) -> bytes:
        """Return the field of a heartbeat that names the slots whose subscribers have not been told yet."""
        unnamed = [number for number, slot in self._slots.items() if not slot.is_named]
        names = b""
        for number in unnamed[:MAX_NEW_SLOTS]:
            slot = self._slots[number]
            slot.is_named = True
            names += NEW_SLOT.pack(number - self.first_slot, slot.filters.short_hash)
        return names


def new_slot_of(heartbeat: wire.Heartbeat, filters: FilterSet) -> int | None:
    """Return the slot of these filters, if the heartbeat names it."""
    if len(heartbeat.new_slots) % NEW_SLOT.size == 0:
        for index, short_hash in NEW_SLOT.iter_unpack(heartbeat.new_slots):
            if short_hash == filters.short_hash:
                return heartbeat.first_slot + int(index)
    return None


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
