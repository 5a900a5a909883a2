"""Probes tell sets of filters apart exactly when they match different events."""

import pytest

from roamcast.analysis.stabilization.probes import probe_sets
from roamcast.node.filters import parse


@pytest.mark.parametrize(
    "cover, first, second, same",
    [
        ("x > 1", "x > 1 and x < 5", "x >= 5", True),
        ("x > 1", "x > 1 and x < 5", "x > 5", False),
        ("x > 1 and x < 1.001", "x > 2 and x < 1", "x > 3 and x < 1", False),
        ("x > 1 and y = 2", "x > 1 and y = 2 and z = true", "x > 3 and y = 2", False),
        ("s prefix 'a'", "s = 'a'", "s prefix 'ab'", False),
        ("s prefix 'a'", "s prefix 'a' and s suffix 'z'", "s prefix 'a'", True),
        ("*", "x > 1", "x <= 1", False),
    ],
)
def test_two_filters_against_one(cover, first, second, same):
    probes = probe_sets({text: parse(text).as_record() for text in (cover, first, second)})
    assert (probes[cover] == probes[first] | probes[second]) == same


def test_an_overlap_across_attributes_gets_a_probe():
    filters = {text: parse(text).as_record() for text in ("x > 1", "y = 2", "x < 0")}
    probes = probe_sets(filters, [("x > 1", "y = 2"), ("x > 1", "x < 0")])
    assert probes["x > 1"] & probes["y = 2"]
    assert not probes["x > 1"] & probes["x < 0"]


@pytest.mark.parametrize(
    "text", ["x < 1", "b != true", "s suffix 'z' and s prefix 'a'", "s contains 'm' and s prefix 'a'"]
)
def test_a_filter_that_rejects_its_own_operands_still_gets_a_probe(text):
    assert probe_sets({text: parse(text).as_record()})[text]
