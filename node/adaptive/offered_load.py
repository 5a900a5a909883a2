"""The offered load of the whole network, estimated from each publisher's sequence numbers."""

from __future__ import annotations

from typing import Final

from roamcast.node.types import NodeId
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import AnyEvent

MAX_SOURCES: Final = 1024
MAX_GAP: Final = 64  # a longer jump of the numbers is a restart, the end of a partition or a forgery
HEADER_BYTES: Final = 50  # of a typical event, with its attributes


class OfferedLoad:
    """Estimates the bytes that all hosts have published.

    The tree brings a node only some events, so each also stands for those that its publisher has numbered in between.
    """

    def __init__(self) -> None:
        self._latest: BoundedDict[NodeId, tuple[int, int]] = BoundedDict(MAX_SOURCES)  # epoch and sequence
        self.published_bytes = 0

    def add(self, event: AnyEvent) -> bool:
        """Count a new event. Return whether a later event of its publisher has overtaken it."""
        latest = self._latest.get(event.source)
        gap = 1
        if latest is not None and latest[0] == event.epoch and abs(event.sequence - latest[1]) <= MAX_GAP:
            gap = event.sequence - latest[1]
        if gap > 0:
            self._latest.put(event.source, (event.epoch, event.sequence))
            self.published_bytes += gap * (HEADER_BYTES + len(event.payload) + len(event.signature))
        return gap < 0
