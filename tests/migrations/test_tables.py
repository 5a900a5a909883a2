"""The commit markers of earlier versions."""

import pytest

from roamcast.migrations import tables


def upgraded(*warnings, code="incomplete-run", **entries):
    summary = {"numbers": {"lost_apart": 2}, "diagnostics": [{"code": code, "message": text} for text in warnings]}
    marker = {"schema_version": 10, "summary": summary, "scenario": {"hosts": {"names": ["a", "b"]}}, "path": "runs/a"}
    return tables.upgrade_marker(marker | entries)


@pytest.mark.parametrize(
    ("warnings", "outcome"),
    [
        ([], "complete"),
        (["the run ended after 9 s"], "interrupted"),
        (["the run did not end cleanly", "the run ended after 9 s"], "failed"),
        (["the run was killed", "the run ended after 9 s"], "killed"),
    ],
)
def test_the_outcome_follows_from_the_warnings(warnings, outcome):
    assert upgraded(*warnings)["outcome"] == outcome


def test_stored_entries_stay_and_earlier_names_become_todays():
    marker = upgraded("killed", code="forged-messages")
    assert (marker["outcome"], marker["hosts"], marker["path"], marker["schema_version"]) == (
        "complete",
        2,
        "runs/a",
        10,
    )
    assert marker["summary"]["numbers"] == {"lost_no_end_to_end_path": 2}
    assert marker["summary"]["diagnostics"] == [{"code": "recording-problem", "message": "killed"}]
    marker = upgraded(outcome="failed", hosts=7, path="scratch/roamcast-run-x1/run")
    assert (marker["outcome"], marker["hosts"], marker["path"]) == ("failed", 7, None)


@pytest.mark.parametrize(("version", "count"), [(13, 0), (16, 1), (tables.TABLES.version, 0)])
def test_an_earlier_merged_run_implies_a_slice_of_each_table_that_it_had(version, count):
    marker = {"schema_version": version, "merged": {"generation": 3}}
    assert tables.implied_slices(marker, "energy") == [("merged-3-0.parquet", 0, 0, 0)] * count
