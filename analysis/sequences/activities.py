"""What the hosts recorded and sent for each replacement of a link."""

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import cbor2

from roamcast.analysis.captures.messages import Message, read_messages
from roamcast.analysis.sequences import attribution
from roamcast.analysis.sequences.notes import Note, notes_of
from roamcast.analysis.sequences.replacements import History, Replacement

# Messages are looked for until this many seconds after the last note.
AFTERMATH = 3.0


class Activity(NamedTuple):
    """What the hosts recorded and sent for one replacement."""

    notes: list[Note]
    messages: list[Message] | None  # None if the run has no captures


type Activities = Mapping[Replacement, Activity]


def find_activities(history: History, replacements: Sequence[Replacement]) -> Activities:
    """Return the activity of each replacement. The captures are read once for all. Raises OSError."""
    if not replacements:
        return {}
    notes = {one: notes_of(history, one) for one in replacements}
    spans = {one: _span(history, one, notes[one]) for one in replacements}
    types = set().union(*map(attribution.types_of, replacements))
    captured = read_messages(history.run, types, list(spans.values()))
    if captured is None:
        return {one: Activity(notes[one], None) for one in replacements}

    captured = [_with_own_fields(history, message) if message.is_own else message for message in captured]
    times = [message.t for message in captured]
    activities = {}
    for one, (start, end) in spans.items():
        candidates = captured[bisect_left(times, start) : bisect_left(times, end)]
        messages = attribution.attribute(history, one, candidates, notes[one])
        activities[one] = Activity(notes[one], messages)
    return activities


def _with_own_fields(history: History, message: Message) -> Message:
    """Give a part's own message its class as `kind`, and its fields by name as `data`."""
    kind = message.fields["kind"]
    declared = [row["fields"] for row in history.rows("part_declared", "name", kind)]
    values = cbor2.loads(message.fields["data"])
    names = declared[0] if declared else range(len(values))
    return message._replace(fields={"kind": kind.rpartition(".")[2], "data": dict(zip(names, values, strict=False))})


def _span(history: History, replacement: Replacement, notes: Sequence[Note]) -> tuple[float, float]:
    """Return the times (s) between which the replacement's messages were sent."""
    start = min([replacement.since, *(note.t for note in notes)])  # A part's phase may begin earlier.
    end = max([replacement.end, *(note.t for note in notes)])
    return start, end + AFTERMATH * history.time_scale
