"""An event's options on the wire, and its age."""

import cbor2
import pytest

from roamcast.node import wire
from roamcast.node.filters.nested import flatten
from roamcast.node.wire.events import MAX_AGE, BufferedEvent, age_of, unwrap_event
from roamcast.node.wire.options import NO_OPTIONS, EventOptions, decode_options, default_key

OPTIONS = EventOptions(2.5, "key", True, 7)


def test_options_of_a_later_version_are_ignored():
    assert decode_options(OPTIONS.encode()) == decode_options(cbor2.dumps([*OPTIONS, "new"])) == OPTIONS


@pytest.mark.parametrize(
    "invalid", [{"lifetime": "2"}, {"lifetime": 0}, {"retain": 1}, {"retain": ""}, {"clear": 1}, {"revision": -1}]
)
def test_an_invalid_option_voids_them_all(invalid):
    assert decode_options(OPTIONS._replace(**invalid).encode()) == NO_OPTIONS


@pytest.mark.parametrize(
    ("attributes", "key"),
    [({"topic": "t", "kind": "k"}, "t"), ({"topic": "", "kind": "k"}, "3:k"), ({"b": 1, "a": {"x": 1}}, "3:a,b")],
)
def test_only_a_topic_is_a_key_that_publishers_share(attributes, key):
    assert default_key(3, flatten(attributes)) == key


def test_an_age_is_in_ms_and_fits_its_field():
    assert [age_of(published_at, 1e7) for published_at in (1e7 + 5, 1e7 - 1.5, 0.0)] == [0, 1500, MAX_AGE]


def test_a_late_event_keeps_its_age_between_two_clocks_and_a_fresh_one_stays_fresh():
    event = wire.Event(7, 1, 1, 123.0, 1, {}, b"")
    assert unwrap_event(BufferedEvent(event, 90.0).to_message(100.0), 5000.0) == (event, 4990.0)
    assert unwrap_event(BufferedEvent(event).to_message(100.0), 5000.0) == (event, None)
