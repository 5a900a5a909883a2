"""All trajectories of a movement, cut into segments of constant velocity, in flat arrays.

The positions of all hosts and the search for contacts both use these arrays.
"""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from roamcast.mobility.trajectory import Trajectory


@dataclass(frozen=True, eq=False)
class Segments:
    """Segment p of a host covers [begin[p], end[p]) and is at origin[p] + velocity[p] * (t - reference[p]).

    The segments of host h are first[h] .. first[h + 1] - 1, in order of time, without gaps from
    -inf to inf; a segment in which the host is absent has a NaN origin.
    """

    first: np.ndarray  # (n + 1,) int
    host: np.ndarray  # (p,) int
    begin: np.ndarray  # (p,) s
    end: np.ndarray  # (p,) s
    reference: np.ndarray  # (p,) s
    origin: np.ndarray  # (p, d) m
    velocity: np.ndarray  # (p, d) m/s


def split_segments(trajectories: Sequence[Trajectory], dimensions: int) -> Segments:
    """Split trajectories into segments of constant velocity; a missing third coordinate is 0."""
    parts = [_split_trajectory(trajectory, dimensions) for trajectory in trajectories]
    counts = np.array([len(part[0]) for part in parts], dtype=np.intp)
    first = np.concatenate(([0], np.cumsum(counts)))
    empty = (np.empty(0),) * 3 + (np.empty((0, dimensions)),) * 2
    begin, end, reference, origin, velocity = (np.concatenate(column) for column in zip(*parts)) if parts else empty
    return Segments(first, np.repeat(np.arange(len(parts)), counts), begin, end, reference, origin, velocity)


def _split_trajectory(trajectory: Trajectory, dimensions: int) -> tuple[np.ndarray, ...]:
    times = trajectory.times
    points = trajectory.points
    if points.shape[1] < dimensions:
        points = np.hstack((points, np.zeros((len(points), dimensions - points.shape[1]))))
    duration = np.diff(times)
    leg = duration > 0  # a jump takes no time and has no segment
    still = np.zeros((1, dimensions))
    velocity = np.diff(points, axis=0)[leg] / duration[leg, None]
    begin = np.concatenate(([-np.inf], times[:-1][leg], times[-1:]))
    end = np.concatenate((begin[1:], [np.inf]))
    reference = np.concatenate((times[:1], times[:-1][leg], times[-1:]))
    origin = np.vstack((points[:1], points[:-1][leg], points[-1:]))
    velocity = np.vstack((still, velocity, still))
    if trajectory.always_present:
        return begin, end, reference, origin, velocity
    return _with_absence(trajectory.presence, begin, reference, origin, velocity)


def _with_absence(
    presence: np.ndarray, begin: np.ndarray, reference: np.ndarray, origin: np.ndarray, velocity: np.ndarray
) -> tuple[np.ndarray, ...]:
    """Cut the segments where the host arrives or leaves, and set the origin to NaN while it is absent."""
    borders = presence[np.isfinite(presence)]
    cuts = np.union1d(begin, borders)
    source = np.searchsorted(begin, cuts, side="right") - 1
    present = np.searchsorted(presence.ravel(), cuts, side="right") % 2 == 1
    end = np.concatenate((cuts[1:], [np.inf]))
    blank = np.where(np.asarray(present)[:, None], origin[source], np.nan)
    return cuts, end, reference[source], blank, velocity[source]
