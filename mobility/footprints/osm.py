"""Reads the ways and multipolygon relations of an OSM XML file (wiki.openstreetmap.org/wiki/OSM_XML)."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path

import shapely

from mobility.footprints.feature import LOSSES, MOST_CORNERS, SMALLER, TOO_MANY, Feature, is_area, is_line, on_earth
from mobility.formats.values import quoted
from mobility.formats.xmlfile import Element, elements
from mobility.textfile import TraceError

MOST_ELEMENTS = 3 * MOST_CORNERS  # a corner takes a node and a reference to it
LONGEST = 255  # characters of a key or value, as in OSM itself
_MISSING, _OPEN = "with nodes or ways missing from the file", "with an outline that is not closed"

Point = tuple[float, float]  # longitude, latitude


@dataclass(slots=True)
class _Item:
    """A way with the ids of its nodes, or a relation with those of its ways."""

    members: list[int] = field(default_factory=list)
    tags: dict[str, str] = field(default_factory=dict)


def read(path: Path) -> Iterator[Feature]:
    """The multipolygons, then the tagged ways that do not just repeat one of them. Raises TraceError."""
    nodes, ways, relations = _parse(path)
    lines = {
        number: [nodes[node] for node in way.members]
        for number, way in ways.items()
        if len(way.members) > 1 and all(node in nodes for node in way.members)
    }
    areas = {number: item for number, item in relations.items() if item.tags.get("type") == "multipolygon"}
    if sum(len(lines.get(way, ())) for item in areas.values() for way in item.members) > MOST_CORNERS:
        raise TraceError(path, None, TOO_MANY)
    repeated = set()
    for number, item in areas.items():
        complete = item.members and all(way in lines for way in item.members)
        shapes = _polygons([lines[way] for way in item.members]) if complete else []
        yield Feature(f"relation {number}", item.tags, shapes, "" if shapes else _OPEN if complete else _MISSING)
        if shapes:  # older data tags the outer ways too
            outer = {at for shape in shapes for at in shape.exterior.coords}
            own = [way for way in item.members if _alike(ways[way], item) and outer.issuperset(lines[way])]
            _refuse_own_losses(path, number, item, {way: ways[way] for way in own})
            repeated.update(own)
    for number, item in relations.items():
        if number not in areas and is_area(item.tags):
            yield Feature(f"relation {number}", item.tags, [], "that are relations but not multipolygons")
    for number, item in ways.items():
        if item.tags and number not in repeated:
            yield _way(f"way {number}", item.tags, lines.get(number))


def _alike(way: _Item, relation: _Item) -> bool:
    """Whether both are buildings, or the way has no tags but those of the relation."""
    return ("building" in way.tags and "building" in relation.tags) or way.tags.items() <= relation.tags.items()


def _refuse_own_losses(path: Path, number: int, relation: _Item, outline: dict[int, _Item]) -> None:
    """Only the relation counts, so a loss that is stated on its outline would be passed over."""
    for way, item in outline.items():
        for key in LOSSES:
            if key in item.tags and item.tags[key] != relation.tags.get(key):
                found = f"way {way}: found {key} on the outline of relation {number}"
                raise TraceError(path, None, f"{found}; move it to the relation")


def _way(name: str, tags: dict[str, str], line: list[Point] | None) -> Feature:
    if line is None:
        return Feature(name, tags, [], _MISSING)
    if len(line) > 3 and line[0] == line[-1] and not is_line(tags):
        return Feature(name, tags, [shapely.Polygon(line)])
    if is_area(tags):  # cut off by the export
        return Feature(name, tags, [], _OPEN)
    return Feature(name, tags, [shapely.LineString(line)])


def _polygons(lines: list[list[Point]]) -> list[shapely.Polygon]:
    """What the lines enclose, whatever their order, direction and role; nothing unless all of them form rings."""
    edges = Counter((min(a, b), max(a, b)) for line in lines for a, b in pairwise(line) if a != b)
    outline = shapely.MultiLineString([edge for edge, count in edges.items() if count % 2])  # touching holes merge
    try:
        area = shapely.build_area(outline)
    except shapely.GEOSException:  # rings that cross
        return []
    return list(shapely.get_parts(area)) if math.isclose(area.length, outline.length) else []


def _parse(path: Path) -> tuple[dict[int, Point], dict[int, _Item], dict[int, _Item]]:
    """Nodes, ways and relations by id, without the deleted ones."""
    nodes: dict[int, Point] = {}
    items: dict[str, dict[int, _Item]] = {"way": {}, "relation": {}}
    item = _Item()
    for element in _opened(path):
        tag, attributes = element.tag, element.attributes
        if tag == "tag":
            key, value = element.need("k")[:LONGEST], element.need("v")[:LONGEST]
            if item.tags.setdefault(key, value) != value:
                raise TraceError(path, element.line, f"found the tag {quoted(key)} twice in one object; keep one")
        elif tag == "nd" or (tag == "member" and attributes.get("type") == "way"):
            item.members.append(int(element.number("ref")))
        elif tag != "member":
            item = _Item()
        if tag in ("node", *items) and attributes.get("action") != "delete" and attributes.get("visible") != "false":
            number = int(element.number("id"))
            if tag == "node":  # Overpass lists some nodes twice, once without their tags
                same = nodes.setdefault(number, point := _point(element)) == point
            else:
                same = items[tag].setdefault(number, item) is item
            if not same:
                raise TraceError(path, element.line, f"found {tag} {number} twice; export each object once")
    return nodes, items["way"], items["relation"]


def _opened(path: Path) -> Iterator[Element]:
    for count, element in enumerate(element for opens, element in elements(path) if opens):
        if count == 0 and element.tag != "osm":
            raise TraceError(path, element.line, f"found <{element.tag[:40]}>; expected <osm>")
        if count > MOST_ELEMENTS:
            raise TraceError(path, element.line, f"found more than {MOST_ELEMENTS:,} XML elements; {SMALLER}")
        if element.tag == "remark":
            raise TraceError(path, element.line, f"found a <remark>, by which Overpass reports a failure; {SMALLER}")
        if element.tag == "nd" and "lat" in element.attributes:
            raise TraceError(path, element.line, "found the output of `out geom`; end the query with `(._;>;); out;`")
        yield element


def _point(node: Element) -> Point:
    point = node.number("lon"), node.number("lat")
    if not on_earth(*point):
        raise TraceError(node.path, node.line, f"found lat = {point[1]:g}, lon = {point[0]:g}; expected degrees")
    return point
