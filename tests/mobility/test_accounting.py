"""Readers account for all of a file: what is repeated, unknown, misspelled or without effect is refused or noted."""

from __future__ import annotations

import json

import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from roamcast.mobility.geo import Origin
from roamcast.mobility.obstacles import site

MOVE = "<node_id>0</node_id><start_time>0</start_time><end_time>9</end_time><xpos>5</xpos><ypos>5</ypos>"
PLACE = "<nodeid>0</nodeid><time>0</time><xpos>500</xpos><ypos>5</ypos>"
NODE = '<node id="0"><location x="500" y="5"/></node>'
XML = {  # by ending; {} is a place for more elements
    "ansim.xml": f"<simulation><mobility><position_change>{MOVE}</position_change>{{}}</mobility></simulation>",
    "anim": f"<mobility_trace><create>{PLACE}</create>{{}}</mobility_trace>",
    "shawn.xml": f'<scenario><snapshot id="0">{NODE}{{}}</snapshot></scenario>',
    "wml": '<wiseml><trace><node id="0"><position><x>5</x><y>5</y></position></node>{}</trace></wiseml>',
    "fcd.xml": '<fcd-export><timestep time="0"><vehicle id="0" x="500" y="5"/>{}</timestep></fcd-export>',
}
TIME = "<time>2020-01-01T00:00:0{}Z</time>"
POINT = '"geometry": {"type": "Point", "coordinates": [7, 50]}'
TPV = '{"class":"TPV","mode":2,"time":"2020-01-01T00:00:00Z","lat":50,"lon":7'
WALK = "node,time,x,y\n" + "".join(f"a,{t},{t},0\n" for t in range(5))


def read(tmp_path, name, text, **options):
    (tmp_path / name).write_text(text)
    return mobility.read(tmp_path / name, **options)


@pytest.mark.parametrize("ending", XML)
def test_an_unknown_element_is_named(tmp_path, ending):
    assert not any("not read" in note for note in read(tmp_path, f"x.{ending}", XML[ending].format("")).notes)
    notes = read(tmp_path, f"x.{ending}", XML[ending].format("<Move><to/></Move>")).notes
    assert any('element "Move"' in note for note in notes)


@pytest.mark.parametrize(
    ("name", "text", "told"),
    [
        ("x.shawn.xml", XML["shawn.xml"].format('<node id="1" x="9" y="9"/>'), "<node> without <location>"),
        ("x.anim", XML["anim"].format("").replace("<xpos>", '<xpos unit="km">'), '<xpos> in "km"'),
        (
            "x.gpx",
            f'<gpx><trk><trkseg><trkpt lat="5" lon="7">{TIME.format(1)}{TIME.format(2)}</trkpt></trkseg></trk></gpx>',
            "a second <time>",
        ),
        ("x.geojson", f'{{"type": "Feature", "properties": {{"time": 1, "time": 2}}, {POINT}}}', '"time" twice'),
        ("x.fcd.csv", "timestep_time;vehicle_id;vehicle_x;vehicle_y;vehicle_x\n0;a;500;5;9\n", "the same name"),
        ("x.contacts", "#Roamcast Duration 50\n1 2 0 5\n", "unknown declaration"),
    ],
)
def test_what_could_be_read_in_two_ways_is_refused(tmp_path, name, text, told):
    with pytest.raises(TraceError, match=told):
        read(tmp_path, name, text)


@pytest.mark.parametrize(
    ("name", "text", "options", "told"),
    [
        ("x.csv", "id,time,x,y,height\na,0,5,5,180\n", {}, '"height" is read as z'),
        ("x.csv", "# x y t\n1 5 0\n2 5 1\n", {"columns": "time,x,y"}, 'line 1): comment "x y t"'),
        ("x.csv", WALK + "a,40,50,0\n", {"gaps": "down"}, 'gaps = "down" has no effect'),
        ("x.csv", WALK + "a,5,200,0\n", {"teleports": "stay"}, 'teleports = "stay" has no effect'),
        ("x.csv", WALK + "a,900,4,0\na,1800,9,0\n", {"gaps": "down"}, "end where they begin (1) are read as pauses"),
        ("x.dat", "1 1\n\n3 3\n", {"step": 1.0}, "take no time"),
        ("x.mob", "now=+0ns node=0 pos=1:1:0 vel=5:0:0\n", {}, "hosts with a velocity (1) stand still"),
        ("x.gpsd", f'{TPV}}}\n{TPV},"time":"2020-01-01T00:00:09Z"}}\n', {}, "torn lines"),
        (
            "x.kml",
            "<kml><Placemark><TimeStamp><when>1</when><when>2</when></TimeStamp>"
            "<Point><coordinates>7,50</coordinates></Point></Placemark></kml>",
            {},
            "several timestamps",
        ),
    ],
)
def test_what_may_be_meant_otherwise_is_noted(tmp_path, name, text, options, told):
    assert any(told in note for note in read(tmp_path, name, text, **options).notes)


def test_a_comment_that_agrees_with_the_columns_gets_no_note(tmp_path):
    notes = read(tmp_path, "x.csv", "# t, speed, x, y\n0 1 5 0\n1 1 6 0\n", columns="time,-,x,y").notes
    assert not any("comment" in note for note in notes)


@pytest.mark.parametrize("start", ["#roamcast ", "  # roamcast ", "#\tRoamcast: ", "## roamcast-"])
def test_a_declaration_counts_however_it_is_typed(tmp_path, start):
    found = read(tmp_path, "x.contacts", f"{start}duration 50\n{start}host 1 present 0 9\n1 2 0 5\n")
    assert found.duration == 50 and not found.trajectories[0].present(10)


@pytest.mark.parametrize("start", ["# roamcast-present", "#Roamcast present"])
def test_a_presence_counts_however_it_is_typed(tmp_path, start):
    assert not read(tmp_path, "x.movements", f"#2D\n{start} -inf 5\n0 1 1 9 5 5\n").trajectories[0].present(6)


def test_a_map_with_a_tag_twice_is_refused(tmp_path):
    line = json.dumps({"type": "LineString", "coordinates": [[7, 50], [7.001, 50]]})
    maps = {
        "x.json": f'{{"type": "Feature", "properties": {{"wall_loss": 1, "wall_loss": 9}}, "geometry": {line}}}',
        "x.osm": '<osm><node id="1" lat="50" lon="7"/><node id="2" lat="50" lon="7.001"/><way id="1"><nd ref="1"/>'
        '<nd ref="2"/><tag k="wall_loss" v="1"/><tag k="wall_loss" v="9"/></way></osm>',
    }
    for name, text in maps.items():
        (tmp_path / name).write_text(text)
        with pytest.raises(TraceError, match='"wall_loss" twice'):
            site.read(tmp_path / name, Origin(50, 7), (9, 0.4))


FIX = f'<trkpt lat="5" lon="7">{TIME.format(1)}{{}}</trkpt>'
GPX = f"<gpx><trk><trkseg>{FIX}</trkseg></trk>{{}}</gpx>"
TRACK = "<gx:Track><when>2020-01-01T00:00:00Z</when><gx:coord>7 5 0</gx:coord></gx:Track>"
KML = f"<kml><Placemark>{TRACK}</Placemark>{{}}</kml>"
DEVICE = '<device id="{}" canvas="{}"><position x="5" y="5" alt="{}"/></device>'
CORE = f"<scenario><devices>{DEVICE.format(1, 1, 2)}{{}}</devices></scenario>"
IMN = "node n1 {{\ncanvas c1\niconcoords {{1 2}}\n}}\nnode n2 {{\ntype {}\ncanvas {}\niconcoords {{5 2}}\n}}\n"


@pytest.mark.parametrize(
    ("name", "plain", "odd", "told"),
    [
        (
            "x.gpx",
            GPX.format("<extensions><hr>90</hr></extensions>", ""),
            GPX.format("<elevation>90</elevation>", ""),
            'element "elevation"',
        ),
        ("x.gpx", GPX.format("", ""), GPX.format("", "<track><pt/></track>"), 'element "track"'),
        ("x.kml", KML.format(""), KML.format(f"<Folder>{TRACK}</Folder>"), 'element "Track"'),
        ("x.xml", CORE.format(""), CORE.format('<host id="2"/>'), 'element "host"'),
        ("x.xml", CORE.format(DEVICE.format(2, 1, 2)), CORE.format(DEVICE.format(2, 2, 2)), "on 2 canvases"),
        ("x.xml", CORE.format(DEVICE.format(2, 1, 2)), CORE.format(DEVICE.format(2, 1, 500)), "from 2 to 500 m"),
        ("x.imn", IMN.format("pc", "c1"), IMN.format("pc", "c2"), "on 2 canvases"),
        ("x.imn", IMN.format("pc", "c1"), IMN.format("OVS", "c1"), 'read as hosts: "OVS"'),
    ],
)
def test_what_gps_and_core_files_hold_besides_gets_one_note(tmp_path, name, plain, odd, told):
    usual = read(tmp_path, name, plain).notes
    assert not any("ignored" in note or "not read" in note for note in usual)
    assert [told in note for note in read(tmp_path, name, odd).notes if note not in usual] == [True]


@pytest.mark.parametrize(
    ("name", "text", "options", "told"),
    [
        ("x.contacts", "0 1 0 5\n1 2 3 99999\n", {}, True),
        ("x.contacts", "0 1 0 5000\n1 2 3000 2147483647\n", {"time_unit": "ms"}, True),
        ("x.contacts", "0 1 0 30000\n0 2 29000 60000\n1 2 3 99999\n", {}, True),
        ("x.linkdump", "0 1 0-5 7-65535\n", {}, True),
        ("x.contacts", "0 1 0 5\n1 2 3 86400\n", {}, False),
        ("x.contacts", "0 1 0 5000\n1 2 9900 9999\n", {}, False),  # 10,000 steps from 0
        ("x.contacts", "# roamcast duration 99999\n0 1 0 5\n1 2 3 99999\n", {}, False),
    ],
)
def test_a_mark_of_no_data_that_ends_a_contact_trace_is_noted(tmp_path, name, text, options, told):
    assert ("may stand for an unknown end" in str(read(tmp_path, name, text, **options).notes)) == told


PLACED = "$node_(0) set X_ 5\n$node_(0) set Y_ 6\n"
LEG = '$ns_ at {} "$node_(0) setdest 50 9 1"\n'


@pytest.mark.parametrize(
    ("params", "told"),
    [
        ("set val(x) 60\nset val(y) 60\nset val(nn) 1\n", True),
        ("set val(nn) 1\n", True),  # as `trace convert` begins it
        ("set val(nn) 1\nset val(duration) 90\n", False),
    ],
)
def test_ns_params_that_end_before_their_duration_are_noted(tmp_path, params, told):
    (tmp_path / "x.ns_params").write_text(params)
    assert ("may be truncated" in str(read(tmp_path, "x.tcl", PLACED + LEG.format(0)).notes)) == told


@pytest.mark.parametrize(
    ("name", "text", "told"),
    [
        ("x.tcl", PLACED + LEG.format(1000), "no host moves until 1000 s"),
        ("x.contacts", "0 1 0 5\n1 2 1700000000 1700000009\n", "the next contact begins at 1700000000 s"),
        ("x.tcl", PLACED + LEG.format(1), None),
        ("x.tcl", PLACED, None),
        ("x.contacts", "0 1 0 5\n1 2 3 9\n", None),
        ("x.contacts", "0 1 0 5\n", None),
    ],
)
def test_time_zero_says_that_it_leaves_an_idle_beginning(tmp_path, name, text, told):
    idle = [note for note in read(tmp_path, name, text, time_zero="first").notes if "has no effect" in note]
    assert [told in note for note in idle] == [True] if told else not idle
    assert "has no effect" not in str(read(tmp_path, name, text).notes)


@pytest.mark.parametrize(
    ("first", "wait", "options", "told"),
    [(32400, 30, {}, True), (32400, 30, {"time_zero": "file"}, False), (300, 30, {}, False), (50, 1, {}, False)],
)
def test_contacts_that_begin_late_but_in_the_first_half_get_a_note(tmp_path, first, wait, options, told):
    text = "".join(f"0 {k + 1} {first + k * wait} 200000\n" for k in range(9))
    assert (f"begins only at {first} s" in str(read(tmp_path, "x.contacts", text, **options).notes)) == told


@pytest.mark.parametrize(
    ("row", "format"),
    [
        ("pi0\t2024-05-01 10:00:0{}\t52.52\t13.405\t7\t1.20\n", "gpsdat"),
        ("13.405 52.52 0 170000000{}\n", "cabspotting"),
    ],
)
def test_a_table_without_a_header_does_not_get_its_axes_from_a_format_of_the_same_shape(tmp_path, row, format):
    with pytest.raises(TraceError, match=f'give format = .*"{format}"'):
        read(tmp_path, "walk.txt", "".join(map(row.format, range(5))))
