"""The meaning of each record field, taken from the `doc` of its kind in node/schema/records.toml."""

import re

from roamcast.node.schema import RecordSchema

# A clause begins with the names of the fields that it explains, as in "x, y: m east and north of the origin".
_CLAUSE_START = re.compile(r"[.;] (\w+(?:, \w+)*): ")
_SENTENCE_END = re.compile(r"\. (?=[A-Z])")
# These fields mean the same in every kind that does not explain them.
_COMMON_FIELDS = {
    "address": "the network address",
    "attach_sequence": "the number of the roaming client's attachment, which restarts in each epoch",
    "attributes": "the event's attributes",
    "broker": "the broker's host",
    "client": "the client's name on its host",
    "constraints": "the filter's constraints, all of which an event must satisfy",
    "counter": "the datagram's counter, which restarts in each epoch",
    "cycle": "the brokers of a tree path, whose ends the new link would join",
    "depth": "the number of tree links to the leader",
    "device": "the roaming client's host",
    "epoch": "the number of the node's start, counted from 1",
    "event": "the event, `source.epoch.sequence`",
    "filter": "the filter as text",
    "hash": "the filter's hash",
    "hops": "the number of links crossed",
    "host": "the host's id",
    "leader": "the leader of the node's tree",
    "link": "the tree link, `low-high.nonce`",
    "lost_link": "the tree link that was lost",
    "neighbor": "the neighbor's id",
    "new_link": "the tree link that takes the place of the old one",
    "parent": "the node's parent in the tree; null at a root",
    "path": "the brokers on the reconfiguration path",
    "peer": "the other node's id",
    "previous_broker": "the broker that served the roaming client before",
    "published": "the time of publication that the event states",
    "publisher": "the publisher's host",
    "received_from": "the node that sent the event here",
    "reconfiguration_id": "the lost tree link, which identifies the reconfiguration",
    "recovered": "backfill, recovery or a handoff brought the event",
    "sender": "the node that sent the event here",
    "unix_time": "the time by the host's own clock",
    "version": "the version of Roamcast",
}


def field_meanings(record: RecordSchema) -> dict[str, str]:
    """Return the meaning of each field: its clause of the `doc`, or its common meaning, or else the kind's own."""
    candidates = _CLAUSE_START.finditer(record.doc)
    starts = [match for match in candidates if set(match[1].split(", ")) <= record.fields.keys()]
    ends = [*(match.start() for match in starts), len(record.doc)]
    summary = _first_sentence(record.doc[: ends[0]])
    meanings = {name: _COMMON_FIELDS.get(name, f"of the record: {summary}") for name in record.fields}
    for match, end in zip(starts, ends[1:], strict=True):
        clause = _first_sentence(record.doc[match.end() : end])
        for name in match[1].split(", "):
            meanings[name] = clause
    return meanings


def _first_sentence(text: str) -> str:
    return _SENTENCE_END.split(text)[0]
