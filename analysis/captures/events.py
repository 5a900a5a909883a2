"""The table `events`: the nodes that each event is known to have reached, and by which evidence.

A node has an event if its capture holds a message for it with the event, if it acknowledged such a message, or if it
sent one itself. Each such fact is a *sighting*.
"""

import json

import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.captures.columns import aggregate, explode, only, stack, with_columns
from roamcast.analysis.captures.headers import TO_HOST
from roamcast.analysis.io.records import publishers
from roamcast.node import schema

_ACK_FIELD = "cumulative_ack"
ACKNOWLEDGING = [name for name, spec in schema.messages().items() if any(one.name == _ACK_FIELD for one in spec.fields)]
_CHANNEL = ["sender", "node", "nonce"]  # from `sender` to `node`
_ACKS = pa.schema(dict.fromkeys([*_CHANNEL, "expected", "sequence"], pa.int64()))
_EVIDENCE = ("received", "acknowledged", "forwarded")


def acknowledgements(transmissions: pa.Table) -> pa.Table:
    """Return each channel's cumulative acknowledgements as `expected`, and its selective ones as `sequence`."""
    messages = explode(transmissions.select(["sender", "messages"]), "messages")
    is_ack = pc.field("type").isin(ACKNOWLEDGING) & pc.match_substring(pc.field("fields"), _ACK_FIELD)
    acks = explode(messages.filter(is_ack), "to")
    rows = []
    for node, sender, nonce, text in zip(*acks.select([*_CHANNEL, "fields"]).to_pydict().values(), strict=True):
        channel = {"sender": sender, "node": node, "nonce": nonce}  # An acknowledgement travels against its channel.
        fields = json.loads(text)
        expected = fields[_ACK_FIELD]
        rows.append(channel | {"expected": expected})
        bitmap = fields.get("sack", 0)
        for bit in range(bitmap.bit_length()):
            if bitmap >> bit & 1:
                rows.append(channel | {"sequence": expected + 1 + bit})
    return pa.Table.from_pylist(rows, _ACKS)


def received(receptions: pa.Table, profile: pa.Table) -> pa.Table:
    """Return `event` and `node` of the receptions, but for the unicasts that a host only overheard."""
    sent = profile.filter((pc.field("sender") == pc.field("host")) & (pc.field("kind") == "data"))
    is_to_own_station = pc.is_in(_at_host(receptions, "target"), _at_host(sent, "station"), skip_nulls=True)
    is_meant = (
        pc.field("addressed")
        | pc.field("broadcast")
        | (pc.field("target") == TO_HOST)
        | pc.field("is_to_own_station")
        | ~pc.field("host").isin(sent["host"])  # Its address is unknown.
    )
    meant = with_columns(receptions, is_to_own_station=is_to_own_station).filter(is_meant)
    return aggregate(meant, ["event", "host"]).rename_columns(["event", "node"])


def _at_host(rows: pa.Table, address: str) -> pa.ChunkedArray:
    return pc.binary_join_element_wise(rows["host"].cast(pa.string()), rows[address], " ")


def sightings(transmissions: pa.Table, acks: pa.Table, receptions: pa.Table) -> pa.Table:
    """Return `event`, `node`, the `evidence`, and a transmission's times. `receptions` come from `received`."""
    messages = explode(transmissions.select(["row", "sender", "first", "last", "messages"]), "messages")
    messages = messages.filter(pc.field("event").is_valid())
    forwarded = aggregate(messages, ["event", "sender", "first", "last", "row"]).drop_columns("row")
    found = receptions, _acknowledged(messages, acks), forwarded.rename_columns({"sender": "node"})
    labelled = []
    for name, rows in zip(_EVIDENCE, found, strict=True):
        labelled.append(with_columns(rows, evidence=pa.repeat(name, len(rows))))
    return stack(*labelled)


def _acknowledged(messages: pa.Table, acks: pa.Table) -> pa.Table:
    sent = explode(messages.select(["event", "sender", "to"]), "to")
    latest = aggregate(acks, _CHANNEL, expected=("expected", "max"))
    cumulative = sent.join(latest, _CHANNEL, use_threads=False).filter(pc.field("sequence") < pc.field("expected"))
    selective = sent.join(acks, [*_CHANNEL, "sequence"], join_type="left semi", use_threads=False)
    return aggregate(stack(cumulative, selective), ["event", "node"])


def event_table(seen: pa.Table) -> pa.Table:
    """Return a row for each event, from all its `sightings`. The earliest comes first, and times are in ns."""
    source = publishers(seen["event"])
    remote = only(pc.not_equal(seen["node"], source), seen["node"])  # A flood returns to its publisher.
    by_evidence = {name: only(pc.equal(seen["evidence"], name), remote) for name in _EVIDENCE}
    is_sent = pc.equal(seen["evidence"], "forwarded").cast(pa.int64())
    seen = with_columns(seen, source=source, remote=remote, is_sent=is_sent, **by_evidence)
    events = aggregate(
        seen,
        ["event", "source"],
        first=("first", "min"),
        last=("last", "max"),
        transmissions=("is_sent", "sum"),
        reached=("remote", "distinct"),
        **{name: (name, "count_distinct") for name in _EVIDENCE},
    )
    reached = pa.array([sorted(nodes) or None for nodes in events["reached"].to_pylist()], pa.list_(pa.int64()))
    counts = {name: only(reached.is_valid(), events[name]) for name in _EVIDENCE}
    return with_columns(events, reached=reached, **counts).sort_by([("first", "ascending"), ("event", "ascending")])
