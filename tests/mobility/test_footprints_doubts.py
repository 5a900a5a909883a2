"""Where a map leaves open what has an inside, or what belongs together, a note says how it was read."""

from __future__ import annotations

import json

import numpy as np
import pytest

from roamcast.mobility import TraceError
from roamcast.mobility.geo import Origin
from roamcast.mobility.obstacles import overlaps, site
from tests.mobility.test_footprints import HOUSE, HUT, collection, feature, osm, read, relation, square, way, yard

RING, BOTH = [10, 11, 12, 13, 10], (1.0, 1.0)


def xml(*tags):
    return "".join('<tag k="{}" v="{}"/>'.format(*tag.split("=")) for tag in tags)


def told(found, words):
    return any(words in note for note in found.notes)


@pytest.mark.parametrize("tag", ["landcover=trees", "man_made=storage_tank", "unheard=of"])
def test_an_open_way_of_any_kind_is_noted(tmp_path, tag):
    text = osm(way(1, RING[:-1], xml(tag)), way(2, [30, 31, 32, 33, 30], xml(tag, "area=yes")))
    assert read(tmp_path, text, [(tag, BOTH)]).notes == ["lines have no inside, so these get no depth_loss: way 1"]
    assert not read(tmp_path, text, [(tag, (1, 0))]).notes


@pytest.mark.parametrize("land", [[], ["landuse=cemetery"]])
@pytest.mark.parametrize(("tag", "kinds"), [("depth_loss=1", []), ("name=old", [("name=old", BOTH)])])
def test_a_barrier_that_is_filled_by_what_may_describe_only_itself_is_noted(tmp_path, land, tag, kinds):
    for more, noted in ([], True), (["area=yes"], False), (["building=yes"], False):
        found = read(tmp_path, osm(way(1, RING, xml("barrier=wall", tag, *land, *more))), kinds)
        assert told(found, "all the ground within these barriers") == noted


@pytest.mark.parametrize("tag", ["barrier=hedge", "natural=tree_row"])
def test_the_depth_loss_of_a_kind_of_lines_is_noted(tmp_path, tag):
    line, area = way(1, RING, xml(tag)), way(2, [30, 31, 32, 33, 30], xml(tag, "area=yes"))
    assert told(read(tmp_path, osm(line), [(tag, BOTH)]), f"the depth_loss of the kind {tag} has no effect")
    assert not read(tmp_path, osm(line), [(tag, (1, 0))]).notes
    assert not read(tmp_path, osm(line, area), [(tag, BOTH)]).notes


@pytest.mark.parametrize(
    "tag",
    "historic=citywalls wall=noise_barrier embankment=yes power=cable natural=gully man_made=breakwater "
    "leisure=track unheard=of".split(),
)
def test_a_closed_way_that_is_filled_on_a_guess_is_noted(tmp_path, tag):
    assert told(read(tmp_path, osm(way(1, RING, xml(tag))), [(tag, BOTH)]), "tag them area=yes or area=no: way 1")
    assert not read(tmp_path, osm(way(1, RING, xml(tag))), [(tag, (1, 0))]).notes
    for declared in (way(1, RING, xml(tag, "area=yes")), way(1, RING) + relation(1, 1).replace(HOUSE, xml(tag))):
        assert not read(tmp_path, osm(declared), [(tag, BOTH)]).notes


@pytest.mark.parametrize("tag", ["natural=scrub", "natural=water", "leisure=park", "landuse=forest"])
def test_usual_areas_get_no_note(tmp_path, tag):
    assert not read(tmp_path, osm(way(1, RING, xml(tag))), [(tag, BOTH)]).notes


@pytest.mark.parametrize(
    ("tags", "noted"),
    [
        ({"natural": "scrub", "area": "no"}, True),
        ({"natural": "scrub", "area": False}, True),
        ({"building": "yes", "area": "no"}, True),
        ({"natural": "tree_row"}, True),
        ({"natural": "tree_row", "area": "yes"}, False),
        ({"natural": "scrub", "area": 0}, False),
    ],
)
def test_a_polygon_whose_tags_deny_its_inside_is_noted(tmp_path, tags, noted):
    assert told(read(tmp_path, collection(feature(**tags)), [("natural", BOTH)]), "unless drawn as lines") == noted


@pytest.mark.parametrize("count", [2, 20])
@pytest.mark.parametrize("key", [None, "id", "osm_way_id", "OBJECTID"])
def test_pieces_that_share_any_id_are_noted(tmp_path, key, count):
    def noted(ids):
        pieces = [yard(k, k + 1, building="yes", fid=k + 1, **({key: id} if key else {})) for k, id in enumerate(ids)]
        text = collection(*(one if key else one | {"id": id} for one, id in zip(pieces, ids)))
        return told(read(tmp_path, text), "pieces of one feature")

    assert noted([7] * count) and not noted(range(1, count + 1))


def test_hosts_between_two_exports_are_beyond_both(tmp_path):
    bounds = (f'<bounds minlat="-1" maxlat="1" minlon="{at}" maxlon="{at + 0.002}"/>' for at in (-0.001, 0.009))
    found = read(tmp_path, osm(*bounds, way(1, RING, HOUSE)))
    west, middle, east = np.array([[[0.0, 0]], [[556.6, 0]], [[1113.2, 0]]])
    assert found.unexported(west, east) == 0
    assert found.unexported(west, middle, east) == pytest.approx(445, abs=1)
    assert found.unexported(np.vstack((west, west, east))) == pytest.approx(445, abs=3)  # on its way


@pytest.mark.parametrize("tag", ["building:part=yes", "building=roof", "man_made=storage_tank"])
def test_a_structure_that_overlaps_a_building_is_noted(tmp_path, tag):
    part = feature("Polygon", [square(0.8)], area="yes", **dict([tag.split("=")]))
    assert told(read(tmp_path, collection(HUT, part), [(tag, BOTH)]), "overlap")


@pytest.mark.parametrize("key", ["landuse", "landcover", "leisure"])
def test_a_building_may_stand_on_land(tmp_path, key):
    assert not read(tmp_path, collection(HUT, feature("Polygon", [square(9)], **{key: "x"})), [(key, BOTH)]).notes


def test_a_search_for_overlaps_that_gives_up_says_so(tmp_path, monkeypatch):
    monkeypatch.setattr(overlaps, "MOST_NEAR", 1)
    assert told(read(tmp_path, collection(HUT, feature("Polygon", [square(2)], building="yes"))), "too crowded")


@pytest.mark.parametrize("tag", ["landcover=trees", "building:part=yes"])
def test_an_area_that_is_tagged_on_its_outer_way_keeps_its_hole(tmp_path, tag):
    text = osm(way(1, [30, 31, 32, 33, 30], xml(tag)), way(2, RING), relation(1, 1, 2).replace(HOUSE, ""))
    found = read(tmp_path, text, [(tag, BOTH)])
    assert [len(one.shape.interiors) for one in found.footprints] == [1] and not found.notes


def test_a_closed_line_with_area_no_stays_a_line(tmp_path):
    drawn = collection(feature("LineString", square(1), natural="wood", area="no"))
    for text in (drawn, osm(way(1, RING, xml("natural=wood", "area=no")))):
        found = read(tmp_path, text, [("natural", BOTH)])
        assert not found.footprints[0].solid and told(found, "get no depth_loss")


LARGE = [30, 31, 32, 33, 30]


@pytest.mark.parametrize(
    ("tags", "noted"), [(HOUSE, True), (HOUSE + xml("source=bing"), True), (xml("building=garage"), False), ("", False)]
)
def test_a_hole_that_its_own_way_fills_is_noted(tmp_path, tags, noted):
    hole = way(2, RING, tags)
    old = way(1, LARGE, HOUSE + xml("name=Inn")) + relation(1, 1, 2).replace(HOUSE, "")
    for block in (way(1, LARGE) + relation(1, 1, 2), old):
        assert told(read(tmp_path, osm(block, hole)), "and so fills it") == noted


def test_walled_land_overlaps_as_land_does(tmp_path):
    park, kinds = way(1, LARGE, xml("leisure=park", "barrier=wall")), [("leisure", BOTH), ("natural", BOTH)]
    assert told(read(tmp_path, osm(park, way(2, RING, xml("natural=wood"))), kinds), "overlap")
    assert not told(read(tmp_path, osm(park, way(2, RING, HOUSE)), kinds), "overlap")


@pytest.mark.parametrize("tag", ["man_made=canopy", "man_made=bridge", "parking=carports"])
def test_a_building_that_may_have_no_walls_is_noted(tmp_path, tag):
    assert told(read(tmp_path, osm(way(1, RING, HOUSE + xml(tag)))), "have no walls")


@pytest.mark.parametrize("count", [2, 20])
@pytest.mark.parametrize(("gap", "north", "noted"), [(0.001, 0, True), (0.1, 0, True), (0, 1.5, True), (0.3, 0, False)])
def test_pieces_with_a_rounding_gap_are_noted(tmp_path, count, gap, north, noted):
    pieces = [yard(k, k + 1 - gap, k * north, k * north + 2, building="yes", id=7) for k in range(count)]
    whole = feature("MultiPolygon", [one["geometry"]["coordinates"] for one in pieces], building="yes")
    for features in (pieces, [whole]):
        assert told(read(tmp_path, collection(*features)), "pieces of one feature") == noted


def test_pieces_that_meet_at_a_corner_are_not_noted(tmp_path):
    assert not read(tmp_path, collection(*(yard(k, k + 1, k, k + 1, building="yes", id=7) for k in (0, 1)))).notes


@pytest.mark.parametrize(("south", "noted"), [(-6, True), (0.9, False)])
def test_wings_that_cross_are_noted(tmp_path, south, noted):
    wings = yard(0, 20, 0, 1, building="yes"), yard(6, 7, south, south + 20, building="yes")
    assert told(read(tmp_path, collection(*wings)), "overlap") == noted


@pytest.mark.parametrize("tag", ["building=gazebo", "building=cellar", "man_made=pier", "parking=multi-storey"])
def test_a_building_that_is_not_known_to_have_walls_is_noted(tmp_path, tag):
    text = collection(feature(**{"building": "House"} | dict([tag.split("=")])))
    assert told(read(tmp_path, text), "unusual types") and told(read(tmp_path, text, [("building", BOTH)]), "unusual")
    assert not read(tmp_path, text, [(tag, BOTH)]).notes


def test_a_wall_that_is_drawn_with_its_thickness_is_noted(tmp_path):
    text = osm(way(1, RING, xml("barrier=wall", "area=yes")))
    assert told(read(tmp_path, text), "on both sides") and not read(tmp_path, text, [("barrier", BOTH)]).notes


@pytest.mark.parametrize(("east", "noted"), [("", True), ('maxlon="1000"', True), ('maxlon="1"', False)])
def test_bounds_that_cannot_be_used_are_noted(tmp_path, east, noted):
    text = osm(f'<bounds minlat="-1" maxlat="1" minlon="-1" {east}/>', way(1, RING, HOUSE))
    assert told(read(tmp_path, text), "bounds that are malformed") == noted


@pytest.mark.parametrize(("count", "noted"), [(2, True), (5, False)])
def test_the_id_0_counts_unless_many_have_it(tmp_path, count, noted):
    pieces = [yard(k, k + 1, building="yes", fid=0) for k in range(count)]
    assert told(read(tmp_path, collection(*pieces)), "pieces of one feature") == noted


@pytest.mark.parametrize(
    ("key", "odd", "usual"),
    [("type", "roof", "house"), ("type", "road", "way"), ("@type", "road", "way"), ("layer", 1, 0)],
)
def test_a_type_or_layer_that_may_matter_is_noted(tmp_path, key, odd, usual):
    assert told(read(tmp_path, collection(feature(**{key: odd}))), f'the tag "{key}"')
    assert not read(tmp_path, collection(feature(**{key: usual}))).notes


@pytest.mark.parametrize(
    ("tags", "hole", "noted"), [("wikidata=Q1", 2, True), ("name=a", 9, True), ("name=a", 2, False)]
)
def test_an_outer_way_that_loses_its_holes_is_noted(tmp_path, tags, hole, noted):
    block = relation(1, 1, hole).replace(HOUSE, xml(tags)).replace(f'{hole}" role="', f'{hole}" role="inner')
    assert told(read(tmp_path, osm(way(1, LARGE, HOUSE), way(2, RING), block)), "and so is filled") == noted


def test_a_wall_between_two_outer_rings_is_noted(tmp_path):
    halves = way(1, [10, 11, 12, 10]), way(2, [10, 12, 13, 10])
    assert told(read(tmp_path, osm(*halves, relation(1, 1, 2))), "two outer rings share")
    assert not read(tmp_path, osm(*halves, way(3, LARGE), relation(1, 1, 2, 3))).notes  # between two holes


@pytest.mark.parametrize("axis", [0, 1])
@pytest.mark.parametrize(
    ("off", "across", "noted"), [(0, False, True), (2e-5, False, False), (0, True, False)], ids=["cut", "row", "chance"]
)
def test_pieces_without_an_id_are_noted_at_the_edge_of_a_tile(tmp_path, axis, off, across, noted):
    turn = 2 * np.pi * 300 / 2**14
    corner = np.degrees([turn, np.arctan(np.sinh(turn))])  # of a tile at zoom 14

    def house(low, high, along=0.0):
        ring = np.array([(low, 1), (high, 1.4), (high, 2.4), (low, 2), (low, 1)]) + (0, along)
        ring = corner + off + 1e-4 * (ring[:, ::-1] if axis else ring)
        return feature("Polygon", [ring.round(6).tolist()], building="yes")

    (tmp_path / "map").write_text(collection(house(-1, 0), house(0, 1), house(-1, 1 if across else -0.5, 5)))
    assert told(site.read(tmp_path / "map", Origin(*corner[::-1]), BOTH), "pieces of one feature") == noted


def test_a_building_counts_although_it_is_the_outline_of_an_area_that_is_none(tmp_path):
    area = relation(1, 1).replace(HOUSE, xml("building=no", "amenity=school"))
    assert len(read(tmp_path, osm(way(1, RING, HOUSE) + area)).footprints) == 1


@pytest.mark.parametrize("tags", [["wall_loss=0"], ["depth_loss=0"], ["name=Mill", "wall_loss=3"]])
@pytest.mark.parametrize("around", [[], [3]], ids=["outer", "inner"])
def test_a_loss_on_a_bare_part_of_an_outline_is_refused(tmp_path, tags, around):
    def halves(*more):
        ways = way(1, RING[:3], xml(*tags, *more)), way(2, RING[2:]), way(3, [30, 31, 32, 33, 30])
        return osm(*ways, relation(1, 1, 2, *around))

    with pytest.raises(TraceError, match="on the outline of relation 1"):
        read(tmp_path, halves())
    assert len(read(tmp_path, halves("barrier=wall")).footprints) == 2


@pytest.mark.parametrize(
    ("corners", "words"),
    [
        ([[0, 0], [0.0002, 0], [0.0002, 0, 3017]], "a third number that few positions of a line have"),
        ([[0, 0], [0.0002, 0], [0.2, 0.0003]], "one corner over 3 km"),
        ([[0, 0], [0.2, 0.0003]], "one corner over 3 km"),
        ([[0, 0, 5], [0.0002, 0, 5], [0.0002, 0.0003]], None),
        ([[0, 0], [0.0002, 0], [0.0002, 0.0003, 0]], None),
        ([[k / 100, 0] for k in range(9)], None),
    ],
)
def test_a_damaged_corner_of_a_wall_is_noted(tmp_path, corners, words):
    wall = {"properties": {"barrier": "wall"}, "geometry": {"type": "LineString", "coordinates": corners}}
    found = read(tmp_path, json.dumps({"type": "Feature", **wall}))
    assert told(found, words) if words else not found.notes


@pytest.mark.parametrize("tags", [{"natural": "wood"}, {"building": "yes", "wall_loss": 3}])
@pytest.mark.parametrize(("side", "noted"), [(0.0002, True), (0.1, False)])
def test_a_stray_corner_of_an_area_is_noted(tmp_path, tags, side, noted):
    ring = [[0, 0], [side, 0], [side, 0.2], [0, side], [0, 0]]
    area = {"type": "Feature", "properties": tags, "geometry": {"type": "Polygon", "coordinates": [ring]}}
    assert told(read(tmp_path, json.dumps(area), [("natural=wood", BOTH)]), "one corner over 3 km") == noted
