"""Fewer and wider filters in place of those that do not fit."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.node.filters import Constraint, Filter, parse
from roamcast.node.filters.covering import covers
from roamcast.node.filters.widening import widen
from tests.node.support.filter_strategies import attributes, filters
from tests.support.examples import examples


def widened(texts, count):
    """Return at most `count` filters that cover these."""
    return set(widen(map(parse, texts), lambda one: 1, count))


def size(subscription):
    return len(subscription.key)


@pytest.mark.extended
@settings(max_examples=examples(500))
@given(st.lists(filters(), max_size=12, unique=True), st.integers(0, 200), st.lists(attributes(), max_size=5))
def test_the_result_fits_and_covers_each_filter(given_filters, limit, events):
    groups = widen(given_filters, size, limit)
    assert sum(map(size, groups)) <= limit or len(groups) == 1
    assert sorted(one.key for members in groups.values() for one in members) == sorted(one.key for one in given_filters)
    for wide, members in groups.items():
        for one in members:
            assert covers(wide, one)
            assert all(wide.matches(event) for event in events if one.matches(event))
    assert groups == widen(reversed(given_filters), size, limit)


@given(st.lists(filters(), max_size=12, unique=True))
def test_filters_that_fit_are_unchanged(given_filters):
    assert widen(given_filters, size, sum(map(size, given_filters))) == {one: (one,) for one in given_filters}


def test_topics_become_their_longest_common_prefixes():
    texts = [f"topic = '{topic}'" for topic in ("farm/barn/1", "farm/barn/2", "farm/field/1", "town/hall")]
    assert widened(texts, 3) == {parse("topic prefix 'farm/barn/'"), *map(parse, texts[2:])}
    assert widened(texts, 2) == {parse("topic prefix 'farm/'"), parse(texts[3])}


def test_ranges_join_across_their_smallest_gaps():
    texts = [f"x >= {low} and x < {low + 5}" for low in (0, 100, 110, 300)]
    assert widened(texts, 3) == {parse(texts[0]), parse("x >= 100 and x < 115"), parse(texts[3])}


@pytest.mark.parametrize("numbers", [(1, 2, 5), (1, 4, 5), (1, 2, 3, 4, 5), (1, 1.5, 5)], ids=str)
def test_numbers_become_the_range_from_the_lowest_to_the_highest(numbers):
    texts = [f"x = {number}" for number in (*numbers, 1000)]
    assert widened(texts, 2) == {parse("x >= 1 and x <= 5"), parse("x = 1000")}


def test_filters_on_the_same_attributes_merge_first_and_keep_their_common_constraints():
    texts = ["kind = 'a' and x = 1", "kind = 'a' and x = 9", "y = 2"]
    assert widened(texts, 2) == {parse("kind = 'a' and x >= 1 and x <= 9"), parse("y = 2")}
    assert widened(texts, 1) == {Filter()}


def test_a_merger_stays_within_the_limits_of_a_filter():
    many = [Filter(Constraint(f"x{index}", "=", [value]) for index in range(16)) for value in (1, 2)]
    long = [Filter(Constraint("x", "!=", [bytes([base + index]) * 1000]) for index in range(4)) for base in (0, 1)]
    for pair in (many, long):
        [wide] = widen(pair, lambda one: 1, 1)
        assert wide.constraints
        assert all(covers(wide, one) for one in pair)


@pytest.mark.parametrize(
    ("first", "second", "cover"),
    [
        ("x > 3", "x = 1", "x >= 1"),
        ("x <= 3", "x in [1, 8]", "x <= 8"),
        ("x < 3", "x > 8", "*"),
        ("x prefix 'abc'", "x in ['abd', 'abe']", "x prefix 'ab'"),
        ("x = 0x0102", "x = 0x0103", "x prefix 0x01"),
        ("x suffix 'ab'", "x suffix 'ac'", "*"),
        ("x = true", "x = false", "*"),
        ("x = 'a'", "x = 1", "*"),
    ],
)
def test_two_constraints_widen_to_what_they_have_in_common(first, second, cover):
    assert widened([first, second], 1) == {parse(cover)}


def test_no_more_filters_are_merged_than_the_limit_requires():
    texts = [f"x = {number**2}" for number in range(12)]
    assert widened(texts, 11) == {parse("x >= 0 and x <= 1"), *map(parse, texts[2:])}
