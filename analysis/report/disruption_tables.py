"""The tables of the report's section on disruptions: the costliest ones, and the totals by kind and by purpose."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from statistics import median
from typing import NamedTuple

from roamcast.analysis.report import sequence_text
from roamcast.analysis.report.sequence_diagrams import MAX_MARKS
from roamcast.analysis.sequences.replacements import Row

_KINDS = {
    "startup": "start-up",
    "link": "tree link lost",
    "partition": "partition, off the tree",
    "client": "client without a broker",
    "host": "host down",
}
_PURPOSES = {
    "control": "These test the old link, and find and open the new one. They also move a client's buffer.",
    "reconciliation": "These update the routing tables.",
    "backfill": "These offer, request and carry the missed events, also between a client and its broker.",
}


class DisruptionTables(NamedTuple):
    """`by_purpose` is empty for a run without complete captures."""

    total: int
    rows: list[Row]  # those that have a mark on the timeline
    by_kind: list[Row]
    by_purpose: list[Row]


def disruption_tables(disruptions: Sequence[Row], names: Mapping[int, str]) -> DisruptionTables:
    """Summarize the rows of the table `disruptions`, given with the costliest first."""
    rows = []
    for row in disruptions[:MAX_MARKS]:
        texts = {"title": sequence_text.title(row, names), "cut_off": sequence_text.cut_off(row, names)}
        rows.append(row | texts | {unit: sequence_text.traffic(row, unit) for unit in ("messages", "bytes")})
    return DisruptionTables(len(disruptions), rows, _by_kind(disruptions), _by_purpose(disruptions))


def _by_kind(disruptions: Sequence[Row]) -> list[Row]:
    totals = []
    for kind in dict.fromkeys(row["kind"] for row in disruptions):
        rows = [row for row in disruptions if row["kind"] == kind]
        seconds = [row["seconds"] for row in rows]
        pairs = {column: sum(row[column] for row in rows) for column in ("lost_pairs", "delayed_pairs")}
        times = {"median": median(seconds), "longest": max(seconds)}
        counts = {"total": len(rows), "outcomes": Counter(row["outcome"] for row in rows)}
        totals.append({"kind": kind, "label": _KINDS[kind], **counts, **times, **pairs})
    return totals


def _by_purpose(disruptions: Sequence[Row]) -> list[Row]:
    totals = []
    for purpose, meaning in _PURPOSES.items():
        if messages := [count for row in disruptions if (count := row[f"{purpose}_messages"]) is not None]:
            size = sum(row[f"{purpose}_bytes"] or 0 for row in disruptions)
            counts = {"messages": sum(messages), "bytes": size, "median": median(messages), "most": max(messages)}
            totals.append({"purpose": purpose, "meaning": meaning, **counts})
    return totals
