"""An event's options on the wire, and its age."""

import cbor2
import pytest

from roamcast.node import wire
from roamcast.node.filters.nested import flatten
from roamcast.node.wire.events import MAX_AGE, BufferedEvent, age_of, unwrap_event
from roamcast.node.wire.options import NO_OPTIONS, EventOptions, decode_options, default_key, is_best_effort, options_of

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


@pytest.mark.parametrize(
    ("name", "largest", "beyond"),
    [
        ("lifetime", 30 * 86400, 30 * 86400 + 0.5),
        ("retain", "é" * 512, "é" * 512 + "x"),
        ("revision", 2**32 - 1, 2**32),
    ],
    ids=["lifetime", "retain", "revision"],
)
def test_an_option_may_reach_its_limit(name, largest, beyond):
    options = EventOptions(**{name: largest})
    assert options_of(wire.Event(7, 1, 1, 0.0, 0, {}, b"", options=options.encode())) == options
    with pytest.raises(ValueError, match=f"^{name}: found"):
        EventOptions(**{name: beyond}).check()


def test_only_a_retained_event_that_does_not_clear_its_key_is_a_value():
    options = [NO_OPTIONS, EventOptions(retain=True), EventOptions(retain="k"), EventOptions(retain="k", clear=True)]
    assert [(one.key, one.is_value) for one in options] == [(None, False), (None, False), ("k", True), ("k", False)]
    assert NO_OPTIONS.encode() == b""


def test_an_event_is_best_effort_by_its_flag_or_its_hop_limit():
    attributes = [{"best_effort": True}, {"@max_hops": 2}, {"best_effort": 1}, {"best_effort": False}, {}]
    found = [is_best_effort(wire.Event(7, 1, 1, 0.0, 0, one, b"")) for one in attributes]
    assert found == [True, True, False, False, False]
