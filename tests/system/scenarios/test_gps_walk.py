"""A walk from the GPS logs of two phones, with their ordinary flaws."""

import json

import pytest

from roamcast import topologies
from tests.support.command import here
from tests.support.inputs import scenarios
from tests.support.inputs.traces import (
    write_walk,
)


@pytest.mark.extended
def test_a_walk_with_two_phones_delivers_everything(tmp_path):
    result = here("run", write_walk(tmp_path), "--measure", "--json", cwd=tmp_path)
    assert result.returncode == 0
    assert "warning" not in result.stderr
    numbers = json.loads(result.stdout)["numbers"]
    assert numbers["ratio"] == 1, numbers
    assert numbers["expected"] > 100, numbers


def test_one_line_states_the_assumptions_about_the_logs(tmp_path):
    [line] = [
        line
        for line in here("check", write_walk(tmp_path), cwd=tmp_path).stdout.splitlines()
        if "heights ignored" in line
    ]
    for phrase in ("duplicate times dropped (1)", "outside their records (1)", "gaps interpolated (1)", "2026-05-02"):
        assert phrase in line


def test_explicit_options_get_no_warning(tmp_path):
    options = {"duplicates": "first", "time_zero": "first", "absent": "down", "gaps": "line"}
    assert scenarios.codes(topologies.load(write_walk(tmp_path), {"mobility": options})) == []
