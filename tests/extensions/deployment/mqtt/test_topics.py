"""MQTT topic filters as Roamcast filters."""

import re
from itertools import product

import pytest

from roamcast.extensions.deployment.mqtt.topics import filters_for, is_pattern, is_topic, overlap
from roamcast.node.filters import parse
from roamcast.node.filters.language import MAX_VALUE
from tests.support.command import here


def paths(levels: list[str], depth: int) -> list[str]:
    return ["/".join(path) for length in range(1, depth + 1) for path in product(levels, repeat=length)]


def test_filters_match_all_topics_of_a_pattern_and_are_exact_without_plus():
    topics = list(filter(is_topic, paths(["a", "ab", ""], 4)))
    for pattern in filter(is_pattern, paths(["a", "", "+", "#"], 3)):
        expression = pattern.replace("+", "[^/]*").replace("/#", "(/.*)?").replace("#", ".*")
        expected = {topic for topic in topics if re.fullmatch(expression, topic)}
        found = {topic for one in map(parse, filters_for(pattern)) for topic in topics if one.matches({"topic": topic})}
        assert expected <= found if "+" in pattern else expected == found, pattern


@pytest.mark.parametrize("word", ["", "a/#/b", "a+", "a/b#", "a\n", "--broker=host:port", "--broker=ws://host"])
def test_bad_arguments(word, tmp_path):
    result = here("mqtt", word, cwd=tmp_path)
    assert result.returncode == 2
    assert "found" in result.stderr


@pytest.mark.parametrize(
    ("first", "last"), [(1, 0x1F), (0x7F, 0x9F), (0xD800, 0xDFFF), (0xFDD0, 0xFDEF), (0xFFFE, 0xFFFF)]
)
def test_control_characters_and_noncharacters_are_forbidden(first, last):
    assert [is_topic(f"a{chr(code)}") for code in (first, last, last + 1)] == [False, False, True]


def test_a_topic_may_be_as_long_as_an_attribute():
    assert [is_topic("a" * size) for size in (MAX_VALUE, MAX_VALUE + 1)] == [True, False]


def test_a_filter_requires_both_ends_and_the_longest_middle_of_a_pattern():
    (subscription,) = map(parse, filters_for("a/+/b/+/long/+/z"))
    topics = "a/long/z", "a/b/z", "x/long/z", "a/long/x"
    assert [topic for topic in topics if subscription.matches({"topic": topic})] == ["a/long/z"]


def test_a_wildcard_fills_a_level_and_a_hash_comes_last():
    assert list(filter(is_pattern, ["+/a/#", "#", "#/a", "a+", "a/b#", ""])) == ["+/a/#", "#"]


@pytest.mark.parametrize(
    ("one", "other", "expected"),
    [("a/#", "a", True), ("a/+", "+/b", True), ("a/+", "a", False), ("a/+", "b/#", False), ("a/b", "a/c", False)],
)
def test_patterns_overlap_if_a_topic_matches_both(one, other, expected):
    assert overlap(one, other) == overlap(other, one) == expected
