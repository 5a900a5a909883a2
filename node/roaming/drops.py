"""The records of events that a broker drops for its devices."""

from __future__ import annotations

from collections.abc import Sequence

from roamcast.node.event import named
from roamcast.node.ids import NodeId
from roamcast.node.roaming.buffer import Entry
from roamcast.node.spool import Spool


class Drops(Spool[Entry]):
    def add(self, device: NodeId, entries: Sequence[Entry], reason: str) -> None:
        record = self._env.record
        self.write(entries, lambda one: record("buffer_dropped", device=device, **named(one.event), reason=reason))
