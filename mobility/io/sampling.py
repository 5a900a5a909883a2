"""A movement in the shapes that writers need: positions at a fixed step, or the waypoints of each life."""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np

from roamcast.mobility.io.base import Target
from roamcast.mobility.io.samples import MOST_SAMPLES
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory


def extent(movement: Movement) -> tuple[float, float]:
    """The first and last time to write (s): from the first waypoint to the end of the movement."""
    first = min(float(way.times[0]) for way in movement.trajectories)
    return first, max(first, movement.duration)


def outset(movement: Movement) -> float:
    """0, or the time (s) of an earlier waypoint, arrival or departure."""
    times = np.concatenate([(way.times[0], *way.lives.ravel()) for way in movement.trajectories])
    return min(0.0, float(times[np.isfinite(times)].min()))


def instants(movement: Movement, target: Target) -> np.ndarray:
    """(k,) in s: every step of the `extent`. `movement.positions` gives the samples. Raises TraceError for too many."""
    first, last = extent(movement)
    count = int((last - first) / target.step + 1e-9) + 1
    if count * len(movement) > MOST_SAMPLES:
        found = f"a step of {target.step:g} s gives more than {MOST_SAMPLES} positions"
        raise TraceError(target.path, None, f"{found}; use a longer step")
    return np.asarray(first + np.round(np.arange(count) * target.step, 9))


def points_at(way: Trajectory, times: np.ndarray) -> np.ndarray:
    """(k, d) in m: `way.held` for k times at once."""
    return np.column_stack([np.interp(times, way.times, axis) for axis in way.points.T])


def present_at(way: Trajectory, times: np.ndarray) -> np.ndarray:
    """(k,) of bool: `way.present` for k times at once."""
    return np.asarray(np.searchsorted(way.lives.ravel(), times, side="right") % 2 == 1)


def segments(way: Trajectory, first: float, last: float) -> Iterator[tuple[np.ndarray, np.ndarray]]:
    """Times (k,) and points (k, d) of each life between `first` and `last`, with waypoints at both its ends."""
    for since, until in way.lives.tolist():
        begin, end = max(since, first), min(until, last)
        if begin < end:
            inside = slice(np.searchsorted(way.times, begin, side="right"), np.searchsorted(way.times, end))
            points = np.vstack((way.held(begin), way.points[inside], way.held(end, side="left")))
            yield np.concatenate(([begin], way.times[inside], [end])), points
        elif begin == end < until:
            yield np.array([begin]), way.held(begin)[None]
