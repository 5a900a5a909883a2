"""Whether a trace fits what a parameter file or a header declares: an area and a top speed."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np

from roamcast.mobility.trajectory import Trajectory

_ROUNDING = 0.01  # m and m/s
BEYOND = 0.1  # of the side; groups and maps may go a little beyond it


def outside(ways: Sequence[Trajectory], axis: int, end: float, says: str, start: float = 0.0) -> Iterator[str]:
    """A note if hosts go far beyond `start` to `end` (m) on an axis that they have. says: what declares it."""
    if axis < ways[0].points.shape[1]:
        values, spare = np.concatenate([way.points[:, axis] for way in ways]), BEYOND * (end - start)
        if (high := values.max() > end + spare) or values.min() < start - spare:
            yield f"hosts reach {'xyz'[axis]} = {values.max() if high else values.min():.15g} m, but {says}"


def too_fast(ways: Sequence[Trajectory], most: float | None, where: str) -> Iterator[str]:
    """A note on the first host with a leg that is faster than `most` (m/s), which `where` declares. Jumps are none."""
    if not most:
        return
    for way in ways:
        took, length = np.diff(way.times), np.linalg.norm(np.diff(way.points, axis=0), axis=1)
        if len(fast := np.flatnonzero((took > 0) & (length > _ROUNDING + took * (1 + BEYOND) * (most + _ROUNDING)))):
            yield (
                f"a host moves at {length[fast[0]] / took[fast[0]]:.3g} m/s from {way.times[fast[0]]:.15g} s on, but "
                f"{where} says at most {most:g}; check that the trace is undamaged, and that both are from one run"
            )
            return
