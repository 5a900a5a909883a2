"""Selects the obstacles among the features of a map file, assigns their losses and projects them to meters."""

import math
import reprlib
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy as np
import shapely

from roamcast.mobility.geo import Origin
from roamcast.mobility.io.base import Head
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import is_number
from roamcast.mobility.obstacles import geojson, osm, sumo
from roamcast.mobility.obstacles.attenuation import Footprint, WallIndex
from roamcast.mobility.obstacles.feature import (
    LOSS_KEYS,
    MAX_CORNERS,
    TOO_MANY_CORNERS,
    Feature,
    Tags,
    has_tag,
    is_area,
    is_filled,
    is_line,
)

MAX_DISTANCE = 1e6  # m from the origin; the projection distorts shapes beyond
MAX_LOSS = 1000.0  # dB, or dB/m
OSM_KEYS = frozenset(("building", "barrier", "highway", "landuse", "natural", "osm_id", "osmid", "@id"))
_BARRIER_KEYS = ("barrier", "wall", "fence_type", "material", "height")  # these do not describe the enclosed ground
_NO_WALLS = ("building=roof", "building=carport", "location=underground")

type Loss = tuple[float, float]  # dB per wall, dB per meter inside
type _Key = tuple[bytes, float, float]  # a normalized shape and its losses


@dataclass(frozen=True)
class Site:
    """The obstacles of a map."""

    footprints: Sequence[Footprint]  # at least one
    skipped: int  # features that are not obstacles, or have no valid outline
    used_kinds: Collection[str]  # the tags of the kinds that apply to a footprint
    from_osm: bool  # whether the file has OSM's format or tags, or was converted from OSM

    @cached_property
    def wall_index(self) -> WallIndex:
        return WallIndex(self.footprints)

    def distances(self, points: np.ndarray) -> np.ndarray:
        """Return the distance (m) from each footprint to the bounding box of `points` (k, 2)."""
        (left, bottom) = points.min(axis=0)
        (right, top) = points.max(axis=0)
        box = shapely.MultiPoint([(x, y) for x in (left, right) for y in (bottom, top)]).convex_hull  # may be flat
        return np.asarray(shapely.distance(box, [footprint.shape for footprint in self.footprints]))

    def overshoot(self, points: np.ndarray) -> float:
        """Return how far (m) the farthest of `points` (k, 2) is outside the bounding box of all footprints."""
        low, high = shapely.total_bounds([footprint.shape for footprint in self.footprints]).reshape(2, 2)
        return float(np.hypot(*(points - points.clip(low, high)).T).max())


def read(path: Path, origin: Origin | None, default: Loss, kinds: Sequence[tuple[str, Loss]] = ()) -> Site:
    """Return the obstacles in a GeoJSON, OSM XML or SUMO polygon file, in m east and north of `origin`.

    origin: None keeps the meters of SUMO's road network.
    default: the loss of buildings and walls; in GeoJSON without OSM tags, of every feature.
    kinds: the losses of features with a tag, "key" or "key=value"; the first match applies.
    Raises TraceError, also for a file without obstacles.
    """
    features, is_classified, from_osm = _read_features(path, origin)
    footprints: dict[_Key, Footprint] = {}
    linear: set[_Key] = set()
    skipped = 0
    used_kinds = set()
    for feature in features:
        tags = feature.tags
        is_built = not is_classified or _has_walls(tags)
        kind, loss = next((kind for kind in kinds if has_tag(tags, kind[0])), ("", default if is_built else None))
        shapes = _shapes(feature, kind) if loss or tags.keys() & LOSS_KEYS else []
        if not shapes or not shapely.is_valid(shapes).all():
            skipped += 1
            continue
        used_kinds.add(kind)
        wall, depth = _feature_loss(path, feature, loss or (0.0, 0.0))
        is_enclosure = not has_tag(tags, "building") and (has_tag(tags, "barrier") or not depth)
        for shape in shapes:
            key = shape.normalize().wkb, wall, depth
            footprints[key] = Footprint(shape, wall, depth, not is_built, is_enclosure or not shape.area)
            if is_line(tags):
                linear.add(key)
    if not footprints:
        problem = f"found no obstacles with a valid outline ({skipped:,} features skipped)"
        raise TraceError(path, None, f"{problem}; give a map with buildings or walls")
    distinct = _deduplicate(footprints, linear)
    return Site(distinct if origin is None else _project(path, distinct, origin), skipped, used_kinds, from_osm)


def _deduplicate(footprints: dict[_Key, Footprint], linear: Collection[_Key]) -> list[Footprint]:
    """Keep either the line or the polygon where osmium exports a closed way as both. `linear` ones stay lines."""
    duplicates = set()
    for key, footprint in footprints.items():
        if footprint.solid and (outline := (footprint.shape.exterior.normalize().wkb, *key[1:])) in footprints:
            duplicates.add(key if outline in linear else outline)
    return [footprint for key, footprint in footprints.items() if key not in duplicates]


def _read_features(path: Path, origin: Origin | None) -> tuple[list[Feature], bool, bool]:
    """Return the features, whether their tags tell buildings from other features, and whether they come from OSM."""
    head = Head(path)
    first = head.text.lstrip()[:1]
    if first not in ("<", "{"):
        found = "found neither GeoJSON nor OSM XML nor SUMO's polygons"
        raise TraceError(path, None, f"{found}; export the map in one of these formats")
    if first == "<" and head.tags and head.tags[0] in sumo.ROOTS:
        return _collect(path, sumo.read(path, in_degrees=origin is not None)), True, "<osm-files " in head.text
    if origin is None:
        found = "found a map in degrees and a movement in meters"
        raise TraceError(path, None, f"{found}; add origin = [latitude, longitude] of x = y = 0")
    features = _collect(path, osm.read(path) if first == "<" else geojson.read(path))
    from_osm = first == "<" or any(not OSM_KEYS.isdisjoint(feature.tags) for feature in features)
    return features, from_osm, from_osm


def _collect(path: Path, features: Iterable[Feature]) -> list[Feature]:
    """Return the features as a list. Raises TraceError if they have too many corners."""
    collected = []
    corners = 0
    for feature in features:
        collected.append(feature)
        corners += max(1, shapely.count_coordinates(feature.shapes))
        if corners > MAX_CORNERS:
            raise TraceError(path, None, TOO_MANY_CORNERS)
    return collected


def _has_walls(tags: Tags) -> bool:
    """Return whether OSM tags describe something with walls above the ground."""
    if has_tag(tags, "barrier=wall") or has_tag(tags, "barrier=city_wall"):
        return not has_tag(tags, "location=underground")
    return has_tag(tags, "building") and not any(has_tag(tags, tag) for tag in _NO_WALLS)


def _shapes(feature: Feature, kind: str) -> list[shapely.Geometry]:
    """Return the shapes, with areas filled, and barriers as lines unless the enclosed ground has a loss.

    kind: the tag that gave the feature its loss, if any.
    """
    tags = feature.tags
    as_barrier = not kind or (kind.partition("=")[0] in _BARRIER_KEYS and not is_filled(tags))
    if as_barrier and has_tag(tags, "barrier") and not has_tag(tags, "building") and "depth_loss" not in tags:
        return [line for shape in feature.shapes for line in list(shapely.get_rings(shape)) or [shape]]
    if is_area(tags):
        return [
            shapely.Polygon(shape.coords) if shapely.is_ring(shape) and shape.length else shape
            for shape in feature.shapes
        ]
    return feature.shapes


def _feature_loss(path: Path, feature: Feature, loss: Loss) -> Iterator[float]:
    for key, default in zip(LOSS_KEYS, loss, strict=True):
        stated = feature.tags.get(key, default)
        value = float(str(stated)) if is_number(str(stated)) else math.nan
        if not 0 <= value <= MAX_LOSS:
            found = f"{feature.name}: found {key} = {reprlib.repr(stated)}"
            raise TraceError(path, None, f"{found}; expected a number from 0 to {MAX_LOSS:g}")
        yield value


def _project(path: Path, footprints: list[Footprint], origin: Origin) -> list[Footprint]:
    def to_meters(degrees: np.ndarray) -> np.ndarray:
        points = origin.to_meters(degrees[:, 1], degrees[:, 0])
        if len(far := degrees[~(np.hypot(*points.T) <= MAX_DISTANCE)]):
            raise TraceError(
                path,
                None,
                f"found a corner at latitude {far[0, 1]:g}, longitude {far[0, 0]:g}, over {MAX_DISTANCE / 1000:,g} km "
                f"from the origin at latitude {origin.latitude:g}, longitude {origin.longitude:g}; check the "
                "origin, and that latitude and longitude are not swapped",
            )
        return points

    shapes = shapely.transform([footprint.shape for footprint in footprints], to_meters)
    return [footprint._replace(shape=shape) for footprint, shape in zip(footprints, shapes, strict=True)]
