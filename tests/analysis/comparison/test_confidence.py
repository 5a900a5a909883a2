"""Intervals, t-tests and Holm's correction against values computed by hand."""

import math

import pytest
from scipy import stats

from roamcast.analysis.comparison.confidence import difference, holm


def test_the_paired_t_test_matches_a_hand_calculation():
    # differences 1, 2, 3: mean 2, s = 1, error 1/sqrt(3), t = 2 sqrt(3) = 3.4641 with 2 degrees of freedom, for
    # which p = 1 - t / sqrt(2 + t^2) = 1 - sqrt(12/14); the 97.5% quantile is 4.30265
    result = difference({1: 10.0, 2: 20.0, 3: 30.0}, {3: 33.0, 1: 11.0, 2: 22.0}, paired=True)
    assert result.mean == pytest.approx(2)
    assert result.p == pytest.approx(1 - math.sqrt(12 / 14))
    assert result.high - result.mean == pytest.approx(4.30265 / math.sqrt(3), rel=1e-5)
    assert result.mean - result.low == pytest.approx(result.high - result.mean)


def test_the_welch_test_matches_a_hand_calculation():
    # variances 1 and 4 over 3 runs each: error^2 = 5/3; freedom = (5/3)^2 / ((1/3)^2/2 + (4/3)^2/2) = 50/17
    result = difference({1: 1.0, 2: 2.0, 3: 3.0}, {4: 5.0, 5: 7.0, 6: 9.0}, paired=False)
    half = stats.t.ppf(0.975, 50 / 17) * math.sqrt(5 / 3)
    assert result[:3] == pytest.approx((5, 5 - half, 5 + half))
    assert result.p == pytest.approx(stats.ttest_ind([5, 7, 9], [1, 2, 3], equal_var=False).pvalue)


def test_no_test_is_made_without_variance():
    for paired in (True, False):
        equal = difference({1: 0.3, 2: 0.3}, {1: 0.1 + 0.2, 2: 0.3}, paired)
        assert equal.is_constant
        assert equal.mean == 0
        assert math.isnan(equal.p)
        constant = difference({1: 3.0, 2: 3.0}, {1: 4.0, 2: 4.0}, paired)
        assert constant.is_constant
        assert constant.mean == 1
        assert math.isnan(constant.p)
    assert math.isnan(difference({1: 3.0}, {1: 4.0}, True).p)
    assert difference({1: 3.0}, {1: 4.0}, True).mean == 1
    assert math.isnan(difference({1: 3.0}, {2: 4.0}, True).mean)
    # Welch's test needs variance in only one sample
    assert 0 < difference({1: 3.0, 2: 3.0}, {3: 4.0, 4: 5.0}, False).p < 1


def test_the_holm_correction_matches_a_hand_calculation():
    # 0.01 * 4, 0.02 * 3, then 0.03 * 2 = 0.06, not less than the one before; 0.5 * 1
    assert holm([0.5, 0.01, math.nan, 0.03, 0.02]) == pytest.approx([0.5, 0.04, math.nan, 0.06, 0.06], nan_ok=True)
    assert holm([0.9, 0.8]) == [1.0, 1.0]
    assert holm([]) == []
