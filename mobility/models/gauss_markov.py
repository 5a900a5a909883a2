"""Gauss-Markov: at fixed intervals, speed and heading are drawn from normal distributions around their last values.

Liang and Haas, "Predictive distance-based mobility management for PCS networks" (1999). With `alpha`, each value is
pulled towards a mean that each host draws once, as in ns-3. The default is the variant of BonnMotion (Aschenbruck,
Ernst, Gerhards-Padilla and Schwamborn, 2010), which only bounds the speed. In a box, the pitch changes like the speed.

Position, heading and speed start uniform, which is that variant's exact steady state with `bounce` and `uniformSpeed`.
The other settings rely on `ignore`.
"""

import math
from array import array
from collections.abc import Iterator
from itertools import repeat
from random import Random
from typing import ClassVar, Literal

import numpy as np
from pydantic import Field

from roamcast.diagnostics import Diagnostic
from roamcast.mobility.models.model import (
    AreaOrBox,
    Ignore,
    Probability,
    Speed,
    SpeedRangeModel,
    Speeds,
    check_speed,
    check_warm_up,
    check_work,
)
from roamcast.mobility.models.paths import (
    Pair,
    Waypoint,
    bounce_rate,
    collect,
    random_position,
    random_streams,
    reflected_leg,
    with_heights,
)
from roamcast.mobility.trajectory import Trajectory


class GaussMarkov(SpeedRangeModel):
    """BonnMotion's GaussMarkov, and ns-3's GaussMarkovMobilityModel."""

    may_fly: ClassVar[bool] = True

    model: Literal["gauss_markov"] = Field("gauss_markov", description="change speed and heading gradually")
    area: AreaOrBox
    speed: Speeds = Field((0.0, 1.5), description="m/s: a constant, or [min, max]")
    updateFrequency: float = Field(2.5, ge=1e-3, le=1e6, description="s: time between changes of speed and heading")
    angleStdDev: float = Field(
        math.pi / 8, ge=0, le=math.tau, description="rad: standard deviation of a change of heading"
    )
    speedStdDev: Speed = Field(0.5, description="m/s: standard deviation of a change of speed")
    alpha: Probability | None = Field(
        None,
        description="memory, from 0 (none) to 1 (straight lines): speed, heading and pitch vary around a mean of each "
        "host, by the standard deviations; by default they have no mean",
    )
    maxPitch: float = Field(0.2, ge=0, le=math.pi / 2, description="rad: in a box, the steepest climb or descent")
    pitchStdDev: float = Field(
        0.05, ge=0, le=math.pi, description="rad: in a box, standard deviation of a change of pitch"
    )
    bounce: bool = Field(True, description="reflect hosts at the border; if false, they cross it and then turn back")
    uniformSpeed: bool = Field(False, description="reflect speeds at their limits instead of clipping them")
    ignore: Ignore = 3600.0

    def check(self, count: int, duration: float) -> None:
        check_speed(self.speed, may_stop=True)
        time = count * (self.ignore + duration)
        check_work(time / self.updateFrequency, "updateFrequency", "more time between updates, a shorter ignore")
        if self.bounce:
            check_work(time * bounce_rate(self.size, self.speed[1]), "area", "a larger area, lower speeds")
        for ceiling in self.sides[2:]:
            climb_rate = self.speed[1] * math.sin(self.maxPitch)
            check_work(count * duration * climb_rate / ceiling, "area", "a higher box, lower speeds")

    def warnings(self, table: str = "mobility") -> Iterator[Diagnostic]:
        if self.alpha is not None or not (self.bounce and self.uniformSpeed):
            yield from check_warm_up(table, self.ignore, 20 * self.updateFrequency)

    def _trajectories(self, count: int, duration: float, seed: int) -> Iterator[Trajectory]:
        for stream, vertical in zip(random_streams(count, seed), random_streams(count, seed, "mobility.pitch")):
            if len(self.sides) == 2:
                yield collect(self._path(stream, repeat(0.0), None), duration)
                continue
            ceiling = self.sides[2]
            climb = array("d", (-self.ignore, vertical.random() * ceiling))
            pitches = self._values(vertical, (-self.maxPitch, self.maxPitch), self.pitchStdDev, reflect=True)
            ground = collect(self._path(stream, pitches, climb), duration)
            yield with_heights(ground, np.array(climb[::2]), np.array(climb[1::2]), ceiling)

    def _path(self, stream: Random, pitches: Iterator[float], climb: array[float] | None) -> Iterator[Waypoint]:
        """Yield the waypoints over the ground, and add each leg's last time and unreflected height to `climb`."""
        size = self.size
        here = (-self.ignore, *random_position(stream, size))
        heading = stream.uniform(0.0, math.tau)
        speeds = self._values(stream, self.speed, self.speedStdDev, self.uniformSpeed)
        speed = next(speeds)
        interval = self.updateFrequency * stream.random()  # hosts do not all turn at the same instants
        off_course = 0.0  # rad, from the mean heading
        yield here
        for pitch in pitches:
            ground_speed = speed * math.cos(pitch)
            if climb is not None:
                climb.extend((here[0] + interval, climb[-1] + speed * math.sin(pitch) * interval))
            if self.bounce:
                here, heading, reflections = yield from reflected_leg(size, here, heading, ground_speed, interval)
                off_course *= (-1) ** reflections  # the mean heading is reflected too
            else:
                t, x, y = here
                distance = ground_speed * interval
                here = t + interval, x + distance * math.cos(heading), y + distance * math.sin(heading)
                heading = _inward_heading(size, here[1], here[2], heading)
                yield here
            turn = self._change(stream, off_course, self.angleStdDev)
            heading += turn
            off_course += turn
            speed = next(speeds)
            interval = self.updateFrequency

    def _values(self, stream: Random, limits: Pair, deviation: float, reflect: bool) -> Iterator[float]:
        """Yield the speed or the pitch of each leg. The first one is uniform between the limits, and is the mean."""
        low, high = limits
        value = mean = stream.uniform(low, high)
        while True:
            yield value
            value += self._change(stream, value - mean, deviation)
            if reflect and low < high:
                value = low + abs(math.remainder(value - low, 2 * (high - low)))
            else:
                value = min(max(value, low), high)

    def _change(self, stream: Random, excess: float, deviation: float) -> float:
        """Draw the change of a value that lies `excess` above its mean."""
        if self.alpha is None:
            return stream.gauss(0.0, deviation)
        return stream.gauss((self.alpha - 1) * excess, math.sqrt(1 - self.alpha**2) * deviation)


def _inward_heading(size: Pair, x: float, y: float, heading: float) -> float:
    """Return the heading back to the area for a host outside it, otherwise `heading`."""
    dx, dy = (x < 0) - (x > size[0]), (y < 0) - (y > size[1])
    return math.atan2(dy, dx) if dx or dy else heading
