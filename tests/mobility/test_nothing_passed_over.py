"""No reader passes over anything in silence.

A sound file of every format is changed in one place at a time: a token, comment, attribute, element, member or column
is altered or added. Then the movement or the notes must change, or the file must be refused, unless HARMLESS says why
not. Added names are an unknown one and all that the file uses elsewhere, since a right name in a wrong place is
the likeliest mistake.
"""

from __future__ import annotations

import copy
import io
import json
import re
from collections.abc import Iterator
from functools import reduce
from operator import xor
from pathlib import Path
from xml.dom import minidom

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from roamcast import mobility
from roamcast.mobility import FORMATS, Movement, TraceError, Trajectory
from roamcast.mobility.geo import Origin

Changes = Iterator[tuple[str, bytes]]  # what was changed, and the file
WHEN = "2020-01-01T00:00:0{}Z".format
TIMES, WALK = np.array([0.0, 1, 2]), np.array([[210.0, 320, 3], [215, 322, 4], [219, 329, 6]])
AXES = "<xpos>{}</xpos><ypos>305</ypos>".format
TRKPT = '<trkpt lat="50.1" lon="7.1000{0}"><ele>1{0}</ele><time>{1}</time><fix>3d</fix></trkpt>'.format
DEVICE = '<device id="{0}"><position x="{0}5" y="7" z="0" lat="47.0" lon="8.00000{0}" alt="2.0"/></device>'.format
SPOT = "<position><x>{}</x><y>305</y><z>2</z></position>".format
POINT = '{{"type": "Feature", "properties": {{"name": "a", "time": "{}"}}, "geometry": {}}}'.format
# formats that cannot be written, and those that hold more than is written
FILES = {
    "gpx": f"<gpx><trk><name>a</name><trkseg>{TRKPT(1, WHEN(1))}{TRKPT(2, WHEN(2))}</trkseg></trk></gpx>",
    "kml": (
        f"<kml><Document><Placemark><name>a</name><Track><altitudeMode>absolute</altitudeMode><when>{WHEN(1)}</when>"
        "<coord>7.1 50.1 3</coord></Track></Placemark></Document></kml>"
    ),
    "kml points": (
        f"<kml><Folder><name>a</name><Placemark><TimeStamp><when>{WHEN(1)}</when></TimeStamp>"
        "<Point><coordinates>7.1,50.1,3</coordinates></Point></Placemark></Folder></kml>"
    ),
    "geojson": (
        '{"type": "FeatureCollection", "features": [{"type": "Feature", "properties": {"name": "a", '
        '"coordinateProperties": {"times": [1, 2]}}, '
        '"geometry": {"type": "LineString", "coordinates": [[7.1, 50.1, 3], [7.1001, 50.1, 4]]}}]}'
    ),
    "geojson points": POINT(WHEN(1), '{"type": "Point", "coordinates": [7.1, 50.1]}'),
    "gpsdat": "a\t2020-01-01 00:00:01\t300.5\t400.5\t0\t3.5\na\t2020-01-01 00:00:02\t301.5\t400.5\t0\t3.5\n",
    "core-xml": f"<scenario><devices>{DEVICE(1)}{DEVICE(2)}</devices></scenario>",
    "omnet": (
        f"<mobility_trace><create><nodeid>0</nodeid><time>0</time><location>{AXES(300)}</location></create>"
        f"<waypoint><nodeid>0</nodeid><time>1</time><destination>{AXES(301)}</destination></waypoint>"
        "<destroy><time>2</time><nodeid>0</nodeid></destroy></mobility_trace>"
    ),
    "shawn": '<scenario><snapshot id="0"><node id="a"><location x="300" y="5" z="1"/></node></snapshot></scenario>',
    "one-snapshots": "[0]\np1 300 5\np2 310 9\n[10]\np1 301 5\np2 312 9\n",
    "glomosim": "0 0S (300, 5, 1)\n0 10S (310, 6, 1)\n",
    "wiseml": (
        "<wiseml><setup><timeinfo><unit>seconds</unit></timeinfo></setup>"
        f'<trace><timestamp>0</timestamp><node id="a">{SPOT(300)}</node></trace></wiseml>'
    ),
    "ansim": (
        f"<simulation><node_settings><node><node_id>0</node_id><position>{AXES(300)}</position></node></node_settings>"
        "<mobility><position_change><node_id>0</node_id><start_time>1</start_time><end_time>9</end_time>"
        f"<destination>{AXES(310)}</destination></position_change></mobility></simulation>"
    ),
    "bonnmotion-interval": "#X 600.0\n#Y 400.0\n#Nodes 1\n#Duration 10.0\n0 0.0 300 5\n0 10.0 310 6\n",
}
_SCHEDULER = r"setdest .* :: (change|add .q. after) 0$"  # Tcl's variables may have any name
# format -> a pattern for the changes that may pass in silence; numbers count the tokens of a line
HARMLESS = {
    "ns2": rf"{_SCHEDULER}|^set val.* :: (change|add 'q' after) 1$",
    "scen": rf"{_SCHEDULER}|^# nodes.* :: change (7|10)$",  # an area that still fits
    "gpx": r"/(gpx|trkpt) :: add <name>|/gpx :: add <time>",  # the title and date of the file; a point's label
    "kml": r"/(kml|Document) :: add <name>",
    "kml points": r"/(kml|Placemark) :: add <name>",
    "geojson": r":: set type|^ :: set name",
    "geojson points": r":: set type",
    # the kind of a fix, and numbers where speed, course and the geoid's height belong
    "nmea": r"GGA.* :: (change 6|add ',77' after [89]|change 9)$|RMC.* :: add ',77' after [67]$",
    "gpsdat": r":: change (9|10)$",  # status and speed
    "cabspotting": r":: change 2$",  # whether the cab is occupied
    "imn": r"^(model|network-config|hostname|!|labelcoords|name)(\s|$)|^canvas c1 \{ :: .* 1$",  # software and labels
    "fcd": r":: add @vehicle",  # in which a person rides
    "one": r"^(\S+ ){8}:: change [067]$",  # the bounds of time and height
    "ns3": r"vel=0.0:0.0:0.0 :: change (9|10|11)$",  # the velocity at the very end
    "bonnmotion-interval": r"^#[XY] .* :: change 1$",  # the area
    "haggle": r":: change [245]$",  # count and gap; a start that the sighting in the other direction covers
}


def _other(word: str) -> str:
    """Another number, or another word."""
    digit = re.search(r"\d(?=\.|\D*$)", word)
    return word[: digit.start()] + str((int(digit[0]) + 1) % 10) + word[digit.end() :] if digit else word + "q"


def _checked(line: str) -> str:
    """An NMEA sentence gets its checksum, or the reader would not look at it."""
    return f"{line}*{reduce(xor, line[1:].encode()):02X}" if line.startswith("$GP") else line


def _of_lines(data: bytes) -> Changes:
    lines = [re.sub(r"\*\w\w$", "", line) for line in data.decode().splitlines()]
    shapes = {re.sub(r"[\d.]+", "9", line): at for at, line in reversed(list(enumerate(lines)))}
    separator = next((sign for sign in ";\t," if sign in lines[0]), " ")

    def file(rows: list[str]) -> bytes:
        return "".join(_checked(row) + "\n" for row in rows).encode()

    for name in ("zork", "77"):
        yield f"add column {name}", file([f"{lines[0]}{separator}{name}", *(f"{x}{separator}77" for x in lines[1:])])
    for at in sorted({*shapes.values(), len(lines) - 1}):
        line = lines[at]
        changed = {"comment out": f"#{line}"} if line and line[0] != "#" else {}
        for more in ("# zork", "#p1 5 6", "zork", "zork=77"):
            changed |= {f"add line {more}": f"{line}\n{more}", f"append {more}": f"{line} {more}"}
        for k, token in enumerate(re.finditer(r"[\w.]+(?:(?<=\de)\+\d+)?", line)):
            before, after = line[: token.start()], line[token.end() :]
            changed[f"change {k}"] = before + _other(token[0]) + after
            for more in ("q", f"{separator}77", f"{separator}zork", " [ft]"):
                changed[f"add {more!r} after {k}"] = before + token[0] + more + after
        for what, text in changed.items():
            yield f"{line.strip()} :: {what}", file([*lines[:at], *text.split("\n"), *lines[at + 1 :]])


def _of_xml(data: bytes) -> Changes:
    document = minidom.parseString(data)
    found = document.getElementsByTagName("*")
    used = {name for one in found for name in (one.tagName, *one.attributes.keys()) if "xmlns" not in name}
    places = {f"{one.parentNode.nodeName}/{one.tagName}": at for at, one in reversed(list(enumerate(found)))}

    def changes(one: minidom.Element) -> Iterator[tuple]:
        for name in sorted(used | {"zork"}):
            yield f"add <{name}>", lambda one, name=name: one.appendChild(_leaf(document, name))
            if not one.hasAttribute(name):
                yield f"add @{name}", lambda one, name=name: one.setAttribute(name, "77")
        for name, value in one.attributes.items():
            yield f"change @{name}", lambda one, name=name, value=value: one.setAttribute(name, _other(value))
        yield "add text", lambda one: one.appendChild(document.createTextNode("77"))
        for at in range(min(len(one.childNodes), 3)):
            yield f"add text before {at}", lambda one, at=at: one.insertBefore(_words(document), one.childNodes[at])
        yield "add comment", lambda one: one.appendChild(document.createComment("zork"))
        yield "add instruction", lambda one: one.appendChild(document.createProcessingInstruction("zork", "77"))
        if one.parentNode is not document:
            yield "add a twin before", lambda one: one.parentNode.insertBefore(_leaf(document, one.tagName), one)

    for place, at in places.items():
        for what, change in changes(found[at]):
            changed = minidom.parseString(data)
            change(changed.getElementsByTagName("*")[at])
            yield f"{place} :: {what}", changed.toxml().encode()


def _words(document: minidom.Document) -> minidom.Text:
    return document.createTextNode("in feet")


def _leaf(document: minidom.Document, tag: str) -> minidom.Element:
    leaf = document.createElement(tag)
    leaf.appendChild(document.createTextNode("77"))
    return leaf


def _holders(value: object, place: str = "") -> Iterator[tuple[str, dict | list]]:
    if isinstance(value, dict | list):
        yield place, value
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _holders(inner, f"{place}/{key}")


def _of_json(data: bytes) -> Changes:
    """Of the first line, which is the whole of a GeoJSON file here."""
    first, _, rest = data.partition(b"\n")
    root = json.loads(first)
    used = {key for _, holder in _holders(root) if isinstance(holder, dict) for key in holder}
    for place, holder in _holders(root):
        for key in sorted(used | {"zork"}) if isinstance(holder, dict) else range(len(holder) + 1):
            own = dict(_holders(changed := copy.deepcopy(root)))[place]
            if key == len(own):
                own.append(77)
            elif isinstance(own, dict) and key not in own:
                own[key] = 77
            else:
                own[key] = _other(own[key]) if isinstance(own[key], str) else 77
            yield f"{place} :: set {key}", json.dumps(changed).encode() + b"\n" + rest


def _of_parquet(data: bytes) -> Changes:
    table = pq.read_table(pa.BufferReader(data))
    names = table.column_names
    changed = {"add column": table.append_column("zork", table[0])}
    changed["add metadata"] = table.replace_schema_metadata({"zork": "77"})
    for at, name in enumerate(names):
        changed[f"{name} :: add metadata"] = table.set_column(at, table.field(at).with_metadata({"a": "7"}), table[at])
        for more in ("q", "_km", " [ft]"):
            changed[f"{name} :: add {more}"] = table.rename_columns([*names[:at], name + more, *names[at + 1 :]])
    for what, one in changed.items():
        pq.write_table(one, out := io.BytesIO())
        yield what, out.getvalue()


def _sound(case: str, folder: Path) -> tuple[Path, dict]:
    """A sound trace, and the options that read it."""
    format = FORMATS[case.split()[0]]
    path, options = folder / f"x{''.join(format.endings[:1])}", {"format": format.name}
    if case in FILES:
        path.write_text(FILES[case])
        return path, options
    hosts = [Trajectory(TIMES, WALK), Trajectory(TIMES, WALK[::-1] + 30)][
        : 1 if format.capabilities.file_per_host else 2
    ]
    origin = Origin(50.73, 7.1) if format.capabilities.degrees == "always" else None
    radius = 150.0 if format.capabilities.motion == "contacts" else None
    mobility.write(Movement(["1", "2"][: len(hosts)], hosts, 2.0, origin=origin), path, format.name, radius=radius)
    return path, options | ({"step": 1.0} if format.name == "mininet-wifi" else {})


def _reading(path: Path, options: dict) -> tuple | None:
    try:
        found = mobility.read(path, **options)
    except TraceError:
        return None
    ways = [(way.times.tolist(), way.points.tolist(), way.lives.tolist()) for way in found.trajectories]
    links = None if found.links is None else found.links.tolist()
    return found.notes, found.trouble, found.names, found.duration, found.origin, ways, links


def _changes(data: bytes) -> Changes:
    return {b"<": _of_xml, b"{": _of_json, b"P": _of_parquet}.get(data[:1], _of_lines)(data)


@pytest.mark.parametrize("case", dict.fromkeys([*FORMATS, *FILES]))
def test_every_change_is_read_noted_or_refused(tmp_path, case):
    path, options = _sound(case, tmp_path)
    sound, silent = _reading(path, options), []
    assert sound and not any(note.startswith("not read") for note in sound[0])
    for file in mobility.files_of(path):
        data = file.read_bytes()
        with file.open("r+b", buffering=0) as stream:  # some file systems flush a file that is emptied and refilled
            for what, changed in (*_changes(data), ("", data)):
                stream.seek(0)
                stream.truncate(stream.write(changed))
                if what and _reading(path, options) == sound:
                    silent.append(what)
    harmless = HARMLESS.get(case, "$^")
    assert not [what for what in silent if not re.search(harmless, what)]
    assert silent or case not in HARMLESS


def _notes(folder: Path, name: str, text: str, **options: object) -> tuple[str, ...]:
    (folder / name).write_text(text)
    return mobility.read(folder / name, **options).notes


@pytest.mark.parametrize(
    ("case", "old", "new", "note"),
    [
        ("gpx", "<trkpt ", '<trkpt ele="90" ', 'not read (2, the first: line 1): attribute "ele"'),
        ("gpx", "<fix>3d</fix>", "<extensions><hr>90</hr><alt>9</alt></extensions>", 'line 1): element "alt"'),
        ("kml", "<when>", "<gx:altitudeOffset>90</gx:altitudeOffset><when>", '1): element "gx:altitudeOffset"'),
        ("kml", "</Track>", f"</Track><TimeStamp><when>{WHEN(5)}</when></TimeStamp>", 'element "TimeStamp"'),
        ("core-xml", '02" alt="2.0"', '02" alt="500"', "altitudes from 2 to 500 m are not read"),
        ("core-xml", '02" alt="2.0"', '02"', 'attribute "alt"'),
        ("core-xml", 'x="25"', 'x="15"', "do not fit their x and y"),
        ("one-snapshots", "p1", "#p1", 'not read (2, the first: line 2): comment "p1 300 5"'),
        ("bonnmotion-interval", "#Nodes 1", "#Duration 20\n#Nodes 1", 'comment "Duration 10.0"'),
    ],
)
def test_what_was_once_passed_over_gets_a_note(tmp_path, case, old, new, note):
    sound = _notes(tmp_path, "x", FILES[case], format=case)
    assert [note in one for one in _notes(tmp_path, "x", FILES[case].replace(old, new), format=case)].count(True) == 1
    assert note not in "".join(sound)


def test_altitudes_that_core_computed_from_heights_get_no_note(tmp_path):
    text = FILES["core-xml"].replace(
        'z="0" lat="47.0" lon="8.000002" alt="2.0"', 'z="10" lat="47.0" lon="8.000002" alt="17.0"'
    )
    notes = _notes(tmp_path, "x.xml", text.replace("</devices>", '</devices><session_origin scale="150.0"/>'))
    assert "not read" not in "".join(notes)


def test_the_note_is_short_and_has_no_escape_codes(tmp_path):
    comments = "".join(f"# \x1b[2J{k} {'x' * 999}\n" for k in range(50))
    table = "time_s,x_m,y_m,id" + "".join(f",\x1b[2J{k}{'y' * 999}" for k in range(50)) + "\n0,5,5,a" + ",1" * 50
    control, note = _notes(tmp_path, "x.csv", f"\n{comments}{table}\n", format="csv")
    assert control.isprintable() and "line 2 contains the control character U+001B" in control
    assert note.startswith('not read (100, the first: line 2): comment "?[2J0 x') and 'column "?[2J0y' in note
    assert note.isprintable() and len(note) < 400 and note.endswith(", ...")


def test_a_folder_gets_one_note_that_names_the_first_file(tmp_path):
    for name in "abc":
        (tmp_path / f"{name}.txt").write_text(f"0 5 {ord(name)}\n" + "# in feet\n" * (name != "a"))
    assert mobility.read(tmp_path, "kaist").notes == ('not read (2, the first: "b.txt", line 2): comment "in feet"',)


@pytest.mark.parametrize(
    ("table", "said"),
    [
        (f"id,time,lat,lon\na,{WHEN(1)},50,7\n", ""),
        ("id,time_s,x_m,y_m\na,1,50,7\n", ""),
        ("id,time_s,x_m,y_m,z\na,1,50,7,2\n", "lengths without a unit are read as m"),
        (f"id,time,x,y\na,{WHEN(1)},50,7\n", "lengths without a unit are read as m"),
        ("id,time,lat,lon\na,1,50,7\n", "times without a unit are read as s"),
        ("id,time,x,y\na,1,50,7\n", "times without a unit are read as s, and lengths as m"),
    ],
)
def test_only_units_that_are_assumed_are_said(tmp_path, table, said):
    assert not [note for note in _notes(tmp_path, "x.csv", table) if "unit" in note]
    assert mobility.read(tmp_path / "x.csv").units == said


def test_what_real_tools_write_and_what_we_ship_is_read_or_harmless():
    """Except in these, which have a radio range, a row number, or comments that a person or a logger wrote."""
    besides = {
        "bm_rwp50_ped.xml.xz",
        "drive.unicsv.csv",
        "static20_comments_blank.movements",
        "static20_offset_names.one",
    }
    noted = set()
    root = Path(__file__).parents[2]
    for path in (*root.glob("tests/data/traces/*/*"), *root.glob("topologies/traces/*")):
        if path.parent.name != "reference" and path.stat().st_size < 60_000:
            found = _reading(path, {}) or _reading(path, {"step": 1.0}) or _reading(path, {"duplicates": "first"})
            noted |= {path.name for note in (found or [()])[0] if note.startswith("not read")}
    assert noted == besides
