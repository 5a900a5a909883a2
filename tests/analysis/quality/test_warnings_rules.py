"""Warnings about records and one-way links, from hand-written summaries."""

from types import SimpleNamespace

import pytest

from roamcast.analysis.quality.incidents import check_unheard_hosts
from roamcast.analysis.quality.records import check_lines
from tests.analysis.support.memory_tables import MemoryTables, frame

COUNTS = "malformed defects misplaced unknown duplicates double_deliveries clock_jumps".split()
INTACT = dict.fromkeys(COUNTS, ()) | {"torn": 0, "last": 60.5}


@pytest.mark.parametrize(
    ("damage", "code", "text"),
    [
        ({"malformed": {"1.jsonl": 2, "2.jsonl": 1}, "torn": 1}, "malformed-lines", "3 lines of the logs are not"),
        ({"misplaced": {"1.jsonl": 2, "2.jsonl": 2}}, "malformed-lines", "4 lines are in another node's file"),
        ({"unknown": {"novel": 2}}, "schema-mismatch", "novel"),
        ({"duplicates": {"1.jsonl": 2}}, "duplicate-lines", "were left out"),
        ({"double_deliveries": {"1.jsonl": 2}}, "duplicate-lines", "both count"),
        ({"clock_jumps": {"1.jsonl": 1}}, "clock-jump", "times step back"),
        ({"last": 62.0}, "clock-jump", "until 62 s, past the run's end at 60 s"),
    ],
)
def test_each_kind_of_damage_has_one_warning(damage, code, text):
    [warning] = check_lines(SimpleNamespace(ended_cleanly=True, ended=60.0), SimpleNamespace(**INTACT | damage))
    assert warning.code == code
    assert text in warning.message


@pytest.mark.parametrize(
    ("change", "warns"),
    [
        ({}, True),
        ({"published": 35.0}, True),
        ({"published": 25.0}, False),
        ({"in_time": True}, False),
        ({"bound": None}, False),
        ({"node": 3}, False),
    ],
)
def test_an_unheard_host_is_named_if_it_missed_a_reachable_event_at_such_a_time(change, warns):
    unheard = frame("t node neighbor seconds", (20.0, 2, 1, 10.0), (40.0, 2, 1, 10.0))
    lost = {"node": 2, "published": 15.0, "in_time": False, "bound": 15.0}
    outcomes = MemoryTables(outcomes=[lost | change, *[lost | {"in_time": True}] * 2]).batches("outcomes")
    assert [warning.code for warning in check_unheard_hosts(unheard, outcomes, {})] == ["one-way-links"] * warns


def test_damaged_lines_name_their_defects_and_a_killed_runs_records_may_pass_its_end():
    damage = {"malformed": {"2.jsonl": 2, "1.jsonl": 1}, "torn": 1, "defects": {"hops is missing": 2}, "last": 70.0}
    [warning] = check_lines(SimpleNamespace(ended_cleanly=False, ended=60.0), SimpleNamespace(**INTACT | damage))
    assert warning.message == (
        "3 lines of the logs are not records, 1 of them a torn last line (in 1.jsonl, 2.jsonl): hops is missing (2)"
    )
    assert "records.toml" in warning.hint
