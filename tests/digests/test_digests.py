"""The digests of small runs, and their comparison."""

import pytest

from tests.digests import cases, runs


@pytest.mark.extended
@pytest.mark.timeout(1800)
def test_small_runs_have_their_stored_digests():
    differences = list(runs.differences(runs.read_stored(), dict(runs.run_all())))
    assert not differences, "if the change is intended, run `roamcast test --digests --write`"


@pytest.mark.extended
def test_a_millisecond_in_a_timer_changes_the_digests():
    first, second = (runs.simulate(cases.scenario_of({"strategy": "event", "merge_wait": s})) for s in (0.1, 0.101))
    assert first["link_gained"] != second["link_gained"]


def test_differences_name_the_cases_and_what_has_changed_in_them():
    stored = {"same": {"a": 1}, "gone": {"a": 1}, "other": {"a": 1, "b": 2, "c": 3}}
    current = {"same": {"a": 1}, "other": {"a": 1, "b": 5, "d": 3}, "new": {"a": 1}}
    assert list(runs.differences(stored, current)) == [
        "gone: no longer a case",
        "other: changed b, c, d",
        "new: a new case",
    ]
