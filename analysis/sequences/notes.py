"""What the hosts recorded while a link was replaced, as the notes of a diagram."""

import json
import math
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

from roamcast.analysis.sequences.replacements import History, Replacement
from roamcast.util.phrases import counted

MAX_VALUES = 60  # A diagram shows this many characters of the fields of a part's message or record.
# The kinds of routing updates that a host may send after a note or a message.
ADD = ("add",)
REMOVE = ("remove",)
ANY_UPDATE = ADD + REMOVE

# The note for each record of a reconfiguration that names no host, and the updates that may follow.
_RECONCILIATION = {
    "unsubscriptions_deferred": ("defers withdrawing {filters}", ()),
    "unsubscriptions_processed": ("withdraws the old routes ({cause})", REMOVE),
    "link_activated": ("activates the link, holds back {held_filters}", ADD),
    "path_reserved": ("has reserved the path", ANY_UPDATE),
    "path_refused": ("falls back to informed ({reason})", ANY_UPDATE),
    "path_broken": ("abandons the path ({reason})", ANY_UPDATE),
    "path_done": ("learns that the path is done", ANY_UPDATE),
}
# The same for the records of a client's former broker.
_OLD_SESSION = {
    "session_suspended": ("buffers the client's events", ()),
    "session_closed": ("ends the session", REMOVE),
}


class Note(NamedTuple):
    """Something that one host did, at time `t` (s). The text goes on from the host's name."""

    t: float
    host: int
    text: str
    causes: tuple[str, ...] = ()  # the kinds of routing updates that may follow


def notes_of(history: History, replacement: Replacement) -> list[Note]:
    """Return the notes in order of time. Raises OSError."""
    recorded = _handoff_notes if replacement.is_client else _repair_notes
    notes = [*_loss_notes(history, replacement), *recorded(history, replacement)]
    notes += part_notes(history, replacement.host, replacement.since, replacement.end)
    return sorted(notes, key=lambda note: note.t)


def part_notes(history: History, host: int, start: float, end: float) -> Iterator[Note]:
    """Yield the parts' own phases of or about a host that overlap these times (s), and its records since then."""
    phases = history.between("part_phase", "device", host, start, math.inf)
    phases += [one for one in history.between("part_phase", "node", host, start, math.inf) if one["device"] is None]
    for phase in phases:
        began = round(phase["t"] - phase["seconds"], 6)
        if began > end:
            continue
        start = min(start, began)
        outcome = f" ({_words(phase['outcome'])})" if phase["outcome"] else ""
        yield Note(began, phase["node"], f"begins the phase {phase['name']}")
        yield Note(phase["t"], phase["node"], f"ends the phase {phase['name']}{outcome}")
    for record in history.between("part_record", "node", host, start, end):
        with suppress(ValueError):  # a damaged line
            yield Note(record["t"], host, f"records {record['name']} ({format_fields(json.loads(record['data']))})")


def format_fields(fields: Mapping[str, Any]) -> str:
    """Return a text of at most MAX_VALUES characters, such as "broker=3, gain=4.25"."""
    rounded = {name: round(value, 3) if isinstance(value, float) else value for name, value in fields.items()}
    text = ", ".join(f"{name}={value!r}" for name, value in rounded.items())
    return text if len(text) <= MAX_VALUES else f"{text[: MAX_VALUES - 1]}…"


def _loss_notes(history: History, replacement: Replacement) -> Iterator[Note]:
    lost = replacement.lost
    peer = replacement.old_peer
    if lost is None or peer is None:
        return
    if any(row["down"] == lost for row in history.rows("uptime", "node", peer)):
        yield Note(lost, peer, "goes down")
    elif history.between("host_association", "host", replacement.host, lost, lost):
        yield Note(lost, replacement.host, "leaves its access point")
    else:
        yield Note(lost, replacement.host, f"loses radio contact with {history.name(peer)}")


def _repair_notes(history: History, repair: Replacement) -> Iterator[Note]:
    old = repair.old_link_id
    new = repair.new_link_id
    for record in history.rows("link_lost", "link", old):
        text = f"closes the link to {history.name(record['neighbor'])} ({_words(record['reason'])})"
        yield Note(record["t"], record["node"], text, REMOVE)
    for record in history.rows("link_gained", "link", new):
        yield Note(record["t"], record["node"], f"opens a link to {history.name(record['neighbor'])}", ANY_UPDATE)
    if old is None and repair.kind != "link":
        yield Note(repair.noticed, repair.host, "searches for a parent")
    if new is None and repair.outcome == "joined":
        yield Note(repair.end, repair.host, "has a parent again", ANY_UPDATE)
    elif new is None and repair.kind == "search":
        yield Note(repair.end, repair.host, "becomes the leader" if repair.outcome == "elected" else "stops searching")
    for kind, (template, causes) in _RECONCILIATION.items():
        for record in history.rows(kind, "reconfiguration_id", old):
            counts = {key: counted(value, "filter") for key, value in record.items() if key.endswith("filters")}
            yield Note(record["t"], record["node"], _words(template.format_map(record | counts)), causes)
    for record in history.rows("subscriptions_released", "link", new):
        yield Note(record["t"], record["node"], "releases the held filters", ADD)


def _handoff_notes(history: History, handoff: Replacement) -> Iterator[Note]:
    client = handoff.host
    for record in history.between("device_detached", "node", client, handoff.noticed, handoff.noticed):
        yield Note(record["t"], client, f"detaches ({_words(record['reason'])})")
    for record in history.between("host_association", "host", client, handoff.start, handoff.end):
        if record["access_point"] is not None:
            yield Note(record["t"], client, f"joins the access point {record['access_point']}")
    for record in history.between("device_attached", "node", client, handoff.noticed, handoff.end)[:1]:
        yield Note(record["t"], client, f"attaches to {history.name(record['broker'])}")
    for kind, (text, causes) in _OLD_SESSION.items():
        for record in history.between(kind, "device", client, handoff.since, handoff.until):
            if record["node"] == handoff.old_peer:
                yield Note(record["t"], record["node"], text, causes)
                break
    for record in history.between("handoff", "device", client, handoff.noticed, handoff.until):
        broker = history.name(record["previous_broker"])
        if record["outcome"] == "fetched":
            text = f"has {counted(record['events'], 'event')} from {broker}"
            if record["duplicates"]:
                text += f", {record['duplicates']:,} of them twice"
        else:
            text = f"gets no events from {broker} ({record['outcome']})"
        yield Note(record["t"], record["node"], text)
    for record in history.between("device_admitted", "node", client, handoff.noticed, handoff.until)[:1]:
        yield Note(record["t"], client, "is served, after a timeout" if record["timed_out"] else "is served")


def _words(text: str) -> str:
    return text.replace("_", " ")
