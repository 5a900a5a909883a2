"""Sound files whose authors follow another convention than the reader: axes, units, order, and older styles of maps."""

from __future__ import annotations

import json

import pytest
import shapely
from pyproj import Proj

from roamcast import mobility, topologies
from roamcast.mobility import TraceError
from roamcast.mobility.geo import Origin, axes_doubt
from roamcast.mobility.obstacles import site
from roamcast.util.checksums import fingerprint
from tests.support.maps import (
    HOUSE,
    HUT,
    UNIT,
    VILLAGE,
    across,
    collection,
    feature,
    osm,
    read,
    relation,
    square,
    way,
)

OUTER, INNER = [30, 31, 32, 33, 30], [10, 11, 12, 13, 10]
BARE = relation(1, 1, 2).replace(HOUSE, "")


def trace(folder, name, text, **options):
    (folder / name).write_text(text)
    return mobility.read(folder / name, **options)


def noted(found, words):
    return any(words in note for note in found.notes)


@pytest.mark.parametrize(
    ("name", "heading", "more", "doubted"),
    [
        ("t.csv", "x,y", "", True),
        ("t.csv", "x,y", "origin = [0, 0]", True),
        ("t.csv", "lon,lat", "origin = [0, 0]", False),
        ("trace.movements.gz", "x,y", "", True),
        ("run/trace.movements.gz", "x,y", "", False),  # a run's copy
        ("edited/trace.movements.gz", "x,y", "", True),
    ],
)
def test_a_trace_in_meters_on_a_map_gets_a_note_on_its_axes(tmp_path, name, heading, more, doubted):
    movement = trace(tmp_path, "t.csv", f"time,node,{heading}\n0,a,0,0\n0,b,0.001,0\n")
    if name != "t.csv":
        (tmp_path / name).parent.mkdir(exist_ok=True)
        mobility.write(movement, tmp_path / name)
    if "/" in name:
        files = {"trace.movements.gz": fingerprint(tmp_path / (name if name.startswith("run") else "t.csv"))}
        (tmp_path / name).with_name("manifest.json").write_text(json.dumps({"roamcast": "0.1.0", "files": files}))
    (tmp_path / "map").write_text(collection(HUT))
    (tmp_path / "s.toml").write_text(
        f'[run]\nduration = 30\n[mobility]\ntrace = "{name}"\n{more}\n'
        '[radio]\nmodel = "log_distance"\nobstacles = { file = "map", origin = [0, 0] }\n'
    )
    assert ("due east and north" in "\n".join(topologies.notes(topologies.load(tmp_path / "s.toml")))) == doubted


@pytest.mark.parametrize(("origin", "zone"), [(Origin(51.5, -0.15), 30), (Origin(-33.9, 151.2), 56)])
def test_the_note_says_how_far_utm_is_off(origin, zone):
    utm = Proj(proj="utm", zone=zone, ellps="WGS84")
    east, north = utm(origin.longitude, origin.latitude)
    longitude, latitude = utm(east + 1000, north, inverse=True)
    assert f" {abs(origin.to_meters([latitude], [longitude])[0, 1]):.0f} m per km" in axes_doubt(origin)


def test_x_and_y_in_degrees_get_a_note_on_their_order(tmp_path):
    for heading, options, doubted in (("x,y", {}, True), ("lon,lat", {"columns": "t,x,y"}, False)):
        found = trace(tmp_path, "t.csv", f"t,{heading}\n0,52.5,13.4\n", coordinates="degrees", **options)
        assert noted(found, "x is read as longitude") == doubted


@pytest.mark.parametrize(
    ("heading", "unit", "doubted"), [("alt", "km", True), ("z_km", "km", False), ("z", "cm", False)]
)
def test_heights_in_km_by_the_option_get_a_note(tmp_path, heading, unit, doubted):
    assert noted(trace(tmp_path, "t.csv", f"t,x,y,{heading}\n0,1,2,30\n", length_unit=unit), "heights") == doubted


def test_only_groups_of_three_digits_after_a_colon_are_a_fraction(tmp_path):
    text = "t,x,y\n1970-01-01 00:00:01:{}Z,0,0\n"
    assert trace(tmp_path, "t.csv", text.format("037")).duration == 1.037
    assert trace(tmp_path, "t.csv", text.format("000037")).duration == 1.000037
    with pytest.raises(TraceError, match="expected a time"):  # 37 ms, or the frame of a video
        trace(tmp_path, "t.csv", text.format("37"))


@pytest.mark.parametrize(
    ("format", "header"),
    [
        ("contacts", "id node1 node2 start end"),
        ("contacts", "no a b start end"),
        ("contacts", "a b end_time start_time"),
        ("sociopatterns", "source target day"),
    ],
)
def test_contacts_whose_header_has_another_order_are_refused(tmp_path, format, header):
    with pytest.raises(TraceError, match="in the place of"):
        trace(tmp_path, "t", f"{header}\n{' '.join('12345'[: len(header.split())])}\n", format=format)


def test_a_host_of_omnet_stays_until_it_is_destroyed(tmp_path):
    place = "<location><xpos>200</xpos><ypos>200</ypos></location>"
    rows = [f"<create><nodeid>{host}</nodeid><time>{host}</time>{place}</create>" for host in range(3)]
    rows += [f"<destroy><nodeid>{host}</nodeid><time>{time}</time></destroy>" for host, time in ((0, 5), (2, 9))]
    found = trace(tmp_path, "t.anim", f"<mobility_trace>{''.join(rows)}</mobility_trace>")
    assert [found.present(time).tolist() for time in (0, 8)] == [[True, False, False], [False, True, True]]


def test_overlapping_footprints_get_a_note(tmp_path):
    shifted = feature("Polygon", [[[x + 1e-5, y] for x, y in square(1)]], building="yes")
    found = read(tmp_path, collection(HUT, shifted))
    assert found.notes == ["where features overlap, their losses add up: feature 1, feature 2"]
    beside = feature("Polygon", [[[x + 2e-4, y] for x, y in square(1)]], building="yes")
    wood = feature("Polygon", [square(9)], natural="wood")
    assert not read(tmp_path, collection(HUT, beside, wood), [("natural", (0, 0.1))]).notes
    assert not noted(site.read(VILLAGE, Origin(48.136, 10.0695), (9, 0.4)), "overlap")


def test_a_plan_in_meters_is_no_building_of_a_country_s_size(tmp_path):
    plan = json.dumps(shapely.box(0, 0, 5, 4).__geo_interface__)
    assert noted(read(tmp_path, plan), "check that the map is in degrees")
    assert not read(tmp_path, collection(feature("Polygon", [square(900)], wood=1)), [("wood", (0, 0.1))]).notes


def test_a_wall_that_a_kind_of_ground_cancels_gets_a_note(tmp_path):
    park = collection(feature(leisure="park", barrier="wall"))
    assert noted(read(tmp_path, park, [("leisure=park", (0, 0.1))]), "lose nothing at their walls")
    assert not read(tmp_path, park, [("barrier=wall", (0, 0))]).notes


@pytest.mark.parametrize("inner", ["", HOUSE])
def test_a_multipolygon_of_the_old_style_keeps_its_courtyard(tmp_path, inner):
    found = read(tmp_path, osm(way(1, OUTER, HOUSE), way(2, INNER, inner), BARE))
    assert across(found) == pytest.approx(36 + 1.6 * UNIT) and not found.notes


def test_a_history_with_a_deleted_version_is_refused(tmp_path):
    with pytest.raises(TraceError, match="way 1 twice"):
        read(tmp_path, osm(way(1, OUTER, HOUSE), '<way id="1" version="2" visible="false"/>'))


@pytest.mark.parametrize(
    ("crs", "options", "doubted"), [(3857, {}, True), (3857, {"coordinates": "meters"}, False), (32633, {}, False)]
)
def test_web_mercator_gets_a_note_on_its_scale(tmp_path, crs, options, doubted):
    x, y = Proj(f"EPSG:{crs}")(13.4, 52.5)
    found = trace(tmp_path, "t.csv", f"time_s,x_m,y_m\n0,{x},{y}\n", **options)
    assert noted(found, "Web Mercator, distances are 1.64 times") == doubted


@pytest.mark.parametrize(
    ("tags", "doubted"),
    [
        ({"building:levels": "0", "building:levels:underground": "2"}, True),
        ({"building:min_level": "2"}, True),
        ({"min_height": 6.5}, True),
        ({"building": "bridge"}, True),
        ({"building:levels": "2", "min_height": 0.0}, False),
    ],
)
def test_buildings_below_and_above_the_ground_get_a_note(tmp_path, tags, doubted):
    assert noted(read(tmp_path, collection(feature(**{"building": "yes"} | tags))), "have no walls") == doubted


@pytest.mark.parametrize(
    ("start", "times", "told"),
    [
        ("2020-12-18T06:30:00Z", [0, 9], True),
        (5, [5, 9], False),
        ("2020-12-18T06:30:00Z", ["2020-12-18T06:30:00Z", "2020-12-18T06:30:09Z"], False),
    ],
)
def test_the_start_from_which_the_times_of_a_line_may_count_gets_a_note(tmp_path, start, times, told):
    line = {"type": "LineString", "coordinates": [[7, 50], [7.001, 50]]}
    path = tmp_path / "a.geojson"
    path.write_text(json.dumps({"type": "Feature", "geometry": line, "properties": {"time": start, "times": times}}))
    assert any('member "time"' in note for note in mobility.read(path).notes) == told


@pytest.mark.parametrize(
    ("rows", "told"),
    [
        ([(30 * k, 9 * k) for k in range(20)] + [(30 * k + 11, 9 * k + 200) for k in range(20)], True),
        ([(30 * k, 9 * k) for k in (*range(0, 40, 2), *range(1, 40, 2))], False),
        ([(30 * k, 9 * k) for k in (*range(20, 40), *range(20))], False),
        ([(30 * k, 200 * (k % 2)) for k in reversed(range(40))], False),
    ],
)
def test_sorting_that_mixes_two_trips_gets_a_note(tmp_path, rows, told):
    path = tmp_path / "a.csv"
    path.write_text("time_s,node,x_m,y_m\n0,ben,0,0\n" + "".join(f"{t},ann,{x},5\n" for t, x in rows))
    assert (
        any('host "ann"' in note and "sorting" in note for note in mobility.read(path, unsorted="sort").notes) == told
    )


@pytest.mark.parametrize(
    ("tags", "kind", "told"),
    [
        ({"building": "yes", "leisure": "sports_centre"}, ("leisure", (0, 0.1)), True),
        ({"leisure": "park"}, ("leisure", (0, 0.1)), False),
        ({"building": "yes", "leisure": "sports_centre"}, ("leisure", (5, 0.1)), False),
        ({"building": "yes", "amenity": "shelter"}, ("amenity=shelter", (0, 0)), False),
        ({"building": "tent"}, ("building=tent", (0, 0.1)), False),
        ({"building": "yes", "building:material": "glass"}, ("building:material=glass", (0, 0.1)), False),
    ],
)
def test_a_building_that_a_kind_of_terrain_takes_gets_a_note(tmp_path, tags, kind, told):
    notes = read(tmp_path, collection(feature(**tags)), [kind]).notes
    assert any("count as terrain" in note for note in notes) == told


def test_any_terrain_that_is_tagged_only_on_its_outer_way_keeps_its_holes(tmp_path):
    lake = way(1, OUTER, '<tag k="natural" v="water"/>'), way(2, INNER, ""), BARE
    found = read(tmp_path, osm(*lake), [("natural=water", (0, 1))])
    assert across(found) == pytest.approx(4 * UNIT) and not found.notes
