"""The congestion monitor, the window and the pacer."""

from __future__ import annotations

import pytest

from roamcast.node.link import congestion
from roamcast.node.link.congestion import CongestionMonitor, CongestionWindow, Pacer


def monitor_with(round_trip: float) -> CongestionMonitor:
    monitor = CongestionMonitor(1e6)
    for _ in range(100):
        monitor.sample(round_trip, 0.0)
    return monitor


def test_timeouts_follow_the_round_trip_and_recover_without_samples():
    monitor = monitor_with(0.01)
    assert (monitor.timeout(0.0), monitor.slowdown(0.0)) == pytest.approx((0.04, 2.0), rel=0.01)
    assert monitor.grace(0.0) > 0.5 and monitor.grace(30.0) < 0.001 and monitor.slowdown(30.0) == 1
    assert monitor_with(1e9).grace(0.0) == congestion.MAX_GRACE


def test_the_busy_state_has_hysteresis():
    monitor, states = CongestionMonitor(1e6), []
    for second, load in enumerate((0.07, 0.2, 0.07, 0.02), 1):
        monitor.count(int(load * 1e6 / 8))
        states.append(monitor.is_busy(second))
    assert states == [False, True, True, False]
    assert not monitor.was_quiet(5.0) and monitor.was_quiet(10.0)


def test_the_window_grows_additively_and_halves_once_per_round_trip():
    window = CongestionWindow()
    for _ in range(20):
        window.on_acknowledged(window.size)
    grown = congestion.INITIAL_WINDOW_BYTES + 20 * congestion.WINDOW_INCREASE
    assert window.size == grown
    window.on_congestion(sent_at=0.9, now=1.0)
    window.on_congestion(sent_at=0.95, now=1.1)
    assert window.size == grown / 2
    for now in range(2, 9):
        window.on_congestion(now, now)
    assert window.size == congestion.MIN_WINDOW_BYTES


@pytest.mark.parametrize(("round_trip", "pause"), [(0.001, 0.0), (0.01, 0.004), (0.4, 0.008)])
def test_the_pacer_pauses_only_on_a_slow_channel(round_trip, pause):
    pacer = Pacer(monitor_with(round_trip))
    pacer.on_sent(0.002, 0.0)
    assert pacer.pause(0.0) == pytest.approx(pause, rel=0.01)
