"""The tail of a trace that does not say when it ends.

A generator such as ns-2's `setdest -t 200` begins no leg after 200 s, but writes the last ones in full. The slowest of
them can take ten times as long, and meanwhile the other hosts stop for good.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np

from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

_GENERATED = 20  # legs; a script with fewer may be meant to end in rest
_OVERDUE = 0.1  # share of the hosts that have stood for longer than any pause when the tail begins
_WITNESSES, _LONGER = 4, 2.0  # hosts whose rests show what is usual; times as long that a rest is not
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


def cut_off(names: Sequence[str], ways: Sequence[Trajectory], duration: float) -> Iterator[str]:
    """For a file that lists one host after another: a note if the last one that moves stops far too early."""
    moves = [np.flatnonzero((way.points[1:] != way.points[:-1]).any(axis=1)) for way in ways]
    moving = [host for host, own in enumerate(moves) if len(own)]
    if len(moving) <= _WITNESSES or sum(map(len, moves)) < _GENERATED or not ways[last := moving[-1]].always_present:
        return
    if any(way.times[-1] >= duration - _ROUNDING for way in ways[last:]):
        return
    rests = [  # before each move, and after the last
        np.append(way.times[own], duration) - np.append(way.times[0], way.times[own + 1])
        for way, own in zip(ways[: last + 1], moves)
    ]
    *before, rest = np.concatenate(rests).tolist()
    if rest > max(_LONGER * max(before), _MATTERS * duration):
        behind = f", and the hosts after it ({len(ways) - 1 - last}) never move" * (last + 1 < len(ways))
        yield (
            f"host {names[last]} stops for good at {duration - rest:.0f} s of {duration:.0f} s, although no other rest "
            f"takes over {max(before):.0f} s{behind}; the file may be truncated"
        )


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
