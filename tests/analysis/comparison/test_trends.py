"""Trends of metrics over numeric keys."""

import json
import math

import numpy as np
import pytest
from scipy import stats

from roamcast.analysis import Results, load
from tests.analysis.support.summaries import pause_study, samples, write_grid


def over(key, points, **keys):
    return [run for value, ratios in points for run in samples(ratios, {key: value} | keys)]


def trends(runs):
    return Results(runs).compare(metrics="ratio").trends()


def test_a_trend_is_the_t_test_of_each_seeds_slope_over_the_ranks():
    ratios = {60.0: [0.93, 0.85, 0.9], math.inf: [0.99, 0.9, 0.97], 15.0: [0.8, 0.77, 0.8], 30.0: [0.9, 0.8, 0.81]}
    [trend] = trends(over("churn.uptime", ratios.items())).to_dict("records")
    by_seed = np.array([ratios[uptime] for uptime in sorted(ratios)]).T
    rises = [3 * stats.linregress(range(4), values).slope for values in by_seed]
    assert (trend["difference"], trend["p"]) == pytest.approx((np.mean(rises), stats.ttest_1samp(rises, 0).pvalue))
    assert (trend["over"], trend["of"], trend["verdict"]) == ("churn.uptime", "uptime=15", "differs")


def test_a_peak_in_the_middle_is_no_trend_and_a_seed_with_a_gap_is_left_out():
    points = [(100, [0.5, 0.6, 0.1]), (150, [0.9, 0.99, math.nan]), (200, [0.55, 0.55, 0.9])]
    [trend] = trends(over("radio.range", points)).to_dict("records")
    assert (trend["difference"], trend["runs"], trend["verdict"]) == (pytest.approx(0), 2, "inconclusive")


def test_an_unchanged_metric_is_equal_despite_rounding():
    assert list(trends(over("radio.range", [(meters, [0.1, 0.7]) for meters in (1, 2, 3)])).verdict) == ["equal"]


def test_each_line_of_a_grid_has_its_own_trend_also_over_ranges():
    found = trends(pause_study())
    assert list(found["over"]) == ["mobility.pause"] * 6


@pytest.mark.parametrize(
    "runs",
    [
        over("radio.range", [(100, [0.1, 0.2]), (200, [0.5, 0.7])]),
        over("radio.range", [(100, [0.1]), (150, [0.2]), (200, [0.5])]),
        over("node.reconcile", [(name, [0.1, 0.2]) for name in ("timed", "path", "none")]),
        over("node.refresh", [(10, [0.1, 0.2])])
        + over("node.refresh", [(2, [0.3, 0.5]), (0.1, [0.6, 0.9])], **{"node.reconcile": "none"}),
    ],
    ids=["two values", "one seed", "words", "another protocol"],
)
def test_there_is_no_trend(runs):
    assert trends(runs).empty


def test_trends_are_printed_and_saved(tmp_path):
    write_grid(tmp_path)
    report = load(tmp_path).compare(metrics="ratio")
    assert "trend, mean uptime (s) 20 to 60: new" in str(report)
    report.save(tmp_path / "x.json")
    saved = json.loads((tmp_path / "x.json").read_text())["trends"]
    assert [trend["difference"] for trend in saved] == pytest.approx([0.04, 0.04])
