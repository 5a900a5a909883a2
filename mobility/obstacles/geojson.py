"""Reads the polygons and lines of a GeoJSON file (RFC 7946)."""

import re
import reprlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import shapely

from roamcast.mobility.geo import crs_problem
from roamcast.mobility.io.jsonfile import read_json
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.obstacles.feature import Feature, Tags, is_on_earth

_HSTORE_PAIR = re.compile(r'"((?:[^"\\]|\\.){1,255})"=>"((?:[^"\\]|\\.){0,255})"')


def read(path: Path) -> Iterator[Feature]:
    """Yield the features of a collection, or the file's only feature or geometry. Raises TraceError."""
    for number, item in enumerate(_features(path, read_json(path)), 1):
        name = f"feature {number}"
        try:
            properties = _expect(dict, _expect(dict, item).get("properties") or {})
            yield Feature(name, _tags(properties), list(_shapes(item.get("geometry"))))
        except (ValueError, RecursionError) as error:
            raise TraceError(path, None, f"{name}: {error}") from None


def _features(path: Path, document: Any) -> list[Any]:
    if not isinstance(document, dict) or "type" not in document:
        raise TraceError(path, None, 'found JSON without a "type"; export the map as GeoJSON or OSM XML')
    if problem := crs_problem(document.get("crs")):
        raise TraceError(path, None, problem)
    if document["type"] != "FeatureCollection":
        return [document if document["type"] == "Feature" else {"geometry": document}]
    if not isinstance(features := document.get("features"), list):
        raise TraceError(path, None, 'found no list of "features"; export the file again')
    return features


def _tags(properties: dict[str, Any]) -> Tags:
    """Return the non-null properties, with the OSM tags that osmtogeojson nests and that GDAL packs into one text."""
    packed = _HSTORE_PAIR.findall(str(properties.get("other_tags", "")))
    nested = properties["tags"] if isinstance(properties.get("tags"), dict) else {}
    return {key: value for key, value in (*packed, *nested.items(), *properties.items()) if value is not None}


def _shapes(geometry: Any) -> Iterator[shapely.Geometry]:
    if geometry is None:
        return
    kind = _expect(dict, geometry).get("type")
    coordinates = geometry.get("coordinates")
    if kind == "GeometryCollection":
        for part in _expect(list, geometry.get("geometries")):
            yield from _shapes(part)
    elif kind == "LineString":
        yield shapely.LineString(_corners(coordinates, 2))
    elif kind == "MultiLineString":
        for line in _expect(list, coordinates):
            yield shapely.LineString(_corners(line, 2))
    elif kind in ("Polygon", "MultiPolygon"):
        if kind == "Polygon":
            coordinates = [coordinates]
        for polygon in _expect(list, coordinates):
            rings = [_corners(ring, 4) for ring in _expect(list, polygon)]
            if any(ring[0] != ring[-1] for ring in rings):
                raise ValueError("found a ring that is not closed; repeat its first position at the end")
            if rings:
                yield shapely.Polygon(rings[0], rings[1:])
    elif kind not in ("Point", "MultiPoint"):
        raise ValueError(f"found the type {reprlib.repr(kind)}; expected a GeoJSON geometry, such as Polygon")


def _corners(positions: Any, minimum: int) -> list[list[float]]:
    for point in _expect(list, positions):
        is_numeric = len(_expect(list, point)) >= 2 and all(type(value) in (int, float) for value in point)
        if not is_numeric or not is_on_earth(point[0], point[1]):
            raise ValueError(f"found the position {reprlib.repr(point)}; expected [longitude, latitude] in degrees")
    if len(positions) < minimum:
        raise ValueError(f"found a line or ring with too few positions; expected at least {minimum}")
    return [point[:2] for point in positions]


def _expect(kind: type, value: Any) -> Any:
    if not isinstance(value, kind):
        raise ValueError(f"found {reprlib.repr(value)}; expected {'a list' if kind is list else 'an object'}")
    return value
