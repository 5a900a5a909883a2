"""Intervals and tests cover the input files over which they average, and no other key is averaged."""

import numpy as np
import pytest
from scipy import stats

from roamcast.analysis import AnalysisError, Results
from tests.analysis.support.summaries import samples

RNG = np.random.default_rng(1)
# The delays have the axes protocol, trace and seed. Most of their variation lies between the traces.
DELAYS = 5 + RNG.normal(0, 1, (1, 5, 1)) + RNG.normal(0, 0.05, (2, 5, 3)) + np.array([0, 0.3]).reshape(2, 1, 1)
PROTOCOLS = ("timed", "path")


def grid_of_traces(delays=DELAYS):
    runs = []
    for protocol, by_trace in zip(PROTOCOLS, delays, strict=True):
        for index, values in enumerate(by_trace):
            keys = {"node.reconcile": protocol, "mobility.trace": f"scen-{index}", "sha256.movement": str(index)}
            runs += samples(values, keys | {"run.duration": 100 + index}, metric="latency_mean")
    return Results(runs)


def interval(values):
    return stats.t.interval(0.95, len(values) - 1, np.mean(values), stats.sem(values))


@pytest.mark.parametrize("options", [{"x": "reconcile"}, {"x": "reconcile", "by": "reconcile"}])
def test_a_figure_that_averages_traces_has_the_interval_over_them(options):
    chart = grid_of_traces().chart("latency_mean", **options)
    expected = [interval(by_trace) for by_trace in DELAYS.mean(axis=2)]
    assert chart.points[["low", "high"]].to_numpy() == pytest.approx(np.array(expected))
    assert (chart.repetitions, list(chart.points.runs), chart.warnings) == ("files of mobility.trace", [5, 5], [])


@pytest.mark.parametrize(("seeds", "by"), [(3, "reconcile"), (1, "reconcile"), (1, ())])
def test_the_test_is_paired_by_trace(seeds, by):
    delays = DELAYS[:, :, :seeds]
    report = grid_of_traces(delays).compare(by, metrics="latency_mean")
    [row] = report.differences().itertuples()
    left, right = delays.mean(axis=2)
    expected = stats.ttest_rel(right, left)
    assert (row.p, row.low, row.high) == pytest.approx((expected.pvalue, *expected.confidence_interval()))
    assert "over the 5 files of mobility.trace" in str(report)
    assert not report.diagnostics


def test_traces_stay_apart_when_they_are_named_or_nothing_is():
    results = grid_of_traces()
    for options in ({}, {"x": "trace"}, {"x": "reconcile", "by": "trace"}):
        assert list(results.chart("latency_mean", **options).points.runs) == [3] * 10
    assert len(results.delivery()) == 10
    assert list(results.delivery("reconcile").repetitions) == [5, 5]


def test_two_traces_are_not_repetitions():
    results = grid_of_traces(DELAYS[:, :2])
    assert len(results.compare("reconcile", metrics="latency_mean").comparisons) == 2
    with pytest.raises(AnalysisError, match="found several values in one mean.*`panels=`"):
        results.chart("latency_mean", x="reconcile", by="reconcile")


def test_seeds_that_matter_more_than_the_traces_earn_a_warning():
    by_seed = DELAYS.transpose(0, 2, 1)  # three traces, and five seeds with large effects
    results = grid_of_traces(by_seed)
    [warning] = results.chart("latency_mean", x="reconcile").warnings
    assert "give each seed its own file" in str(warning)
    assert warning in results.compare("reconcile", metrics="latency_mean").diagnostics


@pytest.mark.parametrize(("files", "by"), [(("none", "a", "b"), "reconcile"), (("a", "b", "c"), ())])
def test_levels_of_churn_are_not_repetitions(files, by):
    keys = [{"node.reconcile": protocol, "churn.trace": name} for protocol in PROTOCOLS for name in files]
    results = Results([run for values in keys for run in samples([0.5], values)])
    assert len(results.compare(by).comparisons) == 3
