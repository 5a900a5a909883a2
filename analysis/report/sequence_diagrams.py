"""A run's repairs and handoffs, for the report's timeline and sequence diagrams (templates/sequence.js).

The page's size is bounded: of many repairs, only some have a mark, and fewer a diagram. Both samples are spread evenly
over the run.
"""

from __future__ import annotations

import json
from itertools import chain, zip_longest
from typing import TYPE_CHECKING, Any

from roamcast.analysis.report import sequence_text
from roamcast.analysis.report.event_traces import TICK
from roamcast.analysis.report.trace_text import Names
from roamcast.analysis.sequences.activities import Activities
from roamcast.analysis.sequences.diagram import Arrow, Diagram, build_diagrams
from roamcast.analysis.sequences.notes import Note
from roamcast.analysis.sequences.replacements import KINDS, History, Replacement, find_replacements
from roamcast.analysis.tracing.sample import even_order
from roamcast.node.schema import messages
from roamcast.node.schema.record_values import schema_type
from roamcast.util.garbage_collection import paused_gc

if TYPE_CHECKING:
    from roamcast.analysis.metrics.result import RunResult

MAX_MARKS = 300  # The timeline marks this many repairs, and as many handoffs.
MAX_DIAGRAMS = 70  # At most this many of all marks have a diagram.
MAX_BYTES = 90_000  # The diagrams take at most this much of the page, apart from their shared labels.
MAX_STEPS = 150  # A diagram shows this many notes and arrows.
MAX_EVENTS = 6  # A diagram lists this many delayed or lost events.


@paused_gc()
def sequence_diagrams(result: RunResult, activities: Activities | None = None) -> tuple[dict[str, Any], list[str]]:
    """Return the data for the page's scripts, and notes on the size of the sample. Times are in TICK.

    The data has these keys:
        replacements: For each of KINDS that the run has, its `count` and its `marks` in order of time. A mark has the
            `number`, the start `t`, the `end`, a `title`, the hosts of the `old` and `new` link, and maybe a `diagram`.
        labels: The texts of the diagrams' steps.
        meanings: What each message type in the diagrams means.

    A diagram has `hosts`, of which the first `principals` are those at the old and the new link.
    It also has `steps`, the number of `omitted` steps, `facts`, `events`, and a `caption` if it lacks messages.
    A step has its time since `t`, its label's index, and its host. That of an arrow goes on with the hosts
    that received it, and those that missed it, if any.
    """
    run = result.run
    history = History(run, result.tables, run.window)
    found = {kind: replacements for kind in KINDS if (replacements := find_replacements(history, kind))}
    marked = [[every[index] for index in even_order(len(every))[:MAX_MARKS]] for every in found.values()]
    marks = {one: _encode_mark(one, run.hosts) for one in chain.from_iterable(zip_longest(*marked)) if one}
    labels: dict[str, int] = {}
    types: set[str] = set()
    remaining = MAX_BYTES
    for diagram in build_diagrams(history, list(marks)[:MAX_DIAGRAMS], activities):
        encoded = _encode_diagram(diagram, labels, run.hosts)
        if (remaining := remaining - len(json.dumps(encoded, separators=(",", ":")))) < 0:
            break
        marks[diagram.replacement]["diagram"] = encoded
        types.update(step.messages[0].type for step in diagram.steps if isinstance(step, Arrow))
    data = {}
    notes = []
    for kind, every in found.items():
        own = [marks[one] for one in every if one in marks]
        data[kind] = {"count": len(every), "marks": own}
        if (drawn := sum("diagram" in mark for mark in own)) < len(every):
            notes.append(
                f"of {len(every):,} {kind}s, {len(own):,} are marked and {drawn:,} have a diagram; "
                f"`roamcast explain RUN {kind}s` has them all"
            )
    meanings = {name: message_meaning(name) for name in sorted(types)}
    return {"replacements": data, "labels": list(labels), "meanings": meanings}, notes


def message_meaning(name: str) -> str:
    """Return the description of a message type, as in docs/reference/messages.md, or "" for an unknown type."""
    message = messages().get(schema_type(name))
    return message.doc.replace("`", "") if message else ""


def _principal_hosts(diagram: Diagram) -> list[int]:
    """Return the host that lost its link, the ends of the new link, and the former peer."""
    replacement = diagram.replacement
    hosts = dict.fromkeys([replacement.host, *(replacement.new_link or ()), replacement.old_peer])
    return [host for host in hosts if host is not None]


def _hosts_by_appearance(diagram: Diagram) -> list[int]:
    """Return the diagram's hosts in the order in which its steps first name them."""
    named = []
    for step in diagram.steps:
        if isinstance(step, Note):
            named.append(step.host)
        else:
            named += [step.sender, *step.received, *step.missed]
    return [host for host in dict.fromkeys(named) if host in diagram.hosts]


def _encode_mark(replacement: Replacement, names: Names) -> dict[str, Any]:
    return {
        "number": replacement.number,
        "t": round(replacement.start / TICK),
        "end": round(replacement.end / TICK),
        "title": sequence_text.title(replacement, names),
        "old": (replacement.host, replacement.old_peer),
        "new": replacement.new_link,
    }


def _encode_diagram(diagram: Diagram, labels: dict[str, int], names: Names) -> dict[str, Any]:
    steps: list[list[object]] = []
    for step in diagram.steps[:MAX_STEPS]:
        time = round((step.t - diagram.replacement.start) / TICK)
        if isinstance(step, Note):
            steps.append([time, labels.setdefault(step.text, len(labels)), step.host])
        else:
            hosts = [[host for host in step.received if host in diagram.hosts], *filter(None, [step.missed])]
            steps.append([time, labels.setdefault(step.label, len(labels)), step.sender, *hosts])
    principals = _principal_hosts(diagram)
    encoded = {
        "hosts": list(dict.fromkeys([*principals, *_hosts_by_appearance(diagram)])),
        "principals": len(principals),
        "steps": steps,
        "omitted": len(diagram.steps) - len(steps),
        "facts": sequence_text.facts(diagram),
        "events": sequence_text.describe_events(diagram.pairs, names, MAX_EVENTS),
    }
    return encoded | ({"caption": sequence_text.NO_CAPTURES} if diagram.messages is None else {})
