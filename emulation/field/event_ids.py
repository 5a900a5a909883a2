"""Separate forged events from the genuine events whose ids they reuse.

Nodes distinguish the two by publication time and forward both, but the analysis knows only ids. A record without a
publication time is attributed to the event that the node handled last under that id.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import groupby

from roamcast.emulation.field.clocks.alignment import ROUNDING
from roamcast.emulation.field.clocks.bounds import IncarnationId
from roamcast.emulation.field.logs import Record
from roamcast.node import schema

_PUBLISHER_KINDS = ("published", "publication_dropped")  # written only for a node's own events
_REFUSED = re.compile(r"event (\d+\.\d+\.\d+) ")  # in `what`


class ForgeryFilter:
    """Filter for records of forged events. `published` maps event ids to the publisher's local time (s)."""

    def __init__(self, published: dict[str, float]) -> None:
        self._published = published
        # (incarnation, event, link or None) -> whether the latest event with that id was forged
        self._last: dict[tuple[IncarnationId, str, str | None], bool] = {}
        self._kinds: Counter[str] = Counter()  # records of forged events

    def apply(self, records: Iterable[tuple[IncarnationId, Record]]) -> Iterator[tuple[IncarnationId, Record]]:
        """Yield one node's records in order. Forged deliveries become `falsely_delivered`; other forgeries vanish."""
        self._last.clear()
        for (incarnation, _), group in groupby(records, key=lambda item: (item[0], item[1]["t"])):
            instant = [record for _, record in group]
            for record in reversed(instant):  # one input makes several records, and the first may lack the time
                self._remember(incarnation, record)
            for record in instant:
                self._remember(incarnation, record)
                if (kept := self._filter(incarnation, record)) is not None:
                    yield incarnation, kept

    def _classify(self, record: Record) -> bool | None:
        """Return whether the record alone shows a forgery, or None if it cannot decide."""
        if record["kind"] in _PUBLISHER_KINDS:
            return False
        if not has_publication_time(record) or record["event"] not in self._published:
            return None
        return bool(abs(record["published"] - self._published[record["event"]]) > ROUNDING)

    def _remember(self, incarnation: IncarnationId, record: Record) -> None:
        forged = self._classify(record)
        if forged is not None and record["kind"] != "event_rejected":  # the node never accepted a rejected event
            for link in (None, *(record["to"] if record["kind"] == "forwarded" else ())):
                self._last[incarnation, record["event"], link] = forged

    def _is_forged(self, incarnation: IncarnationId, event: str, record: Record) -> bool:
        if (verdict := self._classify(record)) is not None:
            return verdict
        if record["kind"] == "event_rejected":
            return False
        link = record["link"] if record["kind"] == "event_dropped" else None
        return self._last.get((incarnation, event, link), self._last.get((incarnation, event, None), False))

    def _filter(self, incarnation: IncarnationId, record: Record) -> Record | None:
        kind, events = record["kind"], _event_ids(record)
        genuine = [
            event for event in events if event not in self._published or not self._is_forged(incarnation, event, record)
        ]
        if genuine == events:
            return record
        self._kinds[kind] += 1
        if kind == "delivered":
            return {key: record[key] for key in ("t", "node", "client", "event")} | {"kind": "falsely_delivered"}
        return record | {"events": genuine} if kind == "backfilled" else None

    def notes(self) -> Iterator[str]:
        """Report the forged records seen so far."""
        if kinds := ", ".join(f"{kind} {count:,}" for kind, count in sorted(self._kinds.items())):
            yield (
                f"some records ({kinds}) have the id of a published event but a different time; they count as forged, "
                "not as the published event"
            )


def has_publication_time(record: Record) -> bool:
    """Return whether a record states when its event was published."""
    return record.get("published") is not None and _has_field(record, "published")


def _has_field(record: Record, name: str) -> bool:
    """Return whether the schema has this field. Fields of other versions have not been validated."""
    return record["kind"] in schema.records() and name in schema.records()[record["kind"]].fields


def _event_ids(record: Record) -> list[str]:
    """Return the ids of the events that a record mentions."""
    if record["kind"] == "backfilled":
        return list(record["events"])
    if record["kind"] == "refused":
        return [match[1]] if (match := _REFUSED.match(record["what"])) else []
    return [record["event"]] if _has_field(record, "event") and record.get("event") is not None else []
