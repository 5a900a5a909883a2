"""The congestion monitor, the window and the pacer."""

import math

import pytest

from roamcast.node.core.link import congestion
from roamcast.node.core.link.congestion import CongestionMonitor, CongestionWindow, Pacer
from roamcast.node.schema.ieee80211 import OVERHEAD_BYTES


def monitor_with(round_trip: float) -> CongestionMonitor:
    monitor = CongestionMonitor(1e6, routed=True)
    for _ in range(100):
        monitor.sample(round_trip, 0.0)
    return monitor


def test_timeouts_follow_the_round_trip_and_recover_without_samples():
    monitor = monitor_with(0.01)
    assert (monitor.timeout(0.0), monitor.slowdown(0.0)) == pytest.approx((0.04, 2.0), rel=0.01)
    assert monitor.grace(0.0) > 0.5
    assert monitor.grace(30.0) < 0.001
    assert monitor.slowdown(30.0) == 1
    assert monitor_with(1e9).grace(0.0) == congestion.MAX_GRACE


@pytest.mark.parametrize(("load", "patient", "weak"), [(0.0, False, True), (0.05, True, True), (0.2, True, False)])
def test_only_load_excuses_late_replies_and_lost_beacons(load, patient, weak):
    monitor = CongestionMonitor(1e6)
    monitor.count(int(load * 1e6 / 8))
    monitor.sample(0.1, 1.0)
    assert (monitor.grace(1.0) > 0.5) == patient
    assert monitor.is_weak(4.0, 1.0) == weak
    assert not monitor.is_weak(2.0, 1.0)


def test_the_busy_state_has_hysteresis():
    monitor = CongestionMonitor(1e6)
    states = []
    for second, load in enumerate((0.07, 0.2, 0.07, 0.02), 1):
        monitor.count(int(load * 1e6 / 8))
        states.append(monitor.is_busy(second))
    assert states == [False, True, True, False]
    assert not monitor.was_quiet(5.0)
    assert monitor.was_quiet(10.0)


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


def test_the_round_trip_is_a_bounded_moving_average_that_decays():
    monitor = CongestionMonitor(1e6)
    monitor.sample(9.0, 10)
    assert monitor.round_trip(10) == 0.5 / 8
    monitor.sample(-1.0, 10)
    assert monitor.round_trip(10.5) == pytest.approx(0.5 / 8 * 7 / 8 * math.exp(-0.5 / 4))


@pytest.mark.parametrize(("round_trip", "expected"), [(0.02, (0.08, 1.4, 4)), (0.4, (0.5, 3, 4))])
def test_timeout_grace_and_slowdown_are_capped(round_trip, expected):
    monitor = monitor_with(round_trip)
    assert (monitor.timeout(0), monitor.grace(0), monitor.slowdown(0)) == pytest.approx(expected, rel=1e-4)


@pytest.mark.parametrize(
    ("size", "quiet", "grace"), [(750, True, 0), (751, False, 0), (6250, False, 0), (6251, False, 0.7)]
)
def test_the_load_of_each_half_second_includes_frame_headers(size, quiet, grace):
    monitor = CongestionMonitor(1e6)
    for now in (0.5, 1.0):
        monitor.count(size - OVERHEAD_BYTES)
        assert (monitor.was_quiet(now), monitor.grace(now)) == (quiet, grace)
    assert monitor.was_quiet(5.0) == quiet
    assert monitor.was_quiet(5.01)


def test_the_window_stays_between_1800_bytes_and_64_kib():
    window = CongestionWindow()
    window.on_acknowledged(1800)
    assert window.size == 3600 + 250
    window.on_acknowledged(10**6)
    assert window.size == 65536
    for _ in range(6):
        window.on_congestion(sent_at=1, now=1)
    assert window.size == 1800


def test_pauses_add_up_and_elapse():
    pacer = Pacer(monitor_with(0.4))
    pacer.on_sent(0.01, 1.0)
    pacer.on_sent(0.01, 1.0)
    assert pacer.pause(1.03) == pytest.approx(0.05)


def factor_after(*round_trips, nominal=0.002):
    """Return the factor after so many unicasts with each round trip that the prior has no weight."""
    monitor = CongestionMonitor(1e6)
    for round_trip in round_trips:
        for _ in range(1000):
            monitor.sample_unicast(nominal, round_trip, 0.0)
    return pytest.approx(monitor.unicast_factor(0.0), rel=0.01)


@pytest.mark.parametrize(("round_trip", "factor"), [(0.001, 1), (0.003, 1), (0.011, 3), (0.5, 24), (math.inf, 8)])
def test_half_of_a_delay_beyond_a_millisecond_counts_as_airtime_up_to_a_limit(round_trip, factor):
    assert factor_after(0.002, round_trip) == (1 + factor) / 2


def test_the_unicast_factor_starts_at_one_gives_a_single_timeout_little_weight_and_decays():
    monitor = CongestionMonitor(1e6)
    assert monitor.unicast_factor(0.0) == 1
    monitor.sample_unicast(0.0005, math.inf, 0.0)
    assert monitor.unicast_factor(0.0) == pytest.approx(9 / 5.5)
    assert monitor.unicast_factor(30.0) == pytest.approx(1, abs=0.001)


@pytest.mark.parametrize(("round_trip", "factor"), [(0.009, 1), (0.013, 1), (0.021, 3)])
def test_a_constant_delay_of_up_to_ten_milliseconds_is_the_hosts_and_no_airtime(round_trip, factor):
    assert factor_after(round_trip) == factor


@pytest.mark.parametrize(("later", "factor"), [(59.0, 2.5), (61.0, 1)])
def test_the_shortest_round_trip_is_forgotten_after_a_minute(later, factor):
    monitor = CongestionMonitor(1e6)
    monitor.sample_unicast(0.002, 0.002, 0.0)
    for _ in range(1000):
        monitor.sample_unicast(0.002, 0.009, later)
    assert monitor.unicast_factor(later) == pytest.approx(factor, rel=0.01)


def test_a_shorter_round_trip_lowers_the_hosts_delay_at_once_and_a_longer_one_does_not_raise_it():
    monitor = CongestionMonitor(1e6)
    for round_trip in (0.009, 0.006, *[0.009] * 1000):
        monitor.sample_unicast(0.002, round_trip, 1000.0)
    assert monitor.unicast_factor(1000.0) == pytest.approx(1.5, rel=0.01)


def test_the_unicasts_of_four_seconds_ago_weigh_less_by_a_factor_of_e():
    monitor = CongestionMonitor(1e6)
    monitor.sample_unicast(10.0, math.inf, 1000.0)
    monitor.sample_unicast(10.0, 10.0, 1004.0)
    assert monitor.unicast_factor(1004.0) == pytest.approx((8 / math.e + 1) / (1 / math.e + 1), rel=0.001)


@pytest.mark.parametrize(("reported", "share"), [(0.0, 0), (0.2, 0), (0.3, 0.5), (0.4, 1), (2.0, 1)])
def test_long_round_trips_excuse_silence_only_as_far_as_the_neighborhood_reports_a_load(reported, share):
    monitor = CongestionMonitor(1e6)
    monitor.count(5000)  # neither quiet nor busy
    monitor.sample(0.16, 1.0)
    monitor.reported_load = reported
    assert (monitor.grace(1.0), monitor.silence_grace(1.0)) == pytest.approx((1.4, 1.4 * share))


def test_silence_is_excused_for_four_seconds_after_the_node_itself_was_busy():
    monitor = CongestionMonitor(1e6)
    excused = []
    for second, size in enumerate([25_000] + [5000] * 5, 1):
        monitor.count(size)
        monitor.sample(0.1, second)
        assert monitor.grace(second) > 0.5
        excused.append(monitor.silence_grace(second) / monitor.grace(second))
    assert excused == [1, 1, 1, 1, 1, 0]


def test_long_round_trips_excuse_silence_on_a_routed_network():
    assert monitor_with(0.02).silence_grace(0.0) == pytest.approx(1.4, rel=0.01)


def test_a_link_is_weak_above_three_transmissions_but_never_on_a_routed_network():
    assert [CongestionMonitor(1e6).is_weak(etx, 1.0) for etx in (3.0, 3.01)] == [False, True]
    assert not CongestionMonitor(1e6, routed=True).is_weak(16.0, 1.0)
