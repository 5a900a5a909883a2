"""What only looks like a part of a format is not read as one: foreign elements, a `crs`, a status in another field."""

from __future__ import annotations

import json

import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from roamcast.mobility.geo import crs_problem
from roamcast.mobility.io.gps.nmea import _checksum
from tests.support.maps import HOUSE, HUT, collection, osm, read, way

RING = [10, 11, 12, 13, 10]
GPX = '<gpx xmlns="g"><trk {}><trkpt lat="50" lon="7">{}<time>2020-12-18T06:15:50Z</time></trkpt></trk></gpx>'
TRACK = "<Placemark><{0}:Track><when>0</when><{0}:coord>7 50 9</{0}:coord></{0}:Track></Placemark>"


def trace(folder, text, format):
    (folder / "x").write_text(text)
    return mobility.read(folder / "x", format)


def unread(movement):
    return "".join(note for note in movement.notes if note.startswith("not read"))


@pytest.mark.parametrize("tag", ['a:tag xmlns:a="other"', "a:tag", 'tag xmlns="other"'])
def test_a_foreign_tag_in_a_map_is_not_read(tmp_path, tag):
    found = read(tmp_path, osm(way(1, RING, f'{HOUSE}<{tag} k="wall_loss" v="77"/>')))
    assert found.footprints[0].wall_loss != 77 and ':tag"' in found.notes[0]


@pytest.mark.parametrize(
    ("declared", "height", "own"),
    [
        ('xmlns:a="other"', "<a:ele>9</a:ele>", False),
        ("", "<a:ele>9</a:ele>", False),
        ("", '<ele xmlns="other">9</ele>', False),
        ('xmlns:a="g"', '<a:hdop xmlns:a="other"/><a:ele>9</a:ele>', True),
        ('xmlns=""', "<ele>9</ele>", True),
        ('xmlns="http://www.topografix.com/GPX/1/0"', "<ele>9</ele>", True),
    ],
)
def test_a_namespace_holds_wherever_it_is_declared(tmp_path, declared, height, own):
    movement = trace(tmp_path, GPX.format(declared, height), "gpx")
    assert (movement.dimensions == 3) == own == (not unread(movement))


def test_only_googles_tracks_are_tracks(tmp_path):
    movement = trace(tmp_path, f'<kml xmlns:a="other">{TRACK.format("gx")}{TRACK.format("a")}</kml>', "kml")
    assert len(movement) == 1 and '"a:Track"' in unread(movement)


def test_a_fragment_takes_the_namespace_of_its_root(tmp_path):
    node = '<node id="0"><position><x>1</x><y>1</y></position></node>'
    assert not unread(trace(tmp_path, f'<wiseml xmlns="w"><setup>{node}</setup></wiseml>\n', "wiseml"))
    assert "a:timestamp" in unread(trace(tmp_path, f"<a:timestamp>9</a:timestamp>{node}\n", "wiseml"))


def test_a_harmless_element_hides_no_record(tmp_path):
    assert '"trkpt"' in unread(trace(tmp_path, GPX.format("", '<desc><trkpt lat="1" lon="1"/></desc>'), "gpx"))
    assert 'element "way"' in read(tmp_path, osm(way(1, RING, HOUSE), f"<note>{way(2, RING, HOUSE)}</note>")).notes[0]


def test_a_folder_may_be_named_after_its_points(tmp_path):
    point = "<Placemark><TimeStamp><when>0</when></TimeStamp><Point><coordinates>7,50</coordinates></Point></Placemark>"
    assert list(trace(tmp_path, f"<kml><Folder>{point}<name>ann</name></Folder></kml>", "kml").names) == ["ann"]


def test_a_map_tells_its_comments_its_totals_and_the_bounds_of_osmosis(tmp_path):
    found = read(tmp_path, osm('<bound box="0,1,2,3"/><!-- losses per foot -->', way(1, RING, HOUSE)))
    assert found.bounds == [(0, 1, 2, 3)] and "an XML comment" in found.notes[0]
    assert "may be missing" in read(tmp_path, collection(HUT, numberMatched="1500")).notes[0]


@pytest.mark.parametrize(("value", "solid"), [("primary", False), ("services", True)])
def test_a_closed_road_has_no_inside(tmp_path, value, solid):
    found = read(tmp_path, osm(way(1, RING, f'<tag k="highway" v="{value}"/>')), [("highway", (1.0, 0.1))])
    assert bool(found.footprints[0].shape.area) == solid


@pytest.mark.parametrize(
    ("properties", "sound"),
    [
        ({"name": "urn:ogc:def:crs:OGC:1.3:CRS84"}, True),
        ({"name": "urn:ogc:def:crs:OGC::CRS84"}, True),
        ({"name": "urn:ogc:def:crs:EPSG::4326"}, True),
        ({"name": "http://www.opengis.net/def/crs/EPSG/0/4979"}, True),
        ({"code": 4326}, True),
        ({"href": "http://spatialreference.org/ref/epsg/4326/proj4/", "type": "proj4"}, True),
        ({"name": "EPSG:4230", "note": "was 4326"}, False),
        ({"name": "EPSG:4230", "code": 4326}, False),
        ({"name": 'PROJCS["local",GEOGCS["WGS 84",AUTHORITY["EPSG","4326"]]]'}, False),
        ({"name": "ESRI:4326"}, False),
        ({"code": 4326, "coordinate_order": [1, 0]}, False),
        ({}, False),
    ],
)
def test_all_of_a_crs_must_say_wgs_84(properties, sound):
    assert (crs_problem({"type": "name", "properties": properties}) is None) == sound


def test_the_crs_of_a_geometry_counts(tmp_path):
    point = {"type": "Point", "coordinates": [7, 50], "crs": "EPSG:4230"}
    with pytest.raises(TraceError, match="other than WGS 84"):
        trace(tmp_path, json.dumps({"type": "Feature", "geometry": point, "properties": {"time": 0}}), "geojson")


def rmc(folder, status="A", mode="A", date="010170"):
    body = f"GPRMC,000000,{status},5000.0,N,00700.0,E,,,{date},,,{mode}"
    return trace(folder, f"${body}*{_checksum(body):02X}\n", "nmea")


@pytest.mark.parametrize(("status", "mode"), [("N", "A"), ("S", ""), ("A", "V"), ("A", "0")])
def test_a_status_in_the_wrong_field_gets_a_note(tmp_path, status, mode):
    assert "status" in unread(rmc(tmp_path, status, mode)) and not unread(rmc(tmp_path))


def test_a_year_keeps_its_century(tmp_path):
    assert rmc(tmp_path, date="01012070").trajectories[0].times[0] == 3155760000


def _line(**more):
    geometry = {"type": "LineString", "coordinates": [[7, 50], [7.0001, 50]]}
    return {"type": "Feature", "geometry": geometry, "properties": {"times": [0, 9]}} | more


def _boxed(*box):
    return json.dumps({"type": "FeatureCollection", "features": [_line(bbox=box)]})


BOUNDS = GPX.format("", "").replace(
    "<trk ", '<metadata><bounds minlat="{0}" maxlat="{0}" minlon="7" maxlon="7"/></metadata><trk '
)
TPV = '{{"class":"TPV","mode":3,"time":0,"lat":50,"lon":7,"alt":{},"altHAE":57}}\n'
ROWS = "timestep_time;vehicle_id;vehicle_x;vehicle_y;vehicle_speed\n0;a;500;500;1\n1;;;;{}\n"
ANSIM = (
    "<simulation><parameter>{}<xmax>9</xmax></parameter><node_settings><node><node_id>0</node_id><xpos>1</xpos>"
    "<ypos>1</ypos></node></node_settings></simulation>"
)
ONE = "{} 9 0 9 0 9\n0 a 1 1\n9 a 5 5\n"


@pytest.mark.parametrize(
    ("format", "words", "odd", "sound"),
    [
        ("gpx", "leave the bounds", BOUNDS.format(40), BOUNDS.format(50.001)),
        ("geojson", "leave the bounds", _boxed(50, 7, 51, 8), _boxed(7, 50, 0, 8, 51, 0)),
        ("geojson", "leave the bounds", _boxed(170, 50, -170, 51), _boxed(170, 50, 8, 51)),
        ("geojson", "bounds", json.dumps(_line(bbox=[7])), json.dumps(_line(bbox=[-180, -90, 180, 90]))),
        ("geojson", 'type "Gone"', json.dumps(_line(type="Gone")), json.dumps(_line())),
        ("gpsd", "ellipsoid", TPV.format(57), TPV.format(10)),
        ("fcd-csv", "without an id", ROWS.format(3), ROWS.format("")),
        ("ansim", "second element", ANSIM.format("<xmax>0.1</xmax>"), ANSIM.format("")),
        ("one", "header begins", ONE.format(-50), ONE.format(0)),
    ],
)
def test_what_a_file_says_beside_its_records_is_compared(tmp_path, format, words, odd, sound):
    assert [any(words in note for note in trace(tmp_path, text, format).notes) for text in (odd, sound)] == [
        True,
        False,
    ]


@pytest.mark.parametrize(("words", "x"), [(("false", "true"), 7), (("True",), 700)])
def test_every_statement_of_degrees_counts(tmp_path, words, x):
    comment = "".join(f'<fcd-output.geo value="{word}"/>' for word in words)
    step = f'<timestep time="0"><vehicle id="a" x="{x}" y="50"/></timestep>'
    with pytest.raises(TraceError, match="coordinates ="):
        trace(tmp_path, f"<!-- {comment} --><fcd-export>{step}</fcd-export>", "fcd")


def test_a_setup_is_no_later_position(tmp_path):
    setup = '<setup><node id="0"><position><x>1</x><y>1</y></position></node></setup>'
    with pytest.raises(TraceError, match="<setup> after"):
        trace(tmp_path, f"<wiseml><timestamp>9</timestamp>{setup}</wiseml>\n", "wiseml")


@pytest.mark.parametrize("odd", [{"bbox": [50, 7, 51, 8]}, {"title": [{"wall_loss": 70}]}])
def test_a_harmless_member_of_a_map_must_fit(tmp_path, odd):
    for text in (collection(HUT, **odd), collection(HUT | odd)):
        assert next(iter(odd)) in read(tmp_path, text).notes[0]
