"""Filters that somebody may have meant otherwise: `sub` says so, and never of one that some event satisfies."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.cli.commands.sub import doubts
from roamcast.node.filters import FilterError, parse


@pytest.mark.parametrize(
    "text",
    [
        "a > 5 and a < 3",
        "a = 1 and a = 2",
        "a = 1 and a != 1",
        "a in [1, 2] and a > 2",
        "a > 3 and a <= 3",
        'a = "x" and a > 1',
        'a != "x" and a != 1',
        'b = 1 and a prefix "x" and a < 3',
        'a > "b" and a < "a"',
    ],
)
def test_what_no_event_satisfies_is_said(text):
    [told] = doubts(text)
    assert told.startswith("no event can ever match it: ")


def test_bytes_are_said_to_be_no_number():
    assert list(doubts("a = 0x10")) == ["0x10 is 1 byte; the number is 16"]


@pytest.mark.parametrize("text", ['a > "30"', 'a = "true"', 'a = "t*"', 'a = "room/#"', 'a prefix "x/+/y"', 'a = "t%"'])
def test_a_text_that_looks_like_a_number_or_a_pattern_is_said(text):
    [told] = doubts(text)
    assert "is text" in told or "no wildcard" in told


@pytest.mark.parametrize("text", ['a prefix "30"', 'a = "007"', 'a = "C#"', 'a = "50%"', 'a = "+49"', "a in [0, 0.5]"])
def test_an_ordinary_value_is_not(text):
    assert list(doubts(text)) == []


@pytest.mark.parametrize("text", ["a in [1,000, 2,000]", "zip = 01234", "a > -010"])
def test_leading_zeros_are_refused(text):
    with pytest.raises(FilterError, match="leading zero"):
        parse(text)


NUMBERS = st.integers(-3, 3)
PARTS = st.builds("{} {} {}".format, st.sampled_from("ab"), st.sampled_from(["=", "!=", "<", "<=", ">", ">="]), NUMBERS)


@given(st.lists(PARTS, min_size=1, max_size=4).map(" and ".join), st.fixed_dictionaries({"a": NUMBERS, "b": NUMBERS}))
def test_what_some_event_satisfies_is_not(text, event):
    if parse(text).matches(event):
        assert list(doubts(text)) == []


def test_a_path_whose_backslash_became_an_escape_is_told():
    [told] = doubts(r'file prefix "C:\temp"')
    assert "write each backslash of a path twice" in told and not list(doubts(r'file prefix "C:\\temp"'))


@pytest.mark.parametrize(
    ("values", "noted"),
    [("20, 60", True), ("9.5, -3", True), ("1, 2", False), ("20, 40, 60", False), ('"a", 9', False)],
)
def test_two_numbers_that_look_like_an_interval_get_a_note(values, noted):
    assert ["only these two values" in note for note in doubts(f"value in [{values}]")] == [True] * noted


@pytest.mark.parametrize("text", ['kind in ["a, b"]', "kind IN ['a|b']", 'x > 1 and "my kind" in [ "a;b" ]'])
def test_a_list_in_one_pair_of_quotes_is_said(text):
    [told] = doubts(text)
    assert "is one text" in told


@pytest.mark.parametrize(
    "text", ['city = "Paris, TX"', 'city in ["Paris, TX", "Rome"]', 'a in ["b"]', "a = \"in ['b, c']\""]
)
def test_a_text_may_have_a_comma(text):
    assert not list(doubts(text))
