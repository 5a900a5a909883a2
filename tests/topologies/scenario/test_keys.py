"""Dotted keys and their values on the command line."""

from __future__ import annotations

import pytest

from roamcast.cli.arguments import assignments
from roamcast.cli.errors import UserError


@pytest.mark.parametrize("word", ["True", "FALSE", "NaN", "Inf"])
def test_a_misspelled_boolean_is_refused_instead_of_read_as_a_string(word):
    with pytest.raises(UserError, match=f'found "{word}"'):
        assignments([f"workload.event.open={word}"], "")


@pytest.mark.parametrize("key", ["workload.event.value:", "workload.event.v+", "workload.event.a b", "run.name!"])
def test_set_quotes_keys_by_the_rules_of_toml(key):
    with pytest.raises(UserError, match="found the key"):
        assignments([f"{key}=31"], "")
