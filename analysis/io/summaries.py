"""Reduce a block of parsed lines to the small tables that the per-run stages need.

The summaries of consecutive blocks are combined by concatenation, so a file may be split anywhere.
"""

import zlib
from collections.abc import Collection, Iterator

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.io.records import LINE, NO_NODE, Lines, ParsedLines, schemas
from roamcast.node.schema.duplicate_records import DELIVERY_KINDS, UNIQUE_KINDS

# The kinds that describe the state of the network. Every record is kept, with all its fields.
_STATE_KINDS = (
    "host_up",
    "host_down",
    "host_absent",
    "host_left",
    "host_association",
    "node_started",
    "node_stopped",
    "position",
    "radio_up",
    "radio_down",
    "radio_weak",
    "radio_strong",
    "radio_load",
    "radio_time",
    "battery_empty",
    "unheard",
    "neighbor_down",
    "routes_changed",
    "link_gained",
    "link_lost",
    "link_activated",
    "subscriptions_released",
    "subscribed",
    "unsubscribed",
    "retained",
    "gap",
    "mode_changed",
    "tree_state",
    "repair_started",
    "repair_ended",
    "exchange_started",
    "exchange_ended",
    "event_recovered",
    "event_rejected",
    "corrupted",
    "table_watched",
    "source_changed",
    "table_changed",
    "device_attached",
    "device_detached",
    "device_admitted",
    "session_opened",
    "session_closed",
    "handoff",
    "part_declared",
)
KEPT = {kind: schemas()[kind].names for kind in _STATE_KINDS}
# The kinds that are only counted: the fields to group by (besides `node`), to sum, and to take the maximum of.
COUNTED = {
    "event_withheld": ([], [], []),
    "identity_conflict": (["peer", "epochs"], [], []),
    "limit_reached": (["name", "limit"], [], []),
    "queue_overflow": (["message"], [], []),
    "radio_overflow": (["host", "t"], ["frames"], []),
    "channel_saturated": ([], ["seconds", "fresh", "recovery"], []),
    "queueing": (["t"], ["dropped"], ["max_delay"]),
    "settings_differ": (["key"], [], []),
    "diameter_exceeded": ([], [], ["hops"]),
    "interface": (["state"], [], []),
    "records_lost": ([], ["records"], []),
    "records_thinned": ([], ["records"], ["t"]),
    "storage_failed": (["error"], [], []),
    "part_record": (["name"], [], []),
    "slow_sync": ([], [], ["seconds"]),
}
AGGREGATES = (*COUNTED, "dropped", "sequences", "last_forwarded")


def summarize_block(lines: Lines, parsed: ParsedLines, max_gap: float) -> Iterator[tuple[str, pa.Table]]:
    """Yield the summaries of a block by name. `max_gap` is the longest normal time (s) between traffic records."""
    yield "line_counts", _count_lines(lines, parsed)
    if parsed.defects:
        yield "defects", pa.table({"defect": list(parsed.defects), "n": list(parsed.defects.values())})
    yield "segments", _incarnation_segments(lines, parsed)
    yield "repeat_candidates", _repeat_candidates(lines, parsed)
    rows = np.flatnonzero(parsed.kind.is_valid())
    yield "ascending_spans", _spans(lines, parsed, rows, np.diff(parsed.t[rows]) < 0)
    rows = np.flatnonzero(_has_kind(parsed, ["traffic", "node_started"]))
    yield "reporting_spans", _spans(lines, parsed, rows, np.diff(parsed.t[rows]) > max_gap)
    for kind, table in parsed.tables.items():
        yield from summarize_records(kind, table)


def summarize_records(kind: str, table: pa.Table) -> Iterator[tuple[str, pa.Table]]:
    """Yield the summaries of some records of one kind. Their names are in KEPT or AGGREGATES."""
    if kind in KEPT:
        yield kind, table
    elif kind in COUNTED:
        yield kind, count_records(table, *COUNTED[kind])
    elif kind == "published":
        yield "sequences", _sequence_ranges(table)
    elif kind == "forwarded":
        yield "last_forwarded", _last_forwarded(table)
    elif kind == "traffic":
        yield "dropped", _sum_items(table["dropped"], "reason")


def count_records(table: pa.Table, keys: list[str], sums: list[str], maxima: list[str]) -> pa.Table:
    """Group records by `node` and `keys`. Return these columns, the count `n`, `sums` and `maxima`."""
    if "epochs" in keys:  # Arrow cannot group by a list, and these records are rare
        return table.select(["node", *keys]).append_column("n", pa.repeat(1, len(table)))
    aggregates = [([], "count_all"), *((name, "sum") for name in sums), *((name, "max") for name in maxima)]
    groups = table.group_by(["node", *keys], use_threads=False)
    return groups.aggregate(aggregates).rename_columns(["node", *keys, "n", *sums, *maxima])


def _has_kind(parsed: ParsedLines, kinds: Collection[str]) -> np.ndarray:
    return np.asarray(pc.is_in(parsed.kind, pa.array(list(kinds), pa.string())))


def _count_lines(lines: Lines, parsed: ParsedLines) -> pa.Table:
    """Return the number of lines `n` and their latest time `t`, by `node`, `kind`, `owner` and `misplaced`."""
    keys = {"kind": parsed.kind, "owner": lines.owner, "misplaced": parsed.misplaced}
    return count_records(pa.table({"node": parsed.node, "t": parsed.t, **keys}), list(keys), [], ["t"])


def _spans(lines: Lines, parsed: ParsedLines, rows: np.ndarray, breaks: np.ndarray) -> pa.Table:
    """Divide `rows` between files, and after each row i with breaks[i].

    Return each span's `owner`, the times of its `first` and `last` record, and the `kind` of the first.
    """
    breaks = breaks | (np.diff(lines.owner[rows]) != 0)
    first, last = np.r_[rows[:1], rows[1:][breaks]], np.r_[rows[:-1][breaks], rows[-1:]]
    kind = parsed.kind.take(first)
    return pa.table({"owner": lines.owner[first], "first": parsed.t[first], "last": parsed.t[last], "kind": kind})


def _repeat_candidates(lines: Lines, parsed: ParsedLines) -> pa.Table:
    """Return `owner`, `t` and `crc` of the lines that should be unique but occur twice, or may recur in another block.

    Unless the time steps back, only a block's first and last instant can recur elsewhere.
    """
    rows = np.flatnonzero(_has_kind(parsed, UNIQUE_KINDS | DELIVERY_KINDS))
    text = lines.text.take(rows)
    t = parsed.t[rows]
    codes = text.dictionary_encode().indices.to_numpy()
    selected = np.isin(t, [*t[:1], *t[-1:]]) | (np.bincount(codes)[codes] > 1)
    crc = pa.array(map(zlib.crc32, text.filter(selected).to_pylist()), pa.int64())
    return pa.table({"owner": lines.owner[rows[selected]], "t": t[selected], "crc": crc})


def _incarnation_segments(lines: Lines, parsed: ParsedLines) -> pa.Table:
    """Divide the nodes' files at each start and stop. Return each segment's `node`, first `line` and `last` time."""
    known = _has_kind(parsed, parsed.tables)
    times = np.where(known & (lines.owner >= 0), parsed.t, -np.inf)
    new_split = (np.diff(lines.owner, prepend=NO_NODE) != 0) | (np.diff(lines.block, prepend=-1) != 0)
    starts = np.flatnonzero(new_split | _has_kind(parsed, ["node_started", "node_stopped"]))
    last = np.maximum.reduceat(times, starts)
    starts = starts[last >= 0]
    last = last[last >= 0]
    line = pa.StructArray.from_arrays([lines.block[starts], lines.row[starts]], fields=list(LINE))
    return pa.table({"node": lines.owner[starts], "line": line, "last": last})


def _last_forwarded(forwarded: pa.Table) -> pa.Table:
    """Return the latest `t` and `published`, by `node` and the links `from` and `to`."""
    links = forwarded["to"].combine_chunks()
    rows = forwarded.select(["node", "from", "t", "published"]).take(pc.list_parent_indices(links))
    return count_records(rows.append_column("to", pc.list_flatten(links)), ["from", "to"], [], ["t", "published"])


def _sequence_ranges(published: pa.Table) -> pa.Table:
    """Return the `first` and the highest sequence `number` of each `incarnation` ("source.epoch")."""
    parts = pc.split_pattern(published["event"].combine_chunks(), ".", max_splits=1, reverse=True)
    events = pa.table({"incarnation": pc.list_element(parts, 0), "number": pc.list_element(parts, 1).cast(pa.int64())})
    ranges = events.group_by("incarnation").aggregate([("number", "min"), ("number", "max")])
    return ranges.rename_columns(["incarnation", "first", "number"])


def _sum_items(lists: pa.ChunkedArray, key: str) -> pa.Table:
    items = pa.Table.from_struct_array(pc.list_flatten(lists.combine_chunks()))
    sums = [name for name in items.column_names if name != key]
    return items.group_by(key).aggregate([(name, "sum") for name in sums]).rename_columns([key, *sums])
