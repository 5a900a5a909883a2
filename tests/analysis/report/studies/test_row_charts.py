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


@pytest.fixture(scope="module")
def with_downtime():
    """A link broke for 1 s, a client was out of range for 30 s, and a host was down for 10 s."""
    nan = math.nan
    disruptions = rows(
        "id kind detection_seconds search_seconds bypass_seconds down_seconds return_seconds noticed joined",
        ("a", "link", 0.75, 0.25, nan, nan, nan, 1.0, 1.25),
        ("b", "client", 0.5, 0.5, nan, nan, nan, 2.0, 32.5),
        ("c", "host", 0.25, 0.75, 1.0, 9.0, 1.5, 3.0, 14.0),
    )
    handoffs = rows("disruption lost noticed attached served", ("b", 1.5, 2.0, 32.5, 33.5), (None, 7.0, 8.0, 9.0, 10.0))
    tables = MemoryTables(
        disruptions=[row | {"in_window": True, "reconciled": nan, "cleaned": nan} for row in disruptions],
        handoffs=[row | {"in_window": True} for row in handoffs],
        interruptions=rows("seconds in_window", (0.5, True), (2.0, True)),
    )
    tables.root = Path("tables")
    return Results(samples([1], tables=tables))


@pytest.mark.parametrize(
    ("selection", "phases"),
    [
        ("disruptions", {"detection": 0.5, "search": 0.5}),
        ("disruptions:kind=host", {"bypass": 1, "down (not the protocol's time)": 9, "return": 1.5}),
        ("handoffs", {"detection": 0.75, "rejoining": 0.75, "transfer": 1}),
    ],
)
def test_downtime_and_partitions_are_no_phase_of_the_protocol(with_downtime, selection, phases):
    [axes] = with_downtime.plot(phases=selection).axes
    assert {bars.get_label(): bars[0].get_width() for bars in axes.containers if bars.get_label() in phases} == phases
    assert list(with_downtime.chart(selection, phases=True).points["line"]) == list(phases)


def test_the_default_distribution_is_that_of_the_interruptions(with_downtime):
    [chart] = with_downtime.charts(cdf=True)
    assert (chart.metric.label, list(chart.points["x"])) == ("interruption duration", [0.5, 2])
