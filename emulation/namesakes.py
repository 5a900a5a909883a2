"""Tells the records of a forged event from those of the real one whose id it took, for `collect`.

Nodes tell the two apart by their times of publication, and pass on both. The analysis knows only ids.
"""

from __future__ import annotations

from collections.abc import Iterator

from emulation.alignment import ROUNDING
from emulation.fieldlog import LifeId, Record

_TIMED = ("delivered", "forwarded")  # kinds that state the time of publication
_FOLLOWING = ("duplicate", "event_dropped")  # kinds that do not, and so are of the event that the node had last


class Namesakes:
    """published: event -> by whose clock, and when (s). Takes each life's records in their order."""

    def __init__(self, published: dict[str, tuple[LifeId, float]]) -> None:
        self._published = published
        self._last: set[tuple[LifeId, str]] = set()  # where the latest event with an id was not the published one
        self._deliveries = self._others = 0

    def sift(self, life: LifeId, record: Record) -> Record | None:
        """The record as the analysis should see it; None to leave it out."""
        if not self._is_of_one(life, record):
            return record
        if record["kind"] == "delivered":
            self._deliveries += 1
            return {key: record[key] for key in ("t", "node", "client", "event")} | {"kind": "falsely_delivered"}
        self._others += 1
        return None

    def _is_of_one(self, life: LifeId, record: Record) -> bool:
        kind = record["kind"]
        if kind not in (*_TIMED, *_FOLLOWING, "published") or record["event"] not in self._published:
            return False
        key = life, record["event"]
        if kind in _FOLLOWING:
            return key in self._last
        stated = record.get("published") if kind in _TIMED else None
        if stated is not None and abs(stated - self._published[record["event"]][1]) > ROUNDING:
            self._last.add(key)
            return True
        self._last.discard(key)
        return False

    def notes(self) -> Iterator[str]:
        what = (
            "of events with the id of a recorded publication but a different time: they were forged, or come from an "
            "earlier life with the same epoch"
        )
        if count := self._deliveries:
            some = f"{count:,} {'delivery' if count == 1 else 'deliveries'}"
            yield f"{some} {what}; they count as deliveries of events that were never published"
        if count := self._others:
            some = f"{count:,} {'record' if count == 1 else 'records'} on forwarding, duplicates and drops"
            yield f"{some} {what}; they are left out, but their messages still count as traffic"
