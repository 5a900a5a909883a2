"""Frames against records of one run: what nodes say that they sent, received and delivered, and what their radios saw.

Of a host with a capture of its own. Captures and records may differ for good reasons (a capture that began late, a
datagram that a full queue turned away); what is found is told, and nothing is judged.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping

import pyarrow as pa

from roamcast.analysis.captures.flat import Asked
from roamcast.analysis.captures.tables import hiding
from roamcast.analysis.io.run import Run, some

SCHEMA = pa.schema([("node", pa.int64()), ("what", pa.string()), ("records", pa.int64()), ("frames", pa.int64())])
MOST = 8  # notes; the table has all
Counts = Counter[tuple[int, str]]  # node, what


def disagreements(told: Mapping[str, pa.Table], run: Run, asked: Asked) -> pa.Table:
    """Rows (node, what, records, frames) where a host's records and its capture count differently; `what` is a phrase.
    `told`: by the job (job.py)."""
    if run.manifest.get("captures_cut"):  # their frames are fewer for that reason, and the manifest's notes say so
        return SCHEMA.empty_table()
    nodes = set(asked.hosts) - {None}  # also those whose capture holds nothing of ours
    frames, records = _counts(told["sent"]), _counts(told["recorded"])
    rows = [(node, what, records[node, what], frames[node, what]) for node, what in sorted({*frames, *records})]
    events = "events delivered from other hosts"
    if set(hiding(told)) - {"HANDED"}:  # what is handed over comes to its client in another message
        events += " (frames do not show those sent in pieces)"
    rows += sorted((node, events, by_records, by_frames) for node, by_records, by_frames in _unseen(told["unseen"]))
    rows = [row for row in rows if row[0] in nodes and row[2] != row[3]]
    rows += [
        (sender, "datagrams of a node without records", 0, count) for sender, count in _strangers(told["seen"], run)
    ]
    return (
        pa.table(
            [pa.array(column, kind) for column, kind in zip(zip(*rows, strict=True), SCHEMA.types, strict=True)],
            schema=SCHEMA,
        )
        if rows
        else SCHEMA.empty_table()
    )


def _counts(table: pa.Table) -> Counts:
    """Of `sent` or `recorded` (node, type, messages, bytes): by what is told of them."""
    found: Counts = Counter()
    for row in table.to_pylist():
        if row["type"] is None:
            found[row["node"], "datagrams sent"] += row["messages"]
            continue
        for unit in ("messages", "bytes"):
            found[row["node"], f"{row['type']} {unit} sent"] += row[unit]
    return found


def _unseen(table: pa.Table) -> Iterator[tuple[int, int, int]]:
    """(node, by records, by frames) of events that records say were delivered at a host, from another."""
    records, frames = Counter[int](), Counter[int]()
    for row in table.to_pylist():
        records[row["node"]] += row["records"]
        frames[row["node"]] += row["frames"]
    return ((node, count, frames[node]) for node, count in records.items())


def _strangers(table: pa.Table, run: Run) -> list[tuple[int, int]]:
    """Nodes on the air that are no hosts of the run, or left no records, and their datagrams."""
    known = {*run.hosts} - {*run.silent}
    return sorted((row["sender"], row["datagrams"]) for row in table.to_pylist() if row["sender"] not in known)


def notes(found: pa.Table) -> list[str]:
    """What the report says of the disagreements: a sentence for each kind."""
    rows = found.to_pylist()
    kinds = sorted(
        {row["what"] for row in rows}, key=lambda what: (what.endswith(("messages sent", "bytes sent")), what)
    )
    told = []
    for what in kinds[:MOST]:
        of = [row for row in rows if row["what"] == what]
        nodes = sorted({row["node"] for row in of})
        told.append(
            f"frames and records disagree about {what} at {len(nodes)} host{'s' if len(nodes) > 1 else ''} "
            f"({some(nodes)}): {sum(row['records'] for row in of):,} by records, "
            f"{sum(row['frames'] for row in of):,} in captures"
        )
    return told + (
        ["frames and records disagree about more; `roamcast frames` lists it all"] if len(kinds) > MOST else []
    )
