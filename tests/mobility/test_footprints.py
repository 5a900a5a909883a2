"""Footprints: losses by hand and by brute force, what the readers accept, and what they refuse."""

from __future__ import annotations

import gzip
import json
import re
from contextlib import suppress
from pathlib import Path
from xml.etree import ElementTree

import numpy as np
import pytest
import shapely
from hypothesis import given, settings
from hypothesis import strategies as st
from pyproj import Geod

from roamcast.mobility import TraceError
from roamcast.mobility.geo import Origin
from roamcast.mobility.obstacles import site
from roamcast.mobility.obstacles.attenuation import Footprint, Shadows

VILLAGE = Path(__file__).parents[1] / "data" / "maps" / "hamlet.osm"
UNIT = 11.131949  # m in 0.0001 degrees along the equator
COURT = shapely.box(0, 0, 30, 30).difference(shapely.box(10, 10, 20, 20))
FENCE = shapely.LineString([(0, -10), (0, 0), (5, 10)])


def loss(shadows, a, b):
    return shadows.losses(np.array(a, float), np.array([b], float))[0]


@pytest.mark.parametrize(
    ("shape", "a", "b", "walls", "meters"),
    [
        (COURT, (-5, 5), (35, 5), 2, 30),
        (COURT, (-5, 15), (35, 15), 4, 20),
        (COURT, (-5, 15), (15, 15), 2, 10),
        (COURT, (12, 15), (18, 15), 0, 0),  # in the courtyard
        (COURT, (-5, 5), (7, 5), 1, 7),
        (COURT, (2, 2), (5, 6), 0, 5),  # indoors
        (COURT, (2, 2), (2, 2), 0, 0),
        (COURT, (-5, -5), (35, 35), 4, 20 * 2**0.5),  # through four corners
        (COURT, (-5, 5), (5, -5), 0, 0),  # grazes a corner
        (COURT, (-5, 0), (35, 0), 0, 0),  # along a wall
        (COURT, (-5, 5), (0, 5), 0, 0),  # ends on a wall
        (FENCE, (-5, 0), (5, 0), 1, 0),  # through a joint
        (FENCE, (-5, 11), (9, 11), 0, 0),
        (COURT.exterior, (-5, 5), (35, 5), 2, 0),
    ],
)
def test_losses_by_hand(shape, a, b, walls, meters):
    for drawn in (shape, shape.reverse()):
        shadows = Shadows([Footprint(drawn, 9.0, 0.4)])
        assert [loss(shadows, a, b), loss(shadows, b, a)] == pytest.approx([9 * walls + 0.4 * meters] * 2)


def test_no_signal_slips_between_two_houses_that_share_a_wall():
    shadows = Shadows([Footprint(shapely.box(x, 0, x + 10, 10), 9.0, 0.4) for x in (0, 10)])
    assert loss(shadows, (10, -5), (10, 15)) == pytest.approx(22)
    assert loss(shadows, (-5, 5), (25, 5)) == pytest.approx(44)


def test_losses_equal_those_of_intersecting_every_line_with_every_footprint():
    rng = np.random.default_rng(1)
    lines = [shapely.LineString(rng.uniform(0, 200, 2) + rng.uniform(-40, 40, (6, 2))) for _ in range(40)]
    shapes = lines[:10] + [line.buffer(3, quad_segs=64) for line in lines[10:]]  # concave, overlapping, with holes
    footprints = [Footprint(shape, *rng.uniform(0.1, 9, 2)) for shape in shapes]
    shadows = Shadows(footprints)
    for start, ends in zip(rng.uniform(0, 200, (3, 2)), rng.uniform(0, 200, (3, 100, 2)), strict=True):
        paths = [shapely.LineString([start, end]) for end in ends]
        expected = sum(
            wall * shapely.get_num_coordinates(shapely.intersection(paths, shape.boundary if shape.area else shape))
            + depth * shapely.length(shapely.intersection(paths, shape))
            for shape, wall, depth, *_ in footprints
        )
        assert shadows.losses(start, ends) == pytest.approx(expected)


def square(half):
    return [[x * half / 1e4, y * half / 1e4] for x, y in ((-1, -1), (1, -1), (1, 1), (-1, 1), (-1, -1))]


def feature(kind="Polygon", coordinates=None, **tags):
    return {
        "type": "Feature",
        "properties": tags,
        "geometry": {"type": kind, "coordinates": coordinates or [square(1)]},
    }


def collection(*features, **more):
    return json.dumps({"type": "FeatureCollection", "features": features, **more})


def read(folder, content, kinds=()):
    (folder / "map").write_bytes(content.encode() if isinstance(content, str) else content)
    return site.read(folder / "map", Origin(0, 0), (9.0, 0.4), kinds)


def across(found):
    return loss(found.shadows, (-100, 1), (100, 1))


@pytest.mark.parametrize(
    ("item", "expected"),
    [
        (feature(), 18 + 0.8 * UNIT),
        (feature(wall_loss=2, depth_loss=None), 4 + 0.8 * UNIT),
        (feature("MultiPolygon", [[square(3), square(2)], [square(1)]]), 54 + 1.6 * UNIT),
        (feature("MultiLineString"), 18),
        (feature(barrier="wall"), 18),
        (feature(natural="wood"), 0.4 * UNIT),
        (feature(natural="wood", wall_loss="1.5"), 3 + 0.4 * UNIT),
        (feature(natural="scrub", depth_loss=1), 2 * UNIT),
    ],
)
def test_own_losses_come_before_those_of_a_kind_and_the_default(tmp_path, item, expected):
    found = read(tmp_path, "\ufeff\r\n" + collection(item), [("natural=wood", (0.0, 0.2))])
    assert across(found) == pytest.approx(expected)


def test_what_is_skipped_is_noted(tmp_path):
    bow = [[square(1)[k] for k in (0, 2, 1, 3, 0)]]
    houses = [feature(*geometry, building="yes") for geometry in ((), ("Point", [0, 0]), ("Polygon", bow))]
    found = read(tmp_path, collection(*houses, feature(landuse="grass"), feature(building="roof")), [("wod", (1, 1))])
    assert len(found.footprints) == 1
    assert found.notes == [
        "skipped features without a line or polygon: feature 2",
        "skipped features with an outline that crosses itself or has no extent: feature 3",
        "skipped features other than buildings and walls, with no stated loss: feature 4, feature 5",
        "no feature has the tag wod; check the spelling",
    ]


HOUSE = '<tag k="building" v="yes"/>'


def osm(*elements):
    """With nodes 10 to 13 on a small square, and 30 to 33 on a large one."""
    corners = [(10 * half + k, *at) for half in (1, 3) for k, at in enumerate(square(half)[:4])]
    return "\n".join(["<osm>", *(f'<node id="{n}" lon="{x}" lat="{y}"/>' for n, x, y in corners), *elements, "</osm>"])


def way(name, nodes, tags="", more=""):
    return f'<way id="{name}" {more}>' + "".join(f'<nd ref="{node}"/>' for node in nodes) + tags + "</way>"


def relation(name, *ways):
    members = "".join(f'<member type="way" ref="{way}" role=""/>' for way in ways)
    return f'<relation id="{name}">{members}<tag k="type" v="multipolygon"/>{HOUSE}</relation>'


BLOCK = way(1, [30, 31, 32]), way(2, [30, 33, 32]), way(3, [10, 11, 12, 13, 10]), relation(1, 1, 3, 2)


def test_a_relation_is_joined_from_its_ways_and_incomplete_features_are_noted(tmp_path):
    deleted = way(5, [10, 11, 12, 10], HOUSE, 'action="delete"')
    cut = way(4, [10, 11, 99, 10], HOUSE), way(6, [10, 11, 12], HOUSE), relation(2, 1, 98), relation(3, 1, 3)
    found = read(tmp_path, osm(*BLOCK, deleted, *cut))
    assert across(found) == pytest.approx(36 + 1.6 * UNIT)
    assert found.notes == [
        "skipped features with nodes or ways missing from the file: relation 2, way 4",
        "skipped features with an outline that is not closed: relation 3, way 6",
    ]


def rings(*corners):
    """A building of closed ways, each given by the digits x and y of its corners, as in "00 10 11"."""
    ids = [[int(f"9{at}") for at in ring.split()] for ring in corners]
    nodes = (f'<node id="{n}" lon="0.000{n // 10 % 10}" lat="0.000{n % 10}"/>' for n in {*sum(ids, [])})
    return osm(*nodes, *(way(k, [*ring, ring[0]]) for k, ring in enumerate(ids)), relation(1, *range(len(ids))))


@pytest.mark.parametrize(
    ("corners", "area"),
    [
        (["00 20 22 02", "22 42 44 24"], 8),  # two houses at a corner
        (["00 20 11 22 02", "40 20 31 22 42"], 6),  # at two corners, with a yard between them
        (["00 30 60 66 06", "30 42 22"], 34),  # a yard at the outer wall
        (["00 30 60 66 36 06", "30 43 36 23"], 30),  # at two outer walls
        (["00 60 66 06", "11 31 33 13", "33 53 55 35"], 28),  # two yards at a corner
        (["00 60 66 06", "11 31 33 13", "31 51 53 33"], 28),  # along a wall
        (["00 60 66 06", "11 31 22 33 13", "51 31 42 33 53"], 30),  # at two corners, with a house between them
        (["00 60 66 06", "11 51 55 15", "11 32 23"], 21.5),  # a house in a corner of the yard
    ],
)
def test_the_rings_of_a_multipolygon_may_touch(tmp_path, corners, area):
    found = read(tmp_path, rings(*corners))
    assert not found.notes
    assert sum(one.shape.area for one in found.footprints) == pytest.approx(area * UNIT**2, rel=0.01)


@pytest.mark.parametrize(("corners", "area"), [("00 20 22 42 44 24 22 02", 8), ("00 60 66 06 00 22 24 44 42 22", 32)])
def test_the_way_of_a_building_may_touch_itself(tmp_path, corners, area):
    found = read(tmp_path, re.sub("</way>.*</relation>", f"{HOUSE}</way>", rings(corners), flags=re.DOTALL))
    assert not found.notes
    assert sum(one.shape.area for one in found.footprints) == pytest.approx(area * UNIT**2, rel=0.01)


@pytest.mark.parametrize("alone", [True, False])
@pytest.mark.parametrize("corners", ["00 20 22 00 20 22 02", "00 20 60 20 22 02", "00 40 44 22 04 44 22 04"])
def test_a_wall_that_a_way_runs_along_twice_is_noted(tmp_path, corners, alone):
    text = re.sub("</way>.*</relation>", f"{HOUSE}</way>", rings(corners), flags=re.DOTALL) if alone else rings(corners)
    assert any("a wall that a way runs along twice" in note for note in read(tmp_path, text).notes)


@pytest.mark.parametrize("corners", [["00 20 22 02", "11 31 33 13"], ["00 22 20 02"], ["00 10 20"]])
def test_rings_that_cross_are_not_called_open(tmp_path, corners):
    with pytest.raises(TraceError, match="crosses itself or has no extent: relation 1"):
        read(tmp_path, rings(*corners))


def test_a_building_that_is_tagged_on_both_relation_and_way_counts_once(tmp_path):
    found = read(tmp_path, osm(way(1, [30, 31, 32, 33, 30], HOUSE), BLOCK[2], relation(1, 1, 3)))
    assert across(found) == pytest.approx(36 + 1.6 * UNIT)


ONE, HUT = 18 + 0.8 * UNIT, feature(building="hut")
ROW = {"natural": "tree_row"}
SCRUB_LINE = feature("LineString", square(1)[::-1], natural="scrub")
IDLE = "only lines take it"
WOOD = '<tag k="natural" v="wood"/>'


@pytest.mark.parametrize(
    ("items", "kinds", "expected", "note"),
    [
        ([HUT, HUT], [], ONE, "only once: feature 2"),
        ([feature("LineString", square(1), building="hut")], [], ONE, ""),
        ([feature("LineString", square(1)[::-1], building="hut"), HUT], [], ONE, "only once"),
        ([feature("LineString", square(1)[::-1], barrier="wall"), feature(barrier="wall")], [], 18, "only once"),
        *(
            ([HUT, feature("Polygon", [square(3)], building=no)], [], ONE, "skipped")
            for no in ("", False, 0, "No", np.nan, "None", "NULL", "<NA>", "N")
        ),
        ([feature(tags={"building": "yes"}), feature("MultiLineString", tags={"highway": "path"})], [], ONE, "skipped"),
        ([feature(), feature("LineString", square(2)[1:], name="road")], [], ONE + 18, "every polygon and line"),
        ([feature(building="yes", layer=-1)], [], ONE, "may be underground"),
        ([feature(building="roof")], [("building", (1, 0))], 2, "no walls"),
        ([HUT], [("building", (5, 0)), ("building=hut", (1, 0))], 10, "all features with the tag building=hut"),
        ([feature("MultiLineString", natural="tree_row")], [("natural", (0, 1))], 0, "no inside"),
        ([feature(barrier="hedge")], [("barrier=hedge", (2, 1))], 4, IDLE),
        ([feature(barrier="hedge", area=495.6)], [("barrier=hedge", (2, 1))], 4, IDLE),
        ([feature(barrier="hedge", area="ja")], [("barrier=hedge", (2, 1))], 4, f'ignored the tag "area"|{IDLE}'),
        ([feature(barrier="hedge", area="yes")], [("barrier=hedge", (2, 1))], 4 + 2 * UNIT, ""),
        ([feature(code=1.0)], [("code=1", (1, 0))], 2, ""),
        ([feature(building="yes", material="steel; glass")], [("material=glass", (1, 0))], 2, ""),
        ([SCRUB_LINE, feature(natural="scrub")], [("natural", (2, 1))], 4 + 2 * UNIT, "only once: feature 1"),
        ([feature(natural="scrub"), SCRUB_LINE], [("natural", (2, 1))], 4 + 2 * UNIT, "only once: feature 2"),
        (
            [feature("LineString", square(1), **ROW), feature(**ROW)],
            [("natural", (2, 1))],
            4,
            f"only once: feature 2|{IDLE}",
        ),
        ([SCRUB_LINE], [("natural", (2, 1))], 4, "closed lines are only walls"),
        ([feature("LineString", square(1)[1:], natural="scrub")], [("natural", (2, 1))], 4, "get no depth_loss"),
        ([feature("LineString", square(1)[1:], **ROW)], [("natural", (2, 1))], 4, IDLE),
        ([feature("LineString", square(1), barrier="hedge", area="yes")], [("barrier", (2, 1))], 4, "no depth_loss"),
        ([feature("LineString", square(1))], [], 18, "closed lines are only walls"),
        ([feature(barrier="wall", material="concrete")], [("material=concrete", (2, 1))], 4, IDLE),
        ([feature(barrier="wall", name="north")], [("name=north", (2, 1))], 4 + 2 * UNIT, "within these barriers"),
        ([feature(barrier="fence", natural="wood")], [("natural", (2, 1))], 4 + 2 * UNIT, ""),
        ([feature(wall_loss=1, depth_loss=0, wall_loss_source="survey")], [], 2, ""),
    ],
)
def test_misleading_maps_are_read_as_meant_or_noted(tmp_path, items, kinds, expected, note):
    found = read(tmp_path, collection(*items), kinds)
    assert across(found) == pytest.approx(expected)
    assert all(one in told for one, told in zip(note.split("|") if note else [], found.notes, strict=True))


def test_a_wood_on_both_relation_and_way_counts_once_and_other_relations_are_noted(tmp_path):
    wood = way(1, [30, 31, 32, 33, 30], WOOD), BLOCK[2], relation(1, 1, 3).replace(HOUSE, WOOD)
    found = read(tmp_path, osm(*wood, relation(2, 3).replace("multipolygon", "building")), [("natural", (0, 1))])
    assert across(found) == pytest.approx(4 * UNIT)
    assert found.notes == ["skipped features that are relations but not multipolygons: relation 2"]


@pytest.mark.parametrize(("more", "expected"), [("", 4), ('<tag k="area" v="yes"/>', 4 + 2 * UNIT)])
def test_a_closed_row_of_trees_has_no_inside(tmp_path, more, expected):
    trees = way(1, [10, 11, 12, 13, 10], '<tag k="natural" v="tree_row"/>' + more)
    found = read(tmp_path, osm(trees), [("natural", (2, 1))])
    assert across(found) == pytest.approx(expected)
    assert [IDLE in told for told in found.notes] == ([] if more else [True])


def test_the_houses_of_a_village_have_their_geodesic_areas():
    root = ElementTree.fromstring(VILLAGE.read_bytes())
    nodes = {node.get("id"): (float(node.get("lon")), float(node.get("lat"))) for node in root.iter("node")}
    rings = [[nodes[nd.get("ref")] for nd in way.iter("nd")] for way in root.findall("way/tag[@k='building']/..")]
    closed = [ring for ring in rings if len(ring) > 3 and ring[0] == ring[-1] and shapely.LineString(ring).is_simple]
    areas = [abs(Geod(ellps="WGS84").polygon_area_perimeter(*np.transpose(ring))[0]) for ring in closed]
    found = site.read(VILLAGE, Origin(48.136, 10.0695), (9.0, 0.4))
    assert found.from_osm and [one.shape.area for one in found.footprints] == pytest.approx(areas, rel=1e-4)
    assert len(areas) == 3 and found.notes[-1].endswith("crosses itself or has no extent: way 4")


BAD = {
    "neither GeoJSON nor OSM": "",
    "map:1: found invalid or truncated JSON": collection(feature())[:-9],
    "deep nesting": '{"a":' + "[" * 200_000,
    "unpacks to more": gzip.compress(b"{" + b" " * 10_000_000, 1),
    "feature 1: found the position .nan": collection(feature("LineString", [[0, 0], [np.nan, 0]])),
    "found the position .365000": collection(feature("LineString", [[365000, 5621000], [0, 0]])),
    "not swapped": collection(feature("LineString", [[50, 7], [50, 7.1]])),
    "not closed": collection(feature("Polygon", [square(1)[:4]])),
    "wall_loss = -1": collection(feature(wall_loss=-1)),
    "wall_loss = '1_0'": collection(feature(wall_loss="1_0")),
    "depth_loss = 'nan'": collection(feature(depth_loss="nan")),
    "found WALL_LOSS; rename it to wall_loss": collection(feature(WALL_LOSS=1)),
    '"wall_loss_db"; rename it to wall_loss': collection(feature(wall_loss_db=1)),
    "found depth_los; rename it to depth_loss": collection(feature(depth_los=1)),
    'feature 1: found "wall_loss" in the wrong place': collection(feature() | {"wall_loss": 1}),
    '"depth_loss" in the wrong place': json.dumps(feature()["geometry"] | {"properties": {"depth_loss": 1}}),
    "for the whole collection": collection(feature(), properties={"wall_loss": 1}),
    "way 1: found wall_loss on the outline of relation 2": osm(
        way(1, [10, 11, 12, 10], HOUSE + '<tag k="wall_loss" v="1"/>'), relation(2, 1)
    ),
    "other than WGS 84": collection(feature(), crs={"properties": {"name": "EPSG:25832"}}),
    "no obstacles": collection(feature(highway="path")),
    "map:10: .*nan": osm('<node id="1" lat="nan" lon="0"/>'),
    "map:10: found node 10 twice": osm('<node id="10" lat="0" lon="0"/>'),
    "map:13: ": osm(*BLOCK)[:-20],
    "(?i)map:1: .*(entit|doctype)": '<!DOCTYPE osm [<!ENTITY a "aa"><!ENTITY b "&a;&a;">]><osm>&b;</osm>',
    "expected <osm>": "<gpx/>",
    "Overpass": osm(*BLOCK, "<remark>runtime error: Query timed out</remark>"),
    "500,000 corners": osm(way(1, [10, 11] * 500), relation(1, *[1] * 600)),
}


@pytest.mark.parametrize("message", BAD)
def test_bad_files_are_refused(tmp_path, message):
    with pytest.raises(TraceError, match=message):
        read(tmp_path, BAD[message])


def test_a_map_is_not_called_a_trace(tmp_path):
    with pytest.raises(TraceError, match="nested more than") as caught:
        read(tmp_path, "<osm>" + "<a>" * 1000)
    assert "trace" not in caught.value.problem


@settings(max_examples=200, deadline=None)
@given(st.sampled_from([collection(feature(wall_loss=1), feature("MultiLineString")), osm(*BLOCK)]), st.data())
def test_damaged_files_are_read_or_refused(tmp_path_factory, text, data):
    start, end = data.draw(st.sampled_from([at.span() for at in re.finditer(r'"[^"]*"|\[[^][]*]|-?[0-9.]+', text)]))
    other = data.draw(st.sampled_from(["", '""', '"1"', '"30"', '"inf"', "null", "[]", "{}", "0", "1e999", "9" * 400]))
    with suppress(TraceError):
        assert across(read(tmp_path_factory.getbasetemp(), text[:start] + other + text[end:])) >= 0


def yard(west, east, south=-1, north=1, **tags):
    """The sides are in units of 0.0001 degrees, about 11 m."""
    corners = [(west, south), (east, south), (east, north), (west, north), (west, south)]
    return feature("Polygon", [(np.array(corners) * 1e-4).tolist()], **tags)


WALL, HOUSE_TAGS = {"barrier": "wall"}, {"building": "yes", "depth_loss": 0}


@pytest.mark.parametrize(
    ("features", "expected"),
    [
        ([yard(-1, 0, **WALL), yard(0, 1, **WALL)], 27),
        ([yard(-1, 0, **WALL), yard(0, 1, -0.7, 2, **WALL)], 27),  # in part
        ([yard(-1, 0, **WALL), yard(0.001, 1, **WALL)], 27),  # rounded to a centimeter
        ([yard(-1, 0, **WALL), yard(0.05, 1, **WALL)], 36),  # two walls, half a meter apart
        ([yard(-1, 0, **WALL), yard(0, 1, wall_loss=20, **WALL)], 49),
        ([yard(-1, 0, depth_loss=1e-12, **WALL), yard(0, 1, depth_loss=1e-12, **WALL)], 27),
        ([yard(-1, 0, depth_loss=0), yard(0, 1, depth_loss=0)], 27),
        ([yard(-1, 0, **WALL), yard(0, 1, **HOUSE_TAGS)], 27),
        ([yard(-1, 0, **HOUSE_TAGS), yard(0, 1, **HOUSE_TAGS)], 36),
        ([yard(-1, 0, **HOUSE_TAGS), yard(0, 1, **HOUSE_TAGS), yard(0, 2, **WALL)], 45),
    ],
)
def test_a_shared_wall_counts_once_except_between_buildings(tmp_path, features, expected):
    shadows = read(tmp_path, collection(*features)).shadows
    for a, b in (((-50, 0), (50, 0)), ((50, 3), (-50, -2))):
        assert loss(shadows, a, b) == pytest.approx(expected)


def test_a_path_through_the_corner_of_four_yards_crosses_two_walls_there():
    yards = [shapely.box(x, y, x + 10, y + 10).exterior for x in (0, 10) for y in (0, 10)]
    shadows = Shadows([Footprint(one, 9.0, 0.0, free_standing=True) for one in yards])
    assert shadows.losses(np.array([5.0, 5]), np.array([[15.0, 15], [15, 5], [15, 5], [6, 6]])).tolist() == [
        18,
        9,
        9,
        0,
    ]
