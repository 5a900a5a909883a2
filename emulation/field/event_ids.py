"""Tells the records of a forged event from those of the real one whose id it took, for `collect`.

Nodes tell the two apart by their times of publication, and pass on both. The analysis knows only ids. Most records
state that time. The others, and those of older nodes, are taken to be of the event that the node had last.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import groupby

from roamcast.emulation.field.clocks.alignment import ROUNDING
from roamcast.emulation.field.logs import LifeId, Record
from roamcast.node import schema

_OWN = ("published", "publication_dropped")  # kinds that a node writes only of its own events
_REFUSED = re.compile(r"event (\d+\.\d+\.\d+) ")  # in `what`


class Namesakes:
    """published: event -> by whose clock, and when (s)."""

    def __init__(self, published: dict[str, tuple[LifeId, float]]) -> None:
        self._published = published
        # (life, event, link or None for the node) -> whether the latest event with that id there was a forged one
        self._last: dict[tuple[LifeId, str, str | None], bool] = {}
        self._forged: set[str] = set()
        self._untimed: Counter[str] = Counter()  # event -> records that name it without its time
        self._kinds: Counter[str] = Counter()  # records of forged events

    def sift(self, records: Iterable[tuple[LifeId, Record]]) -> Iterator[tuple[LifeId, Record]]:
        """The records of one file, in their order, as the analysis should see them."""
        self._last.clear()
        for (life, _), together in groupby(records, key=lambda one: (one[0], one[1]["t"])):
            instant = [record for _, record in together]
            for record in reversed(instant):  # one input makes several records, and the first may lack the time
                self._remember(life, record)
            for record in instant:
                self._remember(life, record)
                if (kept := self._sifted(life, record)) is not None:
                    yield life, kept

    def _stated(self, record: Record) -> bool | None:
        """Whether a record says itself that it is of a forged event; None where it does not tell."""
        if record["kind"] in _OWN:
            return False
        if not is_timed(record) or record["event"] not in self._published:
            return None
        return bool(abs(record["published"] - self._published[record["event"]][1]) > ROUNDING)

    def _remember(self, life: LifeId, record: Record) -> None:
        forged = self._stated(record)
        if forged:
            self._forged.add(record["event"])
        if forged is not None and record["kind"] != "event_rejected":  # the node never had that one
            for link in (None, *(record["to"] if record["kind"] == "forwarded" else ())):
                self._last[life, record["event"], link] = forged

    def _is_forged(self, life: LifeId, event: str, record: Record) -> bool:
        if (stated := self._stated(record)) is not None:
            return stated
        self._untimed[event] += 1
        if record["kind"] == "event_rejected":
            return False
        link = record["link"] if record["kind"] == "event_dropped" else None
        return self._last.get((life, event, link), self._last.get((life, event, None), False))

    def _sifted(self, life: LifeId, record: Record) -> Record | None:
        kind, named = record["kind"], _named(record)
        real = [event for event in named if event not in self._published or not self._is_forged(life, event, record)]
        if real == named:
            return record
        self._kinds[kind] += 1
        if kind == "delivered":
            return {key: record[key] for key in ("t", "node", "client", "event")} | {"kind": "falsely_delivered"}
        return record | {"events": real} if kind == "replayed" else None

    def notes(self) -> Iterator[str]:
        what = (
            "of events with the id of a recorded publication but a different time: they were forged, or come from an "
            "earlier life with the same epoch"
        )
        others = self._kinds.copy()
        if count := others.pop("delivered", 0):
            some = f"{count:,} {'delivery' if count == 1 else 'deliveries'}"
            yield f"{some} {what}; they count as deliveries of events that were never published"
        if others:
            kinds = ", ".join(f"{kind} {count:,}" for kind, count in sorted(others.items()))
            yield f"{_records(others.total())} ({kinds}) {what}; they are left out, but their messages count as traffic"
        if count := sum(self._untimed[event] for event in self._forged):
            yield (
                f"records of such ids that lack the time ({count:,}) count for the event that their node had last, or "
                "else for the real one: the reasons for losses of these events may be wrong"
            )


def is_timed(record: Record) -> bool:
    """Whether a record states the time at which its event was published."""
    return record.get("published") is not None and _has(record, "published")


def _has(record: Record, name: str) -> bool:
    """Whether its kind has this field. Kinds and fields of another version were not checked."""
    return record["kind"] in schema.records() and name in schema.records()[record["kind"]].fields


def _named(record: Record) -> list[str]:
    """The events that a record names."""
    if record["kind"] == "replayed":
        return list(record["events"])
    if record["kind"] == "refused":
        return [found[1]] if (found := _REFUSED.match(record["what"])) else []
    return [record["event"]] if _has(record, "event") else []


def _records(count: int) -> str:
    return "1 record" if count == 1 else f"{count:,} records"
