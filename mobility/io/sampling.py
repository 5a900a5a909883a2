"""Samples a movement for the writers: positions at a fixed step, or the waypoints of each presence interval."""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np

from roamcast.mobility.io.base import Target
from roamcast.mobility.io.samples import MOST_SAMPLES
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory


def extent(movement: Movement) -> tuple[float, float]:
    """Return the first and last time to write (s): from the first waypoint to the end of the movement."""
    first = min(float(way.times[0]) for way in movement.trajectories)
    return first, max(first, movement.duration)


def outset(movement: Movement) -> float:
    """Return 0, or the time (s) of an earlier waypoint, arrival or departure."""
    times = np.concatenate([(way.times[0], *way.lives.ravel()) for way in movement.trajectories])
    return min(0.0, float(times[np.isfinite(times)].min()))


def instants(movement: Movement, target: Target) -> np.ndarray:
    """Return the (k,) sample times in s that cover the `extent`. Raises TraceError for too many."""
    first, last = extent(movement)
    count = int((last - first) / target.step + 1e-9) + 1
    if count * len(movement) > MOST_SAMPLES:
        found = f"a step of {target.step:g} s gives more than {MOST_SAMPLES} positions"
        raise TraceError(target.path, None, f"{found}; use a longer step")
    return np.asarray(first + np.round(np.arange(count) * target.step, 9))


def points_at(way: Trajectory, times: np.ndarray) -> np.ndarray:
    """Return the (k, d) positions in m at k times, even while the host is absent."""
    return np.column_stack([np.interp(times, way.times, axis) for axis in way.points.T])


def present_at(way: Trajectory, times: np.ndarray) -> np.ndarray:
    """Return a (k,) mask of the times at which the host exists."""
    return np.asarray(np.searchsorted(way.lives.ravel(), times, side="right") % 2 == 1)


def segments(way: Trajectory, first: float, last: float) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Yield times (k,) and points (k, d) of each presence interval in [first, last], including both its ends."""
    for since, until in way.lives.tolist():
        begin, end = max(since, first), min(until, last)
        if begin < end:
            inside = slice(np.searchsorted(way.times, begin, side="right"), np.searchsorted(way.times, end))
            points = np.vstack((way.held(begin), way.points[inside], way.held(end, side="left")))
            yield np.concatenate(([begin], way.times[inside], [end])), points
        elif begin == end < until:
            yield np.array([begin]), way.held(begin)[None]
