"""The obstacles of a place: which features of a map file count, what each one loses, and where it is in meters."""

from __future__ import annotations

import math
import reprlib
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy as np
import shapely

from mobility.footprints import geojson, osm
from mobility.footprints.feature import MOST_CORNERS, TOO_MANY, Feature
from mobility.footprints.shadows import Footprint, Shadows
from mobility.geo import Origin
from mobility.textfile import TraceError, open_bytes

FARTHEST = 1e6  # m from the origin; the plane distorts shapes beyond
MOST_LOSS = 1000.0  # dB, or dB/m
LOSSES = ("wall_loss", "depth_loss")  # properties or tags with which a feature states its own
OSM_KEYS = frozenset(("building", "barrier", "highway", "landuse", "natural", "osm_id", "osmid", "@id"))

Loss = tuple[float, float]  # dB per wall, dB per meter inside


@dataclass(frozen=True)
class Site:
    """footprints: at least one. notes: what was skipped. from_osm: the file has OpenStreetMap's format or tags."""

    footprints: Sequence[Footprint]
    notes: Sequence[str]
    from_osm: bool

    @cached_property
    def shadows(self) -> Shadows:
        return Shadows(self.footprints)

    def distances(self, points: np.ndarray) -> np.ndarray:
        """For each footprint, the distance (m) to the bounding box of `points` (k, 2)."""
        (left, bottom), (right, top) = points.min(axis=0), points.max(axis=0)
        box = shapely.MultiPoint([(x, y) for x in (left, right) for y in (bottom, top)]).convex_hull  # may be flat
        return np.asarray(shapely.distance(box, [one.shape for one in self.footprints]))


def read(path: Path, origin: Origin, default: Loss, kinds: Sequence[tuple[str, Loss]] = ()) -> Site:
    """The obstacles in a GeoJSON or OSM XML file, in m east and north of `origin`.

    default: the loss of buildings and walls; in a file without OSM tags, of every feature.
    kinds: the losses of features with a tag, "key" or "key=value"; the first match applies.
    Raises TraceError, also for a file without obstacles.
    """
    features, from_osm = _features(path)
    found: list[Footprint] = []
    skipped: dict[str, list[str]] = defaultdict(list)
    for feature in features:
        built = not from_osm or _built(feature.tags)
        loss = next((loss for tag, loss in kinds if _has(feature.tags, tag)), default if built else None)
        if loss is None and feature.tags.keys().isdisjoint(LOSSES):
            skipped["other than buildings and walls, with no stated loss"].append(feature.name)
        elif feature.flaw or not shapely.is_valid(feature.shapes).all():
            skipped[feature.flaw or "with an outline that crosses itself or has no extent"].append(feature.name)
        else:
            wall, depth = _own_loss(path, feature, loss or (0.0, 0.0))
            found += [Footprint(shape, wall, depth, not built) for shape in _shapes(feature, loss is default)]
    notes = [f"skipped features {why}: {_some(names)}" for why, names in skipped.items()]
    if not found:
        details = "".join(f" ({note})" for note in notes)
        raise TraceError(path, None, f"found no obstacles{details}; give a map with buildings or walls")
    unused = [tag for tag, _ in kinds if not any(_has(feature.tags, tag) for feature in features)]
    notes += [f"no feature has the tag {_some(unused)}; check the spelling"] if unused else []
    return Site(_projected(path, found, origin), notes, from_osm)


def _features(path: Path) -> tuple[list[Feature], bool]:
    """The features, and whether they have OSM tags."""
    with open_bytes(path) as stream:
        first = stream.read(4096).decode("utf-8-sig", "replace").lstrip()[:1]
    if first not in ("<", "{"):
        raise TraceError(path, None, "found neither GeoJSON nor OSM XML; export the map in one of these formats")
    features, corners = [], 0
    for feature in (osm.read if first == "<" else geojson.read)(path):
        features.append(feature)
        corners += max(1, shapely.count_coordinates(feature.shapes))
        if corners > MOST_CORNERS:
            raise TraceError(path, None, TOO_MANY)
    return features, first == "<" or any(not OSM_KEYS.isdisjoint(feature.tags) for feature in features)


def _has(tags: Mapping[str, object], tag: str) -> bool:
    key, _, value = tag.partition("=")
    return key in tags and (str(tags[key]) == value if value else tags[key] != "no")


def _built(tags: Mapping[str, object]) -> bool:
    """Whether OSM tags describe something with walls above the ground."""
    walled = tags.get("building", "no") not in ("no", "roof", "carport") or tags.get("barrier") in ("wall", "city_wall")
    return walled and tags.get("location") != "underground"


def _shapes(feature: Feature, by_default: bool) -> list[shapely.Geometry]:
    """A wall around a yard is a line, unless a loss was stated for what it encloses."""
    tags = feature.tags
    if by_default and _has(tags, "barrier") and not _has(tags, "building") and "depth_loss" not in tags:
        return [line for shape in feature.shapes for line in list(shapely.get_rings(shape)) or [shape]]
    return feature.shapes


def _own_loss(path: Path, feature: Feature, loss: Loss) -> Iterator[float]:
    for key, otherwise in zip(LOSSES, loss, strict=True):
        stated = feature.tags.get(key, otherwise)
        try:
            value = float(str(stated))
        except ValueError:
            value = math.nan
        if not 0 <= value <= MOST_LOSS:
            found = f"{feature.name}: found {key} = {reprlib.repr(stated)}"
            raise TraceError(path, None, f"{found}; expected a number from 0 to {MOST_LOSS:g}")
        yield value


def _projected(path: Path, footprints: list[Footprint], origin: Origin) -> list[Footprint]:
    def to_meters(degrees: np.ndarray) -> np.ndarray:
        points = origin.to_meters(degrees[:, 1], degrees[:, 0])
        if len(far := degrees[~(np.hypot(*points.T) <= FARTHEST)]):
            raise TraceError(
                path,
                None,
                f"found a corner at latitude {far[0, 1]:g}, longitude {far[0, 0]:g}, over {FARTHEST / 1000:,g} km from "
                f"the origin at latitude {origin.latitude:g}, longitude {origin.longitude:g}; check the origin, and "
                "that latitude and longitude are not swapped",
            )
        return points

    shapes = shapely.transform([one.shape for one in footprints], to_meters)
    return [one._replace(shape=shape) for one, shape in zip(footprints, shapes, strict=True)]


def _some(names: Sequence[str]) -> str:
    return ", ".join(names[:3]) + (f" and {len(names) - 3:,} more" if len(names) > 3 else "")
