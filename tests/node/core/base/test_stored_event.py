"""The stored form of events."""

import pytest

from roamcast.node import wire
from roamcast.node.core.base import stored_event

EVENT = wire.Event(1, 2, 3, 4.0, 5, {"n": 6}, b"7", b"8", b"9", b"0")


def test_every_field_of_an_event_is_stored():
    assert set(stored_event.FIELDS) == set(wire.Event._fields)


@pytest.mark.parametrize(
    ("event", "encoded"),
    [
        (EVENT, "8b16010203fb401000000000000005a1616e064137413841394130"),
        (wire.Event(1, 2, 3, 4.0, 0, {}, b""), "8816010203fb401000000000000000a040"),
        (wire.Event(1, 2, 3, 4.0, 0, {}, b"", options=b"9"), "8a16010203fb401000000000000000a040404139"),
    ],
)
def test_the_encoding_is_that_of_all_released_logs(event, encoded):
    assert stored_event.encode(event).hex() == encoded
    assert stored_event.decode(bytes.fromhex(encoded)) == event


def test_a_damaged_row_has_no_event():
    assert stored_event.decode(b"") is None
