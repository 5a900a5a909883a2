"""The columns of the warehouse's tables, with types and units.

Writers cast their tables to these schemas, and docs/reference/tables.md is generated from them. The tables of records
follow from node/schema/records.toml.
"""

import re
from functools import cache
from typing import NamedTuple

import pyarrow as pa

from roamcast.analysis.definitions.reasons import CAUSES, PURPOSES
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


def _in_window(condition: str) -> Column:
    """Return the column that every table with times has. The metrics cover the rows in which it is true."""
    return Column("in_window", "bool", "", f"{condition} the measured window")


def _traffic(control: str) -> tuple[Column, ...]:
    """Return the columns that count the messages of a disruption, a repair or a handoff.

    `control` says what the control messages of this table did.
    """
    columns = []
    for purpose, effect in (PURPOSES | {"control": control}).items():
        content = f"messages that {effect}"
        columns.append(Column(f"{purpose}_messages", "int64", "", f"{content}; null without complete captures"))
        columns.append(Column(f"{purpose}_bytes", "int64", "B", "their UDP payload; null likewise"))
    return tuple(columns)


def _interval(*ends: Column) -> tuple[Column, ...]:
    return (
        *ends,
        Column("up", "double", "s", "start of the interval"),
        Column("down", "double", "s", "end of the interval, or of the run"),
        _in_window("the interval overlaps"),
    )


_I, _J = Column("i", "int64", "", "the host with the lower id"), Column("j", "int64", "", "the other host")
_LINK = Column("link", "string", "", "the tree link, `low-high.nonce`")
_DISRUPTION = Column("disruption", "string", "", "its `id` in `disruptions`; null if the network stayed connected")
_FLOW = (
    Column("source", "int64", "", "the publisher's host"),
    Column("node", "int64", "", "the subscriber's host"),
    Column("client", "string", "", "the subscriber's client name on that host"),
)
_CAUSES = ", ".join(f"`{cause}`" for cause in CAUSES)
_ROUTES = (
    Column(
        "reconciled",
        "double",
        "s",
        "when no broker of the joined tree lacked a route any more; null if the new link ended first, off the tree, "
        "and without complete `routes_changed` records",
    ),
    Column("cleaned", "double", "s", "when the routes that were stale at that time were gone too; null likewise"),
)
_NAMES = (
    Column(
        "setting",
        "string",
        "",
        "the name of a study's setting; empty outside studies. If studies share the run, `|` separates their names",
    ),
    Column("label", "string", "", "`setting` without the values of the study's grid; likewise"),
    Column("seed", "int64", "", "the run's seed"),
)
# These tables describe whole runs, and are derived from the commit markers (runs_table.py).
RUN_TABLES = ("runs", "run_settings", "study_runs")
TABLES = {
    "runs": Table(
        "one row per run with its keys and metrics. Besides the columns below, there is one for each "
        "[metric](metrics.md), and one for each scenario key, with `_` for `.` (`churn_uptime`). Lists of numbers are "
        "arrays. Other lists are JSON text, and so is a key whose values have several types. A key or metric that a "
        "run lacks is null",
        (
            Column("path", "string", "", "the run directory; null if a sweep did not keep it"),
            Column("name", "string", "", "the name of the scenario or study"),
            Column("studies", "list<string>", "", "the studies that have this run; see `study_runs`"),
            *_NAMES,
            Column("world", "string", "", "the world that it ran in"),
            Column("hosts", "int64", "", "the number of hosts"),
            Column("version", "string", "", "the version of Roamcast that made the run"),
            Column("commit", "string", "", "the Git commit of that version; null if it did not run from a checkout"),
            Column("correct", "bool", "", "no safety property was violated"),
            Column(
                "outcome",
                "string",
                "",
                "how the run ended: `complete`, `interrupted`, `disk_full`, `failed` or `killed`",
            ),
            Column(
                "valid",
                "bool",
                "",
                "it was complete or interrupted, and the machine kept up with real time where the world needs that",
            ),
        ),
    ),
    "run_settings": Table(
        "one row per run with only its keys. Besides the columns below, it has the scenario keys of `runs`. A join "
        "with any table but `runs` has no ambiguous name. To that end, a study's parameter `speed` is called "
        "`parameter_speed` here",
        _NAMES,
    ),
    "study_runs": Table(
        "one row per study and run. A run that two studies share has two rows, so group by `study` after a join",
        (
            Column("study", "string", "", "the study's name, or its folder if two studies have the same name"),
            Column("study_setting", "string", "", "the name of the run's setting in this study"),
            Column("study_label", "string", "", "that name without the values of the study's grid"),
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
            Column(
                "subscriber_up",
                "bool",
                "",
                "the subscriber's host was up from the publication to the deadline. With `node_down`, the host had "
                "started within the grace period",
            ),
            Column("source_down", "bool", "", "the publisher's host went down before the deadline"),
            Column("delivered", "double", "s", "time of the first delivery, even a late one; null: never"),
            Column("hops", "int64", "", "links crossed, also those of roaming clients; null if unknown"),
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
                "`delivered - published` for deliveries in time, at least 0; accurate to `clocks_apart`, null if that "
                "is infinite ([clocks](../concepts/clocks.md))",
            ),
            Column(
                "clocks_apart",
                "double",
                "s",
                "maximum offset between the two hosts' clocks; null if both times come from one clock",
            ),
            Column("reason", "string", "", "[why](../concepts/delivery.md#why-a-pair-was-lost) it was lost, or null"),
            Column("detail", "string", "", "the evidence in the records"),
            Column("disruption", "string", "", "that of the decisive piece of its wait in `waits`, or null"),
            Column("part", "string", "", "the `cause` of that piece; null unless it was lost or held up"),
            Column("held_up", "double", "s", "by how much it was slower than its flow's quickest; null up to 0.1 s"),
            Column("near", "int64", "", "the near host of the hop where the event was lost"),
            Column("far", "int64", "", "the far host of that hop"),
            Column("speed", "double", "m/s", "the subscriber's speed at publication; null if unknown"),
            Column("distance", "int64", "", "radio hops from the publisher at publication; null without a known path"),
            Column("meters", "double", "m", "distance from the publisher at publication; null without positions"),
            Column("since_change", "double", "s", "time since a tree link last ended; null if none has"),
            Column(
                "since_subscriber_start",
                "double",
                "s",
                "time from the latest start of the subscriber's host to the publication; null if the host was down",
            ),
            Column("since_publisher_start", "double", "s", "the same for the publisher's host"),
            Column(
                "hosts_down",
                "int64",
                "",
                "hosts that were down at publication, without those that were absent from the movement or never ran",
            ),
            _in_window("always true, because the table has only the pairs of"),
        ),
    ),
    "attributes": Table(
        "one row per attribute of each event in `outcomes`. Join the two by `run_id` and `event`, and select one "
        "`attribute`",
        (
            Column("event", "string", "", "`source.epoch.sequence`"),
            Column("attribute", "string", "", "the attribute's name"),
            Column("value", "string", "", "its value as text, such as `temp`, `21.5` or `true`; bytes in hex"),
            Column("number", "double", "", "its value if that is a number, or else null"),
        ),
    ),
    "hosts": Table(
        "one row per host. Join it by `run_id` and `node`, or by another column with a host, such as `source`",
        (
            Column("node", "int64", "", "the host's id"),
            Column("host_name", "string", "", "its name; the id as text if it has none"),
            Column("host_group", "string", "", "its group in the scenario's `[groups]`, or null"),
            Column("roaming", "bool", "", "it is a roaming client, and runs no broker"),
        ),
    ),
    "uptime": Table(
        "when each host's node was up; no row if that is unknown, as for a device without records",
        _interval(
            Column("node", "int64", "", "the host"),
            Column(
                "cause",
                "string",
                "",
                "why it went down: a `crash`, an orderly `stop`, an empty `battery`, or it was `absent` from the "
                "movement; `unknown` if an imported table does not say; null if it ran until the end",
            ),
        ),
    ),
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
    "waits": Table(
        "one row per piece of the wait of a pair that was lost or held up. A pair's pieces last from its publication "
        "until its delivery or deadline; see [Waits](../concepts/disruptions.md)",
        (
            Column("event", "string", "", "this and the next six: the pair's columns in `outcomes`"),
            *_FLOW,
            Column("published", "double", "s", "when it was published"),
            Column("in_time", "bool", "", "the pair was held up, and not lost"),
            Column("node_down", "bool", "", "it is excluded from the delivery ratio"),
            Column("began", "double", "s", "the start of the piece"),
            Column("ended", "double", "s", "its end"),
            Column("seconds", "double", "s", "its duration"),
            Column("cause", "string", "", _CAUSES),
            Column("disruption", "string", "", "the `id` of the disruption that it met, or null"),
            Column("decisive", "bool", "", "the pair counts for this piece; each pair has exactly one"),
            Column("reason", "string", "", "the finer `reason` of a lost pair, as in `outcomes`"),
            Column(
                "avoidable",
                "bool",
                "",
                "the lost pair was within the bound, or the held-up pair waited beyond it in this piece; null if the "
                "links are unknown",
            ),
            Column("interruption", "int64", "", "its number in `interruptions`, or null"),
            Column("earliest_start", "double", "s", "the flow may have stood still since then; null outside of one"),
            Column("earliest_end", "double", "s", "it certainly stood still until then; null likewise"),
            Column("latest_end", "double", "s", "it was over by then; null likewise, and if the flow never resumed"),
            _in_window("always true, because the table covers only the pairs of"),
        ),
    ),
    "interruptions": Table(
        "one row per time in which a flow's lost or held-up events waited although a radio path existed; see "
        "[Interruptions](../concepts/disruptions.md#interruptions)",
        (
            Column("interruption", "int64", "", "its number, from 1 and in order of time"),
            *_FLOW,
            Column("began", "double", "s", "when the first such event was published, or a path opened"),
            Column("ended", "double", "s", "the next delivery, the last event's deadline, or the end of the path"),
            Column("seconds", "double", "s", "`ended - began`; null if the links are unknown: it may be a partition"),
            Column("seconds_min", "double", "s", "the flow stood still for at least this long; null likewise"),
            Column("seconds_max", "double", "s", "and at most this long; null likewise, and if it never resumed"),
            Column("resolution", "double", "s", "the mean time between the flow's events; null if it has only one"),
            Column("lost_pairs", "int64", "", "the pairs that first waited in it, and missed the deadline"),
            Column("delayed_pairs", "int64", "", "those that met the deadline"),
            Column("disruption", "string", "", "the `id` of the first disruption that one of them names, or null"),
            _in_window("always true, because the table covers only the pairs of"),
        ),
    ),
    "budget": Table(
        "one row per [cause](../concepts/disruptions.md#the-causes), with the sums of its `waits`. A number is null "
        "if the run cannot tell that cause from others",
        (
            Column("part", "string", "", f"the cause: {_CAUSES}"),
            Column("lost_pairs", "int64", "", "pairs that missed the deadline, also at hosts that were down"),
            Column("lost_expected_pairs", "int64", "", "those of them that count in the delivery ratio"),
            Column("delayed_pairs", "int64", "", "held-up pairs that waited mostly for this cause"),
            Column("delay_seconds", "double", "s", "the time that it took of the held-up pairs' waits"),
        ),
    ),
    "disruptions": Table(
        "one row per episode in which service was cut, whatever followed; see "
        "[Disruptions](disruptions.md). A time is null if that step did not happen",
        (
            Column("id", "string", "", "the name for `roamcast explain`; `disruption-0` is the start-up"),
            Column(
                "kind",
                "string",
                "",
                "what was lost: a tree `link`, a `client`'s broker, a `host`, or without the tree a `route` or the "
                "last contact across a `partition`. In a `startup`, hosts have yet to join for the first time; those "
                "that start out of range are in a `partition`",
            ),
            Column(
                "cause",
                "string",
                "",
                "`radio` contact ended, an end `closed` a link or a route that had contact, a planned `exchange`, "
                "a host's `crash` or orderly `stop` (`unknown` in an import), `broker_down` for its client, or `start`",
            ),
            Column(
                "outcome",
                "string",
                "",
                "`repair`, `merge` after an election, `exchange`, `handoff`, `reattachment` to another broker with "
                "`handoff = false`, `return` to the same broker, `restart`, `rerouted`, "
                "`formed` after a start-up, `contact` came back, `left_tree`, `host_down` for the last broker or the "
                "client that was cut off, or still `open`",
            ),
            Column("host", "int64", "", "the end in the smaller part, the client, or the host that went down"),
            Column("peer", "int64", "", "the other end of the lost link"),
            Column("cut_off", "list<int64>", "", "the hosts cut off from the largest part, or a route's subscribers"),
            Column("links", "list<string>", "", "the lost tree links, as in `tree_links`"),
            Column("new_links", "list<string>", "", "the tree links that joined the parts"),
            Column("new_host", "int64", "", "of the link that ended the episode, the end that had been cut off"),
            Column("new_peer", "int64", "", "its other end"),
            Column("broke", "double", "s", "when service was cut"),
            Column("noticed", "double", "s", "when the first node recorded the loss"),
            Column("bypassed", "double", "s", "when the parts that a fallen host had connected were joined again"),
            Column("restarted", "double", "s", "when that host was up again"),
            Column("joined", "double", "s", "when all that was cut off had a link again, or a client was served"),
            *_ROUTES,
            Column(
                "resumed",
                "double",
                "s",
                "when all flows that it interrupted had resumed, or else the first delivery after the join",
            ),
            Column("seconds", "double", "s", "from `broke` until [its end](disruptions.md#the-phases)"),
            Column("no_path_seconds", "double", "s", "the part without any radio path; null if the links are unknown"),
            Column(
                "protocol_seconds",
                "double",
                "s",
                "the part cut despite a path; null without a tree if no pair shows it",
            ),
            Column("protocol_seconds_min", "double", "s", "its lower bound, which differs where only pairs show it"),
            Column("protocol_seconds_max", "double", "s", "its upper bound; null if the protocol never finished"),
            Column("detection_seconds", "double", "s", "its part until the search began; null without a tree"),
            Column("search_seconds", "double", "s", "its part from then until `joined` or `restarted`; null likewise"),
            Column("bypass_seconds", "double", "s", "for a fallen host, the protocol's time until `restarted`"),
            Column("down_seconds", "double", "s", "the rest of its downtime"),
            Column("return_seconds", "double", "s", "the protocol's time from `restarted` until the host was served"),
            Column(
                "outage_seconds",
                "double",
                "s",
                "the time with a path in which the tree of the running brokers was split; null if there was none, "
                "and for the outcomes `contact` and `exchange`",
            ),
            Column("lost_pairs", "int64", "", "the lost pairs that it decided, also at hosts that were down"),
            Column("lost_expected_pairs", "int64", "", "those of them that count in the delivery ratio"),
            Column("delayed_pairs", "int64", "", "the held-up pairs that waited mostly for it"),
            Column("avoidable_pairs", "int64", "", "its lost pairs within the bound; null if the links are unknown"),
            Column("avoidable_delay", "double", "s", "its pieces of held-up pairs beyond the bound; null likewise"),
            *_traffic("tested the old links, and found and opened the new ones"),
            _in_window("it has `waits`, or overlaps"),
        ),
    ),
    "repairs": Table(
        "one row per repair, in which a host lost its parent and joined a tree again. "
        "[Disruptions](disruptions.md#messages-and-bytes) says which messages count",
        (
            Column("id", "string", "", "the name for `roamcast explain`, such as `repair-3`; null outside the window"),
            _DISRUPTION,
            Column("node", "int64", "", "the host that lost its parent"),
            Column("old_parent", "int64", "", "that parent; null for a search after an interrupted merge"),
            Column("link", "string", "", "the lost link, as in `tree_links`; null likewise"),
            Column("new_link", "string", "", "the link that replaced it; null if another search found the parent"),
            Column(
                "cause",
                "string",
                "",
                "`radio`, the parent's `crash` or orderly `stop`, an interrupted `merge`, or `other` if no record "
                "shows that the link broke, as after a timeout on a busy channel",
            ),
            Column("lost", "double", "s", "when the link broke; null if no record shows that"),
            Column("noticed", "double", "s", "when the host began to seek a parent"),
            Column("joined", "double", "s", "when it had one again"),
            *_ROUTES,
            Column("seconds", "double", "s", "the duration, from `lost` or else `noticed` until `joined`"),
            *_traffic("tested the old link, and found and opened the new one"),
            _in_window("`noticed` is in"),
        ),
    ),
    "handoffs": Table(
        "one row per move of a roaming client from one broker to another, except with `handoff = false`. "
        "Its messages count as in `repairs`",
        (
            Column("id", "string", "", "the name for `roamcast explain`, such as `handoff-3`; null outside the window"),
            _DISRUPTION,
            Column("device", "int64", "", "the client's host"),
            Column("old_broker", "int64", "", "the broker that it left"),
            Column("new_broker", "int64", "", "the broker that it attached to"),
            Column("cause", "string", "", "why it left: the `reason` of its record `device_detached`, or null"),
            Column("lost", "double", "s", "when its link to the old broker broke; null if no record shows that"),
            Column("noticed", "double", "s", "when it gave up the old broker"),
            Column("attached", "double", "s", "when it attached to the new broker"),
            Column("speed", "double", "m/s", "its speed at that time; null if unknown"),
            Column("served", "double", "s", "when the handoff finished; null if the client left first"),
            Column("first_event", "double", "s", "when it got an event of another host there; null if none arrived"),
            Column("seconds", "double", "s", "the duration, from `lost` or else `noticed` until `served`"),
            Column("ping_pong", "bool", "", "it undid the client's previous handoff within 5 s"),
            Column("timed_out", "bool", "", "a former broker did not hand over in time"),
            Column("fetched_events", "int64", "", "events from former brokers"),
            Column("duplicate_events", "int64", "", "events that arrived more than once"),
            *_traffic("detached and attached the client, and moved its buffer between the brokers"),
            _in_window("`attached` is in"),
        ),
    ),
    "part_phases": Table(
        "one row per phase that a [part](parts.md#phases-and-records) has begun and ended",
        (
            Column("node", "int64", "", "the host of the part"),
            Column("part", "string", "", "its kind: `routing`, `reconcile`, `repair`, `handoff` or `recovery`"),
            Column("name", "string", "", "the phase"),
            Column("device", "int64", "", "the roaming client that a broker's phase is about, or null"),
            Column("outcome", "string", "", "as the part has given it, or null"),
            Column("began", "double", "s", "the start"),
            Column("ended", "double", "s", "the end"),
            Column("seconds", "double", "s", "the duration"),
            _in_window("`ended` is in"),
        ),
    ),
    "part_records": Table(
        "one row per record of a [part](parts.md#phases-and-records)'s own",
        (
            Column("t", "double", "s", "when it was written"),
            Column("node", "int64", "", "the host of the part"),
            Column("name", "string", "", "the record's class"),
            Column("data", "string", "", "its fields as JSON; read one with `get_json_object(data, '$.FIELD')`"),
            _in_window("`t` is in"),
        ),
    ),
    "positions": Table(
        "one row per host and whole second, while the host is present in the movement, whether it is up or down. "
        "Beyond a million rows, the step grows to several seconds. A field run has a row for each recorded position "
        "instead, and a contact trace has none",
        (
            Column("node", "int64", "", "the host"),
            Column("t", "double", "s", "the time"),
            Column("x", "double", "m", "the first coordinate; in the field, east of the origin"),
            Column("y", "double", "m", "the second coordinate; in the field, north of the origin"),
            Column("z", "double", "m", "the height; null in two dimensions"),
            Column("speed", "double", "m/s", "the host's speed; null if unknown"),
            _in_window("`t` is in"),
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
            _in_window("`t` is in"),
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
            _in_window("`t` is in"),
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
        "one row per host, with its radio's time and energy in the measured window; empty in the field or on wmediumd",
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
        return pa.schema([(column.name, _arrow_type(column.type)) for column in TABLES[table].columns])
    return table_schema(table)


def _arrow_type(name: str) -> pa.DataType:
    return pa.list_(pa.type_for_alias(name[5:-1])) if name.startswith("list<") else pa.type_for_alias(name)


@cache
def column_name(key: str) -> str:
    """Return the column for a dotted scenario key, which is the same in every table."""
    return re.sub(r"\W", "_", key).lower()


def record_fields(kind: str) -> tuple[Column, ...]:
    """Return the columns of a record kind's table that follow RECORD_HEADER."""
    units = record_kinds()[kind].units
    meanings = field_meanings(record_kinds()[kind])
    types = {field.name: str(field.type) for field in schemas()[kind]}
    return tuple(Column(name, types[name], units.get(name, ""), meanings[name]) for name in types)
