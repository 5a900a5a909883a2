"""Reads the polygons and lines of a GeoJSON file (RFC 7946)."""

from __future__ import annotations

import json
import re
import reprlib
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import shapely

from mobility.footprints.feature import LIKE_A_LOSS, SMALLER, Feature, on_earth
from mobility.formats.values import members, quoted
from mobility.geo import crs_problem
from mobility.textfile import TraceError, open_bytes

MOST_TEXT = 1 << 24  # bytes; JSON is parsed as a whole
_PACKED = re.compile(r'"([^"]{1,255})"=>"([^"]{0,255})"')


def read(path: Path) -> Iterator[Feature]:
    """The features of a collection, or the file's only feature or geometry. Raises TraceError."""
    for number, item in enumerate(_features(path, _document(path)), 1):
        name = f"feature {number}"
        try:
            tags = _expect(dict, _expect(dict, item).get("properties") or {})
            shapes = list(_shapes(item.get("geometry")))
            _refuse_losses(item)
        except (ValueError, RecursionError) as error:
            raise TraceError(path, None, f"{name}: {error}") from None
        if isinstance(tags.get("tags"), dict):  # some converters nest the OSM tags
            tags = tags["tags"] | tags
        if isinstance(tags.get("other_tags"), str):  # GDAL packs the OSM tags that have no column into one text
            tags = dict(_PACKED.findall(tags["other_tags"])) | {k: v for k, v in tags.items() if v is not None}
        tags = {key: value for key, value in tags.items() if value is not None}  # a GIS writes empty cells as null
        yield Feature(name, tags, shapes, "" if shapes else "without a line or polygon")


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


def _features(path: Path, document: Any) -> list[Any]:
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
    return features


def _loss_in(place: object) -> str | None:
    return next(filter(LIKE_A_LOSS.search, place), None) if isinstance(place, dict) else None


def _refuse_losses(*places: object) -> None:
    """GeoJSON allows members of any name anywhere, but only a feature's properties are read. Raises ValueError."""
    for key in filter(None, map(_loss_in, places)):
        raise ValueError(f'found {quoted(key)} in the wrong place; put it into the "properties" of a Feature')


def _shapes(geometry: Any) -> Iterator[shapely.Geometry]:
    if geometry is None:
        return
    kind, coordinates = _expect(dict, geometry).get("type"), geometry.get("coordinates")
    _refuse_losses(geometry, geometry.get("properties"))
    if kind == "GeometryCollection":
        for part in _expect(list, geometry.get("geometries")):
            yield from _shapes(part)
    elif kind in ("LineString", "MultiLineString"):
        for line in [coordinates] if kind == "LineString" else _expect(list, coordinates):
            yield shapely.LineString(_corners(line, 2))
    elif kind in ("Polygon", "MultiPolygon"):
        for polygon in [coordinates] if kind == "Polygon" else _expect(list, coordinates):
            rings = [_corners(ring, 4) for ring in _expect(list, polygon)]
            if any(ring[0] != ring[-1] for ring in rings):
                raise ValueError("found a ring that is not closed; repeat its first position at the end")
            if rings:
                yield shapely.Polygon(rings[0], rings[1:])
    elif kind not in ("Point", "MultiPoint"):
        raise ValueError(f"found the type {reprlib.repr(kind)}; expected a GeoJSON geometry, such as Polygon")


def _corners(positions: Any, least: int) -> list[list[float]]:
    for at in _expect(list, positions):
        numbers = len(_expect(list, at)) >= 2 and all(type(value) in (int, float) for value in at)
        if not numbers or not on_earth(at[0], at[1]):
            raise ValueError(f"found the position {reprlib.repr(at)}; expected [longitude, latitude] in degrees")
    if len(positions) < least:
        raise ValueError(f"found a line or ring with too few positions; expected at least {least}")
    return [at[:2] for at in positions]


def _expect(kind: type, value: Any) -> Any:
    if not isinstance(value, kind):
        raise ValueError(f"found {reprlib.repr(value)}; expected {'a list' if kind is list else 'an object'}")
    return value
