"""Positions and areas in a plane, in meters east (x) and north (y) of an origin. An area includes its border."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from typing import NamedTuple

MAX_COORDINATE = 10**9  # m
_SEMI_MAJOR_AXIS, _ECCENTRICITY_SQUARED = 6378137.0, 6.69437999014e-3  # of WGS 84

type Point = tuple[float, float]


class Position(NamedTuple):
    """A node's position in meters, in degrees (WGS 84), or both. Only meters place the node in an area."""

    x: float | None = None
    y: float | None = None
    latitude: float | None = None
    longitude: float | None = None
    unix_time: float | None = None  # of a GPS fix


class Rectangle(NamedTuple):
    """An axis-aligned rectangle."""

    x_min: float
    y_min: float
    x_max: float
    y_max: float

    def contains(self, x: float, y: float) -> bool:
        return self.x_min <= x <= self.x_max and self.y_min <= y <= self.y_max

    def intersects(self, other: Rectangle) -> bool:
        return (
            self.x_min <= other.x_max
            and other.x_min <= self.x_max
            and self.y_min <= other.y_max
            and other.y_min <= self.y_max
        )


class Circle(NamedTuple):
    """A disk around (x, y)."""

    x: float
    y: float
    radius: float

    def contains(self, x: float, y: float) -> bool:
        return math.hypot(x - self.x, y - self.y) <= self.radius

    def intersects(self, other: Rectangle) -> bool:
        return self.contains(min(max(self.x, other.x_min), other.x_max), min(max(self.y, other.y_min), other.y_max))


type Area = Rectangle | Circle
EVERYWHERE = Rectangle(-MAX_COORDINATE, -MAX_COORDINATE, MAX_COORDINATE, MAX_COORDINATE)


def bounding_box(boxes: Iterable[Rectangle | None]) -> Rectangle | None:
    """Return the smallest rectangle around all boxes. None stands for an empty box."""
    if not (present := [box for box in boxes if box is not None]):
        return None
    x_mins, y_mins, x_maxes, y_maxes = zip(*present, strict=True)
    return Rectangle(min(x_mins), min(y_mins), max(x_maxes), max(y_maxes))


def coordinates(given: object, count: int) -> tuple[float, ...] | None:
    """Return `count` numbers from a sequence or from comma-separated text, or None if `given` is anything else."""
    if isinstance(given, str):
        try:
            given = [float(part) for part in given.strip("[]()").split(",")]
        except ValueError:
            return None
    if not isinstance(given, Sequence) or isinstance(given, bytes) or len(given) != count:
        return None
    numbers = [value for value in given if isinstance(value, int | float) and not isinstance(value, bool)]
    valid = tuple(float(value) for value in numbers if abs(value) <= MAX_COORDINATE)
    return valid if len(valid) == count else None


def project(latitude: float, longitude: float, origin: Sequence[float]) -> Point:
    """Return the meters east and north of `origin` (latitude, longitude), in its local tangent plane.

    Within 10 km, this differs by less than 1 cm from mobility/geo.py, whose library a device does not have.
    """
    radial, height = _meridian_coordinates(latitude)
    origin_radial, origin_height = _meridian_coordinates(origin[0])
    turn = math.radians(longitude - origin[1])
    tilt = math.radians(origin[0])
    north = (height - origin_height) * math.cos(tilt) - (radial * math.cos(turn) - origin_radial) * math.sin(tilt)
    return radial * math.sin(turn), north


def _meridian_coordinates(latitude: float) -> Point:
    """Return the distances (m) of a point on the ellipsoid from the polar axis and from the equatorial plane."""
    sine = math.sin(math.radians(latitude))
    cosine = math.cos(math.radians(latitude))
    normal = _SEMI_MAJOR_AXIS / math.sqrt(1 - _ECCENTRICITY_SQUARED * sine**2)
    return normal * cosine, normal * (1 - _ECCENTRICITY_SQUARED) * sine
