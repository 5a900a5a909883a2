"""Add or change one thing anywhere in a sound map: the reading changes, a note appears, or the map is refused."""

from __future__ import annotations

import copy
import json
from xml.etree import ElementTree

import pytest

from roamcast.mobility import TraceError
from roamcast.mobility.geo import Origin
from roamcast.mobility.obstacles import site
from tests.mobility.test_footprints import HOUSE, HUT, VILLAGE, collection, feature, osm, read, relation, square, way

KINDS = [("material=glass", (1.0, 0.1))]
POINT = {"type": "Point", "coordinates": [0, 0]}
LINE = {"type": "LineString", "coordinates": [[0.001, 0], [0.001, 0.001]]}
GEOJSON = json.loads(
    collection(
        feature("MultiPolygon", [[square(3), square(2)]], building="yes"),
        feature(tags={"building": "yes"}),
        feature(other_tags='"barrier"=>"wall"') | {"geometry": {"type": "GeometryCollection", "geometries": [LINE]}},
    )
)
RINGS = way(1, [30, 31, 32, 33, 30], HOUSE), way(2, [10, 11, 12, 13, 10])
OSM = osm(*RINGS, relation(1, 1, 2), way(3, [10, 12], '<tag k="barrier" v="wall"/>'))
TAGS = {"attenuation": "12", "wall_loss": "3", "Wall loss": "3", "material": "glass", "location": "cellar"}


def outcome(folder, text):
    try:
        found = read(folder, text, KINDS)
    except TraceError:
        return None
    return [(one.shape.normalize().wkb, *one[1:]) for one in found.footprints], found.notes


def containers(value, path=()):
    if isinstance(value, dict | list):
        yield path, value
        for key in value if isinstance(value, dict) else range(len(value)):
            yield from containers(value[key], (*path, key))


def changed_json():
    for path, found in containers(GEOJSON):
        if isinstance(found, dict):
            more = TAGS | {"name": {"loss": 3}, "crs": "EPSG:25832", "geometries": [POINT], "features": [HUT]}
            edits = [*more.items(), *((key, odd) for key in found for odd in ({"odd": 1}, ["no"]))]
            edits += [("type", "Odd")] * ("type" in found)
        elif isinstance(found[0], float | int):
            edits = [(slice(2, 2), [0, 5]), (0, 0.002), (1, "0")]  # a third number is a height
        else:
            edits = [(slice(0, 0), [odd]) for odd in (None, [], "odd", POINT, LINE, HUT)]
            edits += [(slice(0, 0), found[:1])] * (not isinstance(found[0], list) or isinstance(found[0][0], list))
        for key, value in edits:
            place = document = copy.deepcopy(GEOJSON)
            for step in path:
                place = place[step]
            place[key] = value
            yield (path, key, value), json.dumps(document)


def changed_xml():
    children = [f'<tag k="{key}" v="{value}"/>' for key, value in TAGS.items()]
    children += [
        "<odd/>",
        '<nd ref="31"/>',
        '<member type="relation" ref="7"/>',
        way(9, [30, 32]),
        "<relation id='9'/>",
    ]
    children += [f'<node id="9" lat="0" lon="0">{HOUSE}</node>']
    for number, found in enumerate(ElementTree.fromstring(OSM).iter()):
        edits = [("odd", "1"), ("wall_loss", "3"), ("action", "remove"), ("visible", "no"), ("role", "part")]
        edits += [(key, value + ".5") for key, value in found.items() if key != "v"]
        for edit in [*edits, *children, *[None] * (len(found) == 0)]:
            root = ElementTree.fromstring(OSM)
            element = list(root.iter())[number]
            if edit is None:
                element.text = "12"
            elif isinstance(edit, str):
                element.insert(0, ElementTree.fromstring(edit))
            else:
                element.set(*edit)
            yield (number, found.tag, edit), ElementTree.tostring(root)
        for side in ("text", "tail") if number else ("text",):  # before its children, and behind its end
            root = ElementTree.fromstring(OSM)
            setattr(list(root.iter())[number], side, "in feet")
            yield (number, found.tag, side), ElementTree.tostring(root)


@pytest.mark.parametrize(
    ("sound", "changed"), [(json.dumps(GEOJSON), changed_json), (OSM, changed_xml)], ids=["json", "xml"]
)
def test_no_change_goes_unnoticed(tmp_path, sound, changed):
    before = outcome(tmp_path, sound)
    assert before[1] == ["no feature has the tag material=glass; check the spelling"]
    assert [what for what, text in changed() if outcome(tmp_path, text) == before] == []


def test_one_note_has_the_count_and_the_first_place_of_each(tmp_path):
    houses = [feature("Polygon", [square(k + 1), square(k)], building="yes", db=3) for k in (2, 4)]
    assert read(tmp_path, collection(HUT, *houses, units="ft")).notes == [
        'ignored the member "units" (the collection), the tag "db" (2 times, first in feature 2)'
    ]
    (note,) = read(tmp_path, collection(feature(**{f"\x1b{k}" * 99: 1 for k in range(1000)}))).notes
    assert note.endswith("and 994 more") and len(note) < 500 and note.isprintable()


def test_what_exports_usually_hold_gets_no_note(tmp_path):
    tags = {"@id": "way/1", "addr:street": "A", "name:de": "B", "height": 9, "building:levels": 3, "shop": "bakery"}
    house = feature(building="yes", empty=None, other_tags=r'"name"=>"The \"Inn\"","source"=>"survey"', **tags)
    text = collection(house | {"id": 1, "bbox": [0, 0, 1, 1]}, name="x", generator="y", crs={"name": "CRS84"})
    assert not read(tmp_path, text).notes
    bounds = '<bounds minlat="0" minlon="0" maxlat="1" maxlon="1"/>'
    assert not read(tmp_path, osm('<note>ODbL</note><meta osm_base="x"/>', bounds, RINGS[0])).notes
    assert not [note for note in site.read(VILLAGE, Origin(48.136, 10.0695), (9, 0.4)).notes if "ignored" in note]


@pytest.mark.parametrize(
    ("text", "same"),
    [
        (osm(RINGS[0].replace("<nd", '<center lat="0" lon="0"/><nd', 1)), osm(RINGS[0])),
        (osm(*RINGS, relation(1, 1, 2, 2)), osm(*RINGS, relation(1, 1, 2))),
        (collection(feature(wall_loss=None, tags={"wall_loss": 2})), collection(feature(wall_loss=2))),
        (collection(HUT, feature(building="Roof")), collection(HUT, feature(building="roof"))),
    ],
    ids=["out center", "a hole twice", "null", "case"],
)
def test_other_spellings_are_read_alike(tmp_path, text, same):
    assert outcome(tmp_path, text) == outcome(tmp_path, same) is not None


@pytest.mark.parametrize(
    ("note", "text"),
    {
        'second value of "wall_loss"': collection(feature(wall_loss=1, tags={"wall_loss": 2})),
        'tag "other_tags"': collection(feature(other_tags='{"location": "underground"}')),
        "get no depth_loss: feature 1": collection(feature("LineString", square(1)[1:], building="yes")),
        "get no depth_loss": collection(feature("LineString", square(1), barrier="wall", depth_loss=1)),
        'role "inner"': OSM.replace('role=""', 'role="inner"'),
        "adds nothing": osm(*RINGS, way(3, [10, 11, 12, 13, 10]), relation(1, 1, 2, 3)),
        "beyond 255": osm(way(1, [10, 11, 12, 10], HOUSE + f'<tag k="wall_loss" v="{"0" * 255}9"/>')),
    }.items(),
    ids=lambda text: text[:20],
)
def test_what_has_no_effect_is_noted(tmp_path, note, text):
    assert [note in told for told in read(tmp_path, text).notes] == [True]


@pytest.mark.parametrize("member", ["totalFeatures", "numberMatched", "numberReturned"])
def test_a_collection_that_a_server_has_cut_short_is_noted(tmp_path, member):
    def notes(count):
        return read(tmp_path, json.dumps(json.loads(collection(feature(building="yes"))) | {member: count})).notes

    assert notes(1) == notes("unknown") == []
    [note] = notes(5000)
    assert f"{member} = 5,000, although the file has 1" in note


@pytest.mark.parametrize(("decimals", "houses"), [(4, 30), (5, 30), (4, 5)])
def test_a_town_whose_corners_are_rounded_gets_a_note(tmp_path, decimals, houses):
    rings = ([[round(x + k * 1.013e-3, decimals), y] for x, y in square(1)] for k in range(houses))
    found = read(tmp_path, collection(*(feature("Polygon", [ring], building="yes") for ring in rings)))
    assert ("rounded to about 10 m" in str(found.notes)) == ((decimals, houses) == (4, 30))


@pytest.mark.parametrize("tag", ["layer=-1", "building:min_level=3", "min_height=9", "amenity=shelter", "wall=no"])
def test_an_outer_way_that_may_have_no_walls_is_noted_like_its_relation(tmp_path, tag):
    outer = way(1, [30, 31, 32, 33, 30], HOUSE + '<tag k="{}" v="{}"/>'.format(*tag.split("=")))
    notes = read(tmp_path, osm(outer, RINGS[1], relation(1, 1, 2)), KINDS).notes
    assert any("may be underground or have no walls" in note for note in notes)
