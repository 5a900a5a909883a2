"""Helpers for tagged and untagged events."""

import pytest

from roamcast.node import wire
from roamcast.node.types import EventId
from roamcast.node.wire import events
from roamcast.node.wire.events import id_of, untagged


def test_both_kinds_of_event_have_one_id_and_one_untagged_form():
    event = wire.Event(9, 1, 7, 0.0, 2, {"kind": "a"}, b"x")
    tagged = wire.TaggedEvent(*event[:7], ((b"12345678", 3),), (9,))
    assert id_of(event) == id_of(tagged) == EventId(9, 1, 7)
    assert untagged(event) is event
    assert untagged(tagged) == event


EVENT = wire.Event(9, 4, 7, 1 / 3, 2, {"kind": "abc", "n": 5, "b": b"xy"}, bytes(100), bytes(66), b"opt", b"quiet")
TAGGED = wire.TaggedEvent(*EVENT[:7], ((b"1", 3), (b"2", 5)), (9,), *EVENT[7:])


def test_untagging_keeps_the_signature_the_options_and_the_silences():
    assert untagged(TAGGED) == EVENT


@pytest.mark.parametrize("event", [EVENT, TAGGED], ids=["plain", "tagged"])
def test_an_event_is_identified_by_its_id_and_its_time(event):
    assert (events.id_text(event), events.key_of(event)) == ("9.4.7", (9, 4, 7, 1 / 3))
    assert events.record_fields(event) == {"event": "9.4.7", "published": 0.333333}
    changed = {name: event._replace(**{name: 1}) for name in event._fields[:5]}
    assert [name for name in changed if events.version_of(changed[name]) == events.version_of(EVENT)] == ["hop_count"]


def test_a_stored_event_counts_all_its_bytes_with_eight_for_a_number_and_200_of_overhead():
    size = 200 + 100 + 66 + 3 + 5 + (4 + 3) + (1 + 8) + (1 + 2)
    assert (events.size_of(EVENT), events.size_of(TAGGED)) == (size, size + 2 * 21)


def test_only_a_plain_event_is_decoded_or_unwrapped():
    encodings = [*map(wire.encode_message, (EVENT, TAGGED, wire.Late(5, EVENT))), b"\xff"]
    assert list(map(events.decode_event, encodings)) == [EVENT, None, None, None]
    assert events.unwrap_event(TAGGED, 10.0) is events.unwrap_event(wire.Late(5, TAGGED), 10.0) is None


def test_an_event_from_the_start_of_the_clock_is_still_late():
    assert events.BufferedEvent(EVENT, 0.0).to_message(2.5) == wire.Late(2500, EVENT)
