"""The Kaplan-Meier estimator, and the outages' metrics that rest on it."""

import math

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from roamcast.analysis.metrics.disruptions import outage_facts
from roamcast.analysis.metrics.survival import survival

COLUMNS = ["kind", "outcome", "broke", "noticed", "no_path_seconds", "outage_seconds", "reunited"]


def test_the_estimate_uses_censored_durations():
    # by hand: 5 at risk at 1 s, 4 at 2 s, 2 at 4 s
    left = survival(np.array([1.0, 2.0, 3.0, 4.0, 5.0]), np.array([True, True, False, True, False]))
    assert left == pytest.approx([4 / 5, 3 / 5, 3 / 5, 3 / 10, 3 / 10])
    # equal durations: two completed, one censored
    assert survival(np.array([1.0, 1.0, 1.0]), np.array([True, False, True])) == pytest.approx([1 / 3] * 3)


@pytest.mark.parametrize("seed", range(4))
def test_the_estimate_matches_scipy(seed):
    rng = np.random.default_rng(seed)
    seconds = np.sort(rng.integers(1, 30, 60)).astype(float)
    joined = rng.random(60) < 0.7
    expected = stats.ecdf(stats.CensoredData.right_censored(seconds, ~joined)).sf.evaluate(seconds)
    assert survival(seconds, joined) == pytest.approx(expected)


def test_outage_facts():
    rows = [
        ("link", "repair", 10.0, 10.5, 0.0, 1.0, True),
        ("host", "open", 20.0, 21.5, 9.0, 2.0, True),
        ("host", "restart", 30.0, 30.5, 9.0, 3.0, False),
        ("link", "repair", 40.0, 41.0, 0.0, 4.0, True),
        ("link", "open", 50.0, math.nan, 0.0, 5.0, False),
        ("link", "open", 60.0, 61.0, 9.0, math.nan, False),
        ("link", "contact", 70.0, math.nan, 0.5, math.nan, True),
    ]
    disruptions = pd.DataFrame(rows, columns=COLUMNS)
    result = outage_facts(disruptions)
    assert (result.counted, result.departures, result.censored, result.no_path, result.returned) == (5, 2, 2, 1, 1)
    assert (result.median, result.worst, result.noticed) == (4.0, 5.0, 0.75)
    assert math.isnan(result.p95)
    assert result.prompt == pytest.approx(2 / 5)
    nothing = outage_facts(disruptions[:0])
    assert nothing.counted == 0
    assert np.isnan([nothing.median, nothing.prompt, nothing.worst]).all()


@pytest.mark.parametrize("reunited, prompt", [(False, math.nan), (True, 1.0)])
def test_the_prompt_share_is_undefined_after_early_censoring(reunited, prompt):
    rows = [("link", "repair", 10.0, 10.1, 0.0, 0.2, True), ("link", "repair", 20.0, 20.1, 0.0, 0.3, reunited)]
    assert outage_facts(pd.DataFrame(rows, columns=COLUMNS)).prompt == pytest.approx(prompt, nan_ok=True)
