"""A run's disruptions, for the report's timeline, map and sequence diagrams (templates/sequence.js).

The page's size is bounded: of many disruptions, only the costliest have a mark, and fewer a diagram.
"""

import json
from collections import defaultdict
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from roamcast.analysis.captures.messages import Message
from roamcast.analysis.report import sequence_text
from roamcast.analysis.report.event_traces import ticks
from roamcast.analysis.sequences.activities import Activity
from roamcast.analysis.sequences.attribution import purpose
from roamcast.analysis.sequences.diagram import Arrow, Diagram, build_diagram
from roamcast.analysis.sequences.notes import Note
from roamcast.analysis.sequences.replacements import History, Replacement, Row
from roamcast.analysis.tracing.sample import costliest_disruptions, losses_by_disruption
from roamcast.node.schema import messages
from roamcast.node.schema.record_values import schema_type
from roamcast.util.garbage_collection import paused_gc

if TYPE_CHECKING:
    from roamcast.analysis.metrics.result import RunResult

MAX_MARKS = 300  # The timeline and the table have this many disruptions.
MAX_BYTES = 300_000  # The diagrams take at most this much of the page, apart from their shared labels.
MAX_STEPS = 200  # A diagram shows this many notes and arrows.


@paused_gc()
def sequence_diagrams(result: RunResult) -> tuple[dict[str, Any], list[str]]:
    """Return the data for the page's scripts, and notes on the size of the sample. Times are in TICK.

    The data has these keys:
        disruptions: The marks, the costliest first. Each has its `id`, `kind`, `title` and `facts`, the start `t`, the
            `end`, its `avoidable` cost in words, the avoidably `lost` pairs, the worst kind of its `cost`, the ids of
            its `steps`, and maybe a `diagram`. Each entry of `cutOff` has a host and the time until which it was cut
            off, and each of the lost `links` two hosts and such a time. Each of the `newLinks` has two hosts and two
            times.
        disruptionCount: The number of all.
        labels: The texts of the diagrams' steps.
        meanings: What each message type in the diagrams means.

    A diagram has `hosts`, of which the first `principals` are those at the old and the new link.
    It also has `steps`, the number of `omitted` steps, and a `caption` if it lacks messages.
    A step has its time since `t`, its label's index, and its host. That of an arrow goes on with the hosts
    that received it, and those that missed it, if any.
    """
    run = result.run
    history = History(run, result.tables, run.window)
    rows = costliest_disruptions(result.tables)
    losses = losses_by_disruption(result.tables)
    causes = losses_by_disruption(result.tables, "part")
    activities: defaultdict[str | None, dict[Replacement, Activity]] = defaultdict(dict)
    for replacement, activity in result.activities.items():
        activities[replacement.disruption][replacement] = activity
    marks = []
    labels: dict[str, int] = {}
    meanings: dict[str, str] = {}
    remaining = MAX_BYTES
    for row in rows[:MAX_MARKS]:
        steps = list(activities[row["id"]])
        facts = sequence_text.facts(row, losses[row["id"]], run.hosts, steps, causes[row["id"]])
        marks.append(_encode_mark(history, row) | {"facts": facts, "steps": [one.id for one in steps if one.number]})
        if remaining < 0:
            continue
        diagram = build_diagram(history, row, activities[row["id"]])
        encoded = _encode_diagram(diagram, labels)
        remaining -= len(json.dumps(encoded, separators=(",", ":")))
        if remaining >= 0:
            marks[-1]["diagram"] = encoded
            arrows = (step for step in diagram.steps if isinstance(step, Arrow))
            meanings |= {arrow.label.split()[0]: _meaning(arrow.messages[0]) for arrow in arrows}
    notes = []
    if (drawn := sum("diagram" in mark for mark in marks)) < len(rows):
        notes.append(
            f"of {len(rows):,} disruptions, the {len(marks):,} costliest are marked, and {drawn:,} have a diagram"
        )
    return {"disruptions": marks, "disruptionCount": len(rows), "labels": list(labels), "meanings": meanings}, notes


def message_meaning(name: str) -> str:
    """Return the description of a message type, as in docs/reference/messages.md, or "" for an unknown type."""
    message = messages().get(schema_type(name))
    return message.doc.replace("`", "") if message else ""


def _meaning(message: Message) -> str:
    if message.is_own:
        return f"A part's own message, with the purpose {message.type}."
    return message_meaning(message.type)


def _encode_mark(history: History, row: Row) -> dict[str, Any]:
    end = row["broke"] + row["seconds"]
    lost = [(link["i"], link["j"]) for name in row["links"] for link in history.rows("tree_links", "link", name)]
    if not lost and row["peer"] is not None:
        lost = [(row["host"], row["peer"])]
    return {
        "id": row["id"],
        "kind": row["kind"],
        "title": sequence_text.title(row, history.run.hosts),
        "t": ticks(row["broke"]),
        "end": ticks(end),
        "avoidable": sequence_text.avoidable_cost(row),
        "lost": row["lost_pairs"] if row["avoidable_pairs"] is None else row["avoidable_pairs"],
        "cost": "losses" if row["lost_pairs"] else "delay" if row["delayed_pairs"] else "none",
        "cutOff": [(host, ticks(until)) for host, until in _cut_off(row, end)],
        "links": [(*ends, ticks(row["bypassed"] or end)) for ends in lost],
        "newLinks": [(i, j, ticks(up), ticks(down)) for i, j, up, down in _new_links(history, row)],
    }


def _cut_off(row: Row, end: float) -> list[tuple[int, float]]:
    """Return the hosts that the map marks, and until when (s)."""
    if row["kind"] == "startup":  # Its hosts join one by one, and the row tells only when the last one did.
        return [(host, end) for host in row["cut_off"] if host in (row["host"], row["new_host"])]
    return [(host, end if host == row["host"] else row["bypassed"] or end) for host in row["cut_off"]]


def _new_links(history: History, row: Row) -> list[tuple[int, int, float, float]]:
    """Return the ends of each link that joined hosts, and from when until when (s) it stood."""
    opened = [link for name in row["new_links"] for link in history.rows("tree_links", "link", name)]
    links = [(link["i"], link["j"], link["up"], link["down"]) for link in opened]
    if (joined := row["joined"]) is None or row["new_host"] is None:
        return links
    low, high = sorted((row["new_host"], row["new_peer"]))
    if any((i, j) == (low, high) for i, j, _, _ in links):
        return links
    ends = [one["down"] for one in history.rows("contacts", "i", low) if one["j"] == high]
    ends += [one["t"] for host in (low, high) for one in history.rows("device_detached", "node", host)]
    return [*links, (low, high, joined, min((t for t in ends if t > joined), default=history.run.ended))]


def _encode_diagram(diagram: Diagram, labels: dict[str, int]) -> dict[str, Any]:
    shown = _abridge(diagram)
    steps: list[list[object]] = []
    for step in shown:
        time = ticks(step.t) - ticks(diagram.start)
        if isinstance(step, Note):
            steps.append([time, labels.setdefault(step.text, len(labels)), step.host])
        else:
            hosts = [[host for host in step.received if host in diagram.hosts], *filter(None, [step.missed])]
            steps.append([time, labels.setdefault(step.label, len(labels)), step.sender, *hosts])
    principals = diagram.principals.hosts
    others = [host for host in _hosts_by_appearance(shown) if host in diagram.hosts]
    encoded = {
        "hosts": list(dict.fromkeys([*principals, *others])),
        "principals": len(principals),
        "steps": steps,
        "omitted": len(diagram.steps) - len(steps),
    }
    return encoded | ({"caption": sequence_text.caption(diagram)} if diagram.messages is None else {})


def _abridge(diagram: Diagram) -> list[Note | Arrow]:
    """Return up to MAX_STEPS steps: first notes, then control messages, and of each those near the break or join."""
    row = diagram.disruption or {}
    milestones = [diagram.start, row.get("joined") or diagram.start]

    def rank(index: int) -> tuple[bool, bool, float]:
        step = diagram.steps[index]
        is_arrow = isinstance(step, Arrow)
        is_consequence = isinstance(step, Arrow) and purpose(step.messages[0]) != "control"
        return is_arrow, is_consequence, min(abs(step.t - t) for t in milestones)

    kept = sorted(range(len(diagram.steps)), key=rank)[:MAX_STEPS]
    return [diagram.steps[index] for index in sorted(kept)]


def _hosts_by_appearance(steps: Sequence[Note | Arrow]) -> list[int]:
    named = []
    for step in steps:
        if isinstance(step, Note):
            named.append(step.host)
        else:
            named += [step.sender, *step.received, *step.missed]
    return named
