"""The reserved attributes that carry an event's origin and destination.

@x, @y    the publisher's position (m). A subscription to an area is a filter on these two.
@area     the destination rectangle, as the text "x_min,y_min,x_max,y_max"
@radius   the radius (m) of a destination circle around the publisher, as in STEAM
@max_hops the number of hops after which no node passes the event on
"""

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from roamcast.node.filters import Attributes, Constraint, Filter, FilterError
from roamcast.node.filters.location.geometry import EVERYWHERE, Area, Circle, Point, Rectangle, coordinates

X, Y, AREA, RADIUS, MAX_HOPS = RESERVED = "@x", "@y", "@area", "@radius", "@max_hops"
LARGEST_HOP_LIMIT: Final = 255  # an event's hop count is a u8
_NOWHERE = Circle(0.0, 0.0, -1.0)


def parse_point(given: object) -> Point:
    """Return (x, y) from two numbers or their comma-separated text. Raises FilterError."""
    if (point := coordinates(given, 2)) is None:
        raise FilterError(f"position: found {given!r:.80}; expected two numbers in meters: x,y")
    return point[0], point[1]


def parse_area(given: object) -> Rectangle:
    """Return a rectangle from four numbers or their comma-separated text. Raises FilterError."""
    if (corners := coordinates(given, 4)) is None:
        raise FilterError(f"area: found {given!r:.80}; expected four numbers in meters: x_min,y_min,x_max,y_max")
    (x_min, x_max) = sorted(corners[::2])
    (y_min, y_max) = sorted(corners[1::2])
    area = Rectangle(x_min, y_min, x_max, y_max)
    if area != corners:
        raise FilterError(
            f"area: found {_text(corners)}, which is inverted; expected x_min,y_min,x_max,y_max, such as {_text(area)}"
        )
    return area


def _text(numbers: tuple[float, ...]) -> str:
    return ",".join(repr(number).removesuffix(".0") for number in numbers)


def destination_attributes(
    area: object = None, radius: object = None, max_hops: object = None
) -> dict[str, str | int | float]:
    """Return the attributes that limit an event to an area, a radius or some hops, as given. Raises FilterError."""
    attributes = _region_attributes(area, radius)
    if max_hops is None:
        return attributes
    if type(max_hops) is not int or not 1 <= max_hops <= LARGEST_HOP_LIMIT:
        raise FilterError(f"max_hops: found {max_hops!r:.80}; expected a whole number from 1 to {LARGEST_HOP_LIMIT}")
    attributes[MAX_HOPS] = max_hops
    return attributes


def _region_attributes(area: object, radius: object) -> dict[str, str | int | float]:
    if radius is None:
        return {} if area is None else {AREA: _text(parse_area(area))}
    if area is not None:
        raise FilterError("radius: found together with an area; give only one of the two")
    if (numbers := coordinates([radius], 1)) is None or numbers[0] <= 0:
        raise FilterError(f"radius: found {radius!r:.80}; expected a number of meters above 0")
    return {RADIUS: numbers[0]}


def origin_of(attributes: Mapping[str, object]) -> Point | None:
    """Return the position at which an event was published, if its publisher knew."""
    point = coordinates((attributes[X], attributes.get(Y)), 2) if X in attributes else None
    return None if point is None else (point[0], point[1])


def destination_of(attributes: Mapping[str, object]) -> Area | None:
    """Return the area to which an event is restricted, if any. A malformed area contains no point."""
    if AREA in attributes:
        with suppress(FilterError):
            return parse_area(attributes[AREA])
        return _NOWHERE
    if RADIUS in attributes:
        circle = coordinates([attributes.get(name) for name in (X, Y, RADIUS)], 3)
        return _NOWHERE if circle is None else Circle(*circle)
    return None


def max_hops_of(attributes: Mapping[str, object]) -> int | None:
    """Return an event's hop limit, if it has a valid one."""
    max_hops = attributes.get(MAX_HOPS)
    return max_hops if type(max_hops) is int and max_hops > 0 else None


def has_hop_limit(attributes: Mapping[str, object]) -> bool:
    """Return whether an event is only for nearby hosts, so that no node may store it for others."""
    return MAX_HOPS in attributes and max_hops_of(attributes) is not None


def split_location(attributes: Attributes) -> tuple[Attributes, dict[str, Any]]:
    """Return an event's ordinary attributes, and those of `position`, `area`, `radius` and `max_hops` that it has."""
    location: dict[str, Any] = {}
    if (max_hops := max_hops_of(attributes)) is not None:
        location["max_hops"] = max_hops
    if (origin := origin_of(attributes)) is not None:
        location["position"] = origin
    if isinstance(destination := destination_of(attributes), Circle):
        location["radius"] = destination.radius
    elif destination is not None:
        location["area"] = tuple(destination)
    if location:
        attributes = {name: value for name, value in attributes.items() if name not in RESERVED}
    return attributes, location


def restrict(subscription: Filter, area: object) -> Filter:
    """Return a filter for the matching events that are published in `area`, if given. Raises FilterError."""
    if area is None:
        return subscription
    bounds = zip((X, Y, X, Y), (">=", ">=", "<=", "<="), parse_area(area), strict=True)
    return Filter([*subscription, *(Constraint(name, op, [value]) for name, op, value in bounds)])


def area_of(subscription: Filter) -> Rectangle | None:
    """Return a rectangle around the origins of all matching events, or None if the filter sets no bounds."""
    bounds = None
    for constraint in subscription:
        if constraint.name in (X, Y) and constraint.op in ("<", "<=", ">", ">="):
            value = constraint.values[0]
            if isinstance(value, int | float):
                bounds = bounds or list(EVERYWHERE)
                axis = constraint.name == Y
                if constraint.op.startswith(">"):
                    bounds[axis] = max(bounds[axis], value)
                else:
                    bounds[2 + axis] = min(bounds[2 + axis], value)
    return None if bounds is None else Rectangle(*bounds)
