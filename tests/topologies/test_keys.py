"""Dotted keys and their values on the command line."""

from __future__ import annotations

import pytest

from roamcast.cli.arguments import assignments
from roamcast.cli.errors import UserError


@pytest.mark.parametrize("word", ["True", "FALSE", "NaN", "Inf"])
def test_a_truth_value_in_another_spelling_is_no_text(word):
    with pytest.raises(UserError, match=f'found "{word}"'):
        assignments([f"workload.event.open={word}"], "")


@pytest.mark.parametrize("key", ["workload.event.value:", "workload.event.v+", "workload.event.a b", "run.name!"])
def test_a_key_that_a_file_would_need_quotes_for_needs_them_in_set(key):
    with pytest.raises(UserError, match="found the key"):
        assignments([f"{key}=31"], "")
