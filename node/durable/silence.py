"""Tells subscribers which of a publisher's numbers their filters hide (Bhola et al., DSN 2002, section 2).

Each set of filters has a *slot*. Its *silence* is the number of the latest events that did not match. A silence may be
understated, which only costs the subscriber a request.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable
from typing import cast

from roamcast.node import schema, wire
from roamcast.node.filters import Filter, Index

MAX_SLOTS = schema.bound("HEARTBEAT", "silences")
MAX_FILTER_BYTES = 64 << 10  # Bytes of the encoded filters of all slots.
_PAIR = struct.Struct("!IH")  # a slot and its silence
MAX_PAIRS = schema.bound("EVENT", "silences") // _PAIR.size


class SilenceTable:
    """A publisher's slots, which are numbered consecutively. A full table evicts the oldest."""

    def __init__(self) -> None:
        self.first_slot = 0
        self._slots: dict[frozenset[Filter], int] = {}
        self._last_match: dict[int, int] = {}  # a sequence number, by slot
        self._index = Index()
        self._bytes = 0

    def register(self, filters: Iterable[Filter], sequence: int) -> int:
        """Return the slot of these filters. `sequence` is the number of the publisher's last event."""
        key = frozenset(filters)
        if key in self._slots:
            return self._slots[key]
        slot = self._slots[key] = self.first_slot + len(self._slots)
        self._last_match[slot] = sequence
        for subscription in key:
            self._index.add(subscription, slot)
            self._bytes += len(subscription.key)
        while len(self._slots) > MAX_SLOTS or self._bytes > MAX_FILTER_BYTES:
            self._evict()
        return slot

    def _evict(self) -> None:
        key = next(iter(self._slots))
        for subscription in key:
            self._index.remove(subscription, self.first_slot)
            self._bytes -= len(subscription.key)
        del self._slots[key], self._last_match[self.first_slot]
        self.first_slot += 1

    def stamp(self, event: wire.Event) -> wire.Event:
        """Return a new publication with the silence that it ends in each matching slot."""
        if not self._slots:
            return event
        pairs = []
        for slot in sorted(cast("set[int]", self._index.match(event.attributes))):
            if silence := event.sequence - 1 - self._last_match[slot]:
                pairs.append(_PAIR.pack(slot, min(silence, 0xFFFF)))
            self._last_match[slot] = event.sequence
        return event._replace(silences=b"".join(pairs[-MAX_PAIRS:])) if pairs else event

    def silences(self, sequence: int) -> bytes:
        """Return one byte per slot for a heartbeat. `sequence` is the number of the publisher's last event."""
        return bytes(min(sequence - last, 0xFF) for last in self._last_match.values())


def match_before(event: wire.Event, slot: int | None) -> int:
    """Return the number of the last earlier event that may match the slot."""
    pairs = () if len(event.silences) % _PAIR.size else _PAIR.iter_unpack(event.silences)
    silence: int = dict(pairs).get(slot, 0)
    return event.sequence - 1 - silence


def last_match(heartbeat: wire.Heartbeat, slot: int | None) -> int:
    """Return the number of the last event up to a heartbeat that may match the slot."""
    index = -1 if slot is None else slot - heartbeat.first_slot
    return (heartbeat.sequence or 0) - (heartbeat.silences[index] if 0 <= index < len(heartbeat.silences) else 0)
