"""The path of one host: waypoints joined by straight lines.

Positions are exact at any time; nothing is sampled. A host stays at its first waypoint until that time and
at its last one afterwards, as in BonnMotion and ns-2. `presence` has the spans in which the host exists.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Literal

import numpy as np

ALWAYS = ((-np.inf, np.inf),)
_ALWAYS = np.array(ALWAYS)
_ALWAYS.flags.writeable = False


def shifted(times: np.ndarray, zero: float) -> np.ndarray:
    """Return `times - zero` (s), exact for whole microseconds and the next floats, at which presence ends.

    In floating point 64.1 - 0.1 is not 64, so a host would leave before an event at that time instead of after it.
    """
    if not zero or round(zero, 6) != zero:
        return np.asarray(times - zero)
    rounded = times.round(6)
    exact = (rounded - zero).round(6)
    return np.select(
        (times == rounded, times == np.nextafter(rounded, np.inf)), (exact, np.nextafter(exact, np.inf)), times - zero
    )


def _monotonic(times: np.ndarray) -> np.ndarray:
    """Restore the order of times, which rounding in `shifted` can break."""
    return np.maximum.accumulate(times.ravel()).reshape(times.shape)


@dataclass(frozen=True, eq=False)
class Trajectory:
    """A piecewise linear path.

    times (k,) in s, never decreasing; points (k, d) in m, d = 2 or 3; both float64, k >= 1.

    Two waypoints at one instant are a jump: the later one applies from then on.
    presence (m, 2): the spans [from, until) in which the host exists, sorted and disjoint.
    Raises ValueError when the arrays do not fit together.
    """

    times: np.ndarray
    points: np.ndarray
    presence: np.ndarray = field(default=None)  # made an array below

    def __post_init__(self) -> None:
        times = np.ascontiguousarray(self.times, dtype=np.float64)
        points = np.ascontiguousarray(self.points, dtype=np.float64)
        presence = _ALWAYS if self.presence is None else np.asarray(self.presence, dtype=np.float64).reshape(-1, 2)
        if times.ndim != 1 or not len(times):
            raise ValueError("a trajectory needs at least one waypoint")
        if points.ndim != 2 or len(points) != len(times) or points.shape[1] not in (2, 3):
            raise ValueError(f"found {len(times)} times; expected as many points, each with 2 or 3 coordinates")
        if not (np.isfinite(times).all() and np.isfinite(points).all()):
            raise ValueError("times and points must be finite numbers")
        if (times[1:] < times[:-1]).any():  # np.diff takes three times as long on short arrays
            raise ValueError("times must not decrease")
        if presence is not _ALWAYS and (presence.ravel()[1:] < presence.ravel()[:-1]).any():
            raise ValueError("presence must be sorted and must not overlap")
        for name, value in (("times", times), ("points", points), ("presence", presence)):
            value.flags.writeable = False
            object.__setattr__(self, name, value)

    @classmethod
    def fixed(cls, position: Sequence[float]) -> Trajectory:
        """Return the trajectory of a host that stays at (x, y) or (x, y, z), in m."""
        return cls(np.zeros(1), np.array([position]))

    def padded(self, dimensions: int) -> Trajectory:
        """Return the trajectory with z = 0 added if it has fewer than `dimensions` coordinates."""
        missing = dimensions - self.points.shape[1]
        return replace(self, points=np.pad(self.points, ((0, 0), (0, missing)))) if missing else self

    @property
    def always_present(self) -> bool:
        return self.presence is _ALWAYS or (len(self.presence) == 1 and tuple(self.presence[0]) == ALWAYS[0])

    @cached_property
    def only_jumps(self) -> bool:
        """Whether the host moves, but only by jumps, as where each position of a trace holds until the next."""
        moves = (self.points[1:] != self.points[:-1]).any(axis=1)
        return bool(moves.any() and not np.diff(self.times)[moves].any())

    def present(self, t: float) -> bool:
        return bool(((self.presence[:, 0] <= t) & (t < self.presence[:, 1])).any())

    def position(self, t: float) -> np.ndarray:
        """Return the position at `t`: (d,) in m, NaN where it is absent."""
        if not self.present(t):
            return np.full(self.points.shape[1], np.nan)
        return self.held(t)

    def velocity(self, t: float) -> np.ndarray:
        """Return the velocity (d,) in m/s, at a waypoint that of the next leg; NaN where absent."""
        d = self.points.shape[1]
        if not self.present(t):
            return np.full(d, np.nan)
        leg = int(np.searchsorted(self.times, t, side="right")) - 1
        if leg < 0 or leg + 1 >= len(self.times):
            return np.zeros(d)
        return np.asarray((self.points[leg + 1] - self.points[leg]) / (self.times[leg + 1] - self.times[leg]))

    def speed(self, t: float) -> float:
        """Return the speed in m/s; NaN where absent, and for a host that moves only by jumps.

        The value is rounded to 6 decimals, so that a constant speed is the same on every leg."""
        return np.nan if self.only_jumps else round(float(np.linalg.norm(self.velocity(t))), 6)

    def counted_from(self, zero: float) -> Trajectory:
        """Return a copy with times relative to `zero` (s)."""
        return Trajectory(_monotonic(shifted(self.times, zero)), self.points, _monotonic(shifted(self.presence, zero)))

    def window(self, start: float, duration: float) -> Trajectory:
        """Return `duration` seconds from `start`, with times relative to `start`."""
        end = start + duration
        inside = (self.times > start) & (self.times < end)
        times = np.concatenate(
            ([0.0], np.minimum(_monotonic(shifted(self.times[inside], start)), duration), [duration])
        )
        points = np.vstack((self.held(start), self.points[inside], self.held(end, side="left")))
        same = (points[1:] == points[:-1]).all(axis=1)
        # A pause needs only its first and last waypoint, and a final pause only its first.
        keep = np.ones(len(times), dtype=bool)
        keep[1:] = ~same | np.append(~same[1:], False)
        if self.presence is _ALWAYS:
            return Trajectory(times[keep], points[keep])
        presence = self.presence[(self.presence[:, 1] > start) & (self.presence[:, 0] < end)]
        presence = np.where(
            presence <= start, -np.inf, np.where(presence >= end, np.inf, _monotonic(shifted(presence, start)))
        )
        return Trajectory(times[keep], points[keep], presence)

    def held(self, t: float, side: Literal["left", "right"] = "right") -> np.ndarray:
        """Return the position at `t`, even while the host is absent; `side` chooses at a jump."""
        leg = int(np.searchsorted(self.times, t, side=side)) - 1
        if leg < 0:
            return np.array(self.points[0])
        if leg + 1 >= len(self.times):
            return np.array(self.points[-1])
        if t == self.times[leg + 1]:  # exactly, so that a window of a window is the same window
            return np.array(self.points[leg + 1])
        share = (t - self.times[leg]) / (self.times[leg + 1] - self.times[leg])
        return np.asarray(self.points[leg] + share * (self.points[leg + 1] - self.points[leg]))


def present_at(trajectory: Trajectory, times: np.ndarray) -> np.ndarray:
    """Return a (k,) mask of the times at which the host exists."""
    return np.asarray(np.searchsorted(trajectory.presence.ravel(), times, side="right") % 2 == 1)
