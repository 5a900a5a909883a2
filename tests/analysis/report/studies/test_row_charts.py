"""Distributions and phases over hand-written rows."""

import math
from pathlib import Path

import pytest

from roamcast.analysis import AnalysisError, Results
from roamcast.analysis.report.studies import row_charts
from tests.analysis.support.histories import rows
from tests.analysis.support.memory_tables import MemoryTables
from tests.analysis.support.summaries import samples


def run_with(reconcile, seed, *handoffs):
    """Each handoff has `seconds`, and the times `lost`, `noticed` and `attached`. None was served."""
    common = {"in_window": True, "served": math.nan}
    tables = MemoryTables(handoffs=[common | row for row in rows("seconds lost noticed attached", *handoffs)])
    tables.root = Path("tables")
    return samples([1], {"node.reconcile": reconcile}, first_seed=seed, tables=tables)[0]


@pytest.fixture(scope="module")
def results():
    return Results(
        [
            run_with("timed", 1, (3.0, 10.0, 11.0, 15.0)),
            run_with("timed", 2, *[(seconds, 20.0, 23.0, 31.0) for seconds in (4.0, 1.0, 1.0, 3.0)]),
            run_with("path", 1, (math.nan, math.nan, 5.0, 12.0)),
        ]
    )


def test_each_run_weighs_the_same_in_a_distribution_and_a_setting_without_values_is_named(results, monkeypatch):
    chart = results.chart("handoffs.seconds", cdf=True)
    assert chart.points[["x", "mean", "runs"]].to_numpy().tolist() == [[1, 0.25, 2], [3, 0.875, 2], [4, 1, 2]]
    assert (list(chart.points["low"]), list(chart.points["high"])) == ([0, 0, 1], [1, 1, 1])
    assert (chart.missing, chart.metric.label) == (["path"], "handoff duration")
    monkeypatch.setattr(row_charts, "MAX_STEPS", 2)
    assert list(results.chart("handoffs.seconds", cdf=True).points["x"]) == [1, 4]


def test_phases_without_a_value_are_named_and_the_settings_keep_their_order(results):
    chart = results.chart("handoffs", phases=True)
    assert chart.points[["x", "line", "mean"]].to_numpy().tolist() == [
        ["timed", "detection", 2],
        ["timed", "rejoining", 6],
        ["path", "rejoining", 7],
    ]
    assert chart.missing == ["transfer", "detection in path"]
    [note] = chart.warnings
    assert note.message == "of 6 rows, null ones are left out: 1 for detection, 6 for transfer"
    with pytest.raises(AnalysisError, match="leave out count"):
        results.chart("handoffs:count", phases=True)
