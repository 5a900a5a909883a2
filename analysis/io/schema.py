"""The columns of the warehouse's tables, with types and units.

Writers cast their tables to these schemas, and docs/reference/tables.md is generated from them. The tables of records
follow from node/schema/records.toml.
"""

from __future__ import annotations

import re
from functools import cache
from typing import NamedTuple

import pyarrow as pa

from roamcast.analysis.io.record_docs import field_meanings
from roamcast.analysis.io.records import schemas, table_schema
from roamcast.node.schema import records as record_kinds


class Column(NamedTuple):
    name: str
    type: str  # Arrow's name
    unit: str
    description: str


class Table(NamedTuple):
    description: str
    columns: tuple[Column, ...]


def _interval(*ends: Column) -> tuple[Column, ...]:
    return (
        *ends,
        Column("up", "double", "s", "start of the interval"),
        Column("down", "double", "s", "end of the interval, or of the run"),
    )


_I, _J = Column("i", "int64", "", "the host with the lower id"), Column("j", "int64", "", "the other host")
_LINK = Column("link", "string", "", "the tree link, `low-high.nonce`")
TABLES = {
    "runs": Table(
        "one row per run. Besides the columns below, there is one for each [metric](metrics.md), and one for each "
        "scenario key, with `_` for `.` (`churn_uptime`). Lists of numbers are arrays, and other lists are JSON text. "
        "A key or metric that a run lacks is null",
        (
            Column("path", "string", "", "the run directory at the time of the analysis"),
            Column("name", "string", "", "the scenario's name"),
            Column("world", "string", "", "the world that it ran in"),
            Column("setting", "string", "", "the label of a study's setting; empty outside studies"),
            Column("seed", "int64", "", "the run's seed"),
            Column("hosts", "int64", "", "the number of hosts"),
            Column("correct", "bool", "", "no safety property was violated"),
            Column("valid", "bool", "", "the machine kept up with real time, as far as the world needs that"),
        ),
    ),
    "outcomes": Table(
        "one row per expected pair: an event, and a client that had subscribed to it",
        (
            Column("event", "string", "", "`source.epoch.sequence`"),
            Column("node", "int64", "", "the subscriber's host"),
            Column("client", "string", "", "the subscriber's client name on that host"),
            Column("source", "int64", "", "the publisher's host"),
            Column(
                "published",
                "double",
                "s",
                "when it was published, or when a later subscriber asked for a retained event",
            ),
            Column("kind", "string", "", "the event's `kind` attribute; null if it has none"),
            Column("payload", "int64", "B", "size of the event's payload"),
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
                "`delivered - published` for deliveries in time; accurate to `clocks_apart`, null if that is infinite "
                "([clocks](../concepts/clocks.md))",
            ),
            Column(
                "clocks_apart",
                "double",
                "s",
                "maximum offset between the two hosts' clocks; null if both times come from one clock",
            ),
            Column(
                "reason",
                "string",
                "",
                "why it was lost; null if delivered in time; with `node_down`, null or `unknown`",
            ),
            Column("detail", "string", "", "the evidence in the records"),
            Column("near", "int64", "", "the near host of the hop where the event was lost"),
            Column("far", "int64", "", "the far host of that hop"),
            Column("speed", "double", "m/s", "the subscriber's speed at publication; null if unknown"),
            Column("distance", "int64", "", "radio hops from the publisher at publication; null without a known path"),
            Column("since_change", "double", "s", "time since a tree link last ended; null if none has"),
        ),
    ),
    "uptime": Table("when each host's node was up", _interval(Column("node", "int64", "", "the host"))),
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
            Column("detached_seconds", "double", "s", "time since it was last attached; null for the first attachment"),
            Column("speed", "double", "m/s", "the client's speed at that time; null if unknown"),
            Column("admission_delay", "double", "s", "time until the handoff finished; null if the client left first"),
            Column("timed_out", "bool", "", "a former broker did not hand over in time"),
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
            Column("recovered", "bool", "", "backfill or recovery brought the event"),
        ),
    ),
    "signals": Table(
        "one row per frame that a radio received from a known sender other than its own host; "
        "only where captures have radiotap headers (worlds `hwsim` and `mininet`; "
        "`roamcast capture record --monitor`, whose file goes to "
        "`captures/N.pcap`; also `N.pcapng`, `N.cap`, each also rotated or with `.gz`)",
        (
            Column("receiver", "int64", "", "the receiving host"),
            Column("sender", "int64", "", "the sending host"),
            Column("t", "double", "s", "time since the run's start"),
            Column("signal", "int64", "dBm", "signal strength reported by the radio"),
            Column("rate", "double", "bit/s", "data rate; null if the header has none"),
            Column("bytes", "int64", "B", "size of the 802.11 frame, including its check sequence"),
            Column("distance", "double", "m", "between the two hosts; null if the manifest has no `path_loss`"),
            Column("model", "double", "dBm", "the model's mean signal at that distance; null likewise"),
            Column("fade", "double", "dB", "`signal` minus `model`; null likewise"),
        ),
    ),
    "messages": Table(
        "one row per message type, with the totals that all nodes sent in the measured window",
        (
            Column("type", "string", "", "the message type"),
            Column("family", "string", "", "the protocol that the type belongs to"),
            Column("messages", "int64", "", "number of messages"),
            Column("bytes", "int64", "B", "their total size"),
        ),
    ),
    "energy": Table(
        "one row per host, with its radio's time and energy in the measured window; empty in `mininet` and the field",
        (
            Column("node", "int64", "", "the host"),
            Column("transmit", "double", "s", "time in which the radio sent"),
            Column("receive", "double", "s", "time in which it sensed frames"),
            Column("idle", "double", "s", "the rest of the time in which it was on"),
            Column("energy", "double", "J", "energy in all three states"),
            Column("above_idle", "double", "J", "the part that traffic causes"),
            Column("battery", "double", "J", "energy in the battery at the run's start; null without a battery"),
            Column("battery_left", "double", "J", "likewise at the run's end"),
            Column("empty_at", "double", "s", "when the battery ran out; null if it did not"),
        ),
    ),
    "warnings": Table(
        "one row per warning or note about a run",
        (
            Column("code", "string", "", "a stable identifier, such as `malformed-lines`"),
            Column("level", "string", "", "`warning` or `info`"),
            Column("key", "string", "", "the file or scenario key concerned; may be empty"),
            Column("message", "string", "", "the finding"),
            Column("hint", "string", "", "a remedy; may be empty"),
        ),
    ),
}
RECORD_HEADER = (
    Column("t", "double", "s", "time since the run's start"),
    Column("node", "int64", "", "the node that wrote the record; -1: the world"),
    Column("line", "struct<block: int64, row: int64>", "", "the record's position in the file"),
)


@cache
def arrow_schema(table: str) -> pa.Schema:
    """Return the schema of a table in TABLES or of a record kind, without `run_id`. Raises KeyError."""
    if table in TABLES:
        return pa.schema([(column.name, pa.type_for_alias(column.type)) for column in TABLES[table].columns])
    return table_schema(table)


def column_name(key: str) -> str:
    """Return the column of `runs` for a dotted scenario key."""
    return re.sub(r"\W", "_", key).lower()


def record_fields(kind: str) -> tuple[Column, ...]:
    """Return the columns of a record kind's table that follow RECORD_HEADER."""
    units = record_kinds()[kind].units
    meanings = field_meanings(record_kinds()[kind])
    types = {field.name: str(field.type) for field in schemas()[kind]}
    return tuple(Column(name, types[name], units.get(name, ""), meanings[name]) for name in types)
