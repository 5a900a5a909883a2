"""The guaranteed bounds on clocks that are far apart. Times are in seconds."""

import math

import numpy as np
import pytest

from roamcast.emulation.clocks.bounds import OffsetRange, Timeline, errors
from tests.support.inputs.clocks import A, B, C


def test_a_bound_loosens_by_the_largest_drift_in_both_directions_of_time():
    feasible = OffsetRange([(100, 7.002)], [(100, 6.996)])
    times = np.array([0, 100, 400])
    assert feasible.above.at(times) == pytest.approx([7.012, 7.002, 7.032])
    assert -feasible.below.at(times) == pytest.approx([6.986, 6.996, 6.966])


def test_two_meetings_limit_the_rate_up_to_its_wander():
    rates = OffsetRange([(0, 7.001), (1000, 7.021)], [(0, 6.999), (1000, 7.019)]).rates
    assert rates == (pytest.approx(18e-6 - 5e-6), pytest.approx(22e-6 + 5e-6), True)


def test_errors_add_up_along_the_tightest_chain_even_through_a_host_that_is_off():
    def between(lower, upper):
        return OffsetRange([(0, upper)], [(0, lower)], fixed=True)

    stranger = (3, 1)
    offsets = {A: 0, B: -100, C: -300, stranger: 0}
    timelines = {name: Timeline(np.zeros(1), np.array([offset]), 0, 1000) for name, offset in offsets.items()}
    ranges = {(A, B): between(99.999, 100.002), (B, C): between(199.995, 200.001), (A, C): between(299.9, 300.1)}
    spans = {(A, C): np.array([[10, 310.5]])}
    expected = pytest.approx(0.001 + 0.005 + 0.5 * 1e-4)
    assert errors(timelines, ranges, spans | {(A, stranger): np.array([[10, 10]])}) == {
        (A, C): expected,
        (A, stranger): math.inf,
    }
    del ranges[A, C]
    timelines[B] = timelines[B]._replace(begins=500)
    assert errors(timelines, ranges, spans) == {(A, C): expected}
