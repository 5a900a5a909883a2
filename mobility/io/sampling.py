"""Samples a movement for the writers: positions at a fixed step, or the waypoints of each presence interval."""

from collections.abc import Iterator

import numpy as np

from roamcast.mobility.io.base import Target
from roamcast.mobility.io.samples import MAX_SAMPLES
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory


def extent(movement: Movement) -> tuple[float, float]:
    """Return the first and last time to write (s): from the first waypoint to the end of the movement."""
    first = min(float(trajectory.times[0]) for trajectory in movement.trajectories)
    return first, max(first, movement.duration)


def start_time(movement: Movement) -> float:
    """Return 0, or the time (s) of an earlier waypoint, arrival or departure."""
    times = np.concatenate(
        [(trajectory.times[0], *trajectory.presence.ravel()) for trajectory in movement.trajectories]
    )
    return min(0.0, float(times[np.isfinite(times)].min()))


def sample_times(movement: Movement, target: Target) -> np.ndarray:
    """Return the (k,) sample times in s that cover the `extent`. Raises TraceError for too many."""
    first, last = extent(movement)
    count = int((last - first) / target.step + 1e-9) + 1
    if count * len(movement) > MAX_SAMPLES:
        found = f"a step of {target.step:g} s gives more than {MAX_SAMPLES} positions"
        raise TraceError(target.path, None, f"{found}; use a longer step")
    return np.asarray(first + np.round(np.arange(count) * target.step, 9))


def points_at(trajectory: Trajectory, times: np.ndarray) -> np.ndarray:
    """Return the (k, d) positions in m at k times, even while the host is absent."""
    return np.column_stack([np.interp(times, trajectory.times, axis) for axis in trajectory.points.T])


def segments(trajectory: Trajectory, first: float, last: float) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield times (k,) and points (k, d) of each presence interval in [first, last], including both its ends."""
    for since, until in trajectory.presence.tolist():
        begin, end = max(since, first), min(until, last)
        if begin < end:
            inside = slice(
                np.searchsorted(trajectory.times, begin, side="right"), np.searchsorted(trajectory.times, end)
            )
            points = np.vstack((trajectory.held(begin), trajectory.points[inside], trajectory.held(end, side="left")))
            yield np.concatenate(([begin], trajectory.times[inside], [end])), points
        elif begin == end < until:
            yield np.array([begin]), trajectory.held(begin)[None]
