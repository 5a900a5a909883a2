"""Trajectories and movements: interpolation, time windows and validation."""

import tracemalloc

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from roamcast.mobility import Movement, Trajectory, random_waypoint
from tests.support.examples import examples


def _track(*rows, presence=None) -> Trajectory:
    table = np.array(rows, dtype=float)
    return Trajectory(table[:, 0], table[:, 1:], presence)


def test_positions_are_interpolated_between_waypoints_and_constant_outside():
    track = _track((2, 0, 0), (4, 10, 0), (4, 10, 0), (8, 10, 8))
    assert [track.position(t).tolist() for t in (-5, 2, 3, 4, 6, 8, 99)] == [
        [0, 0],
        [0, 0],
        [5, 0],
        [10, 0],
        [10, 4],
        [10, 8],
        [10, 8],
    ]
    assert [track.velocity(t).tolist() for t in (1, 2, 3.9, 4, 8)] == [[0, 0], [5, 0], [5, 0], [0, 2], [0, 0]]


def test_a_host_is_absent_outside_its_presence_intervals():
    track = _track((0, 0, 0), (10, 10, 0), presence=[(2.0, 4.0), (6.0, np.inf)])
    assert [track.present(t) for t in (1.9, 2, 3.9, 4, 6, 1e9)] == [False, True, True, False, True, True]
    assert np.isnan(track.position(5.0)).all()
    assert np.isnan(track.velocity(5.0)).all()
    movement = Movement(["a"], [track], 10.0)
    assert [bool(movement.present(t)[0]) for t in (1.9, 2, 3.9, 4, 6)] == [False, True, True, False, True]
    assert movement.positions(7.0).tolist() == [[7, 0]]


@st.composite
def tracks(draw):
    steps = draw(st.lists(st.floats(0.01, 20), min_size=0, max_size=8))
    times = np.cumsum([draw(st.floats(-5, 5)), *steps])
    points = draw(
        st.lists(st.tuples(*[st.sampled_from([0.0, 1.0, 3.7, -8.1])] * 2), min_size=len(times), max_size=len(times))
    )
    presence = draw(st.sampled_from([None, None, [(1.5, 12.0)], [(-np.inf, 3.0), (3.5, 30.0)]]))
    return Trajectory(times, np.array(points), presence)


@settings(max_examples=examples(100), deadline=None)
@given(st.lists(tracks(), min_size=1, max_size=4), st.lists(st.floats(-10, 60), min_size=1, max_size=12))
def test_a_movement_agrees_with_its_trajectories(parts, instants):
    """The cached segments must work for times in any order."""
    movement = Movement([str(k) for k in range(len(parts))], parts, 40.0)
    for t in instants:
        each = np.array([part.position(t) for part in parts])
        assert movement.positions(t) == pytest.approx(each, abs=1e-9, nan_ok=True)
        assert movement.present(t).tolist() == [part.present(t) for part in parts]


@settings(max_examples=examples(100), deadline=None)
@given(tracks(), st.floats(0, 20), st.floats(0.5, 30))
def test_a_window_is_the_same_path_shifted_in_time(track, start, length):
    cut = track.window(start, length)
    assert cut.times[0] == 0.0
    assert cut.times[-1] <= length
    for share in (0.0, 0.1, 0.5, 0.77, 0.999):
        t = share * length
        edges = np.abs(track.presence - (start + t))
        if edges.min() > 1e-6:
            assert cut.position(t) == pytest.approx(track.position(start + t), abs=1e-7, nan_ok=True)


@settings(max_examples=examples(100), deadline=None)
@given(tracks(), st.floats(0, 20), st.floats(0.5, 30))
def test_taking_a_window_is_idempotent(track, start, length):
    once = track.window(start, length)
    again = once.window(0.0, length)
    assert (once.times == again.times).all()
    assert (once.points == again.points).all()


def test_a_window_drops_redundant_waypoints():
    stands = _track(*[(t, 3, 3) for t in range(100)])
    assert stands.window(10.0, 40.0).times.tolist() == [0.0]
    comes = _track((0, 0, 0), (10, 10, 0), (20, 10, 0), (30, 10, 0), (40, 0, 0))
    assert comes.window(5.0, 30.0).times.tolist() == [0.0, 5.0, 25.0, 30.0]
    assert comes.window(5.0, 20.0).times.tolist() == [0.0, 5.0]


JUMPS = (0, 0, 0), (10, 10, 0), (10, 50, 0), (20, 50, 30), (20, 90, 90), (30, 90, 0)


def test_at_a_jump_the_later_waypoint_and_the_next_leg_apply():
    track = _track(*JUMPS)
    assert [track.position(t).tolist() for t in (10, 20)] == [[50, 0], [90, 90]]
    assert Movement(["a"], [track], 30.0).positions(20.0).tolist() == [[90, 90]]
    assert [track.velocity(t).tolist() for t in (10, 20)] == [[0, 3], [0, -9]]


@pytest.mark.parametrize(
    ("start", "duration", "waypoints"),
    [
        (5, 5, [[0, 5, 0], [5, 10, 0]]),
        (10, 10, [[0, 50, 0], [10, 50, 30]]),
        (5, 10, [[0, 5, 0], [5, 10, 0], [5, 50, 0], [10, 50, 15]]),
    ],
)
def test_a_window_starts_after_a_jump_and_ends_before_one(start, duration, waypoints):
    cut = _track(*JUMPS).window(start, duration)
    assert np.column_stack((cut.times, cut.points)).tolist() == waypoints


@pytest.mark.parametrize(
    ("start", "duration", "presence"),
    [(10, 10, [[-np.inf, np.inf]]), (0, 10, []), (20, 5, []), (5, 22, [[5, 15], [20, np.inf]])],
)
def test_a_window_has_no_arrival_or_departure_at_its_edges(start, duration, presence):
    cut = _track(*JUMPS, presence=[(10, 20), (25, 40)]).window(start, duration)
    assert cut.presence.tolist() == presence


def test_first_takes_hosts_in_order_and_renames_them():
    movement = random_waypoint(4, (9, 9), (1, 2), (0, 0), 10, seed=1)
    two = movement.first(2, ["a", "b"])
    assert two.names == ["a", "b"]
    assert two.positions(3.0).tolist() == movement.positions(3.0)[:2].tolist()


@pytest.mark.parametrize(
    ("times", "points", "presence", "words"),
    [
        ([], np.empty((0, 2)), None, "at least one waypoint"),
        ([0, 1], [[0, 0]], None, "as many points"),
        ([0], [[0, 0, 0, 0]], None, "2 or 3 coordinates"),
        ([0, float("nan")], [[0, 0]] * 2, None, "finite"),
        ([1, 0], [[0, 0]] * 2, None, "must not decrease"),
        ([0], [[0, 0]], [(5, 3)], "presence must be sorted"),
    ],
)
def test_inconsistent_arrays_are_refused(times, points, presence, words):
    with pytest.raises(ValueError, match=words):
        Trajectory(np.array(times, dtype=float), np.array(points, dtype=float), presence)


def test_invalid_names_are_refused():
    track = _track((0, 0, 0))
    with pytest.raises(ValueError, match="1 names for 2"):
        Movement(["a"], [track, track], 1.0)
    with pytest.raises(ValueError, match="must differ"):
        Movement(["a", "a"], [track, track], 1.0)


def test_arrays_are_read_only():
    with pytest.raises(ValueError, match="read-only"):
        _track((0, 0, 0)).points[0, 0] = 1.0


def test_many_absences_take_little_memory():
    movement = Movement(["a"], [_track((0, 0, 0), (10, 10, 0), presence=np.arange(10_000.0))], 10)
    tracemalloc.start()
    try:
        assert [movement.present(t)[0] for t in (0, 1, 2)] == [True, False, True]
        assert tracemalloc.get_traced_memory()[1] < 10e6
    finally:
        tracemalloc.stop()


def test_a_host_that_only_jumps_has_no_speed():
    assert np.isnan(_track((0, 0, 0), (5, 0, 0), (5, 9, 0)).speed(2))
    assert _track((0, 0, 0), (5, 0, 0)).speed(2) == 0
    assert _track(*JUMPS).speed(12) == 3
