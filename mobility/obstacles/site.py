"""The obstacles of a place: which features of a map file count, what each one loses, and where it is in meters."""

from __future__ import annotations

import math
import re
import reprlib
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy as np
import shapely

from roamcast.mobility.geo import Origin
from roamcast.mobility.io.textfile import TraceError, open_bytes
from roamcast.mobility.io.values import is_number, quoted
from roamcast.mobility.obstacles import geojson, osm, overlaps
from roamcast.mobility.obstacles.attenuation import Footprint, Shadows
from roamcast.mobility.obstacles.feature import (
    CROSSES,
    LIKE_A_LOSS,
    LOSSES,
    MOST_CORNERS,
    TOO_MANY,
    Feature,
    has,
    is_area,
    is_filled,
    is_ground,
    is_hollow,
    is_known_area,
    is_line,
    is_usual_building,
)
from roamcast.mobility.obstacles.unread import Unread

FARTHEST = 1e6  # m from the origin; the plane distorts shapes beyond
MOST_LOSS = 1000.0  # dB, or dB/m
WIDEST = 0.03  # degrees of latitude, over 3 km: no building is that large
_STRAY = 30  # times as far from the middle of a feature as all its other corners
SLIVER = 1e-10  # square degrees, about 1 m²
_DEGREE = 111_200.0  # m of latitude
_BY_HAND, _DECIMALS = 100, 4  # so many corners with no more decimals are not written by hand
_TILES = 4  # that can cut one house; if more pieces have the id 0, it is what a GIS writes for none
_CELLS, _MOST_STEPS = 500, 1_000_000  # across the hosts' area, and along their ways, to find gaps between exports
_ID = re.compile(r"(?i)@?id|[fg]id|ogc_fid|objectid|osm_?id|osm_way_id|full_id|gml_id|[gu]uid")  # of one feature
OSM_KEYS = frozenset(("building", "barrier", "highway", "landuse", "natural", "osm_id", "osmid", "@id"))
_OF_A_BARRIER = ("barrier", "wall", "fence_type", "material", "height")  # keys that say nothing of what it encloses
_OF_LAND = ("landuse", "landcover", "natural", "leisure", "amenity")
_MAYBE_NONE = "features that may be underground or have no walls count as obstacles"
_REPEATED = "features that repeat an earlier outline count only once"
_PIECES = "pieces of one feature that touch, or nearly, have walls between them, unless you join them"
_CROWDED = "the map is too crowded to look for all overlaps, whose losses add up, so the search ends at"
_ONLY_WALLS = "closed lines are only walls, and need to be polygons for a depth_loss"
_NO_DEPTH = "lines have no inside, so these get no depth_loss"
_NO_EFFECT = "lines have no inside, so these have no effect without a wall_loss"
_CLIPPED = (
    "no way crosses its <bounds>, so buildings and walls at the edge may have lost corners; cut the map with "
    "osmconvert's --complete-ways"
)
_NO_WALLS = ("building=roof", "building=carport", "location=underground")
_MAYBE_NO_WALLS = """
    parking=underground parking=carports wall=no amenity=shelter man_made=canopy man_made=reservoir_covered
    building=canopy building=shelter building=carports building=underground
""".split()
_OFF_THE_GROUND = ("building:levels=0", "building:min_level", "min_height", "building=bridge", "man_made=bridge")
_NOT_STANDING = ("proposed", "planned", "construction", "demolished", "destroyed", "collapsed", "razed", "ruins")

Loss = tuple[float, float]  # dB per wall, dB per meter inside
_Key = tuple[bytes, float, float]  # a shape and its losses


@dataclass(frozen=True)
class Site:
    """footprints: at least one. notes: what was skipped or is doubtful. from_osm: it has OSM's format or tags.

    defaults: those of LOSSES that some footprint takes from the default.
    bounds: the areas that were exported, if the file says so.
    """

    footprints: Sequence[Footprint]
    notes: Sequence[str]
    from_osm: bool
    defaults: Collection[str]
    origin: Origin
    bounds: Sequence[osm.Bounds]

    @cached_property
    def shadows(self) -> Shadows:
        return Shadows(self.footprints)

    def distances(self, points: np.ndarray) -> np.ndarray:
        """For each footprint, the distance (m) to the bounding box of `points` (k, 2)."""
        (left, bottom), (right, top) = points.min(axis=0), points.max(axis=0)
        box = shapely.MultiPoint([(x, y) for x in (left, right) for y in (bottom, top)]).convex_hull  # may be flat
        return np.asarray(shapely.distance(box, [one.shape for one in self.footprints]))

    def beyond(self, points: np.ndarray) -> float:
        """How far (m) the farthest of `points` (k, 2) is outside the bounding box of all footprints."""
        low, high = shapely.total_bounds([one.shape for one in self.footprints]).reshape(2, 2)
        return float(np.hypot(*(points - points.clip(low, high)).T).max())

    def unexported(self, *ways: np.ndarray) -> float:
        """How far (m) hosts get from the `bounds`; 0 without any. ways: the waypoints (k, 2) of each host."""
        if not self.bounds:
            return 0.0
        lines = shapely.MultiLineString([np.vstack((way, way[-1:])) for way in ways])
        points = shapely.get_coordinates(lines.convex_hull)
        if len(self.bounds) > 1:  # there may be gaps between them
            points = np.vstack((points, _along(lines)))
        places, boxes = self.origin.to_degrees(points), np.array(self.bounds)
        nearest = np.full(len(places), np.inf)
        for low, high in zip(boxes[:, :2], boxes[:, 2:], strict=True):
            north, east = (places - places.clip(low, high)).T
            nearest = np.minimum(nearest, np.hypot(north, east * np.cos(np.radians(places[:, 0]))))
        return float(nearest.max() * _DEGREE)


def _along(lines: shapely.MultiLineString) -> np.ndarray:
    """Points (k, 2) on the lines, at most one in each cell of a grid."""
    points = shapely.get_coordinates(lines)
    cell = max(1.0, np.ptp(points, axis=0).max() / _CELLS)
    parts = shapely.get_parts(lines)
    legs = shapely.segmentize(parts[shapely.length(parts) > 0], max(cell, lines.length / _MOST_STEPS))
    points = np.vstack((points, shapely.get_coordinates(legs)))
    cells = (points - points.min(axis=0)) // cell @ (1, _CELLS + 1)
    return points[np.unique(cells, return_index=True)[1]]


def read(path: Path, origin: Origin, default: Loss, kinds: Sequence[tuple[str, Loss]] = ()) -> Site:
    """The obstacles in a GeoJSON or OSM XML file, in m east and north of `origin`.

    default: the loss of buildings and walls; in a file without OSM tags, of every feature.
    kinds: the losses of features with a tag, "key" or "key=value"; the first match applies.
    Raises TraceError, also for a file without obstacles.
    """
    unread, asked = Unread(), {tag.partition("=")[0] for tag, _ in kinds}
    features, from_osm = _features(path, unread, export := osm.Export())
    found: dict[_Key, Footprint] = {}
    owners: dict[_Key, Feature] = {}
    noted: dict[str, list[str]] = defaultdict(list)
    taken: dict[str, set[str]] = {}  # by a kind's tag, or "" for the default: the losses that features take from it
    kind_of: dict[str, str] = {}  # by a feature's name, if it takes its depth_loss from a kind
    for feature in features:
        _check_spelling(path, feature)
        built = not from_osm or _built(feature.tags)
        tag, loss = next((kind for kind in kinds if has(feature.tags, kind[0])), ("", default if built else None))
        if loss is None and feature.tags.keys().isdisjoint(LOSSES):
            remarks = ["skipped features other than buildings and walls, with no stated loss"]
        elif feature.flaw or not shapely.is_valid(shapes := _shapes(feature, tag)).all():
            remarks = [f"skipped features {feature.flaw or CROSSES}"]
        else:
            wall, depth = _own_loss(path, feature, loss or (0.0, 0.0))
            yard = not has(feature.tags, "building") and (has(feature.tags, "barrier") or not depth)
            own = {
                (shape.normalize().wkb, wall, depth): Footprint(shape, wall, depth, not built, yard or not shape.area)
                for shape in shapes
            }
            remarks = [*_doubts(feature.tags, tag, own.values()), *_doubts_of_kind(feature.tags, tag, own.values())]
            if any(_may_be_no_obstacle({key: value}) for key, value in feature.hidden):
                remarks.append(_MAYBE_NONE)
            unread.tags(feature, asked)
            if loss is not None:
                felt = LOSSES if tag or any(one.solid for one in own.values()) else LOSSES[:1]
                taken.setdefault(tag, set()).update(set(felt) - feature.tags.keys())
            if tag and "depth_loss" not in feature.tags:
                kind_of[feature.name] = tag
            if len(own) < len(shapes) or any(key in found for key in own):
                remarks.append(_REPEATED)
            found |= own
            owners |= dict.fromkeys(own, feature)
        for remark in remarks:
            noted[remark].append(feature.name)
    for key, remark in list(_lines(found, owners, kind_of)):
        noted[remark].append(owners[key].name)
        if remark == _REPEATED:
            del found[key]
    for name, remark in dict.fromkeys(_doubts_of_areas(found, owners)):
        noted[remark].append(name)
    notes = [f"{remark}: {_some([*dict.fromkeys(names)])}" for remark, names in noted.items()] + list(unread.notes())
    if not found:
        details = "".join(f" ({note})" for note in notes)
        raise TraceError(path, None, f"found no obstacles{details}; give a map with buildings or walls")
    if not from_osm and len(features) > 1:
        notes.append("the file has no OSM tags, so every polygon and line is an obstacle, even a road or a boundary")
    notes += (*[_CLIPPED] * export.clipped, *_rounded(found.values()))
    notes += _unused([tag for tag, _ in kinds], features)
    notes += _overridden(kinds, taken)
    told = {name for remark in (_ONLY_WALLS, _NO_DEPTH, _NO_EFFECT) for name in noted[remark]}
    notes += _only_lines(kinds, kind_of, told | {owners[key].name for key, one in found.items() if one.solid})
    footprints = _projected(path, list(found.values()), origin)
    return Site(footprints, notes, from_osm, taken.get("", ()), origin, export.bounds)


def _lines(
    found: Mapping[_Key, Footprint], owners: Mapping[_Key, Feature], of_a_kind: Collection[str]
) -> Iterator[tuple[_Key, str]]:
    """Remarks on lines that repeat a polygon, as in osmium's exports, or stand for one, as in CAD drawings.

    of_a_kind: the names of the features whose depth_loss is that of a kind.
    """
    filled = {(one.shape.exterior.normalize().wkb, *key[1:]): key for key, one in found.items() if one.solid}
    for key, one in found.items():
        tags = owners[key].tags
        linear = has(tags, "barrier") or is_line(tags)
        if key in filled:
            yield filled[key] if is_line(tags) else key, _REPEATED
        elif shapely.is_ring(one.shape) and all(key[1:]) and not linear:
            yield key, _ONLY_WALLS
        elif not one.solid and all(key[1:]):
            if "depth_loss" in tags or is_ground(tags) or (owners[key].name in of_a_kind and not linear):
                yield key, _NO_DEPTH


def _doubts_of_areas(found: Mapping[_Key, Footprint], owners: Mapping[_Key, Feature]) -> Iterator[tuple[str, str]]:
    """Names of features, and remarks on their polygons."""
    for key, one in found.items():
        if one.solid and one.depth_loss and (remark := _doubt_of_filling(owners[key])):
            yield owners[key].name, remark
    for search in (_overlapping, _cut_up):
        for key, remark in search(found, owners):
            yield owners[key].name, remark


def _doubt_of_filling(feature: Feature) -> str | None:
    """A remark if the inside that gets a depth_loss may not belong to the feature. Barriers have their own."""
    tags = feature.tags
    meant = "depth_loss" in tags or has(tags, "type=multipolygon") or has(tags, "barrier")
    if is_hollow(tags) or (is_line(tags) and not meant):
        return "features with area=no or the tags of a line are filled and get a depth_loss, unless drawn as lines"
    if feature.closed_way and not meant and not is_known_area(tags):
        return "closed ways that may be only lines are filled and get a depth_loss, so tag them area=yes or area=no"
    return None


def _is_land(tags: Mapping[str, object]) -> bool:
    """Whether it is ground on which buildings may well stand."""
    return any(has(tags, key) for key in _OF_LAND) and not has(tags, "building") and not has(tags, "building:part")


def _is_walled_land(tags: Mapping[str, object]) -> bool:
    return has(tags, "barrier") and _is_land(tags)


def _overlapping(found: Mapping[_Key, Footprint], owners: Mapping[_Key, Feature]) -> Iterator[tuple[_Key, str]]:
    """Footprints that reach well into another, as in merged maps and 3D models; but buildings may stand on land."""
    areas = [key for key, one in found.items() if one.shape.area > SLIVER and any(key[1:])]
    ground = [key for key in areas if found[key].terrain or _is_walled_land(owners[key].tags)]
    land = {key for key in ground if _is_land(owners[key].tags)}
    for keys in ([key for key in areas if key not in land], ground):
        try:
            for number in overlaps.overlapping([found[key].shape for key in keys]):
                yield keys[number], "where features overlap, their losses add up"
        except overlaps.Crowded as end:
            yield keys[end.args[0]], _CROWDED


def _cut_up(found: Mapping[_Key, Footprint], owners: Mapping[_Key, Feature]) -> Iterator[tuple[_Key, str]]:
    """Pieces that adjoin, as where an export is cut into tiles. Those that share an id or a tile's edge are one."""
    features = {feature.name: feature for feature in owners.values()}
    by_name = {name: _identities(feature) for name, feature in features.items()}
    ids = {key: by_name[owners[key].name] for key, one in found.items() if one.solid and one.wall_loss}
    pieces, edges = list(ids), defaultdict[_Key, set[tuple[str, str]]](set)
    for number, edge in overlaps.tile_edges([found[key].shape for key in pieces]):
        edges[pieces[number]].add(("tile edge", edge))
    ids |= {key: ids[key] | own for key, own in edges.items()}
    counts = Counter(identity for own in ids.values() for identity in own)
    shared = {(key, value) for (key, value), count in counts.items() if count > 1 and (value != "0" or count <= _TILES)}
    keys = [key for key, own in ids.items() if own & shared]
    try:
        for number, others in overlaps.adjoining([found[key].shape for key in keys]):
            if any(ids[keys[number]] & ids[keys[other]] & shared for other in others):
                yield keys[number], _PIECES
    except overlaps.Crowded as end:
        yield keys[end.args[0]], _CROWDED


def _identities(feature: Feature) -> set[tuple[str, str]]:
    """Kinds of id and their values. An export may number its rows, so one id that is shared is enough."""
    tags = feature.tags
    ids = {(key, str(tags[key])) for key in tags if _ID.fullmatch(key) and (has(tags, key) or tags[key] in (0, "0"))}
    return ids | {("", feature.name)} | (set() if feature.id in (None, "") else {("id", str(feature.id))})


def _doubts_of_kind(tags: Mapping[str, object], kind: str, footprints: Collection[Footprint]) -> Iterator[str]:
    """kind: the tag that gave the feature its loss, if any."""
    by_default = not kind and tags.keys().isdisjoint(LOSSES)
    if by_default and any(one.solid and _is_wide(one.shape) for one in footprints):
        yield "features more than 3 km wide count as buildings, so check that the map is in degrees"
    elif any(_has_stray_corner(one.shape, 2 if has(tags, "barrier") else 3) for one in footprints):
        yield "features with one corner over 3 km from all their others count as drawn, so check that corner"
    of_ground = kind and kind.partition("=")[0] not in _OF_A_BARRIER and "wall_loss" not in tags
    if not of_ground or not _built(tags) or any(one.wall_loss for one in footprints):
        return
    if has(tags, "barrier"):
        yield "walled areas lose nothing at their walls, because their kind has no wall_loss"
    elif not kind.startswith("building") and any(one.depth_loss for one in footprints):
        yield 'buildings count as terrain, because their kind has no wall_loss, unless a kind "building" comes first'


def _is_wide(shape: shapely.Geometry) -> bool:
    west, south, east, north = shape.bounds
    return bool(max(north - south, (east - west) * math.cos(math.radians(south))) > WIDEST)


def _has_stray_corner(shape: shapely.Geometry, least: int) -> bool:
    """least: corners that it takes to tell. A line of two without tags may be an endless wall on purpose."""
    if not _is_wide(shape) or len(corners := np.unique(shapely.get_coordinates(shape), axis=0)) < least:
        return False
    middle = corners[np.abs(corners - np.median(corners, axis=0)).sum(axis=1).argmin()]
    *_, others, farthest = np.sort(np.hypot(*(corners - middle).T))
    return bool(farthest > _STRAY * others)


def _may_be_no_obstacle(tags: Mapping[str, object]) -> bool:
    signs = (*_NO_WALLS, *_MAYBE_NO_WALLS, *_OFF_THE_GROUND)
    return str(tags.get("layer")).startswith("-") or any(has(tags, tag) for tag in signs)


def _doubts(tags: Mapping[str, object], kind: str, footprints: Collection[Footprint]) -> Iterator[str]:
    """kind: the tag that gave the feature its loss, if any."""
    gone = any(has(tags, f"building={state}") for state in _NOT_STANDING)
    if _may_be_no_obstacle(tags):
        yield _MAYBE_NONE
    elif not gone and has(tags, "building") and tags.keys().isdisjoint(LOSSES) and not is_usual_building(tags, kind):
        yield "buildings of unusual types count like any other, unless a kind states their loss"
    if gone:
        yield "buildings that are planned, unfinished or gone count as obstacles"
    thick = not kind and has(tags, "barrier") and is_filled(tags) and not _is_land(tags)
    if thick and any(one.wall_loss and shapely.is_ring(one.shape) for one in footprints):
        yield "barriers with area=yes lose their wall_loss on both sides and nothing inside, unless they have a kind"
    of_the_land = is_area(tags) and kind.partition("=")[0] in _OF_LAND
    open_ground = has(tags, "barrier") and not (is_filled(tags) or has(tags, "building") or of_the_land)
    if open_ground and any(one.depth_loss and one.solid for one in footprints):
        whose = "their own depth_loss" if "depth_loss" in tags else "the depth_loss of their kind"
        yield f"{whose} applies to all the ground within these barriers"
    if any(one.depth_loss and not one.wall_loss and not one.solid for one in footprints):
        yield _NO_EFFECT


def _rounded(footprints: Collection[Footprint]) -> Iterator[str]:
    """A note on degrees that an export has rounded to about the size of a house."""
    corners = shapely.get_coordinates([one.shape for one in footprints if not one.terrain])
    if len(corners) >= _BY_HAND and np.abs(corners - corners.round(_DECIMALS)).max() < 1e-9:
        yield (
            f"its degrees have at most {_DECIMALS} decimals, so walls are rounded to about 10 m or more; export them "
            "with 6 decimals or more"
        )


def _unused(tags: list[str], features: list[Feature]) -> Iterator[str]:
    """Notes on the kinds that apply to no feature."""
    if absent := [tag for tag in tags if not any(has(feature.tags, tag) for feature in features)]:
        yield f"no feature has the tag {_some(absent)}; check the spelling"
    used = {next((k for k, tag in enumerate(tags) if has(feature.tags, tag)), None) for feature in features}
    if hidden := [tag for k, tag in enumerate(tags) if k not in used and tag not in absent]:
        yield f"an earlier kind takes all features with the tag {_some(hidden)}; list the more specific kind first"


def _overridden(kinds: Sequence[tuple[str, Loss]], taken: Mapping[str, Collection[str]]) -> Iterator[str]:
    """Notes on losses of kinds in place of which all their features have their own."""
    for tag, losses in kinds:
        for key, value in zip(LOSSES, losses, strict=True):
            if value and tag in taken and key not in taken[tag]:
                yield f"the {key} of the kind {tag} has no effect, because all its features state their own"


def _only_lines(kinds: Sequence[tuple[str, Loss]], kind_of: Mapping[str, str], settled: set[str]) -> Iterator[str]:
    """Notes on kinds whose depth_loss only lines take. settled: features that have an inside, or a note of this."""
    idle = set(kind_of.values()) - {tag for name, tag in kind_of.items() if name in settled}
    for tag, (_, depth) in dict(reversed(kinds)).items():
        if depth and tag in idle:
            yield f"the depth_loss of the kind {tag} has no effect, because only lines take it; set it to 0"


def _features(path: Path, unread: Unread, export: osm.Export) -> tuple[list[Feature], bool]:
    """The features, and whether they have OSM tags."""
    with open_bytes(path) as stream:
        first = stream.read(4096).decode("utf-8-sig", "replace").lstrip()[:1]
    if first not in ("<", "{"):
        raise TraceError(path, None, "found neither GeoJSON nor OSM XML; export the map in one of these formats")
    features, corners = [], 0
    for feature in osm.read(path, unread, export) if first == "<" else geojson.read(path, unread):
        features.append(feature)
        corners += max(1, shapely.count_coordinates(feature.shapes))
        if corners > MOST_CORNERS:
            raise TraceError(path, None, TOO_MANY)
    return features, first == "<" or any(not OSM_KEYS.isdisjoint(feature.tags) for feature in features)


def _built(tags: Mapping[str, object]) -> bool:
    """Whether OSM tags describe something with walls above the ground."""
    if has(tags, "barrier=wall") or has(tags, "barrier=city_wall"):
        return not has(tags, "location=underground")
    return has(tags, "building") and not any(has(tags, tag) for tag in _NO_WALLS)


def _shapes(feature: Feature, kind: str) -> list[shapely.Geometry]:
    """A barrier around a yard is a line, unless a loss was stated for what it encloses. An area's outline is filled.

    kind: the tag that gave the feature its loss, if any.
    """
    tags = feature.tags
    as_barrier = not kind or (kind.partition("=")[0] in _OF_A_BARRIER and not is_filled(tags))
    if as_barrier and has(tags, "barrier") and not has(tags, "building") and "depth_loss" not in tags:
        return [line for shape in feature.shapes for line in list(shapely.get_rings(shape)) or [shape]]
    if is_area(tags) and not is_hollow(tags):
        return [
            shapely.Polygon(shape.coords) if shapely.is_ring(shape) and shape.length else shape
            for shape in feature.shapes
        ]
    return feature.shapes


def _check_spelling(path: Path, feature: Feature) -> None:
    for key in feature.tags:
        if key not in LOSSES and (like := LIKE_A_LOSS.search(key)):
            meant = f"{like[1].lower()}_loss"
            if like[0] == key or meant not in feature.tags:  # wall_loss_source may well stand next to wall_loss
                shown = key if like[0] == key else quoted(key)
                raise TraceError(path, None, f"{feature.name}: found {shown}; rename it to {meant}")


def _own_loss(path: Path, feature: Feature, loss: Loss) -> Iterator[float]:
    for key, otherwise in zip(LOSSES, loss, strict=True):
        stated = feature.tags.get(key, otherwise)
        value = float(str(stated)) if is_number(str(stated)) else math.nan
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
