"""The means and differences of a figure, on numbers that can be followed by hand."""

import math

import pytest

from roamcast.analysis.errors import AnalysisError
from roamcast.analysis.report.points import require_legible, summarize, value_label
from tests.analysis.support.in_memory import values
from tests.analysis.support.memory_tables import frame

RUNS = frame(
    "label pause seed bytes host_churn",
    *[("old", 30, 1, 10.0, 1.0), ("old", 30, 1, 20.0, 1.0), ("old", 30, 2, 25.0, 3.0), ("old", 0, 1, 40.0, 8.0)],
    *[("new", 30, 2, 31.0, 5.0), ("new", 30, 3, 99.0, 7.0), ("new", 0, 1, math.nan, 9.0)],
)


def points(**options):
    chart = summarize(RUNS, "bytes", x="pause", by="label", **options)
    return values(chart.points, "line x mean runs"), chart.missing


def test_rows_of_one_seed_are_averaged_first_and_a_point_without_values_is_named():
    assert points() == ([("old", 0, 40, 1), ("old", 30, 20, 2), ("new", 30, 65, 2)], ["new, pause 0"])


def test_a_point_can_be_drawn_at_its_own_mean_of_a_measured_column():
    assert [point[:2] for point in points(position="host_churn")[0]] == [("old", 8), ("old", 2), ("new", 6)]


@pytest.mark.parametrize(("against", "differences"), [("old", [("new", 30, 6, 1)]), ("0", [("old", 30, -25, 1)])])
def test_a_difference_pairs_the_shared_seeds_with_a_line_or_with_a_value_of_x(against, differences):
    assert points(against=against)[0] == differences


def test_an_unknown_baseline_gets_the_choices():
    with pytest.raises(AnalysisError, match="give one of 'old', 'new', '0', '30'"):
        points(against="other")


def test_a_value_is_named_with_its_column_unless_it_is_a_word():
    given = [("tree", "maodv"), ("max_speed", 2.0), ("pause", "[0, 5]"), ("label", "[a]"), ("pause", None)]
    assert [value_label(*item) for item in given] == ["maodv", "max speed 2", "pause [0, 5]", "[a]", "no pause"]


def test_runs_without_a_value_of_x_are_named_and_a_single_run_has_no_interval():
    chart = summarize(frame("pause seed ratio", (5.0, 1, 0.5), (math.nan, 1, 0.9)), x="pause")
    assert (values(chart.points, "x mean"), chart.missing) == ([(5, 0.5)], ["runs without pause"])
    assert chart.points[["low", "high"]].isna().all(axis=None)


def test_only_a_dot_plot_has_a_limit_on_its_points(monkeypatch):
    monkeypatch.setattr("roamcast.analysis.report.points.MAX_CATEGORIES", 1)
    require_legible(summarize(RUNS, "bytes", x="pause"))
    with pytest.raises(AnalysisError, match="found 2 settings for one figure; at most 1"):
        require_legible(summarize(RUNS, "bytes", x="label"))
