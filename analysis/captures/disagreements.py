"""The table `disagreements`: the counts of each node that differ between its records and the captured frames."""

from collections.abc import Iterator

import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.captures import store
from roamcast.analysis.captures.columns import COUNT, Tables, aggregate, each, explode, stack, with_columns
from roamcast.analysis.captures.datagrams import ENCRYPTED, TRUNCATED
from roamcast.analysis.captures.files import CaptureSet
from roamcast.analysis.io.records import publishers
from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.io.warehouse import RunTables

DATAGRAMS = "datagrams sent"
DELIVERED = "events delivered from other hosts"
UNRECORDED = "datagrams of a node without records"
_PAIR = ["node", "event"]
_COUNTS = pa.schema({"node": pa.int64(), "what": pa.string(), "count": pa.int64()})


def is_comparable(captures: CaptureSet) -> bool:
    """Return whether the set is of an analysed run, and has complete captures of its hosts."""
    if not captures.run or not captures.hosts or captures.is_truncated:
        return False
    return store.own_tables(captures).is_current(captures.run)


def no_records() -> Tables:
    """Return the tables of `read_records` without rows."""
    return {"recorded": _COUNTS.empty_table(), "delivered": arrow_schema("delivered").empty_table().select(_PAIR)}


def read_records(tables: RunTables) -> Iterator[Tables]:
    """Yield parts of the tables `recorded`, with the counts of the traffic records, and `delivered`. Raises OSError."""
    for traffic in tables.batches("traffic", ["node", "datagrams_sent", "sent"]):
        datagrams = aggregate(traffic, ["node"], count=("datagrams_sent", "sum"))
        by_type = aggregate(explode(traffic, "sent"), ["node", "type"], **each("sum", ["messages", "bytes"]))
        yield {"recorded": stack(_counts(datagrams, DATAGRAMS), _counts_by_type(by_type))}
    for delivered in tables.batches("delivered", _PAIR):
        yield {"delivered": delivered.filter(pc.not_equal(delivered["node"], publishers(delivered["event"])))}


def compare(recorded: pa.Table, delivered: pa.Table, transmissions: pa.Table, receptions: pa.Table) -> pa.Table:
    """Return the rows for some nodes, given all about them. Every sender gets a row UNRECORDED; see `relevant`."""
    pairs = aggregate(delivered, _PAIR)
    captured_pairs = pairs.join(receptions, _PAIR, join_type="left semi", use_threads=False)
    datagrams = transmissions.filter(pc.field("captured_by_host")).rename_columns({"sender": "node"})
    own = datagrams.filter(pc.field("captured_by_sender")).select(["node", "messages"])
    by_type = aggregate(explode(own, "messages"), ["node", "type"], messages=COUNT, bytes=("bytes", "sum"))

    in_records = stack(recorded, _count_rows(pairs, DELIVERED))
    in_frames = stack(
        _count_rows(captured_pairs, DELIVERED),
        _count_rows(datagrams, UNRECORDED),
        _count_rows(own, DATAGRAMS),
        _counts_by_type(by_type),
    )
    rows = stack(in_records.rename_columns({"count": "records"}), in_frames.rename_columns({"count": "frames"}))
    rows = with_columns(rows, records=rows["records"].fill_null(0), frames=rows["frames"].fill_null(0))
    sums = aggregate(rows, ["node", "what"], **each("sum", ["records", "frames"]))
    return sums.filter(pc.field("records") != pc.field("frames"))


def relevant(table: pa.Table, captures: CaptureSet) -> pa.Table:
    """Keep the counts of the hosts that have a capture, and the datagrams of the nodes that left no records."""
    recorded = captures.run.hosts.keys() - set(captures.run.missing_hosts) if captures.run else set()
    undecoded = {f"{name} messages sent" for name in (ENCRYPTED, TRUNCATED)}
    if undecoded.intersection(table["what"].to_pylist()):  # only the numbers of datagrams can be compared
        table = table.filter(pc.field("what").isin([DATAGRAMS, UNRECORDED]))
    has_records = pc.is_in(table["node"], pa.array(recorded, pa.int64()))
    has_capture = pc.is_in(table["node"], pa.array(captures.hosts, pa.int64()))
    return table.filter(pc.if_else(pc.equal(table["what"], UNRECORDED), pc.invert(has_records), has_capture))


def _count_rows(rows: pa.Table, what: str) -> pa.Table:
    return _counts(aggregate(rows, ["node"], count=COUNT), what)


def _counts(totals: pa.Table, what: str) -> pa.Table:
    return pa.table([totals["node"], pa.repeat(what, len(totals)), totals["count"]], schema=_COUNTS)


def _counts_by_type(totals: pa.Table) -> pa.Table:
    tables = []
    for unit in ("messages", "bytes"):
        what = pc.binary_join_element_wise(totals["type"], f"{unit} sent", " ")
        tables.append(pa.table([totals["node"], what, totals[unit]], schema=_COUNTS))
    return stack(*tables)
