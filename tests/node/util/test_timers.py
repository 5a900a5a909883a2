"""Periodic actions do not drift when timers fire late."""

import random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.node.util.timers import DriftFreeSchedule, PeriodicTimer
from tests.node.support.lossy_air import Air, Host


class LateClock:
    """A clock whose timers each fire `lateness()` seconds late."""

    def __init__(self, lateness) -> None:
        self.time = 0.0
        self.lateness = lateness

    def now(self) -> float:
        return self.time

    def advance(self, delay: float) -> float:
        """Advance to the time at which a new timer fires, and return that time."""
        self.time += delay + self.lateness()
        return self.time


def firing_times(env: LateClock, first: float, interval: float, until: float) -> list[float]:
    schedule = DriftFreeSchedule(env)
    found = [env.advance(schedule.first_delay(first))]
    while found[-1] < until:
        found.append(env.advance(schedule.next_delay(interval)))
    return found


def test_timer_delays_do_not_accumulate():
    draw = random.Random(1)
    found = firing_times(LateClock(lambda: draw.uniform(0.0, 0.02)), 0.3, 0.5, 1000.0)
    assert len(found) == 2001
    assert all(0.3 + k * 0.5 <= at < 0.3 + k * 0.5 + 0.0201 for k, at in enumerate(found))


@given(st.floats(0.0, 2.0), st.lists(st.floats(1e-3, 10.0), min_size=1, max_size=50), st.floats(0.0, 1e6))
def test_punctual_timers_use_the_exact_interval(first, intervals, begins):
    env = LateClock(lambda: 0.0)
    env.time = begins
    schedule = DriftFreeSchedule(env)
    assert schedule.first_delay(first) == first
    env.advance(first)
    for interval in intervals:
        assert schedule.next_delay(interval) == interval  # exactly, without rounding error
        env.advance(interval)


def test_missed_runs_are_skipped():
    stops = iter([0.0, 30.0, *[0.0] * 100])
    found = firing_times(LateClock(lambda: next(stops)), 0.5, 0.5, 35.0)
    assert found[:2] == [0.5, 31.0]
    assert [round(b - a, 9) for a, b in zip(found[1:], found[2:], strict=False)] == [0.5] * 8


@pytest.mark.parametrize("late", [0.0, 0.01])
def test_late_timers_do_not_lower_the_beacon_rate(late):
    air = Air(1)
    host = Host(air, 1, hello_interval=0.5)
    punctual = host.call_later
    host.call_later = lambda delay, action: punctual(delay + late, action)
    host.neighbors.start()
    air.run(500.0)
    assert host.neighbors._sequence == pytest.approx(1000, abs=8)  # each is jittered by a tenth


@pytest.mark.parametrize(("elapsed", "first"), [(0, 8), (0.25, 6), (3.75, 2), (-0.25, 2)])
def test_a_periodic_timer_restarts_with_the_rest_of_its_period(elapsed, first):
    air = Air()
    times = []
    timer = PeriodicTimer(Host(air, 1), 8.0, lambda: times.append(air.time))
    timer.set(0.5)
    air.run(5)
    timer.set(elapsed)
    air.run(5 + first + 20)
    assert times == [4, 5 + first, 5 + first + 8, 5 + first + 16]
