"""What the hosts recorded and sent for each replacement of a link."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from roamcast.analysis.sequences import attribution
from roamcast.analysis.sequences.messages import Message, read_messages
from roamcast.analysis.sequences.notes import Note, notes_of
from roamcast.analysis.sequences.replacements import History, Replacement

# Messages are looked for until this many seconds after the last note.
AFTERMATH = 3.0


class Activity(NamedTuple):
    """What the hosts recorded and sent for one replacement."""

    notes: list[Note]
    messages: list[Message] | None  # None if the run has no captures


Activities = Mapping[Replacement, Activity]


def find_activities(history: History, replacements: Sequence[Replacement]) -> Activities:
    """Return the activity of each replacement. The captures are read once for all. Raises OSError."""
    if not replacements:
        return {}
    notes = [notes_of(history, one) for one in replacements]
    aftermath = AFTERMATH * history.time_scale
    spans = [
        (one.since, max([one.end, *(note.t for note in own)]) + aftermath)
        for one, own in zip(replacements, notes, strict=True)
    ]
    types = set().union(*map(attribution.types_of, replacements))
    captured = read_messages(history.run, types, spans)
    if captured is None:
        return {one: Activity(own, None) for one, own in zip(replacements, notes, strict=True)}
    times = [message.t for message in captured]
    activities = {}
    for one, own, (start, end) in zip(replacements, notes, spans, strict=True):
        candidates = captured[bisect_left(times, start) : bisect_left(times, end)]
        activities[one] = Activity(own, attribution.attribute(history, one, candidates, own))
    return activities
