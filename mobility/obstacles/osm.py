"""Reads the ways and multipolygon relations of an OSM XML file (wiki.openstreetmap.org/wiki/OSM_XML)."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path

import numpy as np
import shapely

from roamcast.mobility.io import values
from roamcast.mobility.io.textfile import TraceError
from roamcast.mobility.io.values import quoted
from roamcast.mobility.io.xmlfile import Element, elements
from roamcast.mobility.obstacles.feature import (
    CROSSES,
    LOSSES,
    MOST_CORNERS,
    NO_SHAPE,
    SMALLER,
    TOO_MANY,
    Feature,
    has,
    is_area,
    is_ground,
    is_hollow,
    is_known_area,
    is_line,
    on_earth,
)
from roamcast.mobility.obstacles.unread import Unread

MOST_ELEMENTS = 3 * MOST_CORNERS  # a corner takes a node and a reference to it
MOST_BOUNDS = 1000  # JOSM writes one for each download
LONGEST = 255  # characters of a key or value, as in OSM itself
_MISSING, _OPEN = "with nodes or ways missing from the file", "with an outline that is not closed"
_RETRACED = "a wall that a way runs along twice"
_OUTSIDE = -1  # as the number of a face
_OBJECT = "id action visible version changeset timestamp user uid"
_KNOWN = {  # (parent, element) -> its attributes; None where neither they nor its text matter
    (parent, tag): None if attributes is None else frozenset(attributes.split())
    for parents, tags, attributes in (
        ("/", "osm", "version generator timestamp copyright attribution license upload download locked"),
        ("osm", "node", f"{_OBJECT} lat lon"),
        ("osm", "way relation", _OBJECT),
        ("node way relation", "tag", "k v"),
        ("way", "nd", "ref"),
        ("relation", "member", "type ref role"),
        ("osm", "bounds bound note meta changeset", None),
        ("way relation", "bounds center", None),
        ("changeset", "tag", None),
    )
    for parent in parents.split()
    for tag in tags.split()
}
_STATES = {"action": ("modify", "delete"), "visible": ("true", "false")}
_SIDES = ("minlat", "minlon", "maxlat", "maxlon")
_CLIPPERS = ("osmconvert", "osmfilter", "osmosis")  # they can drop the corners beyond the bounds without a trace
_NEAR = 0.0005  # degrees, about 50 m: a node this close to the bounds may have had a neighbor beyond them
_BARE = {"type", "name", "note", "source", "created_by"}  # keys that do not say what a multipolygon is

Point = tuple[float, float]  # longitude, latitude
Bounds = tuple[float, ...]  # degrees, as in _SIDES


@dataclass(slots=True)
class _Item:
    """A node, a way with the ids of its nodes, or a relation with the ids and roles of its ways."""

    members: list[int] = field(default_factory=list)
    tags: dict[str, str] = field(default_factory=dict)
    roles: list[str] = field(default_factory=list)
    others: int = 0  # members that are not ways

    def roled(self) -> Iterator[tuple[int, str]]:
        return zip(self.members, self.roles, strict=True)


@dataclass(slots=True)
class Export:
    """bounds: the areas that were exported. generator: by which program. clipped: ways may have lost corners."""

    bounds: list[Bounds] = field(default_factory=list)
    generator: str = ""
    clipped: bool = False


def read(path: Path, unread: Unread, export: Export) -> Iterator[Feature]:
    """The relations, the ways that are not just a part of a multipolygon, and the tagged nodes. Raises TraceError.

    export: gets what the file shows of its making.
    """
    nodes, items = _parse(path, unread, export)
    ways, relations = items["way"], items["relation"]
    export.clipped = _is_clipped(export, nodes, ways)
    lines = {
        number: [nodes[node] for node in way.members]
        for number, way in ways.items()
        if len(way.members) > 1 and all(node in nodes for node in way.members)
    }
    areas = {number: item for number, item in relations.items() if item.tags.get("type") == "multipolygon"}
    if sum(len(lines.get(way, ())) for item in areas.values() for way in item.members) > MOST_CORNERS:
        raise TraceError(path, None, TOO_MANY)
    parts = {way for item in areas.values() for way in item.members if way in ways and not ways[way].tags}
    holed: dict[str, _Item] = {}
    for number, item in areas.items():
        name = f"relation {number}"
        complete = item.members and all(way in lines for way in item.members)
        shapes, flaw = _polygons([lines[way] for way in dict.fromkeys(item.members)]) if complete else ([], _MISSING)
        if "inner" in item.roles or any(shape.interiors for shape in shapes):
            holed[name] = item
        if flaw:
            yield Feature(name, item.tags, [], flaw)
            continue
        outer = {at for shape in shapes for at in shape.exterior.coords}
        for what in _unused_members(item, lines, shapes, outer):
            unread.add(what, name)
        if tags := _tags_of_outline(item, [ways[way] for way in item.members if outer.issuperset(lines[way])]):
            item.tags |= tags
            parts.update(way for way in item.members if ways[way].tags == tags)
        # older data tags the outer ways too
        own = {way: ways[way] for way in item.members if _alike(ways[way], item) and outer.issuperset(lines[way])}
        bare = {way: ways[way] for way in item.members if not _meaning(ways[way])}  # also those of holes
        _refuse_own_losses(path, number, item, own | bare)
        parts.update(own)
        if any(way not in parts and _repeats(ways[way], item) for way in item.members):
            unread.add("a hole whose way repeats the tags of its relation, and so fills it", name)
        hidden = [tag for way in own.values() for tag in way.tags.items() if tag not in item.tags.items()]
        yield Feature(name, item.tags, shapes, "", hidden)
    alone = {number: way for number, way in ways.items() if number not in parts}
    for name, item in holed.items():
        if any(role != "inner" and way in alone and _has_inside(alone[way].tags) for way, role in item.roled()):
            unread.add("holes in an outer way that has tags of its own, and so is filled", name)
    for number, item in relations.items():
        if number not in areas:
            yield Feature(f"relation {number}", item.tags, [], "that are relations but not multipolygons")
    for number, item in alone.items():
        yield _way(f"way {number}", item.tags, lines.get(number), unread)
    for number, item in items["node"].items():
        yield Feature(f"node {number}", item.tags, [], NO_SHAPE)


def _is_clipped(export: Export, nodes: dict[int, Point], ways: dict[int, _Item]) -> bool:
    """Whether nodes come close to the bounds, but no way crosses them or names a node that is missing."""
    if len(export.bounds) != 1 or not nodes or not export.generator.lower().startswith(_CLIPPERS):
        return False
    south, west, north, east = export.bounds[0]
    points = np.array(list(nodes.values()))
    margin = min((points - (west, south)).min(), ((east, north) - points).min())
    return bool(0 <= margin < _NEAR) and all(node in nodes for way in ways.values() for node in way.members)


def _has_inside(tags: dict[str, str]) -> bool:
    return is_ground(tags) or is_known_area(tags)


def _unused_members(
    relation: _Item, lines: dict[int, list[Point]], shapes: list[shapely.Polygon], outer: set[Point]
) -> Iterator[str]:
    """What the shapes of a multipolygon do not show of its members. outer: the corners of their outer rings."""
    edges = {edge for ring in shapely.get_rings(shapes) for edge in _edges(list(ring.coords))}
    yield from ["a member that is not a way"] * relation.others
    lost = [edge for way in set(relation.members) for edge in _edges(lines[way]) if edge not in edges]
    if lost and shapely.contains_xy(shapely.MultiPolygon(shapes), np.mean(lost, axis=1)).any():
        yield "a wall that two outer rings share"
    if any(_retraces(lines[way], shapes) for way in set(relation.members)):
        yield _RETRACED
    for way, role in relation.roled():
        if edges.isdisjoint(_edges(lines[way])):
            yield "a way that adds nothing to an outline"
        elif role not in ("", "outer" if outer.issuperset(lines[way]) else "inner"):
            yield f"the role {quoted(role)}, which does not fit the rings"


def _tags_of_outline(relation: _Item, outline: list[_Item]) -> dict[str, str]:
    """The tags of an area that stand only on the outer ways of its relation, as was usual until 2017."""
    tagged = [way.tags for way in outline if way.tags]
    same = tagged and all(tags == tagged[0] for tags in tagged)
    area = same and _has_inside(tagged[0])
    return tagged[0] if area and relation.tags.keys() <= _BARE else {}


def _alike(way: _Item, relation: _Item) -> bool:
    """Whether both are buildings, or nothing but the tags of the relation says what the way is."""
    return (has(way.tags, "building") and has(relation.tags, "building")) or _meaning(way) <= relation.tags.items()


def _meaning(way: _Item) -> set[tuple[str, str]]:
    """The tags that say what it is."""
    return {(key, value) for key, value in way.tags.items() if key not in _BARE and key not in LOSSES}


def _repeats(way: _Item, relation: _Item) -> bool:
    """Whether a member says nothing but what its relation says, whoever mapped it and from what."""
    return way.tags.items() <= relation.tags.items() or bool(_meaning(way)) and _meaning(way) <= _meaning(relation)


def _refuse_own_losses(path: Path, number: int, relation: _Item, outline: dict[int, _Item]) -> None:
    """Only the relation counts, so a loss that is stated on its outline would be passed over."""
    for way, item in outline.items():
        for key in LOSSES:
            if key in item.tags and item.tags[key] != relation.tags.get(key):
                found = f"way {way}: found {key} on the outline of relation {number}"
                raise TraceError(path, None, f"{found}; move it to the relation")


def _way(name: str, tags: dict[str, str], line: list[Point] | None, unread: Unread) -> Feature:
    if line is None:
        return Feature(name, tags, [], _MISSING)
    if len(line) > 3 and line[0] == line[-1] and not is_line(tags):
        if is_area(tags) and len(set(line)) < len(line) - 1:  # it touches itself
            shapes, flaw = _polygons([line])
            if shapes and _retraces(line, shapes):
                unread.add(_RETRACED, name)
            return Feature(name, tags, shapes, flaw)
        return Feature(name, tags, [shapely.Polygon(line)], closed_way=True)
    if is_area(tags) and not is_hollow(tags):  # cut off by the export
        return Feature(name, tags, [], _OPEN)
    return Feature(name, tags, [shapely.LineString(line)])


def _retraces(line: list[Point], shapes: list[shapely.Polygon]) -> bool:
    """Whether it runs along a wall twice, so that the shapes lack it. A cut to a courtyard and back is no wall."""
    steps = Counter((a, b) for a, b in pairwise(line) if a != b)
    if max(steps.values(), default=0) > 1:
        return True
    twice = [(a, b) for a, b in steps if (b, a) in steps]
    return bool(twice) and not shapely.contains_xy(shapely.MultiPolygon(shapes), np.mean(twice, axis=1)).all()


def _edges(line: list[Point]) -> Iterator[tuple[Point, Point]]:
    return ((min(a, b), max(a, b)) for a, b in pairwise(line) if a != b)


def _polygons(lines: list[list[Point]]) -> tuple[list[shapely.Polygon], str]:
    """What the lines enclose, whatever their order, direction and role; or else nothing, and the flaw."""
    counts = Counter(edge for line in lines for edge in _edges(line))
    edges = [edge for edge, count in counts.items() if count % 2]  # holes that share a wall merge
    if any(count % 2 for count in Counter(corner for edge in edges for corner in edge).values()):
        return [], _OPEN
    outline = shapely.MultiLineString(edges)
    try:
        shapes = _every_other(list(shapely.get_parts(shapely.polygonize([outline]))))
    except shapely.GEOSException:
        return [], CROSSES
    area = shapely.MultiPolygon(shapes)
    return (shapes, "") if shapes and area.is_valid and math.isclose(area.length, outline.length) else ([], CROSSES)


def _every_other(faces: list[shapely.Polygon]) -> list[shapely.Polygon]:
    """The faces that lie behind an odd number of walls. Between rings that touch, there are faces too."""
    sides: dict[tuple[Point, Point], list[int]] = defaultdict(list)
    for number, face in enumerate(faces):
        for ring in shapely.get_rings(face):
            for edge in _edges(list(ring.coords)):
                sides[edge].append(number)
    neighbors: dict[int, set[int]] = defaultdict(set)
    for one, other, *_ in ((*numbers, _OUTSIDE) for numbers in sides.values()):
        neighbors[one].add(other)
        neighbors[other].add(one)
    inside, queue = {_OUTSIDE: False}, [_OUTSIDE]
    for one in queue:
        for other in [other for other in neighbors[one] if other not in inside]:
            inside[other] = not inside[one]
            queue.append(other)
    return [face for number, face in enumerate(faces) if inside.get(number)]


def _parse(path: Path, unread: Unread, export: Export) -> tuple[dict[int, Point], dict[str, dict[int, _Item]]]:
    """The places of nodes, and the tagged nodes, the ways and the relations, by id and without the deleted ones."""
    nodes: dict[int, Point] = {}
    items: dict[str, dict[int, _Item]] = {"node": {}, "way": {}, "relation": {}}
    item, node = _Item(), None
    exists: dict[str, dict[int, bool]] = {tag: {} for tag in items}  # a history has an object both ways
    for element in _known(path, unread, export.bounds):
        tag, attributes = element.tag, element.attributes
        if tag == "osm":
            export.generator = attributes.get("generator", "")
        elif tag == "tag":
            if node is not None:
                item = items["node"].setdefault(node, item)
            _tag(element, item.tags, unread)
        elif tag == "nd":
            item.members.append(_id(element, "ref"))
        elif tag == "member" and attributes.get("type") == "way":
            item.members.append(_id(element, "ref"))
            item.roles.append(attributes.get("role", ""))
        elif tag == "member":
            item.others += 1
        else:
            item, node = _Item(), None
        if tag in items:
            number = _id(element, "id")
            there = attributes.get("action") != "delete" and attributes.get("visible") != "false"
            same = exists[tag].setdefault(number, there) == there
            if same and there and tag == "node":  # Overpass lists some nodes twice, once without their tags
                node, same = number, nodes.setdefault(number, point := _point(element)) == point
            elif same and there:
                same = items[tag].setdefault(number, item) is item
            if not same:
                raise TraceError(path, element.line, f"found {tag} {number} twice; export each object once")
    return nodes, items


def _tag(element: Element, tags: dict[str, str], unread: Unread) -> None:
    key, value = element.need("k"), element.need("v")
    if max(len(key), len(value)) > LONGEST:
        unread.add(f"what a tag has beyond {LONGEST} characters", f"line {element.line}")
    if tags.setdefault(key[:LONGEST], value[:LONGEST]) != value[:LONGEST]:
        raise TraceError(element.path, element.line, f"found the tag {quoted(key)} twice in one object; keep one")


def _id(element: Element, attribute: str) -> int:
    if (number := element.number(attribute)) % 1:
        raise TraceError(element.path, element.line, f"found {attribute} = {number}; expected a whole number")
    return int(number)


def _known(path: Path, unread: Unread, bounds: list[Bounds]) -> Iterator[Element]:
    """The elements that are read, as they open. All others, and all unknown attributes, go into `unread`."""
    skipped, count = None, 0  # the element whose inside is being passed over
    for opens, element in elements(path, aside=lambda line, kind, _: unread.add(f"an XML {kind}", f"line {line}")):
        where = element.parent.tag if element.parent else "/", element.tag
        if not opens:
            if skipped is None and element.has_text and _KNOWN[where]:
                unread.add(f"text in the element {quoted(element.tag)}", f"line {element.line}")
            skipped = None if element is skipped else skipped
            continue
        _check(element, count)
        count += 1
        if skipped is not None:
            continue
        if (known := _KNOWN.get(where)) is None:
            if where not in _KNOWN:
                skipped = element
                unread.add(f"the element {quoted(element.tag)}", f"line {element.line}")
            elif where in (("osm", "bounds"), ("osm", "bound")):
                if len(bounds) < MOST_BOUNDS and (box := _bounds(element)):
                    bounds.append(box)
                else:
                    unread.add("bounds that are malformed or too many", f"line {element.line}")
            continue
        for key, value in element.attributes.items():
            unknown = key not in known and key.partition(":")[0] != "xmlns"
            if unknown or (key in _STATES and value not in _STATES[key]):
                unread.add(f"the attribute {quoted(key)}", f"line {element.line}")
        yield element


def _bounds(element: Element) -> Bounds | None:
    """The exported area, if all its sides are there and in degrees. Osmosis lists them in one attribute."""
    sides = dict(zip(_SIDES, element.attributes.get("box", "").split(",", 3), strict=False)) | element.attributes
    if not sides.keys() >= set(_SIDES):
        return None
    south, west, north, east = (values.number(element.path, element.line, sides[side]) for side in _SIDES)
    return (south, west, north, east) if on_earth(west, south) and on_earth(east, north) else None


def _check(element: Element, count: int) -> None:
    """Refuse what is not a complete map. count: of the elements before this one."""
    path, line = element.path, element.line
    if count == 0 and element.tag != "osm":
        raise TraceError(path, line, f"found <{element.tag[:40]}>; expected <osm>")
    if count > MOST_ELEMENTS:
        raise TraceError(path, line, f"found more than {MOST_ELEMENTS:,} XML elements; {SMALLER}")
    if element.tag == "remark":
        raise TraceError(path, line, f"found a <remark>, by which Overpass reports a failure; {SMALLER}")
    if element.tag == "nd" and "lat" in element.attributes:
        raise TraceError(path, line, "found the output of `out geom`; end the query with `(._;>;); out;`")


def _point(node: Element) -> Point:
    point = node.number("lon"), node.number("lat")
    if not on_earth(*point):
        raise TraceError(node.path, node.line, f"found lat = {point[1]:g}, lon = {point[0]:g}; expected degrees")
    return point
