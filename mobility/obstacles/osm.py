"""Reads the ways and multipolygon relations of an OSM XML file (wiki.openstreetmap.org/wiki/OSM_XML)."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path

import shapely

from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.xmlfile import Element, elements
from roamcast.mobility.obstacles.feature import (
    LOSS_KEYS,
    MAX_CORNERS,
    SIZE_HINT,
    TOO_MANY_CORNERS,
    Feature,
    has_tag,
    is_area,
    is_line,
    is_on_earth,
)

MAX_ELEMENTS = 3 * MAX_CORNERS  # a corner takes a node and a reference to the node
_OUTSIDE = -1  # the index of the unbounded face
_NEUTRAL_KEYS = {"type", "name", "note", "source", "created_by", *LOSS_KEYS}  # these do not classify a feature

type Point = tuple[float, float]  # longitude, latitude


@dataclass(slots=True)
class _Item:
    """A way with the ids of its nodes, or a relation with the ids of its ways."""

    members: list[int] = field(default_factory=list)
    tags: dict[str, str] = field(default_factory=dict)

    def class_tags(self) -> set[tuple[str, str]]:
        return {(key, value) for key, value in self.tags.items() if key not in _NEUTRAL_KEYS}


def read(path: Path) -> Iterator[Feature]:
    """Yield the multipolygons, and the ways that are not merely a part of one. Raises TraceError."""
    nodes, ways, relations = _parse(path)
    lines = {}  # of the ways whose nodes are all in the file
    for number, way in ways.items():
        if len(way.members) > 1 and all(node in nodes for node in way.members):
            lines[number] = [nodes[node] for node in way.members]

    areas = {number: item for number, item in relations.items() if item.tags.get("type") == "multipolygon"}
    members = [member for area in areas.values() for member in area.members]
    corner_count = sum(len(lines.get(member, ())) for member in members)
    if corner_count > MAX_CORNERS:
        raise TraceError(path, None, TOO_MANY_CORNERS)

    parts = {member for member in members if member in ways and not ways[member].tags}
    for number, area in areas.items():
        shapes = []
        if area.members and all(member in lines for member in area.members):
            shapes = _polygons([lines[member] for member in dict.fromkeys(area.members)])
        if shapes:
            corners = {point for shape in shapes for point in shape.exterior.coords}
            outer = {member: ways[member] for member in area.members if corners.issuperset(lines[member])}
            if not area.class_tags() and (tags := _outline_tags(list(outer.values()))):
                area.tags |= tags
                parts.update(member for member in area.members if ways[member].tags == tags)
            for member, way in outer.items():
                if _is_same_feature(way, area):
                    parts.add(member)
        yield Feature(f"relation {number}", area.tags, shapes)

    for number, way in ways.items():
        if number in parts:
            continue
        shapes = []
        if number in lines:
            shapes = _way_shapes(way.tags, lines[number])
        yield Feature(f"way {number}", way.tags, shapes)


def _outline_tags(outer_ways: list[_Item]) -> dict[str, str]:
    """Return the tags of an area that has them only on its outer ways, as was usual until 2017."""
    first, *others = [way.tags for way in outer_ways if way.tags] or [{}]
    is_linear = is_line(first) or (has_tag(first, "barrier") and not is_area(first))
    return first if not is_linear and all(tags == first for tags in others) else {}


def _is_same_feature(way: _Item, relation: _Item) -> bool:
    """Return whether an outer way only repeats the tags of its relation, or both are buildings."""
    return way.class_tags() <= relation.class_tags() or all(has_tag(item.tags, "building") for item in (way, relation))


def _way_shapes(tags: dict[str, str], line: list[Point]) -> list[shapely.Geometry]:
    if len(line) > 3 and line[0] == line[-1] and not is_line(tags):
        touches_itself = len(set(line)) < len(line) - 1
        return _polygons([line]) if touches_itself and is_area(tags) else [shapely.Polygon(line)]
    return [] if is_area(tags) else [shapely.LineString(line)]  # an open area was cut off by the export


def _edges(line: list[Point]) -> Iterator[tuple[Point, Point]]:
    return ((min(a, b), max(a, b)) for a, b in pairwise(line) if a != b)


def _polygons(lines: list[list[Point]]) -> list[shapely.Polygon]:
    """Return the polygons that lines enclose in any order and direction, or none if they are open or cross."""
    counts = Counter(edge for line in lines for edge in _edges(line))
    edges = [edge for edge, count in counts.items() if count % 2]  # holes that share a wall merge
    if any(count % 2 for count in Counter(corner for edge in edges for corner in edge).values()):
        return []
    outline = shapely.MultiLineString(edges)
    try:
        shapes = _interior_faces(list(shapely.get_parts(shapely.polygonize([outline]))))
    except shapely.GEOSException:
        return []
    area = shapely.MultiPolygon(shapes)
    return shapes if shapes and area.is_valid and math.isclose(area.length, outline.length) else []


def _interior_faces(faces: list[shapely.Polygon]) -> list[shapely.Polygon]:
    """Return the faces that lie behind an odd number of walls. Between rings that touch, there are faces too."""
    sides: dict[tuple[Point, Point], list[int]] = defaultdict(list)
    for number, face in enumerate(faces):
        for ring in shapely.get_rings(face):
            for edge in _edges(list(ring.coords)):
                sides[edge].append(number)
    neighbors: dict[int, set[int]] = defaultdict(set)
    for current, other, *_ in ((*numbers, _OUTSIDE) for numbers in sides.values()):
        neighbors[current].add(other)
        neighbors[other].add(current)
    inside = {_OUTSIDE: False}
    queue = [_OUTSIDE]
    for current in queue:
        for other in [other for other in neighbors[current] if other not in inside]:
            inside[other] = not inside[current]
            queue.append(other)
    return [face for number, face in enumerate(faces) if inside.get(number)]


def _parse(path: Path) -> tuple[dict[int, Point], dict[int, _Item], dict[int, _Item]]:
    """Return the nodes, ways and relations by id, without deleted ones."""
    nodes: dict[int, Point] = {}
    items: dict[str, dict[int, _Item]] = {"way": {}, "relation": {}}
    item = _Item()
    for count, element in enumerate(element for opens, element in elements(path) if opens):
        _check(element, count)
        tag = element.tag
        attributes = element.attributes
        if tag == "tag":
            item.tags[element.require("k")] = element.require("v")
        elif tag == "nd" or (tag == "member" and attributes.get("type") == "way"):
            item.members.append(_id(element, "ref"))
        elif element.parent and element.parent.tag == "osm":
            item = _Item()
            is_deleted = attributes.get("action") == "delete" or attributes.get("visible") == "false"
            if is_deleted or tag not in ("node", *items):
                continue
            number = _id(element, "id")
            if tag == "node":  # Overpass lists some nodes twice, at the same position
                is_unique = nodes.setdefault(number, point := _point(element)) == point
            else:
                is_unique = items[tag].setdefault(number, item) is item
            if not is_unique:
                raise TraceError(path, element.line, f"found {tag} {number} twice; export each object once")
    return nodes, items["way"], items["relation"]


def _id(element: Element, attribute: str) -> int:
    if (number := element.number(attribute)) % 1:
        raise TraceError(element.path, element.line, f"found {attribute} = {number}; expected a whole number")
    return int(number)


def _check(element: Element, count: int) -> None:
    """Raise TraceError unless the element, which follows `count` others, fits a complete map."""
    path = element.path
    line = element.line
    if count == 0 and element.tag != "osm":
        raise TraceError(path, line, f"found <{element.tag[:40]}>; expected <osm>")
    if count > MAX_ELEMENTS:
        raise TraceError(path, line, f"found more than {MAX_ELEMENTS:,} XML elements; {SIZE_HINT}")
    if element.tag == "remark":
        raise TraceError(path, line, f"found a <remark>, by which Overpass reports a failure; {SIZE_HINT}")
    if element.tag == "nd" and "lat" in element.attributes:
        raise TraceError(path, line, "found the output of `out geom`; end the query with `(._;>;); out;`")


def _point(node: Element) -> Point:
    point = node.number("lon"), node.number("lat")
    if not is_on_earth(*point):
        raise TraceError(node.path, node.line, f"found lat = {point[1]:g}, lon = {point[0]:g}; expected degrees")
    return point
