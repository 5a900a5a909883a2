"""Reading obstacles from GeoJSON and OSM XML."""

import gzip
import json
import re
from contextlib import suppress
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
from tests.support.examples import examples
from tests.support.inputs import corpus
from tests.support.inputs.maps import (
    HOUSE,
    HUT,
    UNIT,
    VILLAGE,
    across,
    collection,
    feature,
    osm,
    path_loss,
    read,
    relation,
    square,
    way,
)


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
def test_per_feature_losses_override_per_kind_and_default_losses(tmp_path, item, expected):
    obstacles = read(tmp_path, "\ufeff\r\n" + collection(item), [("natural=wood", (0.0, 0.2))])
    assert across(obstacles) == pytest.approx(expected)


def test_skipped_features_are_counted(tmp_path):
    bow = [[square(1)[k] for k in (0, 2, 1, 3, 0)]]
    houses = [feature(*geometry, building="yes") for geometry in ((), ("Point", [0, 0]), ("Polygon", bow))]
    obstacles = read(
        tmp_path, collection(*houses, feature(landuse="grass"), feature(building="roof")), [("wod", (1, 1))]
    )
    assert len(obstacles.footprints) == 1
    assert obstacles.skipped == 4


BLOCK = way(1, [30, 31, 32]), way(2, [30, 33, 32]), way(3, [10, 11, 12, 13, 10]), relation(1, 1, 3, 2)


def test_a_relation_is_joined_from_its_ways_and_incomplete_features_are_skipped(tmp_path):
    deleted = way(5, [10, 11, 12, 10], HOUSE, 'action="delete"')
    cut = way(4, [10, 11, 99, 10], HOUSE), way(6, [10, 11, 12], HOUSE), relation(2, 1, 98), relation(3, 1, 3)
    obstacles = read(tmp_path, osm(*BLOCK, deleted, *cut))
    assert across(obstacles) == pytest.approx(36 + 1.6 * UNIT)
    assert obstacles.skipped == 4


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
    obstacles = read(tmp_path, rings(*corners))
    assert not obstacles.skipped
    assert sum(one.shape.area for one in obstacles.footprints) == pytest.approx(area * UNIT**2, rel=0.01)


@pytest.mark.parametrize(("corners", "area"), [("00 20 22 42 44 24 22 02", 8), ("00 60 66 06 00 22 24 44 42 22", 32)])
def test_the_way_of_a_building_may_touch_itself(tmp_path, corners, area):
    obstacles = read(tmp_path, re.sub("</way>.*</relation>", f"{HOUSE}</way>", rings(corners), flags=re.DOTALL))
    assert not obstacles.skipped
    assert sum(one.shape.area for one in obstacles.footprints) == pytest.approx(area * UNIT**2, rel=0.01)


@pytest.mark.parametrize("corners", [["00 20 22 02", "11 31 33 13"], ["00 22 20 02"], ["00 10 20"]])
def test_rings_that_cross_are_skipped(tmp_path, corners):
    with pytest.raises(TraceError, match="no obstacles with a valid outline"):
        read(tmp_path, rings(*corners))


def test_a_building_that_is_tagged_on_both_relation_and_way_counts_once(tmp_path):
    obstacles = read(tmp_path, osm(way(1, [30, 31, 32, 33, 30], HOUSE), BLOCK[2], relation(1, 1, 3)))
    assert across(obstacles) == pytest.approx(36 + 1.6 * UNIT)


ONE = 18 + 0.8 * UNIT
ROW = {"natural": "tree_row"}
SCRUB_LINE = feature("LineString", square(1)[::-1], natural="scrub")
WOOD = '<tag k="natural" v="wood"/>'


@pytest.mark.parametrize(
    ("items", "kinds", "expected"),
    [
        ([HUT, HUT], [], ONE),
        ([feature("LineString", square(1), building="hut")], [], ONE),
        ([feature("LineString", square(1)[::-1], building="hut"), HUT], [], ONE),
        ([feature("LineString", square(1)[::-1], barrier="wall"), feature(barrier="wall")], [], 18),
        *(
            ([HUT, feature("Polygon", [square(3)], building=no)], [], ONE)
            for no in ("", False, 0, "No", np.nan, "None", "NULL", "<NA>")
        ),
        ([feature(tags={"building": "yes"}), feature("MultiLineString", tags={"highway": "path"})], [], ONE),
        ([feature(), feature("LineString", square(2)[1:], name="road")], [], ONE + 18),
        ([feature(building="yes", layer=-1)], [], ONE),
        ([feature(building="roof")], [("building", (1, 0))], 2),
        ([HUT], [("building", (5, 0)), ("building=hut", (1, 0))], 10),
        ([feature("MultiLineString", natural="tree_row")], [("natural", (0, 1))], 0),
        ([feature(barrier="hedge")], [("barrier=hedge", (2, 1))], 4),
        ([feature(barrier="hedge", area=495.6)], [("barrier=hedge", (2, 1))], 4),
        ([feature(barrier="hedge", area="ja")], [("barrier=hedge", (2, 1))], 4),
        ([feature(barrier="hedge", area="yes")], [("barrier=hedge", (2, 1))], 4 + 2 * UNIT),
        ([feature(code=1.0)], [("code=1", (1, 0))], 2),
        ([feature(building="yes", material="steel; glass")], [("material=glass", (1, 0))], 2),
        ([SCRUB_LINE, feature(natural="scrub")], [("natural", (2, 1))], 4 + 2 * UNIT),
        ([feature(natural="scrub"), SCRUB_LINE], [("natural", (2, 1))], 4 + 2 * UNIT),
        (
            [feature("LineString", square(1), **ROW), feature(**ROW)],
            [("natural", (2, 1))],
            4,
        ),
        ([SCRUB_LINE], [("natural", (2, 1))], 4),
        ([feature("LineString", square(1)[1:], natural="scrub")], [("natural", (2, 1))], 4),
        ([feature("LineString", square(1)[1:], **ROW)], [("natural", (2, 1))], 4),
        ([feature("LineString", square(1), barrier="hedge", area="yes")], [("barrier", (2, 1))], 4),
        ([feature("LineString", square(1))], [], 18),
        ([feature(barrier="wall", material="concrete")], [("material=concrete", (2, 1))], 4),
        ([feature(barrier="wall", name="north")], [("name=north", (2, 1))], 4 + 2 * UNIT),
        ([feature(barrier="fence", natural="wood")], [("natural", (2, 1))], 4 + 2 * UNIT),
        ([feature(wall_loss=1, depth_loss=0, wall_loss_source="survey")], [], 2),
    ],
)
def test_conventions_of_map_exports(tmp_path, items, kinds, expected):
    obstacles = read(tmp_path, collection(*items), kinds)
    assert across(obstacles) == pytest.approx(expected)


def test_a_wood_on_both_relation_and_way_counts_once(tmp_path):
    wood = way(1, [30, 31, 32, 33, 30], WOOD), BLOCK[2], relation(1, 1, 3).replace(HOUSE, WOOD)
    obstacles = read(tmp_path, osm(*wood, relation(2, 3).replace("multipolygon", "building")), [("natural", (0, 1))])
    assert across(obstacles) == pytest.approx(4 * UNIT)


@pytest.mark.parametrize(("more", "expected"), [("", 4), ('<tag k="area" v="yes"/>', 4 + 2 * UNIT)])
def test_a_closed_row_of_trees_has_no_inside(tmp_path, more, expected):
    trees = way(1, [10, 11, 12, 13, 10], '<tag k="natural" v="tree_row"/>' + more)
    obstacles = read(tmp_path, osm(trees), [("natural", (2, 1))])
    assert across(obstacles) == pytest.approx(expected)


@pytest.mark.parametrize(("real", "houses"), [(False, 3), (True, 31)])
def test_the_houses_of_a_village_have_their_geodesic_areas(real, houses):
    path = corpus.path("maps/village.osm.gz") if real else VILLAGE
    root = ElementTree.fromstring(gzip.decompress(path.read_bytes()) if real else path.read_bytes())
    nodes = {node.get("id"): (float(node.get("lon")), float(node.get("lat"))) for node in root.iter("node")}
    rings = [[nodes[nd.get("ref")] for nd in way.iter("nd")] for way in root.findall("way/tag[@k='building']/..")]
    closed = [ring for ring in rings if len(ring) > 3 and ring[0] == ring[-1] and shapely.LineString(ring).is_simple]
    areas = [abs(Geod(ellps="WGS84").polygon_area_perimeter(*np.transpose(ring))[0]) for ring in closed]
    obstacles = site.read(path, Origin(48.136, 10.0695), (9.0, 0.4))
    assert obstacles.from_osm
    assert [one.shape.area for one in obstacles.footprints] == pytest.approx(areas, rel=1e-4)
    assert len(areas) == houses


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


@settings(max_examples=examples(200), deadline=None)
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


WALL = {"barrier": "wall"}
HOUSE_TAGS = {"building": "yes", "depth_loss": 0}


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
    wall_index = read(tmp_path, collection(*features)).wall_index
    for a, b in (((-50, 0), (50, 0)), ((50, 3), (-50, -2))):
        assert path_loss(wall_index, a, b) == pytest.approx(expected)


OUTER = [30, 31, 32, 33, 30]
INNER = [10, 11, 12, 13, 10]


def tags(*pairs):
    return "".join('<tag k="{}" v="{}"/>'.format(*pair.split("=")) for pair in pairs)


@pytest.mark.parametrize("on_inner", [False, True])
@pytest.mark.parametrize("tag", ["building=yes", "natural=water", "landcover=trees", "building:part=yes"])
def test_an_area_tagged_on_its_ways_keeps_its_hole(tmp_path, tag, on_inner):
    text = osm(way(1, OUTER, tags(tag)), way(2, INNER, tags(tag) * on_inner), relation(1, 1, 2).replace(HOUSE, ""))
    assert across(read(tmp_path, text, [(tag, (0, 1))])) == pytest.approx(4 * UNIT)


@pytest.mark.parametrize(
    ("pairs", "solid"),
    [(["highway=primary"], False), (["highway=services"], True), (["natural=wood", "area=no"], False)],
)
def test_tags_decide_whether_a_closed_way_has_an_interior(tmp_path, pairs, solid):
    assert read(tmp_path, osm(way(1, INNER, tags(*pairs))), [(pairs[0], (1, 1))]).footprints[0].solid == solid


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (osm(way(1, INNER, HOUSE).replace("<nd", '<center lat="0" lon="0"/><nd', 1)), ONE),
        (osm(way(1, OUTER), way(2, INNER), relation(1, 1, 2, 2)), 2 * ONE),
        (osm(way(1, INNER, HOUSE), relation(1, 1).replace(HOUSE, tags("building=no", "amenity=school"))), ONE),
        (collection(feature(wall_loss=None, tags={"wall_loss": 2})), ONE - 14),
        (collection(feature(other_tags=r'"name"=>"The \"Inn\"","barrier"=>"wall"')), 18),
    ],
    ids=["out center", "a hole twice", "outline of a school", "null", "GDAL"],
)
def test_variants_of_exporters(tmp_path, text, expected):
    assert across(read(tmp_path, text)) == pytest.approx(expected)


def test_a_site_tells_terrain_from_walls_and_knows_the_kinds_that_it_used(tmp_path):
    features = [
        yard(0, 1, building="yes"),
        yard(2, 3, barrier="city_wall"),
        yard(4, 5, natural="wood"),
        yard(6, 7, barrier="wall", location="underground"),
        yard(8, 9, building="carport"),
    ]
    obstacles = read(tmp_path, collection(*features), [("natural=wood", (1, 0.2)), ("natural", (5, 5))])
    assert [footprint[1:] for footprint in obstacles.footprints] == [
        (9, 0.4, False, False),
        (9, 0.4, False, True),
        (1, 0.2, True, False),
    ]
    assert (obstacles.skipped, set(obstacles.used_kinds) - {""}, obstacles.from_osm) == (2, {"natural=wood"}, True)
    assert not read(tmp_path, collection(feature())).from_osm


def test_distances_are_those_to_the_box_around_the_hosts(tmp_path):
    obstacles = read(tmp_path, collection(yard(0, 1), yard(4, 5)))
    hosts = np.array([[-30.0, 4], [-10, -3]])
    assert obstacles.distances(hosts) == pytest.approx([10, 10 + 4 * UNIT])
    assert obstacles.overshoot(hosts) == pytest.approx(30)


def test_a_map_may_be_one_feature_or_a_collection_of_geometries(tmp_path):
    parts = [feature(*geometry)["geometry"] for geometry in ((), ("LineString", square(2)), ("Point", [0, 0]))]
    assert across(read(tmp_path, json.dumps(feature(wall_loss=1)))) == pytest.approx(ONE - 16)
    assert across(read(tmp_path, json.dumps({"type": "GeometryCollection", "geometries": parts}))) == pytest.approx(
        ONE + 18
    )


def test_a_fence_on_the_outline_of_an_untagged_area_stays_a_line_and_an_invisible_way_is_gone(tmp_path):
    fence = way(1, OUTER, tags("barrier=wall")), way(2, INNER), relation(1, 1, 2).replace(HOUSE, "")
    assert across(read(tmp_path, osm(*fence, way(3, INNER, HOUSE, 'visible="false"')))) == pytest.approx(18)
