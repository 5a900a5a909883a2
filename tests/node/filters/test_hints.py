"""Filters in other languages are rejected with a valid translation or an explanation."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.node import filters
from roamcast.node.filters import parser

TRANSLATED = {
    "a/#": 'topic prefix "a/"',
    "sensors/+/temp": 'topic prefix "sensors/"',
    "sensors/room": 'topic = "sensors/room"',
}
EXPLAINED = {
    "#": "MQTT topic; write `*` to match every event",
    "+/temp": "matches more than the topic does",
    "a/+": "matches more than the topic does",
    "a = 1 && b = 2": "write `and`",
    "a = 1 || b = 2": "subscribe once for each",
    "a = 1 or b = 2": "subscribe once for each",
    "a == 1": "write `=`",
    "a <> 1": "write `!=`",
    "!a": "write `!=`",
    "a exists and": "expected the name of an attribute",
    "a exists b": "expected `and` or the end",
    "color IN ('red')": "write a list as `[1, 2]`",
    "name LIKE 'park%'": "write `prefix`",
    "value BETWEEN 1 AND 5": "write `>=` and `<=`",
    "(a = 1)": "no parentheses",
}


def refusal(text: str) -> str:
    with pytest.raises(filters.FilterError) as refused:
        filters.parse(text)
    return str(refused.value)


@pytest.mark.parametrize("text", TRANSLATED)
def test_mqtt_topics_are_translated(text):
    message = refusal(text)
    assert message.startswith("column ")
    assert f"write `{TRANSLATED[text]}`" in message
    filters.parse(TRANSLATED[text])


@pytest.mark.parametrize("text", EXPLAINED)
def test_other_filters_are_explained(text):
    assert EXPLAINED[text] in refusal(text)


def test_a_name_that_ends_in_a_colon_stands_in_quotes():
    subscription = filters.parse('"value:" = 31')
    assert str(subscription) == '"value:" = 31'
    assert filters.parse(str(subscription)) == subscription
    assert filters.parse("a:b = 1").constraints[0].name == "a:b"


@given(st.text(alphabet="ab 'in\"()%$/#+:=<>!&|.,0[]{}~", max_size=60) | st.text(max_size=60))
def test_any_text_parses_or_raises_filter_error(text):
    try:
        filters.parse(text)
    except filters.FilterError as error:
        assert "\n" not in str(error) or "\n" in text


def test_long_texts_get_no_hint():
    assert "MQTT" not in refusal("a/" * parser.MAX_TOPIC_LENGTH)


@pytest.mark.parametrize(
    "text", ["kind:temp", "value:=31", "5 < a", "a = null", "a = 1, b = 2", "note = 'it''s'", "$.kind = 1", "a ≥ 5"]
)
def test_other_foreign_syntax_is_refused_with_its_column(text):
    assert refusal(text).startswith("column ")


@pytest.mark.parametrize(("topic", "is_exact"), [("a/b", True), (" a/# ", True), ("#", True), ("a/+/#", False)])
def test_the_hint_warns_only_if_the_filter_is_wider_than_the_topic(topic, is_exact):
    assert parser.topic_hint(topic).endswith("matches more than the topic does") != is_exact
