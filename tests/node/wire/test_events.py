"""Helpers for tagged and untagged events."""

from __future__ import annotations

from roamcast.node import wire
from roamcast.node.types import EventId
from roamcast.node.wire.events import id_of, untagged


def test_both_kinds_of_event_have_one_id_and_one_untagged_form():
    event = wire.Event(9, 1, 7, 0.0, 2, {"kind": "a"}, b"x")
    tagged = wire.TaggedEvent(*event[:7], ((b"12345678", 3),), (9,))
    assert id_of(event) == id_of(tagged) == EventId(9, 1, 7)
    assert untagged(event) is event
    assert untagged(tagged) == event
