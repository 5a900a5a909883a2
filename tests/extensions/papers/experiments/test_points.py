"""Means and confidence intervals."""

import math

import numpy as np
import pytest
from scipy import stats

from roamcast.extensions.papers.experiments.points import MISSING, Point, mean, ratio, reduction


def test_intervals_use_the_t_distribution():
    values = [3.0, 5.0, 4.0, 8.0]
    low, high = stats.t.interval(0.95, 3, loc=5.0, scale=stats.sem(values))
    assert mean(values) == pytest.approx((5.0, low, high, 4))
    assert math.isnan(mean([1.0]).low)
    # a ratio that is the same for every seed has no spread, however the seeds differ
    saved = reduction(np.array([10, 20, 5, math.nan]), np.array([40, 80, 20, 7]))
    assert mean(saved) == pytest.approx((75, 75, 75, 3))
    assert mean(reduction(np.array([]), np.array([]))) is MISSING


@pytest.mark.parametrize(
    "point, text",
    [
        (Point(49.26, 45.5, 53.02, 30), "49 ± 4"),
        (Point(2.654, 2.554, 2.754, 30), "2.65 ± 0.10"),
        (Point(7, 5, 9, 30), "7 ± 2"),
        (Point(7.26, 5.76, 8.76, 30), "7.3 ± 1.5"),
        (Point(2.54, 2.24, 2.84, 30), "2.5 ± 0.3"),
        (Point(10, 9.9, 10.1, 30), "10.0 ± 0.1"),
        (Point(-10.54, -10.64, -10.44, 30), "-10.5 ± 0.1"),
        (Point(2.654, runs=1), "2.65"),
        (Point(1200, 1200, 1200, 30), "1,200"),
        (MISSING, "no runs"),
    ],
)
def test_a_point_is_shown_as_precisely_as_it_is_known(point, text):
    assert str(point) == text


def test_one_run_has_a_mean_but_no_interval():
    assert mean([4.0, math.nan]) == pytest.approx((4, math.nan, math.nan, 1), nan_ok=True)


def test_a_ratio_is_that_of_the_means_with_the_residuals_of_the_delta_method():
    # The means are 5 and 10, and the values miss half of their baselines by -1 and 1.
    assert ratio(np.array([1.0, 9.0]), np.array([4.0, 16.0])) == pytest.approx([0.5 - 1 / 10, 0.5 + 1 / 10])


def test_a_ratio_to_nothing_is_missing():
    assert mean(ratio(np.ones(3), np.zeros(3))) is MISSING
