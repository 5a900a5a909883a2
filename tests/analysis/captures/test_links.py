"""Counting missed beacons from sequence numbers that wrap."""

import json

import pyarrow as pa
import pytest

from roamcast.analysis.captures.links import MAX_SILENCE, _receptions, beacon_gaps


def beacon(number: int, *, full=False, **overrides) -> dict:
    """Return a row for the beacon of second `number`, in a datagram with the same counter."""
    fields = {"sequence": number, "interval": 1000} if full else {"sequence": number % 16}
    row = {"receiver": "a", "heard": True, "epoch": 1, "counter": number, "time": number * 10**9}
    row["beacon_type"] = "HELLO" if full else "BEAT"
    return row | {"beacon": json.dumps(fields)} | overrides


def gaps(rows: list[dict]) -> tuple[int, int, int]:
    [row] = beacon_gaps(pa.Table.from_pylist(rows)).to_pylist()
    return row["beacons"], row["beacons_missed"], row["ambiguous_gaps"]


@pytest.mark.parametrize(("seconds", "missed", "sent"), [(3, 3, 3), (16, 16, 16), (64, 64, 200), (3600, 0, 5)])
def test_a_long_gap_is_measured_by_time_and_bounded_by_the_counter(seconds, missed, sent):
    after = [beacon(k + missed, counter=k + sent, time=(k + seconds) * 10**9) for k in range(10, 20)]
    assert gaps([*map(beacon, range(10)), *after]) == (20, missed, 0)


CASES = {
    "full numbers": ([beacon(k, full=True) for k in (1, 65, 129)], 126),
    "stated interval": ([beacon(1, full=True), *map(beacon, (20, 45, 63))], 59),
    "numbers outrank times": ([beacon(1, full=True), beacon(2), beacon(3, full=True, counter=200, time=90 * 10**9)], 0),
    "short after full": ([beacon(1000, full=True), beacon(1002), beacon(1005, full=True)], 3),
    "one unambiguous gap": ([beacon(k) for k in (1, 3, 40, 90, 130)], 125),
    "busy sender": ([beacon(k, counter=40 * k) for k in (1, 2, 3, 40, 90, 130)], 124),
    "restart": ([beacon(7), beacon(1, epoch=2)], 0),
}


@pytest.mark.parametrize("case", CASES)
def test_missed_beacons(case):
    rows, missed = CASES[case]
    assert gaps(rows) == (len(rows), missed, 0)


def test_a_news_with_an_interval_is_not_taken_for_a_hello():
    news = beacon(18, beacon_type="NEWS", beacon=json.dumps({"sequence": 2, "interval": 1000}), counter=180)
    assert gaps([beacon(17, full=True, counter=170), news, beacon(19, full=True, counter=220)]) == (3, 0, 0)


def test_the_senders_own_capture_gives_the_exact_count_whatever_the_interval():
    own = [beacon(k, receiver="7", heard=False, epoch=epoch) for epoch in (1, 2) for k in range(1, 41) if k != 9]
    received = [beacon(k, epoch=epoch, time=k * 10**8) for epoch in (1, 2) for k in (1, 40)]
    assert gaps([*own, *received]) == (4, 2 * 37, 0)  # the ninth never left the sender


def test_a_gap_that_outlasts_the_senders_own_capture_is_estimated():
    own = [beacon(k, receiver="7", heard=False) for k in range(1, 6)]
    assert gaps([*own, beacon(1, full=True), beacon(3), beacon(30)]) == (3, 27, 0)


def test_gaps_without_a_known_interval_are_ambiguous():
    assert gaps([beacon(k) for k in (1, 20, 45)]) == (3, 10, 2)


def test_copies_count_once():
    assert gaps([beacon(1), beacon(1), beacon(2)]) == (2, 0, 0)


def test_a_links_signals_are_summarized_by_levels_that_occurred():
    rows = [beacon(k, promiscuous=False, signal=-k) for k in range(40, 90)]
    [link] = _receptions(pa.Table.from_pylist(rows)).to_pylist()
    assert [link[f"signal_{name}"] for name in ("min", "weak", "median", "max")] == [-89, -87, -65, -40]


def test_the_largest_steps_of_a_captures_clock_are_kept_in_both_directions():
    rows = [beacon(k, full=True, time=t * 10**9) for k, t in enumerate((100, 101, 98, 99, 92, 142, 172), 1)]
    [link] = beacon_gaps(pa.Table.from_pylist(rows)).to_pylist()
    assert (link["step_back"], link["step_ahead"], link["beacons_missed"]) == (7, 50, 0)


def test_only_a_long_silence_divides_the_time_in_which_a_sender_is_heard():
    silence = round(MAX_SILENCE * 1e9)
    times = [3 * silence, 0, silence - 1, 3 * silence + 5]
    rows = [beacon(1, promiscuous=False, signal=-60, time=time) for time in times]
    [link] = _receptions(pa.Table.from_pylist(rows)).to_pylist()
    assert link["periods"] == [[0, silence - 1], [3 * silence, 3 * silence + 5]]
    assert (link["first"], link["last"]) == (0, 3 * silence + 5)
