"""The tables `repairs` and `handoffs`, with a row for each sequence diagram.

The diagrams of simultaneous changes may share a message. In the tables it counts once, so that the columns add up.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Mapping

import pyarrow as pa

from roamcast.analysis.io.schema import arrow_schema
from roamcast.analysis.sequences.attribution import CLOCK_TOLERANCE, purpose
from roamcast.analysis.sequences.diagram import Activities, Activity
from roamcast.analysis.sequences.replacements import History, Replacement, Row

_TRAFFIC = [name for name in arrow_schema("repairs").names if name.endswith(("_messages", "_bytes"))]


def replacement_tables(
    history: History, activities: Activities, departures: Mapping[tuple[int, float], str]
) -> dict[str, pa.Table]:
    """Return both tables by name, given the activities of the whole run and `uptime.departures`. Raises OSError."""
    traffic = _count_traffic(activities)
    rows: dict[str, list[Row]] = {"repairs": [], "handoffs": []}
    for one, activity in activities.items():
        row: Row = {
            "id": one.id if one.number else None,
            "lost": one.lost,
            "noticed": one.noticed,
            "seconds": None if one.restored is None else round(one.restored - one.start, 6),
            "in_window": bool(one.number),
        }
        if activity.messages is not None:
            row |= {column: traffic[one][column] for column in _TRAFFIC}
        if one.kind == "repair":
            rows["repairs"].append(row | _repair_columns(one, departures))
        else:
            rows["handoffs"].append(row | _handoff_columns(history, one))
    return {name: pa.Table.from_pylist(own, arrow_schema(name)) for name, own in rows.items()}


def _count_traffic(activities: Activities) -> defaultdict[Replacement, Counter[str]]:
    """Return the _TRAFFIC of each replacement. A shared message belongs to the one with the latest note before it."""
    messages = {}  # by identity, because a datagram may hold equal messages
    candidates = defaultdict(list)
    for one, activity in activities.items():
        for message in activity.messages or ():
            messages[id(message)] = message
            candidates[id(message)].append(one)
    traffic: defaultdict[Replacement, Counter[str]] = defaultdict(Counter)
    for key, message in messages.items():
        owner, *others = candidates[key]
        if others:
            owner = max(candidates[key], key=lambda one: _latest_note(activities[one], message.first_sent))
        prefix = purpose(message)
        traffic[owner][f"{prefix}_messages"] += 1
        traffic[owner][f"{prefix}_bytes"] += message.size
    return traffic


def _latest_note(activity: Activity, before: float) -> float:
    return max((note.t for note in activity.notes if note.t <= before + CLOCK_TOLERANCE), default=-math.inf)


def _repair_columns(repair: Replacement, departures: Mapping[tuple[int, float], str]) -> Row:
    link, new_link = repair.link_ids
    return {
        "node": repair.host,
        "old_parent": repair.old_peer,
        "link": link,
        "new_link": new_link,
        "cause": _repair_cause(repair, departures),
        "joined": repair.restored,
    }


def _repair_cause(repair: Replacement, departures: Mapping[tuple[int, float], str]) -> str:
    if repair.old_peer is None:
        return "merge"
    if repair.lost is not None:
        return departures.get((repair.old_peer, repair.lost), "radio")
    return "other"


def _handoff_columns(history: History, handoff: Replacement) -> Row:
    later_moves = [move for move in history.rows("moves", "device", handoff.host) if move["at"] >= handoff.noticed]
    move = next(move for move in later_moves if (handoff.host, move["broker"]) == handoff.new_link)
    detachments = history.between("device_detached", "node", handoff.host, handoff.noticed, handoff.noticed)
    return {
        "device": handoff.host,
        "old_broker": handoff.old_peer,
        "new_broker": move["broker"],
        "cause": detachments[-1]["reason"] if detachments else None,
        "attached": move["at"],
        "served": handoff.restored,
        "timed_out": move["timed_out"],
        "fetched_events": move["fetched"],
        "duplicate_events": move["duplicates"],
    }
