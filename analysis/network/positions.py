"""The table `positions`: where each host was, from the run's movement or else from the nodes' own records."""

import math
from collections.abc import Sequence

import numpy as np
import pandas as pd

from roamcast.mobility import Trajectory
from roamcast.mobility.trajectory import present_at

# The table has about this many rows at most, so that a long run of many hosts keeps a small warehouse.
MAX_ROWS = 1_000_000
_COLUMNS = ["node", "t", "x", "y", "z", "speed"]


def sample_positions(trajectories: Sequence[Trajectory], end: float) -> pd.DataFrame:
    """Return `node`, `t` (s), `x`, `y`, `z` (m) and `speed` (m/s) of the present hosts, from 0 to `end` (s).

    The step is one second, or as many whole seconds as MAX_ROWS requires. There must be a trajectory.
    """
    step = max(1, math.ceil(len(trajectories) * end / MAX_ROWS))
    all_times = np.arange(0, math.floor(end) + 1, step, dtype=float)
    parts = []
    for host, trajectory in enumerate(trajectories):
        times = all_times[present_at(trajectory, all_times)]
        rows = np.full((len(times), len(_COLUMNS)), np.nan)
        rows[:, 0] = host
        rows[:, 1] = times
        first = _COLUMNS.index("x")
        rows[:, first : first + trajectory.points.shape[1]] = points(trajectory, times)
        rows[:, -1] = speeds(trajectory, times)
        parts.append(rows)
    return pd.DataFrame(np.concatenate(parts), columns=_COLUMNS).astype({"node": "int64"})


def recorded_positions(records: pd.DataFrame) -> pd.DataFrame:
    """Return the columns of `sample_positions` for those `position` records that have coordinates."""
    return records.dropna(subset=["x", "y"]).sort_values(["node", "t"]).reindex(columns=_COLUMNS)


def points(trajectory: Trajectory, times: np.ndarray) -> np.ndarray:
    """Return the coordinates (m) at each of the n times (s), with the shape (n, 2) or (n, 3). NaN while absent."""
    coordinates = np.column_stack([np.interp(times, trajectory.times, axis) for axis in trajectory.points.T])
    coordinates[~present_at(trajectory, times)] = np.nan
    return coordinates


def speeds(trajectory: Trajectory, times: np.ndarray) -> np.ndarray:
    """Return `Trajectory.speed` (m/s) at each of the times (s). Both shapes are (n,)."""
    if trajectory.only_jumps:
        return np.full(len(times), np.nan)
    legs = trajectory.times.searchsorted(times, "right") - 1
    is_moving = (legs >= 0) & (legs < len(trajectory.times) - 1)
    legs = legs[is_moving]
    distances = np.linalg.norm(trajectory.points[legs + 1] - trajectory.points[legs], axis=1)
    values = np.zeros(len(times))
    values[is_moving] = distances / (trajectory.times[legs + 1] - trajectory.times[legs])
    return np.where(present_at(trajectory, times), values.round(6), np.nan)
