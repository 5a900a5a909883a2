"""Random direction: go straight to the border, pause, and leave at a uniformly random angle.

Royer, Melliar-Smith and Moser, "An analysis of the optimum node density for ad hoc mobile networks" (2001). We know
no closed form for the steady-state position in a rectangle, so the first `ignore` seconds are discarded.
"""

import math
from collections.abc import Iterator
from random import Random
from typing import Literal

from pydantic import Field

from roamcast.diagnostics import Diagnostic
from roamcast.mobility.models.model import (
    Ignore,
    Pauses,
    SpeedRangeModel,
    check_pause,
    check_speed,
    check_warm_up,
    check_work,
)
from roamcast.mobility.models.paths import (
    Waypoint,
    advance,
    collect,
    mean_pace,
    random_position,
    random_streams,
    steady_speed,
)
from roamcast.mobility.trajectory import Trajectory


class RandomDirection(SpeedRangeModel):
    """BonnMotion's RandomDirection."""

    model: Literal["random_direction"] = Field("random_direction", description="go to the border, pause, repeat")
    pause: Pauses = (0.0, 60.0)
    ignore: Ignore = 3600.0

    def check(self, count: int, duration: float) -> None:
        check_speed(self.speed)
        check_pause(self.pause)
        legs = (self.ignore + duration) / (self._mean_leg_time() + sum(self.pause) / 2)
        check_work(2 * count * legs, "area", "a larger area, lower speeds, a shorter ignore")

    def warnings(self, table: str = "mobility") -> Iterator[Diagnostic]:
        return check_warm_up(table, self.ignore, 3 * (self._mean_leg_time() + sum(self.pause) / 2))

    def _mean_leg_time(self) -> float:
        """Estimate the duration of a leg (s) from Cauchy's mean chord: pi * area / perimeter."""
        return math.pi * math.prod(self.size) / (2 * sum(self.size)) * mean_pace(self.speed)

    def _trajectories(self, count: int, duration: float, seed: int) -> Iterator[Trajectory]:
        return (collect(self._path(stream), duration) for stream in random_streams(count, seed))

    def _path(self, stream: Random) -> Iterator[Waypoint]:
        t = -self.ignore
        (x, y) = random_position(stream, self.size)
        heading = stream.uniform(0.0, math.tau)
        speed = steady_speed(stream, self.speed)
        yield t, x, y
        while True:
            distance, x, y, normal = advance(self.size, x, y, heading, math.inf)
            assert normal is not None
            t += distance / speed
            yield t, x, y
            if pause := stream.uniform(*self.pause):
                t += pause
                yield t, x, y
            heading = normal + stream.uniform(-math.pi / 2, math.pi / 2)
            speed = stream.uniform(*self.speed)
