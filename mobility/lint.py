"""Warnings about a movement that do not depend on the format of its trace."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np

from roamcast.diagnostics import Diagnostic
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

_MIN_GENERATED_LEGS = 20  # a shorter script may be meant to end at rest
_STOPPED_SHARE = 0.1  # of the hosts, at the start of the tail
_MAX_TAIL_SHARE = 0.05  # of the time in use
_MIN_POSITIONS = 10  # needed to call another position far away


def tail_length(trajectories: Sequence[Trajectory], duration: float) -> float:
    """Return the time (s) at the end of a trace in which no leg begins and hosts rest longer than in any pause.

    A generator such as ns-2's `setdest -t 200` begins no leg after 200 s, but writes the last legs in full. The
    slowest can take ten times as long, while the other hosts have stopped for good.
    """
    begins = list[np.ndarray]()
    arrivals = list[float]()
    pause = 0.0
    for trajectory in trajectories:
        moves = np.flatnonzero((trajectory.points[1:] != trajectory.points[:-1]).any(axis=1))
        if len(moves):
            begins.append(trajectory.times[moves])
            arrivals.append(float(trajectory.times[moves[-1] + 1]))
            pause = max(
                pause, float((begins[-1] - np.append(trajectory.times[0], trajectory.times[moves[:-1] + 1])).max())
            )
    if sum(map(len, begins)) < _MIN_GENERATED_LEGS:
        return 0.0
    last = max(float(times[-1]) for times in begins)
    return max(0.0, duration - max(last, float(np.quantile(arrivals, _STOPPED_SHARE)) + pause))


def usable_end(movement: Movement, start: float, end: float) -> float:
    """Return the start of the tail (s) if the tail covers over 5 % of [start, end], and otherwise `end`."""
    begin = movement.duration - movement.tail
    return begin if movement.tail and end - begin > _MAX_TAIL_SHARE * (end - start) else end


def check_tail(movement: Movement, key: str, start: float, end: float) -> Iterator[Diagnostic]:
    """Warn if [start, end] (s) reaches far into the tail."""
    if (begin := usable_end(movement, start, end)) != end:
        message = f"no leg begins after {begin:.0f} s, and hosts stop one by one until {movement.duration:.0f} s"
        yield Diagnostic("trace-tail", key, message, "use only the time for which the trace was generated")


def check_overlap(movement: Movement, key: str) -> Iterator[Diagnostic]:
    """Warn if there are several hosts, but never two at a time."""
    spans = np.concatenate([trajectory.presence for trajectory in movement.trajectories])
    spans = spans[spans[:, 0].argsort()]
    if len(movement) > 1 and (spans[1:, 0] >= spans[:-1, 1]).all():
        message = f"no two of the {len(movement)} hosts are recorded at the same time, so they never meet"
        hint = "check the dates and time zones; in a folder, all tracks of a file are one host"
        yield Diagnostic("disjoint-hosts", key, message, hint)


def check_placeholders(movement: Movement, key: str) -> Iterator[Diagnostic]:
    """Warn if hosts repeatedly move to a point that is farther from all others than those are from each other."""
    paths = [trajectory.points[:, :2] for trajectory in movement.trajectories]
    x, y = np.concatenate([path[1:][(path[1:] != path[:-1]).any(axis=1)] for path in paths]).T
    if len(x) <= _MIN_POSITIONS:
        return
    for extreme in (x.argmin(), x.argmax(), y.argmin(), y.argmax()):
        others = (x != x[extreme]) | (y != y[extreme])
        visits = len(x) - others.sum()
        if visits < 2 or others.sum() < _MIN_POSITIONS:
            continue
        distance = np.hypot(x[others] - x[extreme], y[others] - y[extreme]).min()
        if distance > np.hypot(np.ptp(x[others]), np.ptp(y[others])):
            message = f"hosts move to {x[extreme]:g}, {y[extreme]:g} {visits} times, far from all other positions"
            yield Diagnostic("placeholder-position", key, message, "remove these records if they mean 'no position'")
            return
