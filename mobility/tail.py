"""The tail of a trace that does not say when it ends.

A generator such as ns-2's `setdest -t 200` begins no leg after 200 s, but writes the last ones in full. The slowest of
them can take ten times as long, and meanwhile the other hosts stop for good.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from mobility.movement import Movement
from mobility.trajectory import Trajectory

_GENERATED = 20  # legs; a script with fewer may be meant to end in rest
_OVERDUE = 0.1  # share of the hosts that have stood for longer than any pause when the tail begins
_ROUNDING = 1e-3  # s
_MATTERS = 0.05  # share of the time in use, from which on the tail is worth a note


def length(ways: Sequence[Trajectory], duration: float) -> float:
    """How long (s) the tail is: no leg begins in it, and hosts stand for longer than they ever paused."""
    begins, arrivals, pause = list[np.ndarray](), list[float](), 0.0
    for way in ways:
        moves = np.flatnonzero((way.points[1:] != way.points[:-1]).any(axis=1))
        if len(moves):
            begins.append(way.times[moves])
            arrivals.append(float(way.times[moves[-1] + 1]))
            pause = max(pause, float((begins[-1] - np.append(way.times[0], way.times[moves[:-1] + 1])).max()))
    if sum(map(len, begins)) < _GENERATED:
        return 0.0
    last = max(float(times[-1]) for times in begins)
    return max(0.0, duration - max(last, float(np.quantile(arrivals, _OVERDUE)) + pause))


def unfilled(ways: Sequence[Trajectory], declared: float | None) -> list[str]:
    """A note if a declared duration (s) has a long tail and no record at its end."""
    if declared is None or any(way.times[-1] >= declared - _ROUNDING for way in ways):
        return []
    if (rest := length(ways, declared)) <= _MATTERS * declared:
        return []
    return [
        f"no leg begins after {declared - rest:.0f} s of its {declared:.15g} s, and all hosts stop for good; "
        "the file may be truncated, or the duration that of another run"
    ]


def sound_end(movement: Movement, start: float, end: float) -> float:
    """Where the tail begins (s), if it takes a share of the time from `start` to `end` that matters; or else `end`."""
    begin = movement.duration - movement.tail
    return begin if movement.tail and end - begin > _MATTERS * (end - start) else end


def notes(movement: Movement, start: float, end: float) -> list[str]:
    """A note if the time from `start` to `end` (s) reaches far into the tail."""
    if (begin := sound_end(movement, start, end)) == end:
        return []
    return [
        f"no leg begins after {begin:.0f} s of it, and hosts stop for good one by one until {movement.duration:.0f} s; "
        "if it was generated for a shorter time, as by `setdest -t`, use only that time"
    ]
