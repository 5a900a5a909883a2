"""The tables of the report's section on disruptions: the costliest ones, and the totals by kind and by purpose."""

from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from statistics import median
from typing import NamedTuple

from roamcast.analysis.definitions.messages import list_hosts
from roamcast.analysis.definitions.reasons import PURPOSES
from roamcast.analysis.report import sequence_text
from roamcast.analysis.report.sequence_diagrams import MAX_MARKS
from roamcast.analysis.sequences.replacements import Row

_KINDS = {
    "startup": "start-up",
    "link": "tree link lost",
    "route": "route broken",
    "partition": "partition",
    "client": "client without a broker",
    "host": "host down",
}
_SUMMED = ("no_path_seconds", "protocol_seconds", "avoidable_pairs", "lost_pairs", "delayed_pairs")


class DisruptionTables(NamedTuple):
    """`by_purpose` is empty if no message was attributed."""

    rows: list[Row]  # those that have a mark on the timeline
    by_kind: dict[str, Row]  # by the kind's label
    overall: Row
    by_purpose: list[Row]


def disruption_tables(disruptions: Sequence[Row], names: Mapping[int, str]) -> DisruptionTables:
    """Summarize the rows of the table `disruptions`, given with the costliest first."""
    groups = defaultdict(list)
    for row in disruptions:
        groups[_label(row)].append(row)
    marked = [_with_texts(row, names) for row in disruptions[:MAX_MARKS]]
    by_kind = {label: _totals(rows) for label, rows in groups.items()}
    return DisruptionTables(marked, by_kind, _totals(disruptions), _by_purpose(disruptions))


def _label(row: Row) -> str:
    return _KINDS["partition" if sequence_text.is_partition(row) else row["kind"]]


def _with_texts(row: Row, names: Mapping[int, str]) -> Row:
    cut_off_names = ""
    if 0 < len(row["cut_off"]) <= sequence_text.MAX_NAMED:
        cut_off_names = list_hosts(row["cut_off"], names)
    return row | {
        "label": _label(row),
        "title": sequence_text.title(row, names),
        "cut_off_names": cut_off_names,
        "phases": sequence_text.phases(row),
        "messages": sequence_text.traffic(row, "messages"),
        "bytes": sequence_text.traffic(row, "bytes"),
    }


def _totals(rows: Sequence[Row]) -> Row:
    """Return the sums of the known values, or None for a column without any."""
    sums = {name: sum(values) if (values := _column(rows, name)) else None for name in _SUMMED}
    times = _column(rows, "protocol_seconds")
    return sums | {
        "total": len(rows),
        "outcomes": Counter(row["outcome"] for row in rows),
        "median": median(times) if times else None,
        "longest": max(_column(rows, "seconds"), default=None),
    }


def _by_purpose(disruptions: Sequence[Row]) -> list[Row]:
    totals = []
    for purpose, effect in PURPOSES.items():
        if messages := _column(disruptions, f"{purpose}_messages"):
            counts = {"messages": sum(messages), "median": median(messages), "most": max(messages)}
            size = sum(_column(disruptions, f"{purpose}_bytes"))
            totals.append(counts | {"purpose": purpose, "meaning": f"These {effect}.", "bytes": size})
    return totals


def _column(rows: Sequence[Row], name: str) -> list[float]:
    """Return the known values of a column."""
    return [row[name] for row in rows if row[name] is not None]
