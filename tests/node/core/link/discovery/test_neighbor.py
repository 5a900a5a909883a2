"""One entry of the neighbor table: the replay window, beacon numbers, loss and timeouts."""

import pytest

from roamcast.node import wire
from roamcast.node.core.link.discovery.neighbor import Neighbor, beacons_until_timeout, clamp_interval, probe_schedule
from roamcast.node.types import Peer


def after_beacons(*sequences):
    entry = Neighbor(Peer(2, 1), 100, 10.0, 0.5)
    for sequence in sequences:
        entry.align_sequence(sequence)
        entry.count_beacon(sequence, 0.5, 3)
    return entry


@pytest.mark.parametrize(
    ("loss", "schedule", "timeout"),
    [(0, (1, 2), 3), (0.03, (1, 3), 4), (0.1, (2, 4), 5), (0.3, (7, 4), 9), (0.9, (10, 5), 10), (1, (10, 5), 10)],
)
def test_a_lossier_link_gets_more_beacons_and_probes(loss, schedule, timeout):
    assert probe_schedule(loss) == schedule
    assert beacons_until_timeout(loss, 3) == timeout


@pytest.mark.parametrize(
    ("announced", "own", "interval"), [(0, 2, 0.5), (700, 2, 0.7), (17000, 2, 16), (65535, 100, 100)]
)
def test_an_announced_interval_stays_between_a_quarter_and_eight_times_our_own(announced, own, interval):
    assert clamp_interval(announced, own) == interval


def test_the_backfill_window_spans_64_counters():
    entry = after_beacons()
    assert not entry.accept_counter(100)
    assert not entry.in_order
    assert [n for n in (101, 101, 100, 99, 38, 38, 37, 500, 499) if entry.accept_counter(n)] == [101, 99, 38, 500, 499]
    assert entry.outdated == 1


def test_the_loss_starts_from_two_samples_of_30_percent():
    entry = after_beacons(1, 2, 5)
    assert (entry.beacons, entry.loss) == (0b11001, pytest.approx((0.6 + 2) / 7))


def test_a_long_gap_counts_as_at_most_sixteen_beacons():
    entry = after_beacons(1, 100)
    assert (entry.beacons, entry.loss) == (1, pytest.approx((0.6 + 15) / 19))


def test_the_loss_averages_over_64_beacons():
    assert after_beacons(*range(70)).loss == pytest.approx(0.6 / 64 * (63 / 64) ** 8)


def test_the_timeouts_follow_every_change_of_loss_and_interval():
    entry = after_beacons()
    for sequence in (*range(12), *range(13, 60)):
        interval = 0.5 if sequence < 59 else 1.0
        entry.count_beacon(sequence, interval, 3)
        assert (entry.probe_after / interval - 0.25, entry.probes) == probe_schedule(entry.loss)
        assert entry.timeout / interval - 0.25 == beacons_until_timeout(entry.loss, 3)


@pytest.mark.parametrize(
    ("truncated", "in_order", "silence", "full"),
    [
        (1, True, 6, 33),
        (1, True, 6.1, 49),
        (0, True, 0, 48),
        (9, True, 0, 41),
        (0, False, 0, None),
        (1, False, 0, 33),
        (8, False, 0, 40),
        (9, False, 0, None),
    ],
)
def test_a_truncated_number_after_beacon_32_is_expanded(truncated, in_order, silence, full):
    entry = after_beacons(32)
    entry.accept_counter(101 if in_order else 99)
    assert entry.expand_sequence(truncated, 10 + silence) == full


@pytest.mark.parametrize(
    ("earlier", "hello", "corrected"), [((), 35, 33), ((), 33, 17), ((32,), 34, 33), ((32,), 49, 33), ((32,), 90, 49)]
)
def test_a_hello_corrects_a_guessed_beacon_number(earlier, hello, corrected):
    entry = after_beacons(*earlier)
    entry.count_beacon(entry.expand_sequence(1, 20), 0.5, 3)
    entry.align_sequence(hello)
    assert entry.sequence == corrected


@pytest.mark.parametrize(
    ("truncated", "checksum", "silence", "counted"),
    [(1, 7, 6, True), (2, 7, 6, False), (1, 8, 6, False), (1, 7, 6.1, False)],
)
def test_only_the_next_beat_with_the_same_checksum_is_a_repeat(truncated, checksum, silence, counted):
    entry = after_beacons(32)
    entry.steady_checksum = 7
    entry.heard_at += silence
    assert entry.count_if_repeated(truncated, checksum, 3) == counted
    assert (entry.sequence, entry.beacons) == ((33, 0b11) if counted else (32, 1))


def test_no_announced_interval_keeps_a_silent_neighbor_for_more_than_41_of_our_own():
    entry = after_beacons()
    entry.count_beacon(1, 4.0, 3)
    assert entry.timeout == 41 * 0.5


def test_a_compressed_beacon_changes_the_interval_only_if_it_states_one():
    entry = after_beacons()
    entry.count_beacon(1, 2.0, 3)
    beacons = [wire.News(2, interval, None, None, None, 7) for interval in (1500, 9000, None)]
    assert [entry.interval_after(one) for one in (*beacons, wire.Beat(2, 7))] == [1.5, 4.0, 2.0, 2.0]
