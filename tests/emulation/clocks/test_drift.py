"""The offset of two clocks between exact bounds. Times are in seconds."""

import pytest

from roamcast.emulation.clocks.drift import estimate


def test_the_offset_follows_the_midpoint_of_the_tightest_bounds_to_both_ends():
    times = range(5, 175, 10)
    upper = [(t, 7.002 + 5e-5 * t + waited) for t in times for waited in (0, 0.3)]
    lower = [(t, 6.996 + 5e-5 * t - waited) for t in times for waited in (0, 0.1)]
    at, offsets, error = estimate(upper, lower)
    assert at == (5, 30, 90, 150, 165)
    assert offsets == pytest.approx([6.999 + 5e-5 * t for t in at], abs=1e-9)
    assert error == pytest.approx(0.003)


def test_bounds_of_different_minutes_allow_for_the_drift_in_the_minutes_between_the_closest_two():
    at, offsets, error = estimate([(10, 7.5), (70, 7.002)], [(250, 6.996)])
    assert (*at, *offsets, error) == pytest.approx((180, 6.999, (0.006 + 120 * 1e-4) / 2))
