"""The columns of a run's tables, with types and units. docs/reference/tables.md is generated from them.

The tables of records follow from node/schema/records.toml: there a float is in s, and what is called `bytes` in B.
tests/analysis/io/test_columns.py compares all of this with the tables that runs get.
"""

from __future__ import annotations

from typing import NamedTuple

import pyarrow as pa

from roamcast.analysis.io.records import schemas


class Column(NamedTuple):
    name: str
    type: str  # as Arrow has it
    unit: str
    says: str


class Table(NamedTuple):
    says: str
    columns: tuple[Column, ...]


def _interval(*ends: Column) -> tuple[Column, ...]:
    return (
        *ends,
        Column("up", "double", "s", "when it began"),
        Column("down", "double", "s", "when it ended, or the end of the run"),
    )


_I, _J = Column("i", "int64", "", "the host with the lower id"), Column("j", "int64", "", "the other host")
_LINK = Column("link", "string", "", "the tree link, `low-high.nonce`")
DERIVED = {
    "outcomes": Table(
        "one row per expected pair: an event, and a client that had subscribed to it",
        (
            Column("event", "string", "", "`source.epoch.sequence`"),
            Column("node", "int64", "", "the subscriber's host"),
            Column("client", "string", "", "the subscriber's client name on that host"),
            Column("source", "int64", "", "the publisher's host"),
            Column("published", "double", "s", "when it was published"),
            Column("kind", "string", "", "the event's `kind` attribute; null if it has none"),
            Column("local", "bool", "", "the client is on the publisher's host; excluded from the delivery ratio"),
            Column(
                "node_down", "bool", "", "the subscriber's host was not up throughout; excluded from the delivery ratio"
            ),
            Column("source_down", "bool", "", "the publisher's host went down before the deadline"),
            Column("delivered", "double", "s", "time of the first delivery, even a late one; null: never"),
            Column("hops", "int64", "", "tree links crossed by the first delivery; null: never delivered"),
            Column(
                "recovered",
                "bool",
                "",
                "the event arrived out of publication order: it was recovered, or handed over after its client was "
                "let in",
            ),
            Column("times", "int64", "", "number of deliveries"),
            Column(
                "bound",
                "double",
                "s",
                "the earliest possible arrival; null: none by the deadline, or the radio links are unknown",
            ),
            Column("connected", "bool", "", "a radio path led from source to subscriber at publication"),
            Column("in_time", "bool", "", "delivered by the deadline"),
            Column(
                "latency",
                "double",
                "s",
                "`delivered - published` for deliveries in time; null if the clocks may differ by more than that "
                "([clocks](../concepts/clocks.md))",
            ),
            Column(
                "clocks_apart",
                "double",
                "s",
                "maximum offset between the two hosts' clocks; null if both times come from one clock",
            ),
            Column("reason", "string", "", "why it was lost; null if delivered in time or with `node_down`"),
            Column("detail", "string", "", "the evidence in the records"),
            Column("near", "int64", "", "the near host of the hop where the event was lost"),
            Column("far", "int64", "", "the far host of that hop"),
        ),
    ),
    "lives": Table("when each host's node was up", _interval(Column("node", "int64", "", "the host"))),
    "radio_links": Table(
        "one-way radio links between running hosts",
        _interval(
            Column("tail", "int64", "", "the host that sends"),
            Column("head", "int64", "", "the host that could receive from it"),
        ),
    ),
    "contacts": Table(
        "radio links in both directions; partitions and the map use these, because tree links need both",
        _interval(_I, _J),
    ),
    "tree_links": Table("tree links that both ends held", _interval(_LINK, _I, _J)),
    "outages": Table(
        "one row per tree link that lost radio contact",
        (
            _LINK,
            _I,
            _J,
            Column("lost", "double", "s", "when radio contact was lost"),
            Column(
                "noticed",
                "double",
                "s",
                "when the first end closed the link; null: never, or an end went down before that",
            ),
            Column(
                "seconds",
                "double",
                "s",
                "time from the loss until the ends were in one tree again, or the wait ended for another reason",
            ),
            Column("outcome", "string", "", "how the outage ended, as counted by the `outage_...` metrics"),
        ),
    ),
    "moves": Table(
        "one row per attachment of a roaming client; only in runs with roaming clients",
        (
            Column("device", "int64", "", "the client's host"),
            Column("broker", "int64", "", "the broker that it attached to"),
            Column("at", "double", "s", "time of the attachment"),
            Column("moved", "bool", "", "the client came from another broker"),
            Column("away", "double", "s", "time since it was last attached; null for the first attachment"),
            Column("speed", "double", "m/s", "the client's speed at that time; null if unknown"),
            Column("let_in", "double", "s", "time until the handoff finished; null if the client left first"),
            Column("waited", "bool", "", "a former broker did not hand over in time"),
            Column("first", "double", "s", "time until the first event of another host; null if none arrived"),
            Column("fetched", "int64", "", "events from former brokers"),
            Column("duplicates", "int64", "", "events that arrived more than once"),
        ),
    ),
    "misordered": Table(
        "one row per delivery that breaks `node.order`; only in runs that ask for an order",
        (
            Column("t", "double", "s", "time of the delivery"),
            Column("node", "int64", "", "the subscriber's host"),
            Column("client", "string", "", "the subscriber's client name on that host"),
            Column("event", "string", "", "the event that came too late"),
            Column("after", "string", "", "an event that the client already had, and that should have followed it"),
            Column("order", "string", "", "`fifo` if both have the same publisher, else `causal`"),
            Column("recovered", "bool", "", "replay or recovery brought the event"),
        ),
    ),
    "signals": Table(
        "one row per frame that a radio received from a known sender other than its own host; "
        "only where captures have radiotap headers (worlds `hwsim` and `mininet`; "
        "`roamcast capture --monitor`, whose file goes to "
        "`captures/N.pcap`; also `N.pcapng`, `N.cap`, each also with `.gz`)",
        (
            Column("receiver", "int64", "", "the receiving host"),
            Column("sender", "int64", "", "the sending host"),
            Column("t", "double", "s", "timestamp"),
            Column("signal", "int64", "dBm", "signal strength reported by the radio"),
            Column("rate", "double", "bit/s", "data rate; null if the header has none"),
            Column("bytes", "int64", "B", "size of the 802.11 frame, including its check sequence"),
            Column("distance", "double", "m", "between the two hosts; null if the manifest has no `path_loss`"),
            Column("model", "double", "dBm", "the model's mean signal at that distance; null likewise"),
            Column("fade", "double", "dB", "`signal` minus `model`; null likewise"),
        ),
    ),
    "ingested": Table(
        "intermediate results from the tasks that read the records; for internal use",
        (
            Column("part", "int64", "", "the task"),
            Column("name", "string", "", "name of the result"),
            Column("table", "large_binary", "", "the result, as an Arrow stream"),
        ),
    ),
}
HEAD = (
    Column("t", "double", "s", "timestamp"),
    Column("node", "int64", "", "the node that wrote the record; -1: the world"),
    Column("line", "struct<block: int64, row: int64>", "", "the record's position in the file"),
)
UNITS = {("clock", "wall"): "s since 1970"}  # of fields that the rule does not tell


def unit(kind: str, name: str, of: pa.DataType) -> str:
    """Of a field of a kind of records."""
    return UNITS.get((kind, name), "s" if of == pa.float64() else "B" if name == "bytes" else "")


def of_records(kind: str) -> tuple[Column, ...]:
    """The columns of a kind's table."""
    return (
        *HEAD,
        *(Column(field.name, str(field.type), unit(kind, field.name, field.type), "") for field in schemas()[kind]),
    )
