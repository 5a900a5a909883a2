"""Dotted keys and their values on the command line."""

import pytest

from roamcast.cli.arguments import assignments
from roamcast.cli.errors import UserError
from roamcast.topologies.scenario.keys import duplicate_key, flatten, has_secret, parent_keys, split_key


@pytest.mark.parametrize("word", ["True", "FALSE", "NaN", "Inf"])
def test_a_misspelled_boolean_is_refused_instead_of_read_as_a_string(word):
    with pytest.raises(UserError, match=f'found "{word}"'):
        assignments([f"workload.event.open={word}"], "")


@pytest.mark.parametrize("key", ["workload.event.value:", "workload.event.v+", "workload.event.a b", "run.name!"])
def test_set_quotes_keys_by_the_rules_of_toml(key):
    with pytest.raises(UserError, match="found the key"):
        assignments([f"{key}=31"], "")


def test_a_quoted_part_of_a_key_may_have_dots():
    [(key, value)] = flatten({"workload.event": {"a.b": 1}})
    assert (key, value, split_key(key)) == ('workload.event."a.b"', 1, ["workload", "event", "a.b"])
    assert parent_keys(key) == ["workload", "workload.event"]


def test_a_key_is_a_duplicate_inside_a_table_or_below_a_value():
    assert duplicate_key([("a", {"b": 1, "c": 2}), ("a.c", 3)]) == "a.c"
    assert duplicate_key([("a.b", 1), ("a.b.c", 3)]) == "a.b.c"
    assert duplicate_key([("a", {}), ("a.c", 3)]) is None


def test_only_a_private_value_of_the_nodes_secret_is_a_secret():
    assert has_secret({"node": {"secret": "a private passphrase"}})
    assert not has_secret({"node.secret": "emulated", "workload.event.secret": "a private passphrase"})
