"""Random waypoint: go to a random position at a random speed, pause, and repeat.

Johnson and Maltz, "Dynamic source routing in ad hoc wireless networks" (1996). There are three ways to start:

- "steady" draws from the stationary distribution, so no warm-up has to be discarded (Navidi and Camp, "Stationary
  distributions for the random waypoint mobility model", 2004). This distribution needs a minimum speed above 0.
- "classic" starts each host at a uniform position, at the beginning of a leg. Hosts then slow down and gather in the
  middle for hundreds of seconds (Yoon, Liu and Noble, "Random waypoint considered harmful", 2003).
- "setdest" is "classic" with a pause before the first leg, as in ns-2's `setdest -v 1` and in Broch et al., "A
  performance comparison of multi-hop wireless ad hoc network routing protocols" (1998), section 4.1.
"""

import math
import random
from collections.abc import Iterator
from functools import lru_cache
from typing import Any, ClassVar, Literal

import numpy as np
from pydantic import Field, model_validator

from roamcast.mobility.models.model import (
    AreaOrBox,
    ParameterError,
    Pauses,
    SpeedRangeModel,
    Speeds,
    check_pause,
    check_size,
    check_speed,
)
from roamcast.mobility.models.paths import Pair, Point, mean_pace, random_point, random_streams, steady_speed
from roamcast.mobility.movement import Movement
from roamcast.mobility.trajectory import Trajectory

STARTS = ("steady", "classic", "setdest")
QUADRATURE_POINTS = 24  # along each side of a box
MAX_WAYPOINTS = 50_000_000  # of all hosts together, to bound memory


class RandomWaypoint(SpeedRangeModel):
    """BonnMotion's RandomWaypoint and SteadyStateRandomWaypoint."""

    may_fly: ClassVar[bool] = True

    model: Literal["random_waypoint"] = Field("random_waypoint", description="go somewhere, pause, repeat")
    area: AreaOrBox
    speed: Speeds = (0.5, 2.0)
    pause: Pauses = (0.0, 30.0)
    start: Literal["steady", "classic", "setdest"] = Field(
        "steady",
        description="in the steady state, at uniform positions (classic), or there with an initial pause (setdest); "
        'by default "setdest" if the minimum speed is 0',
    )

    @model_validator(mode="before")
    @classmethod
    def _default_start(cls, table: Any) -> Any:
        match table:
            case {"speed": 0 | [0, _]}:
                return {"start": "setdest", **table}
        return table

    def check(self, count: int, duration: float) -> None:
        _check(count, self.sides, self.speed, self.pause, duration, self.start)

    def _trajectories(self, count: int, duration: float, seed: int) -> Iterator[Trajectory]:
        return iter(random_waypoint(count, self.sides, self.speed, self.pause, duration, seed, self.start).trajectories)


def random_waypoint(
    count: int,
    area: Point,
    speed: tuple[float, float],
    pause: tuple[float, float],
    duration: float,
    seed: int,
    start: str | None = None,
) -> Movement:
    """Move `count` hosts in a rectangle or box with the sides `area` (m). `speed` (m/s) and `pause` (s) are uniform.

    Each host has its own random stream, keyed by (seed, "mobility", host): adding hosts or time does
    not change how the others move. `start` defaults to "steady", or to "setdest" if the minimum speed is 0.
    Raises ParameterError.
    """
    start = start or ("steady" if speed[0] else "setdest")
    _check(count, area, speed, pause, duration, start)
    trajectories = [trajectory(stream, area, speed, pause, duration, start) for stream in random_streams(count, seed)]
    return Movement([str(host) for host in range(count)], trajectories, duration)


def _check(count: int, area: Point, speed: Pair, pause: Pair, duration: float, start: str) -> None:
    check_size(count, duration)
    if not all(0 < side < math.inf for side in area):
        raise ParameterError("area", str(area), "expected both sides above 0 m")
    if start == "steady" and speed[0] == 0:
        found = "a minimum speed of 0, for which there is no steady state (Yoon, Liu, Noble)"
        raise ParameterError("speed", found, 'use a minimum above 0 m/s, or start = "setdest" or "classic"')
    check_speed(speed, may_stop=speed[0] == 0)
    check_pause(pause)
    if start not in STARTS:
        raise ParameterError("start", f'"{start}"', f"expected one of {', '.join(STARTS)}")
    if not speed[1]:
        return
    pace = mean_pace(speed) if speed[0] else 2 / speed[1]  # a lower bound, since the mean is infinite
    waypoints = 2 * count * (1 + duration / (mean_leg(area) * pace + (pause[0] + pause[1]) / 2))
    if waypoints > MAX_WAYPOINTS:
        raise ParameterError(
            "area",
            f"legs so short that there are {waypoints:.0e} waypoints",
            "use a larger area, lower speeds, fewer hosts or a shorter run",
        )


def mean_leg(area: Point) -> float:
    """Return the mean distance (m) of two uniform points in a rectangle (Ghosh 1951) or in a box."""
    if len(area) == 3:
        return _mean_leg_in_box(tuple(area))
    a, b = area
    if max(area) > 1e5 * min(area):  # practically a line, for which the terms below cancel to noise
        return max(area) / 3
    d = math.hypot(a, b)
    return (
        a**3 / b**2
        + b**3 / a**2
        + d * (3 - a**2 / b**2 - b**2 / a**2)
        + 2.5 * (b**2 / a * math.log((a + d) / b) + a**2 / b * math.log((b + d) / a))
    ) / 15


@lru_cache(maxsize=4)
def _mean_leg_in_box(sides: Point) -> float:
    """Integrate numerically. Along a side of length 1, the two points differ by u with the density 2 (1 - u)."""
    nodes, weights = np.polynomial.legendre.leggauss(QUADRATURE_POINTS)
    shares = (nodes + 1) / 2
    weights = weights * (1 - shares)
    x, y, z = np.meshgrid(*(side * shares for side in sides), sparse=True, indexing="ij")
    return float(np.sqrt(x**2 + y**2 + z**2) @ weights @ weights @ weights)


def moving_share(area: Point, speed: tuple[float, float], pause: tuple[float, float]) -> float:
    """Return the share of time during which a host moves, in the steady state."""
    moving = mean_leg(area) * mean_pace(speed)
    return moving / (moving + (pause[0] + pause[1]) / 2)


def mean_speed(area: Point, speed: tuple[float, float], pause: tuple[float, float]) -> float:
    """Return the mean speed (m/s) over time in the steady state, pauses counted as 0."""
    return moving_share(area, speed, pause) / mean_pace(speed)


def trajectory(stream: random.Random, area: Point, speed: Pair, pause: Pair, duration: float, start: str) -> Trajectory:
    """Return one path from 0 to at least `duration`. The parameters are those of `random_waypoint`, unchecked."""
    target: Point | None
    if start != "steady":
        position = random_point(stream, area)
        target = None
        leg_speed = 0.0
        initial_pause = stream.uniform(*pause) if start == "setdest" else 0.0
    else:
        position, initial_pause, target, leg_speed = _steady_state(stream, area, speed, pause)
    t = 0.0
    times = [0.0]
    points = [position]
    if initial_pause > 0:
        t += initial_pause
        times.append(t)
        points.append(position)
    while t < duration:
        if target is None:
            target = random_point(stream, area)
            leg_speed = stream.uniform(*speed)
        if not leg_speed:
            break
        t += math.dist(position, target) / leg_speed
        times.append(t)
        points.append(target)
        position = target
        target = None
        pause_time = stream.uniform(*pause)
        if pause_time > 0:
            t += pause_time
            times.append(t)
            points.append(position)
    # waypoints beyond the end stay: the last leg is under way when the run ends
    return Trajectory(np.array(times), np.array(points))


def _steady_state(
    stream: random.Random, area: Point, speed: Pair, pause: Pair
) -> tuple[Point, float, Point | None, float]:
    """Draw the position, the residual pause (s), and a moving host's destination and speed (m/s)."""
    if stream.random() >= moving_share(area, speed, pause):
        # a random instant falls into a pause with a probability proportional to its length
        length = math.sqrt(pause[0] ** 2 + stream.random() * (pause[1] ** 2 - pause[0] ** 2))
        return random_point(stream, area), length * stream.random(), None, 0.0
    diagonal = math.hypot(*area)
    while True:  # likewise for legs, by rejection sampling
        origin = random_point(stream, area)
        target = random_point(stream, area)
        if stream.random() * diagonal < math.dist(origin, target):
            break
    along = stream.random()
    position = tuple(begin + along * (end - begin) for begin, end in zip(origin, target))
    return position, 0.0, target, steady_speed(stream, speed)
