"""Input that Python's parsers would alter silently."""

import json

import pytest

from roamcast.node.schema.strict_parsing import DuplicateKeyError, loses_precision, unique_keys


def test_a_number_loses_precision_only_if_its_double_differs_within_the_given_digits():
    exact = ["0.1", "0.30000000000000004", "0.10000000000000001", "1.5000000000000000000000", "5e-324", "0.0", "1e999"]
    altered = ["9007199254740993", "0.10000000000000000001", "1e-400", "1.23456e-322", "1e-" + "9" * 30]
    assert [text for text in exact + altered if loses_precision(text)] == altered


def test_a_key_may_recur_only_in_another_object():
    assert json.loads('{"a": {"a": 1}, "b": 2}', object_pairs_hook=unique_keys) == {"a": {"a": 1}, "b": 2}
    with pytest.raises(DuplicateKeyError, match="^b$"):
        json.loads('{"b": null, "a": 2, "b": null}', object_pairs_hook=unique_keys)
