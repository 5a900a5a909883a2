"""Reference point group mobility: hosts stay near their group's reference point, which follows random waypoints.

Hong, Gerla, Pei and Chiang, "A group mobility model for ad hoc wireless networks" (1999), with BonnMotion's changes of
group. Reference points start exactly in the steady state; offsets and membership rely on `ignore`. Positions are
complex numbers here.
"""

import cmath
import math
from bisect import bisect_right
from collections.abc import Iterator
from itertools import pairwise
from random import Random
from typing import ClassVar, Literal

from pydantic import Field

from roamcast.mobility.models import waypoint
from roamcast.mobility.models.model import (
    Ignore,
    Length,
    ParameterError,
    Pauses,
    Probability,
    SpeedRangeModel,
    check_pause,
    check_speed,
    check_work,
)
from roamcast.mobility.models.paths import Pair, Waypoint, collect, mean_pace, random_streams
from roamcast.mobility.trajectory import Trajectory

MAX_ATTEMPTS = 20  # to find a new offset that a host can reach within the speed limits


class _Polyline:
    """A path with fast scalar lookups, which `Trajectory` does not offer."""

    def __init__(self, times: list[float], points: list[complex]) -> None:
        self.times = times
        self.points = points

    def at(self, t: float) -> complex:
        k = bisect_right(self.times, t)
        if k == len(self.times):
            return self.points[-1]
        share = (t - self.times[k - 1]) / (self.times[k] - self.times[k - 1])
        return self.points[k - 1] + share * (self.points[k] - self.points[k - 1])


class ReferencePointGroup(SpeedRangeModel):
    """BonnMotion's RPGM."""

    scattered: ClassVar[bool] = False

    model: Literal["rpgm"] = Field("rpgm", description="move in groups, each around a reference point")
    pause: Pauses = (0.0, 60.0)
    groupsize_E: float = Field(3.0, ge=1, le=100_000, description="mean of the normal distribution of group sizes")
    groupsize_S: float = Field(2.0, ge=0, le=100_000, description="standard deviation of group sizes")
    maxdist: Length = Field(2.5, description="m: greatest distance between a host and its reference point")
    pGroupChange: Probability = Field(0.01, description="probability that a host joins a group that it runs into")
    ignore: Ignore = 3600.0

    def check(self, count: int, duration: float) -> None:
        check_speed(self.speed)
        check_pause(self.pause)
        if min(self._reference_area()) <= 0:
            hint = f"expected less than half the area's shorter side ({min(self.size) / 2:g} m)"
            raise ParameterError("maxdist", f"{self.maxdist:g}", hint)
        legs = 2 * count * (1 + (self.ignore + duration) / (self._mean_leg_time() + sum(self.pause) / 2))
        check_work(legs * MAX_ATTEMPTS / 2, "area", "a larger area, lower speeds, a shorter ignore")
        candidates = self.pGroupChange * count / self.groupsize_E  # per leg
        changes = candidates * min(1.0, 2 * self.maxdist / min(self._reference_area()))  # each starts another leg
        check_work(legs * (1 + changes) * candidates, "pGroupChange", "a lower probability, a shorter ignore")

    def _reference_area(self) -> Pair:
        """Return the size of the reference points' area, which keeps whole groups within the border."""
        return self.size[0] - 2 * self.maxdist, self.size[1] - 2 * self.maxdist

    def _mean_leg_time(self) -> float:
        return waypoint.mean_leg(self._reference_area()) * mean_pace(self.speed)

    def _trajectories(self, count: int, duration: float, seed: int) -> Iterator[Trajectory]:
        groups: list[_Polyline] = []
        initial_groups: list[_Polyline] = []  # by host
        for stream in random_streams(count, seed, "mobility/group"):
            while (size := round(stream.gauss(self.groupsize_E, self.groupsize_S))) < 1:
                pass
            path = waypoint.trajectory(
                stream, self._reference_area(), self.speed, self.pause, self.ignore + duration, "steady"
            )
            points = [complex(x, y) for x, y in (path.points + self.maxdist).tolist()]
            groups.append(_Polyline((path.times - self.ignore).tolist(), points))
            initial_groups += [groups[-1]] * size
            if len(initial_groups) >= count:
                break
        return (
            collect(self._path(stream, home, groups), duration)
            for stream, home in zip(random_streams(count, seed), initial_groups)
        )

    def _path(self, stream: Random, group: _Polyline, groups: list[_Polyline]) -> Iterator[Waypoint]:
        t = group.times[0]
        here = group.points[0] + self._offset(stream)
        yield t, here.real, here.imag
        while (k := bisect_right(group.times, t)) < len(group.times):
            leg = _Polyline([t, group.times[k]], [here, self._target(stream, group, k, t, here)])
            t = group.times[k]
            own = group
            for other in self._candidates(stream, groups):
                if other is not own and (met := self._meeting_time(leg, other)) <= t:
                    t = met
                    group = other
            here = leg.at(t)
            yield t, here.real, here.imag

    def _offset(self, stream: Random) -> complex:
        return cmath.rect(stream.uniform(0.0, self.maxdist), stream.uniform(0.0, math.tau))

    def _target(self, stream: Random, group: _Polyline, k: int, t: float, here: complex) -> complex:
        """Return where a host that is `here` at `t` will be when its group reaches waypoint k."""
        if group.points[k] == group.points[k - 1]:
            return here
        for _ in range(MAX_ATTEMPTS):
            target = group.points[k] + self._offset(stream)
            if self.speed[0] <= abs(target - here) / (group.times[k] - t) <= self.speed[1]:
                return target
        return group.points[k] + here - group.at(t)  # the same offset, and so the group's own speed

    def _candidates(self, stream: Random, groups: list[_Polyline]) -> Iterator[_Polyline]:
        """Yield each group with probability pGroupChange. Geometric gaps save a draw for every skipped group."""
        if self.pGroupChange == 1:
            yield from groups
        elif self.pGroupChange:
            rate = -math.log1p(-self.pGroupChange)
            index = 0
            while (gap := stream.expovariate(rate)) < len(groups) - index:
                index += int(gap) + 1
                yield groups[index - 1]

    def _meeting_time(self, leg: _Polyline, group: _Polyline) -> float:
        """Return the time of closest approach when a host on `leg` first runs into a group, or infinity."""
        start, end = leg.times
        if abs(leg.at(start) - group.at(start)) <= self.maxdist:
            return math.inf
        turns = group.times[bisect_right(group.times, start) : bisect_right(group.times, end)]
        for (t0, gap0), (t1, gap1) in pairwise((t, leg.at(t) - group.at(t)) for t in (start, *turns, end)):
            share = min(max((gap0 / (gap0 - gap1)).real, 0.0), 1.0) if gap0 != gap1 else 0.0
            if abs(gap0 + share * (gap1 - gap0)) <= self.maxdist:
                return t1 if share == 1 else t0 + share * (t1 - t0)
        return math.inf
