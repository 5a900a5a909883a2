"""Estimate how the offset of two clocks changes, from upper and lower bounds on it.

The steady part of the drift is found first, from all bounds together. This corrects a run of a few seconds too, and
makes the bounds of one minute comparable: at 80 ppm, the offset moves by 4.8 ms in that time. What remains is estimated
for each minute, as the midpoint of the tightest bounds.
"""

from collections.abc import Callable, Sequence
from itertools import combinations
from typing import NamedTuple

import numpy as np

from roamcast.emulation.clocks.bounds import MAX_DRIFT, Bound, OffsetRange, tightest
from roamcast.emulation.clocks.outliers import informative_windows

MINUTE = 60.0  # s covered by one estimate
STRETCHES = 8  # of each side's bounds; the tightest of each shows the steady drift


class Estimate(NamedTuple):
    """A piecewise linear offset: `offsets` at the times `at`. All values are in s."""

    at: tuple[float, ...]
    offsets: tuple[float, ...]
    error: float  # half the widest gap between the bounds of a minute


def estimate(upper: Sequence[Bound], lower: Sequence[Bound]) -> Estimate:
    """Return the offset for the time that the bounds cover. Neither list may be empty."""
    slowest, fastest, is_measured = OffsetRange(upper, lower).rates
    rate = min(max(_median_slope(upper, lower) if is_measured else 0.0, slowest), fastest)
    tops = _by_minute(upper, rate, min)
    floors = _by_minute(lower, rate, max)
    minutes = informative_windows(tops, floors, MINUTE, rate_error=max(fastest - rate, rate - slowest))
    if not minutes:
        return _across_minutes(tops, floors, rate)

    centers = [(minute + 0.5) * MINUTE for minute in minutes]
    midpoints = [(tops[minute] + floors[minute]) / 2 for minute in minutes]
    error = max(abs(tops[minute] - floors[minute]) / 2 for minute in minutes)
    times = [t for t, _ in (*upper, *lower)]
    two_way = tops.keys() & floors.keys()
    knots = [min(two_way) * MINUTE, *centers, (max(two_way) + 1) * MINUTE]
    at = np.unique(np.clip(knots, min(times), max(times)))
    offsets = np.interp(at, centers, midpoints) + rate * at
    return Estimate(tuple(at.tolist()), tuple(offsets.tolist()), error)


def _median_slope(upper: Sequence[Bound], lower: Sequence[Bound]) -> float:
    """Return the median slope between tight bounds of the same side, weighted by the time between them.

    Unlike a line through the very tightest bounds, it does not follow one datagram that was unusually fast.
    """
    above = tightest(np.array(sorted(upper)), STRETCHES)
    below = tightest(np.array(sorted(lower)) * (1, -1), STRETCHES) * (1, -1)
    steps = np.array([later - earlier for side in (above, below) for earlier, later in combinations(side, 2)])
    seconds, changes = steps[steps[:, 0] > 0].T
    slopes = changes / seconds
    order = slopes.argsort()
    weights = seconds[order].cumsum()
    return float(slopes[order][weights.searchsorted(weights[-1] / 2)])


def _across_minutes(tops: dict[int, float], floors: dict[int, float], rate: float) -> Estimate:
    """Use the closest minutes, as none has both bounds, and allow for drift between them."""
    top, floor = min(((top, floor) for top in tops for floor in floors), key=lambda pair: abs(pair[0] - pair[1]))
    drift = MAX_DRIFT * MINUTE * (abs(top - floor) - 1)
    error = (abs(tops[top] - floors[floor]) + drift) / 2
    at = (top + floor + 1) / 2 * MINUTE
    offset = (tops[top] + floors[floor]) / 2 + rate * at
    return Estimate((at,), (offset,), error)


def _by_minute(bounds: Sequence[Bound], rate: float, best: Callable[[float, float], float]) -> dict[int, float]:
    """Return the tightest bound of each minute, less the steady drift."""
    minutes: dict[int, float] = {}
    for t, bound in bounds:
        minute = int(t // MINUTE)
        residual = bound - rate * t
        minutes[minute] = best(minutes.get(minute, residual), residual)
    return minutes
