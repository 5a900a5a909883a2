"""Refuses a movement that only a wrong reading explains: docs/reference/formats/index.md, "Absurd readings"."""

import numpy as np

from roamcast.mobility.io.base import Source
from roamcast.mobility.io.options import SECONDS
from roamcast.mobility.io.tables.times import YEAR_2000
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quote
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory, present_at

_YEAR = 365.25 * SECONDS["d"]
_CRAWL = 0.05  # m/s; a fast car has this speed if its milliseconds count as seconds
_RACE = 100.0  # m/s, which no car or small drone keeps up
_MIN_LEGS = 10  # fewer may be the jumps of a path that was written by hand
_STEADY = 0.25  # correlation of successive legs; that of a resting receiver's errors is negative
# A leap is longer (m) than a receiver's error, faster (m/s) than any runner, and turns harder (m/s²) than any vehicle.
_LEAP_LENGTH, _LEAP_SPEED, _LEAP_ACCELERATION = 30.0, 15.0, 10.0
_MIN_RETURNS = 4
_MAX_OUTLIERS = 0.05  # share of the moves, such as those between two records of almost one time
_MIN_STEP = 0.02  # s between the records of the fastest receivers
_LIKELY_UNITS = {"length_unit": "cm", "time_unit": "min"}
_INSIST = 'insist with teleports = "line"'
_MIN_RETURN_SHARE = 0.3  # of a host's legs; fewer are spikes


class _Legs:
    """The moves and pauses of a host while it is present."""

    def __init__(self, path: Trajectory) -> None:
        seconds = np.diff(path.times)
        is_leg = (seconds > 0) & (path.always_present or present_at(path, path.times[:-1] + seconds / 2))
        self.seconds = seconds[is_leg]
        self.vectors = np.diff(path.points[:, :2], axis=0)[is_leg]
        self.lengths = np.hypot(*self.vectors.T)
        self.speeds = self.lengths / self.seconds

    def count_returns(self) -> int:
        """Return how often a leap is followed by one back."""
        is_leap = (self.lengths > _LEAP_LENGTH) & (self.speeds > _LEAP_SPEED)
        is_leap &= 2 * self.speeds > _LEAP_ACCELERATION * self.seconds
        turns = np.flatnonzero(is_leap[:-1] | is_leap[1:])
        detours = np.hypot(*(self.vectors[turns] + self.vectors[turns + 1]).T)
        return int((detours < np.minimum(self.lengths[turns], self.lengths[turns + 1]) / 2).sum())

    def is_steady(self) -> bool:
        """Return whether the host travels, instead of resting within the errors of its receiver."""
        return bool((self.vectors[:-1] * self.vectors[1:]).sum() > _STEADY * (self.lengths**2).sum())


def check(movement: Movement, source: Source) -> None:
    """Check a cleaned movement. Raises TraceError, which names the likely option and the one that insists."""
    options = source.options
    first = movement.time_offset + min(path.times[0] for path in movement.trajectories)
    last = movement.time_offset + max(path.times[-1] for path in movement.trajectories)
    problem = None
    if unit := source.assumed_units.get("time_unit"):
        problem = _crawl(movement, first, last, unit)
    if not (options.gaps or options.max_gap or options.time_unit):
        problem = problem or _unset_clock(movement, first, last)
    if not (options.max_speed or options.teleports):
        units = source.assumed_units.keys() - ({"time_unit"} if first >= YEAR_2000 else set())
        problem = problem or _leaps(movement) or _race(movement, units)
    if problem:
        raise TraceError(source.path, None, problem)


def _crawl(movement: Movement, first: float, last: float, assumed: str) -> str | None:
    """Object to the `assumed` unit of bare numbers if hosts then creep along for hours, or rest for years."""
    could_be_unix = first >= YEAR_2000
    if last - first <= (_YEAR if could_be_unix else SECONDS["h"]):
        return None
    moves = brisk_moves = 0
    travels = False
    steps, speeds = [], []
    for legs in map(_Legs, movement.trajectories):
        moves += np.count_nonzero(legs.speeds)
        brisk_moves += np.count_nonzero(legs.speeds > _CRAWL)
        travels = travels or legs.is_steady()
        if len(legs.seconds):
            steps.append(np.median(legs.seconds))
            speeds.append(np.median(legs.speeds))
    if not steps or brisk_moves > _MAX_OUTLIERS * moves:
        return None
    step, speed = np.median(steps), max(speeds)
    is_sensor_log = step % SECONDS["min"] == 0 or last - first <= (10 * _YEAR if could_be_unix else _YEAR)
    if is_sensor_log and not travels:
        return None
    factors = {unit: SECONDS[unit] / SECONDS[assumed] for unit in ("ns", "us", "ms")}
    fitting = (unit for unit, factor in factors.items() if step * factor >= _MIN_STEP and speed / factor < _RACE)
    unit = next(fitting, "ms")
    if factors[unit] >= 1:
        return None
    days = (last - first) / SECONDS["d"]
    found = f"found a trace of {days:,.1f} days in which nobody moves at {_CRAWL:g} m/s or more"
    likely = f'use time_unit = "{unit}" if it lasts {(last - first) * factors[unit]:.4g} s'
    return f'{found}; {likely}, or insist with time_unit = "{assumed}"'


def _unset_clock(movement: Movement, first: float, last: float) -> str | None:
    """Object to a leap from the zero of a receiver's clock to the present."""
    if not first < YEAR_2000 <= last:
        return None
    for name, path in zip(movement.names, movement.trajectories):
        is_unset = path.times + movement.time_offset < YEAR_2000
        if is_unset.any() and not is_unset.all() and (years := np.diff(path.times).max() / _YEAR) > 10:
            if np.ptp(path.times[~is_unset]) > 0:  # unlike a last row that says "for ever"
                found = f"found that the times of host {quote(name)} leap by {years:.0f} years"
                return f'{found}; delete its records from before its clock was set, or insist with gaps = "down"'
    return None


def _leaps(movement: Movement) -> str | None:
    """Object to a host that alternates between two tracks."""
    for name, legs in zip(movement.names, map(_Legs, movement.trajectories)):
        if legs.count_returns() >= max(_MIN_RETURNS, _MIN_RETURN_SHARE * len(legs.seconds)):
            found = f"found that host {quote(name)} leaps to and fro at up to {legs.speeds.max():.3g} m/s"
            return f"{found}; its records seem to be of several hosts or days, so part them, or {_INSIST}"
    return None


def _race(movement: Movement, assumed_units: set[str]) -> str | None:
    """Object to assumed units if hosts then race for most of the time in which they move."""
    if not assumed_units:
        return None
    racing = moving = 0.0
    moves = 0
    for legs in map(_Legs, movement.trajectories):
        racing += legs.seconds[legs.speeds > _RACE].sum()
        moving += legs.seconds[legs.speeds > 0].sum()
        moves += np.count_nonzero(legs.speeds)
    if moves < _MIN_LEGS or racing <= moving / 2:
        return None
    keys = " or ".join(f'{option} = "{unit}"' for option, unit in _LIKELY_UNITS.items() if option in assumed_units)
    return f"found that the hosts mostly move at over {_RACE:g} m/s; state the unit, as in {keys}, or {_INSIST}"
