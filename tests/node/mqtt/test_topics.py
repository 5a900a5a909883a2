"""MQTT topic filters as Roamcast filters."""

import re
from itertools import product

import pytest

from roamcast.node.filters import parse
from roamcast.node.mqtt.topics import filters_for, is_pattern, is_topic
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


@pytest.mark.parametrize("word", ["", "a/#/b", "a+", "a/b#", "a\n", "--broker=host:port", "--broker=mqtts://host"])
def test_bad_arguments(word, tmp_path):
    result = here("mqtt", word, cwd=tmp_path)
    assert result.returncode == 2 and "found" in result.stderr
