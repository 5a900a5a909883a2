"""Random draws and path geometry that several models share. Units are s, m, m/s and radians."""

import math
from array import array
from collections.abc import Generator, Iterable, Iterator
from random import Random

import numpy as np

from roamcast.mobility.trajectory import Trajectory

type Pair = tuple[float, float]
type Point = tuple[float, ...]  # x, y, and z in a box
type Waypoint = tuple[float, float, float]  # t, x, y


def random_streams(count: int, seed: int, purpose: str = "mobility") -> Iterator[Random]:
    """Return an independent stream for each of `count` hosts or groups, keyed by (seed, purpose, index)."""
    return (Random(f"{seed}/{purpose}/{index}") for index in range(count))


def random_position(stream: Random, area: Pair) -> Pair:
    """Return a uniformly random position in the area."""
    return stream.random() * area[0], stream.random() * area[1]


def random_point(stream: Random, sides: Point) -> Point:
    """Return a uniformly random point in a rectangle or a box."""
    return tuple([stream.random() * side for side in sides])


def steady_speed(stream: Random, speed: Pair) -> float:
    """Draw the speed at a random instant. Legs draw uniformly and slow legs last longer, so the density is 1/v."""
    u = stream.random()
    return float(speed[1] ** u / speed[0] ** (u - 1))


def mean_pace(speed: Pair) -> float:
    """Return the mean time (s) a leg takes per meter: the mean of 1/v over uniform v."""
    v0, v1 = speed
    return math.log(v1 / v0) / (v1 - v0) if v1 > v0 else 1 / v0


def collect(waypoints: Iterable[Waypoint], duration: float) -> Trajectory:
    """Return the part of a possibly endless path that covers 0 to `duration`."""
    numbers = array("d")
    for waypoint in waypoints:
        if waypoint[0] <= 0:
            del numbers[:]
        numbers.extend(waypoint)
        if waypoint[0] >= duration:
            break
    rows = np.array(numbers).reshape(-1, 3)
    return Trajectory(rows[:, 0], rows[:, 1:])


def advance(
    area: Pair, x: float, y: float, heading: float, max_distance: float
) -> tuple[float, float, float, float | None]:
    """Go straight for `max_distance` meters, or to the border if that is closer.

    Returns the distance covered, the new x and y, and the heading of the border's inward normal if it was reached.
    """
    dx, dy = math.cos(heading), math.sin(heading)
    to_x = ((area[0] if dx > 0 else 0.0) - x) / dx if dx else math.inf
    to_y = ((area[1] if dy > 0 else 0.0) - y) / dy if dy else math.inf
    distance = min(max_distance, to_x, to_y)
    x, y = min(max(x + distance * dx, 0.0), area[0]), min(max(y + distance * dy, 0.0), area[1])
    if distance == max_distance:
        return distance, x, y, None
    if distance == to_x:
        return distance, x, y, math.pi if dx > 0 else 0.0
    return distance, x, y, math.copysign(math.pi / 2, -dy)


def reflected_leg(
    area: Pair, start: Waypoint, heading: float, speed: float, duration: float
) -> Generator[Waypoint, None, tuple[Waypoint, float, int]]:
    """Yield the waypoints after `start` of a leg that is reflected at the border.

    Returns its end, its final heading and the number of reflections.
    """
    t, x, y = start
    end = t + duration
    reflections = 0
    while True:
        distance, x, y, normal = advance(area, x, y, heading, speed * (end - t))
        if normal is None:
            yield end, x, y
            return (end, x, y), heading, reflections
        reflections += 1
        t = min(t + distance / speed, end)
        heading = (2 * normal + math.pi - heading) % math.tau
        yield t, x, y


def with_heights(ground: Trajectory, times: np.ndarray, heights: np.ndarray, ceiling: float) -> Trajectory:
    """Return a path over the ground with a third coordinate, which is reflected at 0 and at `ceiling`.

    `times` and `heights` (k,) are waypoints without these limits, and cover the time of `ground`.
    """
    first = max(int(np.searchsorted(times, ground.times[0], side="right")) - 1, 0)
    times, heights = times[first:], heights[first:]
    floors = np.floor(heights / ceiling).astype(np.int64)
    moments = [ground.times]
    for leg in np.flatnonzero(np.diff(floors)):
        low, high = sorted(floors[leg : leg + 2])
        shares = (np.arange(low + 1, high + 1) * ceiling - heights[leg]) / (heights[leg + 1] - heights[leg])
        moments.append(times[leg] + shares * (times[leg + 1] - times[leg]))
    turns = np.unique(np.concatenate(moments).clip(ground.times[0], ground.times[-1]))
    x, y = (np.interp(turns, ground.times, axis) for axis in ground.points.T)
    z = ceiling - np.abs(np.interp(turns, times, heights) % (2 * ceiling) - ceiling)
    return Trajectory(turns, np.column_stack((x, y, z)))


def bounce_rate(area: Pair, speed: float) -> float:
    """Return an upper bound on the reflections per second of a host that goes straight."""
    return speed / area[0] + speed / area[1]
