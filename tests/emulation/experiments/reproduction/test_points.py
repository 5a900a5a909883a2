"""Means and confidence intervals."""

from __future__ import annotations

import math

import numpy as np
import pytest
from scipy import stats

from roamcast.emulation.experiments.reproduction.points import MISSING, Point, mean, reduction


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
        (Point(1200, 1200, 1200, 30), "1,200"),
        (MISSING, "no runs"),
    ],
)
def test_a_point_is_shown_as_precisely_as_it_is_known(point, text):
    assert str(point) == text
