"""Reads the polygons of SUMO's .poly.xml, as polyconvert and netedit write them ("Simulation/Shapes" in its manual).

Corners are in the meters of the road network, like those of SUMO's traces, or in degrees with geo="1". The element
<location> relates the two: the network's meters are a projection of the degrees, plus an offset.
"""

from collections.abc import Iterator
from pathlib import Path

import numpy as np
import shapely
from pyproj import Proj
from pyproj.exceptions import ProjError

from roamcast.mobility.io import values
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.xmlfile import Element, elements
from roamcast.mobility.obstacles.feature import Feature, has_tag, is_area

ROOTS = ("additional", "shapes", "add")  # the root elements that SUMO's tools have used


def read(path: Path, in_degrees: bool) -> Iterator[Feature]:
    """Yield the polygons in degrees, or else in the network's meters. Raises TraceError.

    The type "building.school" becomes the tag building=school, beside `type` itself and the polygon's <param>.
    """
    location = None
    parameters: dict[str, str] = {}
    for opens, element in elements(path):
        if opens and element.tag == "poly":
            parameters = {}
        elif opens and element.tag == "param":
            parameters[element.require("key")] = element.attributes.get("value", "")
        elif opens and element.tag == "location":
            location = _Location.parse(element)
        elif not opens and element.tag == "poly":
            corners = _points(element, "shape")
            if has_tag(element.attributes, "geo") != in_degrees:
                if location is None:
                    raise TraceError(path, element.line, _mismatch(in_degrees))
                corners = location.to_degrees(corners) if in_degrees else location.to_meters(corners)
            polygon_type = element.attributes.get("type", "")
            key, _, value = polygon_type.partition(".")
            tags = {key: value or "yes", **parameters, "type": polygon_type}
            is_filled = is_area(tags) or has_tag(element.attributes, "fill")
            yield Feature(f"polygon {element.attributes.get('id', '')[:40]}", tags, _shapes(corners, is_filled))


class _Location:
    """The place of a road network on Earth."""

    def __init__(self, projection: Proj, offset: np.ndarray) -> None:
        self._projection = projection
        self._offset = offset

    @classmethod
    def parse(cls, element: Element) -> _Location | None:
        """Return the location, or None for a network without a projection that PROJ knows."""
        try:
            return cls(Proj(element.require("projParameter")), _points(element, "netOffset"))
        except ProjError:
            return None

    def to_degrees(self, points: np.ndarray) -> np.ndarray:
        x, y = (points - self._offset).T
        return np.column_stack(self._projection(x, y, inverse=True))

    def to_meters(self, degrees: np.ndarray) -> np.ndarray:
        return np.asarray(np.column_stack(self._projection(*degrees.T)) + self._offset)


def _mismatch(movement_in_degrees: bool) -> str:
    if movement_in_degrees:
        return (
            "found a polygon in meters, without a projection, and a movement with an origin in degrees; "
            "use SUMO's trace in meters, without `origin`"
        )
    return (
        "found a polygon in degrees, without a projection, and a movement in meters; "
        "run polyconvert with --net-file and without --proj.plain-geo, or sumo with --fcd-output.geo"
    )


def _points(element: Element, attribute: str) -> np.ndarray:
    """Return (k, 2) for a text such as "1,2 3,4,5", without heights. Raises TraceError."""
    points = [word.split(",") for word in element.require(attribute).split()]
    if any(len(point) not in (2, 3) for point in points):
        raise TraceError(
            element.path, element.line, f'found a malformed {attribute}; expected points such as "0,0 10,5"'
        )
    return np.array(
        [[values.number(element.path, element.line, text) for text in point[:2]] for point in points]
    ).reshape(-1, 2)


def _shapes(corners: np.ndarray, is_filled: bool) -> list[shapely.Geometry]:
    """Return a polygon or a line. SUMO closes a filled outline by itself."""
    distinct = len(set(map(tuple, corners.tolist())))
    if distinct > 2 and (is_filled or (corners[0] == corners[-1]).all()):
        return [shapely.Polygon(corners)]
    return [shapely.LineString(corners)] if distinct > 1 else []
