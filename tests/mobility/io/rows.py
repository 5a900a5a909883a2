"""A movement as plain rows, for comparing whole paths."""

import numpy as np

from roamcast.mobility import Movement


def rows_by_host(movement: Movement) -> dict[str, list[list[float]]]:
    """Return the waypoints (t, x, y) or (t, x, y, z) by host name."""
    paths = zip(movement.names, movement.trajectories)
    return {name: np.column_stack((path.times, path.points)).tolist() for name, path in paths}
