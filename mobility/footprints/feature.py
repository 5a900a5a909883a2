"""One feature of a map file, in degrees, and the limits that both readers share."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

import shapely

MOST_CORNERS = 500_000  # in one file: a town
SMALLER = "export only the area in which the hosts move"
TOO_MANY = f"found more than {MOST_CORNERS:,} corners; {SMALLER}"


class Feature(NamedTuple):
    """name: for messages, such as "way 17". shapes: polygons and lines of (longitude, latitude); none if `flaw` says
    why, in words that follow "features"."""

    name: str
    tags: Mapping[str, object]
    shapes: list[shapely.Geometry]
    flaw: str = ""


def on_earth(longitude: float, latitude: float) -> bool:
    """Whether these are degrees; NaN is not."""
    return abs(longitude) <= 180 and abs(latitude) <= 90
