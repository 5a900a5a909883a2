"""Keeps the fetched parts of large events in the node's storage, for a host that sleeps before an event is complete.

A row's key has the publisher in its upper bits, and the part's offset in the event in its lower ones. Its data is the
position in the log that the event follows, and the part. Each publisher has at most one such event.
"""

import struct
from typing import NamedTuple

from roamcast.node.core.base.group_commit import Database
from roamcast.node.layers.durable.cursor import LogPosition
from roamcast.node.storage import MAX_KEY, PARTS, Opened, Row
from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict

# Parts are saved for this many seconds after a node's start. Each short run then makes progress, while a node that
# stays on does not write its backlogs to the card.
SAVING_TIME = 60.0
# The events of this many publishers are kept, which bounds the memory and the table to about 5 MB.
MAX_EVENTS = 16
# An offset takes this many bits of a key, which exceed the size of any message.
OFFSET_BITS = 24
_POSITION = struct.Struct("!II")


class _Start(NamedTuple):
    after: LogPosition
    data: bytes


class SavedParts:
    """The start of the event that is being fetched from each publisher. All subscribers of a node share it."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._saves_until = 0.0  # s of the host's uptime
        self._starts: BoundedDict[NodeId, _Start] = BoundedDict(MAX_EVENTS)
        database.on_open.append(self._load)

    def _load(self, opened: Opened) -> None:
        self._saves_until = self._database.uptime() + SAVING_TIME
        self._starts.clear()
        for row in self._database.read(PARTS, 0, MAX_KEY):
            publisher, offset = divmod(row.key - 1, 1 << OFFSET_BITS)
            if row.data:
                after = LogPosition(*_POSITION.unpack_from(row.data))
                earlier = self.get(publisher, after)
                if len(earlier) == offset:
                    self._starts.put(publisher, _Start(after, earlier + row.data[_POSITION.size :]))

    def get(self, publisher: NodeId, after: LogPosition | None) -> bytes:
        """Return the known bytes of the event that follows a position."""
        start = self._starts.get(publisher)
        return start.data if start is not None and start.after == after else b""

    def save(self, publisher: NodeId, after: LogPosition, data: bytes) -> None:
        """Note the bytes that have arrived of the event that follows a position."""
        offset = len(self.get(publisher, after))
        if len(data) <= offset or self._database.error is not None or self._database.uptime() > self._saves_until:
            return
        if offset == 0:
            self._delete(publisher)
        if evicted := self._starts.put(publisher, _Start(after, data)):
            self._delete(evicted[0])
        self._database.put(PARTS, Row(_key(publisher, offset), 0.0, _POSITION.pack(*after) + data[offset:]))
        self._database.commit_now()  # a whole contact can be shorter than the interval between commits

    def discard(self, publisher: NodeId, after: LogPosition) -> None:
        """Forget the event that follows a position, because it is complete or its parts do not fit together."""
        if self.get(publisher, after):
            del self._starts[publisher]
            self._delete(publisher)

    def _delete(self, publisher: NodeId) -> None:
        # The range begins before the first part, whose row would otherwise replace this change.
        self._database.delete(PARTS, _key(publisher, 0) - 1, _key(publisher + 1, 0) - 2)


def _key(publisher: NodeId, offset: int) -> int:
    return 1 + (publisher << OFFSET_BITS | offset)
