"""Nested JSON as flat attributes."""

import json

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.node.filters import FilterError, check_attributes, parse
from roamcast.node.filters.nested import flatten, unflatten
from tests.node.support.nested_event import READING
from tests.support.examples import examples

NAMES = st.sampled_from(["a", "0", "1", "bytes", "é", "x" * 40])
VALUES = st.recursive(
    st.sampled_from([None, 0, 0.0, False, True, "", "é", 1.5, -(2**63), [0] * 17]),
    lambda values: st.lists(values, max_size=3) | st.dictionaries(NAMES, values, max_size=3),
    max_leaves=8,
)


@settings(max_examples=examples(200))
@given(st.dictionaries(NAMES, VALUES, max_size=3))
def test_documents_round_trip_with_their_types(document):
    assert json.dumps(unflatten(flatten(document)), sort_keys=True) == json.dumps(document, sort_keys=True)


def test_a_reading_fits_an_event_and_can_be_filtered():
    check_attributes(attributes := flatten(READING))
    assert unflatten(attributes) == READING
    for text in ("gps.lat > 50 and gps.fix = false", 'tags.0 = "roof"', "tags.1.floor = 0", "time > 1e18"):
        assert parse(text).matches(attributes), text
    for text in ("gps exists", "gps.alt exists", "samples.0 exists"):
        assert not parse(text).matches(attributes), text


def test_flat_attributes_are_unchanged_by_flattening():
    flat = {"a.b": 0, "raw": b"\0", "on": False}
    assert flatten(flat) == flat == unflatten(flat)


@pytest.mark.parametrize(
    ("document", "error"),
    [
        ({"a": {"b": 1}, "a.b": 2}, "appears twice"),
        ({"$0": "x"}, "reserved"),
        ({"a": [b""]}, "not JSON"),
        ({"a": [float("nan")] * 20}, "finite"),
        ({"a": json.loads("[" * 20 + "]" * 20)}, "levels"),
    ],
)
def test_refused_documents(document, error):
    with pytest.raises(FilterError, match=error):
        flatten(document)


@pytest.mark.parametrize("template", [7, "", "[]", '{"b":[0]}', '{"a":[0]}', '{"n":5}', '{"n":NaN}', "[" * 1024])
def test_a_crafted_template_leaves_the_attributes_flat(template):
    attributes = {"$0": template, "a.0": b"bytes", "n": 1}
    assert unflatten(attributes) == attributes


def test_the_template_keeps_what_is_no_attribute():
    assert flatten({"id": 7, "gps": {"lat": 52.5, "alt": None}, "ns": 2**53 + 1, "exact": 2**53}) == {
        "id": 7,
        "gps.lat": 52.5,
        "ns": float(2**53),
        "exact": 2**53,
        "$0": '{"gps":{"lat":0,"alt":null},"ns":9007199254740993}',
    }


@pytest.mark.parametrize(
    ("document", "attributes"),
    [({"a": [5] * 16}, 16), ({"a": [5] * 17}, 0), ({"a": {"b" * 62: 5}}, 1), ({"a": {"b" * 63: 5}}, 0)],
)
def test_short_lists_and_paths_that_fit_a_name_can_be_filtered(document, attributes):
    flat = flatten(document)
    assert (list(flat.values()).count(5), unflatten(flat)) == (attributes, document)


def test_a_long_template_is_split_into_values_that_fit():
    document = {"samples": list(range(1000, 1500))}
    flat = flatten(document)
    assert {name: len(part) for name, part in flat.items()} == {"$0": 1024, "$1": 1024, "$2": 2513 - 2048}
    assert unflatten(flat) == document
