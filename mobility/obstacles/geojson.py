"""Reads the polygons and lines of a GeoJSON file (RFC 7946)."""

from __future__ import annotations

import json
import re
import reprlib
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import shapely

from roamcast.mobility.geo import crs_problem, within_bounds
from roamcast.mobility.io.textfile import TraceError, open_bytes
from roamcast.mobility.io.values import is_nested, members, quoted
from roamcast.mobility.obstacles.feature import LIKE_A_LOSS, NO_SHAPE, SMALLER, Feature, on_earth
from roamcast.mobility.obstacles.unread import Unread

MOST_TEXT = 1 << 24  # bytes; JSON is parsed as a whole
_PACKED = re.compile(r'"((?:[^"\\]|\\.){1,255})"=>"((?:[^"\\]|\\.){0,255})"(?:, ?|\Z)')
_HARMLESS = frozenset(  # members of any object
    "bbox id name title description generator copyright attribution license timestamp geometry_name "
    "timeStamp xy_coordinate_resolution".split()
)

_TOTALS = ("totalFeatures", "numberMatched", "numberReturned")  # of a WFS server, which sends only so many at a time

Skip = Callable[[str], None]  # takes what is passed over


def read(path: Path, unread: Unread) -> Iterator[Feature]:
    """The features of a collection, or the file's only feature or geometry. Raises TraceError."""
    document, every = _document(path), list[shapely.Geometry]()
    for number, item in enumerate(_features(path, document, unread), 1):
        name = f"feature {number}"
        skip = partial(unread.add, place=name)
        try:
            tags, hidden = _tags(_expect(dict, _expect(dict, item).get("properties") or {}))
            parts = list(_shapes(item.get("geometry"), skip))
            _refuse_losses(item)
            _other_members(item, ("properties", "geometry"), skip)
        except (ValueError, RecursionError) as error:
            raise TraceError(path, None, f"{name}: {error}") from None
        if item.get("type", "Feature") != "Feature":
            skip(f"the type {quoted(str(item['type']))}")
        shapes = [part for part in parts if part is not None]
        boxes = [one["bbox"] for one in (item, item.get("geometry") or {}) if "bbox" in one]
        if boxes and not all(within_bounds(box, shapely.get_coordinates(shapes)) for box in boxes):
            skip("a bbox that does not hold its feature")
        every += shapes
        if 0 < len(shapes) < len(parts):
            skip("a point or empty part of a geometry")
        yield Feature(name, tags, shapes, "" if shapes else NO_SHAPE, hidden, item.get("id"))
    if not within_bounds(document.get("bbox"), shapely.get_coordinates(every)):
        unread.add("a bbox that does not hold the features", "the collection")


def _tags(properties: dict[str, Any]) -> tuple[dict[str, object], list[tuple[str, object]]]:
    """The properties with the OSM tags that converters nest or pack, and those that an earlier one overrides."""
    inner: list[tuple[str, object]] = []
    if isinstance(properties.get("tags"), dict):
        inner += properties.pop("tags").items()
    if isinstance(packed := properties.get("other_tags"), str):  # GDAL's text of the tags that have no column
        at = 0
        while pair := _PACKED.match(packed, at):
            inner.append((pair[1], pair[2]))
            at = pair.end()
        properties["other_tags"] = packed[at:] or None
    tags: dict[str, object] = {}
    hidden = []
    for key, value in (*properties.items(), *inner):
        if value is not None and str(tags.setdefault(key, value)) != str(value):  # a GIS writes empty cells as null
            hidden.append((key, value))
    return tags, hidden


def _other_members(place: dict[str, Any], used: tuple[str, ...], skip: Skip) -> None:
    """Account for the members of an object that its reader has not `used`. Raises ValueError."""
    if problem := crs_problem(place.get("crs")):
        raise ValueError(problem)
    for key, value in place.items():
        harmless = value in (None, {}, []) or (key in _HARMLESS and not is_nested(value))
        if key not in ("type", "crs", *used) and not harmless:
            skip(f"the member {quoted(key)}")


def _document(path: Path) -> Any:
    with open_bytes(path) as stream:
        text = stream.read(MOST_TEXT + 1)
    if len(text) > MOST_TEXT:
        raise TraceError(path, None, f"found more than {MOST_TEXT >> 20} MiB of GeoJSON; {SMALLER}")
    try:
        return json.loads(text.decode("utf-8-sig"), object_pairs_hook=partial(members, path))
    except UnicodeDecodeError:
        raise TraceError(path, None, "found text that is not UTF-8; save the file as UTF-8") from None
    except json.JSONDecodeError as error:
        problem = f"found invalid or truncated JSON at column {error.colno}; export the file again"
        raise TraceError(path, error.lineno, problem) from None
    except (RecursionError, ValueError):
        raise TraceError(path, None, "found extremely deep nesting or long numbers; expected GeoJSON") from None


def _features(path: Path, document: Any, unread: Unread) -> list[Any]:
    if not isinstance(document, dict) or "type" not in document:
        raise TraceError(path, None, 'found JSON without a "type"; export the map as GeoJSON or OSM XML')
    if problem := crs_problem(document.get("crs")):
        raise TraceError(path, None, problem)
    if document["type"] != "FeatureCollection":
        return [document if document["type"] == "Feature" else {"geometry": document}]
    if not isinstance(features := document.get("features"), list):
        raise TraceError(path, None, 'found no list of "features"; export the file again')
    if key := _loss_in(document) or _loss_in(document.get("properties")):
        raise TraceError(path, None, f"found {quoted(key)} for the whole collection; give it in [radio.obstacles]")
    skip = partial(unread.add, place="the collection")
    _other_members(document, ("features", *_TOTALS), skip)
    for key in _TOTALS:
        if (total := document.get(key)) not in (None, "unknown", len(features), str(len(features))):
            shown = f"{total:,}" if isinstance(total, int) else quoted(str(total))
            skip(f"{key} = {shown}, although the file has {len(features):,}, so a part of the map may be missing")
    return features


def _loss_in(place: object) -> str | None:
    return next(filter(LIKE_A_LOSS.search, place), None) if isinstance(place, dict) else None


def _refuse_losses(*places: object) -> None:
    """GeoJSON allows members of any name anywhere, but only a feature's properties are read. Raises ValueError."""
    for key in filter(None, map(_loss_in, places)):
        raise ValueError(f'found {quoted(key)} in the wrong place; put it into the "properties" of a Feature')


def _shapes(geometry: Any, skip: Skip) -> Iterator[shapely.Geometry | None]:
    """The lines and polygons, and None for each part that is neither."""
    if geometry is None:
        yield None
        return
    kind, coordinates = _expect(dict, geometry).get("type"), geometry.get("coordinates")
    _refuse_losses(geometry, geometry.get("properties"))
    _other_members(geometry, ("geometries" if kind == "GeometryCollection" else "coordinates",), skip)
    if kind == "GeometryCollection":
        for part in _expect(list, geometry.get("geometries")):
            yield from _shapes(part, skip)
    elif kind in ("LineString", "MultiLineString"):
        for line in [coordinates] if kind == "LineString" else _expect(list, coordinates):
            yield shapely.LineString(_corners(line, 2, skip))
    elif kind in ("Polygon", "MultiPolygon"):
        for polygon in [coordinates] if kind == "Polygon" else _expect(list, coordinates):
            rings = [_corners(ring, 4, skip) for ring in _expect(list, polygon)]
            if any(ring[0] != ring[-1] for ring in rings):
                raise ValueError("found a ring that is not closed; repeat its first position at the end")
            yield shapely.Polygon(rings[0], rings[1:]) if rings else None
    elif kind in ("Point", "MultiPoint"):
        yield None
    else:
        raise ValueError(f"found the type {reprlib.repr(kind)}; expected a GeoJSON geometry, such as Polygon")


def _corners(positions: Any, least: int, skip: Skip) -> list[list[float]]:
    for at in _expect(list, positions):
        numbers = len(_expect(list, at)) >= 2 and all(type(value) in (int, float) for value in at)
        if not numbers or not on_earth(at[0], at[1]):
            raise ValueError(f"found the position {reprlib.repr(at)}; expected [longitude, latitude] in degrees")
        if len(at) > 3:
            skip("a position's fourth number")
    if 0 < sum(len(at) == 3 and at[2] != 0 for at in positions) < sum(len(at) == 2 for at in positions):
        skip("a third number that few positions of a line have, as from a decimal comma")
    if len(positions) < least:
        raise ValueError(f"found a line or ring with too few positions; expected at least {least}")
    return [at[:2] for at in positions]


def _expect(kind: type, value: Any) -> Any:
    if not isinstance(value, kind):
        raise ValueError(f"found {reprlib.repr(value)}; expected {'a list' if kind is list else 'an object'}")
    return value
