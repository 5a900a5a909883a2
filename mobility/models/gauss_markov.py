"""Gauss-Markov: at fixed intervals, speed and heading are drawn from normal distributions around their last values.

Liang and Haas, "Predictive distance-based mobility management for PCS networks" (1999), in the variant of BonnMotion
(Aschenbruck, Ernst, Gerhards-Padilla and Schwamborn, 2010), which bounds the speed instead of pulling it towards a
mean. Position, heading and speed start uniform, which is the exact steady state with `bounce` and `uniformSpeed`.
The other settings rely on `ignore`.
"""

import math
from collections.abc import Iterator
from random import Random
from typing import Literal

from pydantic import Field

from roamcast.diagnostics import Diagnostic
from roamcast.mobility.models.model import (
    Ignore,
    Speed,
    SpeedRangeModel,
    Speeds,
    check_speed,
    check_warm_up,
    check_work,
)
from roamcast.mobility.models.paths import (
    Waypoint,
    bounce_rate,
    collect,
    random_position,
    random_streams,
    reflected_leg,
)
from roamcast.mobility.trajectory import Trajectory


class GaussMarkov(SpeedRangeModel):
    """BonnMotion's GaussMarkov."""

    model: Literal["gauss_markov"] = Field("gauss_markov", description="change speed and heading gradually")
    speed: Speeds = Field((0.0, 1.5), description="m/s: a constant, or [min, max]")
    updateFrequency: float = Field(2.5, ge=1e-3, le=1e6, description="s: time between changes of speed and heading")
    angleStdDev: float = Field(
        math.pi / 8, ge=0, le=math.tau, description="rad: standard deviation of a change of heading"
    )
    speedStdDev: Speed = Field(0.5, description="m/s: standard deviation of a change of speed")
    bounce: bool = Field(True, description="reflect hosts at the border; if false, they cross it and then turn back")
    uniformSpeed: bool = Field(False, description="reflect speeds at their limits instead of clipping them")
    ignore: Ignore = 3600.0

    def check(self, count: int, duration: float) -> None:
        check_speed(self.speed, may_stop=True)
        time = count * (self.ignore + duration)
        check_work(time / self.updateFrequency, "updateFrequency", "more time between updates, a shorter ignore")
        if self.bounce:
            check_work(time * bounce_rate(self.size, self.speed[1]), "area", "a larger area, lower speeds")

    def warnings(self, table: str = "mobility") -> Iterator[Diagnostic]:
        if not (self.bounce and self.uniformSpeed):
            yield from check_warm_up(table, self.ignore, 20 * self.updateFrequency)

    def _trajectories(self, count: int, duration: float, seed: int) -> Iterator[Trajectory]:
        return (collect(self._path(stream), duration) for stream in random_streams(count, seed))

    def _path(self, stream: Random) -> Iterator[Waypoint]:
        here = (-self.ignore, *random_position(stream, self.size))
        heading = stream.uniform(0.0, math.tau)
        speed = stream.uniform(*self.speed)
        interval = self.updateFrequency * stream.random()  # hosts do not all turn at the same instants
        yield here
        while True:
            if self.bounce:
                here, heading = yield from reflected_leg(self.size, here, heading, speed, interval)
            else:
                t, x, y = here
                here = t + interval, x + speed * interval * math.cos(heading), y + speed * interval * math.sin(heading)
                heading = self._inward_heading(here[1], here[2], heading)
                yield here
            heading = stream.gauss(heading, self.angleStdDev)
            speed = self._limit_speed(stream.gauss(speed, self.speedStdDev))
            interval = self.updateFrequency

    def _inward_heading(self, x: float, y: float, heading: float) -> float:
        """Return the heading back to the area for a host outside it, otherwise `heading`."""
        dx, dy = (x < 0) - (x > self.size[0]), (y < 0) - (y > self.size[1])
        return math.atan2(dy, dx) if dx or dy else heading

    def _limit_speed(self, speed: float) -> float:
        low, high = self.speed
        if self.uniformSpeed and low < high:
            return low + abs(math.remainder(speed - low, 2 * (high - low)))
        return min(max(speed, low), high)
