"""Keeps a copy of the carried events and retained values in the node's storage."""

import math
from collections.abc import Iterator
from hashlib import blake2s

from roamcast.node import wire
from roamcast.node.core.base import stored_event
from roamcast.node.core.base.event_cache import CachedEvent
from roamcast.node.core.base.group_commit import Database
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.storage import CARRIED, MAX_KEY, Row
from roamcast.node.wire.events import AnyEvent, untagged, version_of
from roamcast.node.wire.stamp import with_uncertainty

COPIES_BYTES = 2  # Bytes of a row before the encoded event.


class SavedReplicas:
    """A row has the publication time, the number of copies and the event."""

    def __init__(self, node: LocalNode, database: Database) -> None:
        self._now = node.env.now
        self._time_scale = node.config.time_scale
        self._database = database

    def save(self, entry: CachedEvent, copies: int) -> None:
        event = untagged(entry.event)
        time = self._database.now() - (self._now() - entry.published_at) * self._time_scale
        data = copies.to_bytes(COPIES_BYTES) + stored_event.encode(event)
        self._database.put(CARRIED, Row(_key(event), time, data))

    def delete(self, event: AnyEvent) -> None:
        self._database.delete(CARRIED, _key(event), _key(event))

    def take_all(self, has_rebooted: bool) -> Iterator[tuple[wire.Event, float, int]]:
        """Remove and yield each event with its publication time (s) and copies, oldest first. Raises StorageError."""
        now = self._database.now()
        # A power cut can set the clock back behind a row, which is still older than the boot.
        least_age = self._database.uptime() if has_rebooted else 0.0
        for row in sorted(self._database.read(CARRIED, 0, MAX_KEY), key=lambda row: row.time):
            self._database.delete(CARRIED, row.key, row.key)
            if (event := stored_event.decode(row.data[COPIES_BYTES:])) is None:
                continue
            age = max(now - row.time, least_age) / self._time_scale
            if has_rebooted:  # or a value would seem newer than one that was written while this host was off
                event = with_uncertainty(event, math.inf)
            yield event, self._now() - age, int.from_bytes(row.data[:COPIES_BYTES])


def _key(event: AnyEvent) -> int:
    return 1 + int.from_bytes(blake2s(version_of(event), digest_size=7).digest())
