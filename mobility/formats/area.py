"""Whether a trace fits what a parameter file or a header declares: an area from 0 to a side in m, and a top speed."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np

from mobility.trajectory import Trajectory

_ROUNDING = 0.01  # m and m/s
BEYOND = 0.1  # of the side; groups and maps may go a little beyond it


def outside(low: float, high: float, side: float) -> float | None:
    """The coordinate that is outside; None if `low` to `high` fit."""
    if high > side * (1 + BEYOND):
        return high
    return low if low < -side * BEYOND else None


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
