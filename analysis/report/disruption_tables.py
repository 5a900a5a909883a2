"""The tables of the report's section on disruptions: the costliest ones, and the totals by kind and by purpose."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from statistics import median
from typing import Any, NamedTuple

from roamcast.analysis.definitions.messages import list_hosts
from roamcast.analysis.definitions.purposes import PURPOSES
from roamcast.analysis.report import sequence_text
from roamcast.analysis.report.sequence_diagrams import MAX_MARKS
from roamcast.analysis.sequences.replacements import Row

MAX_NAMED = 3  # The table names this many hosts that were cut off.
_KINDS = {
    "startup": "start-up",
    "link": "tree link lost",
    "partition": "partition, off the tree",
    "client": "client without a broker",
    "host": "host down",
}


class DisruptionTables(NamedTuple):
    """`by_purpose` is empty for a run without complete captures."""

    total: int
    rows: list[Row]  # those that have a mark on the timeline
    by_kind: list[Row]
    by_purpose: list[Row]


def disruption_tables(disruptions: Sequence[Row], names: Mapping[int, str]) -> DisruptionTables:
    """Summarize the rows of the table `disruptions`, given with the costliest first."""
    marked = [_with_texts(row, names) for row in disruptions[:MAX_MARKS]]
    return DisruptionTables(len(disruptions), marked, _by_kind(disruptions), _by_purpose(disruptions))


def _with_texts(row: Row, names: Mapping[int, str]) -> Row:
    return row | {
        "title": sequence_text.title(row, names),
        "cut_off_names": list_hosts(row["cut_off"], names) if 0 < len(row["cut_off"]) <= MAX_NAMED else "",
        "messages": sequence_text.traffic(row, "messages"),
        "bytes": sequence_text.traffic(row, "bytes"),
    }


def _by_kind(disruptions: Sequence[Row]) -> list[Row]:
    groups = defaultdict(list)
    for row in disruptions:
        groups[row["kind"]].append(row)
    totals = []
    for kind, rows in groups.items():
        seconds = _column(rows, "seconds")
        total = {
            "kind": kind,
            "label": _KINDS[kind],
            "total": len(rows),
            "outcomes": Counter(_column(rows, "outcome")),
            "median": median(seconds),
            "longest": max(seconds),
            "lost_pairs": sum(_column(rows, "lost_pairs")),
            "delayed_pairs": sum(_column(rows, "delayed_pairs")),
        }
        totals.append(total)
    return totals


def _by_purpose(disruptions: Sequence[Row]) -> list[Row]:
    totals = []
    for purpose, effect in PURPOSES.items():
        messages = _column(disruptions, f"{purpose}_messages")
        if not messages:
            continue
        total = {
            "purpose": purpose,
            "meaning": f"These {effect}.",
            "messages": sum(messages),
            "bytes": sum(_column(disruptions, f"{purpose}_bytes")),
            "median": median(messages),
            "most": max(messages),
        }
        totals.append(total)
    return totals


def _column(rows: Sequence[Row], name: str) -> list[Any]:
    """Return the known values of a column."""
    return [row[name] for row in rows if row[name] is not None]
