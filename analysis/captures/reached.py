"""How far each event came, as far as frames show, with all that is known of an event in one task: the last step of what
frames tell.

Runs where the tasks run, on the tables of senders.EVENTS with all rows of its events.
"""

from __future__ import annotations

from collections.abc import Mapping

import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.captures.links import source_of

HOW = ("received", "acknowledged", "forwarded")
SCHEMA = pa.schema(
    [
        ("event", pa.string()),
        ("source", pa.int64()),
        ("first", pa.float64()),
        ("last", pa.float64()),
        ("transmissions", pa.int64()),
        ("reached", pa.list_(pa.int64())),
        *((how, pa.int64()) for how in HOW),
    ]
)
UNSEEN = pa.schema([("node", pa.int64()), ("records", pa.int64()), ("frames", pa.int64())])


def events(tables: Mapping[str, pa.Table], began: int) -> pa.Table:
    """The table of events. `began`: ns since 1970 that times count from."""
    sent = (
        tables["carried"]
        .group_by("event", use_threads=False)
        .aggregate([("first", "min"), ("last", "max"), ("transmissions", "sum")])
    )
    shown = _distinct(tables["shown"], ["event", "node", "how"])
    nodes = _distinct(shown, ["event", "node"]).sort_by([("event", "ascending"), ("node", "ascending")])
    reached = nodes.group_by("event", use_threads=False).aggregate([("node", "list")])
    counts = (
        pa.table({"event": shown["event"], **{how: pc.equal(shown["how"], how).cast(pa.int64()) for how in HOW}})
        .group_by("event", use_threads=False)
        .aggregate([(how, "sum") for how in HOW])
    )
    place, row = (pc.index_in(sent["event"], table["event"].combine_chunks()) for table in (reached, counts))
    return pa.table(
        [
            sent["event"],
            source_of(sent["event"]),
            seconds(sent["first_min"], began),
            seconds(sent["last_max"], began),
            sent["transmissions_sum"],
            reached["node_list"].take(place),
            *(counts[f"{how}_sum"].take(row) for how in HOW),
        ],
        schema=SCHEMA,
    )


def unseen(tables: Mapping[str, pa.Table]) -> pa.Table:
    """By node: events that records say were delivered there, from another host, and how many of them its captures
    have."""
    delivered, shown = _distinct(tables["delivered"], ["node", "event"]), tables["shown"]
    got = _distinct(shown.filter(pc.equal(shown["how"], "received")), ["node", "event"])
    got = got.append_column("seen", pa.array([1] * len(got), pa.int64()))
    found = delivered.join(got, ["node", "event"], join_type="left outer", use_threads=False)
    return (
        found.group_by("node", use_threads=False)
        .aggregate([([], "count_all"), ("seen", "count")])
        .rename_columns(UNSEEN.names)
        .cast(UNSEEN)
    )


def _distinct(table: pa.Table, by: list[str]) -> pa.Table:
    return table.group_by(by, use_threads=False).aggregate([])


def seconds(times: pa.ChunkedArray, began: int) -> pa.ChunkedArray:
    """ns since 1970 as s since then."""
    return pc.divide(pc.subtract(times, began).cast(pa.float64(), safe=False), 1e9)
