"""The check of a key's values."""

import pytest

from roamcast.node.schema import SchemaError
from roamcast.node.schema.key import Key, parse_key, table_errors
from roamcast.node.schema.max_wait import MAX_WAIT

MODES = {"type": "choice", "doc": "a mode", "choices": {name: {"doc": ""} for name in "abc"}}


@pytest.mark.parametrize(
    ("key", "valid", "invalid", "found", "expected"),
    [
        (MAX_WAIT, [0, 86400.0], 86400.5, "86400.5", "a number from 0 to 86400 (s)"),
        (MAX_WAIT, [], float("nan"), "nan", "a number from 0 to 86400 (s)"),
        (MAX_WAIT, [], True, "True", "a number"),
        (Key("k", "int", range=(2, 2**32 - 1)), [2], 1, "1", "a number from 2 to 4294967295"),
        (Key("k", "int"), [3], 3.0, "3.0", "a whole number"),
        (Key("k", "text", longest=3), ["abc"], "abcd", "4 characters", "at most 3"),
        (Key("k", "text", secret=True), [""], 1234, "another type", "a string"),
        (Key("k", "list"), [[], ["a"]], ["a", 1], "['a', 1]", "a list of strings"),
        (parse_key("f", "k", MODES), ["c"], "d", '"d"', '"a", "b" or "c"'),
        (parse_key("f", "k", MODES)._replace(other_choices="yours"), [], "d", '"d"', '"a", "b" or "c", or yours'),
    ],
)
def test_an_error_says_what_was_found_and_what_would_work(key, valid, invalid, found, expected):
    assert [key.error(value) for value in valid] == [None] * len(valid)
    assert key.error(invalid) == (key.name, found, expected)


def test_a_table_gets_one_error_for_each_mistake():
    keys = {
        name: Key(name, "int", doc=f"the {name}", required=name != "disk") for name in ("port", "id", "rate", "disk")
    }
    assert list(table_errors(keys, {"prot": 1, "zzz": 2, "rate": "fast"})) == [
        "prot: no such key; did you mean port?",
        "zzz: no such key",
        "rate: found 'fast'; expected a whole number",
        "id: not found; give the id",
    ]


@pytest.mark.parametrize(
    "table", [{"type": "integer"}, {"type": "int"}, {"type": "text", "range": [0, 1]}, {"type": "choice"}]
)
def test_a_key_needs_a_known_type_and_the_limits_of_that_type(table):
    with pytest.raises(SchemaError, match=r"^f: \[k\]"):
        parse_key("f", "k", {"doc": "", **table})
