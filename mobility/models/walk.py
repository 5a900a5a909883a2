"""Random walk: legs of a fixed duration or length in random directions, reflected at the border.

Camp, Boleng and Davies, "A survey of mobility models for ad hoc network research" (2002). In the steady state,
position and heading are uniform and independent (Le Boudec and Vojnović, "Perfect simulation and stationarity of a
class of mobility models", 2005), so hosts start exactly in it.
"""

import math
from collections.abc import Iterator
from random import Random
from typing import Literal

from pydantic import Field

from roamcast.mobility.models.model import Length, SpeedRangeModel, Speeds, check_speed, check_work
from roamcast.mobility.models.paths import (
    Waypoint,
    bounce_rate,
    collect,
    mean_pace,
    random_position,
    random_streams,
    reflected_leg,
    steady_speed,
)
from roamcast.mobility.trajectory import Trajectory


class RandomWalk(SpeedRangeModel):
    """BonnMotion's RandomWalk."""

    model: Literal["random_walk"] = Field("random_walk", description="go in a random direction for a while, repeat")
    speed: Speeds = Field((0.5, 1.5), description='m/s: a constant, or [min, max]; above 0 in mode "s"')
    mode: Literal["t", "s"] = Field("t", description='legs have a fixed duration ("t") or a fixed length ("s")')
    modeDelta: Length = Field(60.0, description="the duration (s) or length (m) of a leg")

    def check(self, count: int, duration: float) -> None:
        check_speed(self.speed, may_stop=self.mode == "t")
        leg = self.modeDelta * (1.0 if self.mode == "t" else mean_pace(self.speed))
        check_work(count * duration / leg, "modeDelta", "longer legs")
        check_work(count * duration * bounce_rate(self.size, self.speed[1]), "area", "a larger area, lower speeds")

    def _trajectories(self, count: int, duration: float, seed: int) -> Iterator[Trajectory]:
        return (collect(self._path(stream), duration) for stream in random_streams(count, seed))

    def _path(self, stream: Random) -> Iterator[Waypoint]:
        timed = self.mode == "t"
        here = (0.0, *random_position(stream, self.size))
        speed = stream.uniform(*self.speed) if timed else steady_speed(stream, self.speed)
        left = self.modeDelta * stream.random()  # the first leg is already under way
        yield here
        while True:
            heading = stream.uniform(0.0, math.tau)
            here, _, _ = yield from reflected_leg(self.size, here, heading, speed, left if timed else left / speed)
            speed = stream.uniform(*self.speed)
            left = self.modeDelta
