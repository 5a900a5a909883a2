"""Keeps a copy of the carried events and retained values in the node's storage."""

from collections.abc import Iterator
from hashlib import blake2s

from roamcast.node import wire
from roamcast.node.core.base import stored_event
from roamcast.node.core.base.group_commit import Database
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.layers.carry.contacts import Replica
from roamcast.node.layers.carry.retained import UNDATED
from roamcast.node.storage import CARRIED, MAX_KEY, Row
from roamcast.node.wire.events import AnyEvent, untagged, version_of
from roamcast.node.wire.options import VERSION, options_of

COPIES_BYTES = 2  # Bytes of a row before the encoded event.


class SavedReplicas:
    """A row has the publication time, the number of copies and the event."""

    def __init__(self, node: LocalNode, database: Database) -> None:
        self._now = node.env.now
        self._time_scale = node.config.time_scale
        self._database = database

    def save(self, replica: Replica) -> None:
        event = untagged(replica.entry.event)
        time = self._database.now() - (self._now() - replica.entry.published_at) * self._time_scale
        data = replica.copies.to_bytes(COPIES_BYTES) + stored_event.encode(event)
        self._database.put(CARRIED, Row(_key(event), time, data))

    def delete(self, event: AnyEvent) -> None:
        self._database.delete(CARRIED, _key(event), _key(event))

    def take_all(self, has_rebooted: bool) -> Iterator[tuple[wire.Event, float, int]]:
        """Remove and yield each event with its publication time (s) and copies, oldest first. Raises StorageError."""
        now = self._database.now()
        for row in sorted(self._database.read(CARRIED, 0, MAX_KEY), key=lambda row: row.time):
            self._database.delete(CARRIED, row.key, row.key)
            if (event := stored_event.decode(row.data[COPIES_BYTES:])) is None:
                continue
            options = options_of(event)
            age = max(now - row.time, 0.0) / self._time_scale
            if has_rebooted and options.key and not options.lifetime and VERSION not in event.attributes:
                age = UNDATED  # or the value would seem newer than one that was written while this host was off
            yield event, self._now() - age, int.from_bytes(row.data[:COPIES_BYTES])


def _key(event: AnyEvent) -> int:
    return 1 + int.from_bytes(blake2s(version_of(event), digest_size=7).digest())
