"""A file that contradicts itself gets a note, and the same file without the contradiction gets none."""

from __future__ import annotations

import json
import struct

import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from roamcast.mobility.io.gps.nmea import _checksum


def _cab(latitude: float, first: int) -> str:
    return "".join(f"{latitude + k * 1e-3:.5f} -122.41234 0 {first + 90 * k}\n" for k in reversed(range(30)))


def _ansim(nodes: int = 1, y: int = 80) -> str:
    head = f"<ymin>0</ymin><ymax>100</ymax><numberOfNodes>{nodes}</numberOfNodes>"
    node = f"<node><node_id>0</node_id><position><xpos>1</xpos><ypos>{y}</ypos></position></node>"
    return f"<simulation><parameter>{head}</parameter><node_settings>{node}</node_settings></simulation>\n"


def _omnet(*tags: str) -> str:
    place = "<xpos>500</xpos><ypos>500</ypos>"
    rows = (
        f"<{tag}><nodeid>0</nodeid><time>{k}</time>{place * (tag != 'destroy')}</{tag}>" for k, tag in enumerate(tags)
    )
    return f"<mobility_trace>{''.join(rows)}</mobility_trace>\n"


def _gpsdat(a: range | list[int], b: range | list[int]) -> str:
    rows = sorted((k, name) for name, times in (("a", a), ("b", b)) for k in times)
    return "".join(f"{name}\t2026-11-27 00:00:{k:02}\t{1000 + k}\t500\t70\t3.6\n" for k, name in rows)


def _fcd(*steps: tuple[int, str, float], geo: str = "false") -> str:
    rows = "".join(f'<timestep time="{t}"><vehicle id="{name}" x="13.4" y="{y}"/></timestep>' for t, name, y in steps)
    return f'<!-- <fcd-output.geo value="{geo}"/> -->\n<fcd-export>{rows}</fcd-export>\n'


def _fcd_csv(ys: list[float]) -> str:
    return "timestep_time;vehicle_id;vehicle_x;vehicle_y\n" + "".join(f"{t};a;13.4;{y}\n" for t, y in enumerate(ys))


def _nmea(*places: tuple[str, str, float]) -> str:
    """One instant: a GGA for each talker, latitude and height."""
    bodies = (f"{talker}GGA,100000,{north},N,00700.0000,E,1,8,1,{up},M,,M,," for talker, north, up in places)
    return "".join(f"${body}*{_checksum(body):02X}\n" for body in bodies)


def _core(x: int, lon: float, scale: str = ' scale="150.0"') -> str:
    device = '<device id="{}"><position x="{}" y="0" lat="60" lon="{}" alt="2"/></device>'.format
    return f"<scenario><devices>{device(1, 0, 0)}{device(2, x, lon)}</devices><session_origin{scale}/></scenario>\n"


def _met(layout: str, *starts: int) -> str:
    """A recording from each start, in order of time, of pairs that meet every 100 s."""
    return "".join(layout.format(k % 5, start + 20 * k, start + 20 * k + 5) for start in starts for k in range(40))


def _walk(legs: int) -> str:
    """A script that declares 300 s, with a leg every 10 s."""
    rows = (f'$ns_ at {10 * k} "$node_(0) setdest {9 - k % 2 * 8} 1 1"\n' for k in range(legs))
    return f"# nodes: 1, max time: 300\n{PLACED}{''.join(rows)}"


def _by_pair(*starts: int, layout: str = "{0} 9 {1} {2}\n") -> str:
    """Like `_met`, but each recording is in order of pairs."""
    return "".join("".join(_met(layout, at).splitlines(True)[k::5]) for at in starts for k in range(5))


def _by_host(*starts: int) -> str:
    """Each recording lists a host's contacts with two others in order of time, and then those of the next host."""
    rows = ((a, 8 + k % 2, at + 20 * k) for at in starts for a in range(3) for k in range(10))
    return "".join(f"{a} {b} {time} {time + 5}\n" for a, b, time in rows)


def _late(text: str, line: int, by: int) -> str:
    lines = text.splitlines(True)
    lines.insert(line + by, lines.pop(line))
    return "".join(lines)


def _car(start: int, stop: int | None, comment: str = "; # SUMO-ID: a") -> str:
    """Two cars with their activity. Car 0 has legs from 10 to 19 s, and car 1 from 0 to 39 s."""
    legs = [(0, time) for time in range(10, 20)] + [(1, time) for time in range(40)]
    lives = [(0, start, "start"), *[(0, stop, "stop")] * bool(stop), (1, 0, "start"), (1, 40, "stop")]
    rows = [f'$ns_ at {time} "$node_({car}) setdest {time} 1 1"\n' for car, time in legs]
    rows += [f'$ns_ at {time} "$g({car}) {verb}"{comment}\n' for car, time, verb in lives]
    return PLACED + PLACED.replace("(0)", "(1)") + "".join(rows)


def _by_node(layout: str, legs: int) -> str:
    """Five hosts, one after another, with a leg every 10 s until 100 s. The last has only so many `legs`."""
    rows = ((host, k) for host in range(5) for k in range(10 if host < 4 else legs))
    return "".join(layout.format(host=host, begin=10 * k, end=10 * k + 10, x=9 - k % 2 * 8) for host, k in rows)


def _points(*titles: str) -> str:
    point = {"type": "Point", "coordinates": [7, 50]}
    features = [{"geometry": point, "properties": {"name": "a", "time": k, "title": x}} for k, x in enumerate(titles)]
    return json.dumps({"features": features})


def _spans(*times: str) -> str:
    return "date,time,x,y\n" + "".join(f"2020-12-18,{time},1,1\n" for time in times)


COURSE = "now=+{}e9ns node={} pos=1:1:0 vel=0:0:0\n"
SETDEST = "# nodes: 1, pause: 2.00, max speed: {}, max x: 50.00, max y: 50.00\n$node_(0) set Z_ 0\n"
CLOSING = "# Destination Unreachables: 0\n"
NS_LEG = '$node_({host}) set X_ 1\n$node_({host}) set Y_ 1\n$ns_ at {begin} "$node_({host}) setdest {x} 1 1"\n'
GLOMO = "{host} {end}S ({x}, 1, 0)\n"
IMN = "node n1 {{\n iconcoords {{5 5}}\n interface-peer {{eth0 n2}}\n}}\n{}"
EEL = "{} nem:{} location gps 50,7,0\n"
WISE = '<trace id="{}"><timestamp>{}</timestamp><node id="0"><position><x>1</x><y>1</y></position></node></trace>'
GPX = '<gpx xmlns="g" xmlns:a="{}"><trk><trkpt lat="50" lon="7"><a:ele>9</a:ele><time>0</time></trkpt></trk></gpx>'
TIJ, SPAN = "{1} {0} 9\n", "{0} 9 {1} {2}\n"
BY_PAIR = "".join(sorted(_met(SPAN, 0, 800, 1600).splitlines(True), key=lambda line: line[0]))
FIX = ("GP", "5000.0000", 9)
CAB = _cab(37.75123, 1211018404)
INTERVAL = "#X 100.0\n#Y 100.0\n#Nodes 1\n#Duration 10.0\n0 0.0 5 5\n0 10.0 {} 5\n"
ONE = "0 2 0 100 0 100{}\n0 a 1 1 7\n2 a 9 9 7\n"
HAGGLE = "1 2 100 120 {} {}\n2 1 10 20 1 0\n1 2 10 20 1 0\n"
CONN = "0 CONN p1 p2 up\n10 CONN p1 p2 down\n20 CONN {0} p3 up\n30 CONN {0} p3 down\n"
PRESENT = "1 2 10 50\n# roamcast host 1 present 0 {}\n"
PLACED = "$node_(0) set X_ 1\n$node_(0) set Y_ 1\n"
LEG, SET = '$ns_ at 0 "$node_(0) setdest 20 1 1"\n', '$ns_ at 0 "$node_(0) set X_ 1"\n'
ZONED = "date,time,x,y\n2020-12-18,{},1,1\n"
LIFE = _omnet("create", "waypoint", "destroy", "create")
CASES = {  # format, words of the note, the damaged file, a sound one
    "two cabs": ("cabspotting", "sorting makes", CAB + _cab(37.76123, 1211018449), CAB + _cab(37.78123, 1211021104)),
    "two fixes": ("nmea", "another pos", _nmea(FIX, ("GN", "5000.0050", 9)), _nmea(FIX, ("GN", "5000.0001", 9))),
    "two heights": ("nmea", "another pos", _nmea(FIX, ("GN", "5000.0000", 29)), _nmea(FIX, ("GN", "5000.0000", 9.4))),
    "edited x": ("core-xml", "do not fit", _core(500, 0.01), _core(742, 0.01)),
    "edited lon": ("core-xml", "do not fit", _core(371, 0.02), _core(371, 0.01)),  # CORE once used UTM
    "no scale": ("core-xml", "0.01 m per pixel", _core(1113, 0.0001, ""), _core(742, 0.01)),
    "lost nodes": ("ansim", "says 5 nodes", _ansim(nodes=5), _ansim()),
    "beyond ymax": ("ansim", "y = 900 m", _ansim(y=900), _ansim(y=105)),
    "beyond #X": ("bonnmotion-interval", "x = 900 m", INTERVAL.format(900), INTERVAL.format(90)),
    "beyond maxZ": ("one", "outside the bounds", ONE.format(" 0 5"), ONE.format(" 0 10")),
    "before minTime": ("one", "header begins", "1" + ONE.format(" 0 10")[1:], ONE.format(" 0 10")),
    "leg ended at 0": ("ns2", "current leg ends", PLACED + LEG + SET, PLACED + SET + LEG),
    "no maxZ": ("one", "fifth number", ONE.format(""), ONE.format(" 0 10")),
    "lost sighting": ("haggle", "count or gap", HAGGLE.format(3, 80), HAGGLE.format(2, 80)),
    "lost first sighting": ("haggle", "count or gap", "1 2 100 120 2 80\n", "1 2 100 120 1 0\n"),
    "joined slots": ("sociopatterns", "start over", _met(TIJ, 20, 60), _met(TIJ, 20, 1820, 920)),
    "joined contacts": ("contacts", "start over", _met(SPAN, 0, 10), BY_PAIR),
    "joined by pair": ("contacts", "listed again", _by_pair(0, 10), _by_pair(800, 0)),
    "slots by pair": ("sociopatterns", "listed again", _by_pair(20, 60, layout=TIJ), _met(TIJ, 20, 820)),
    "joined by host": ("contacts", "listed again", _by_host(0, 10), _by_host(800, 0)),
    "a late line": ("contacts", "start over", _met(SPAN, 0, 410), _late(_met(SPAN, 0, 800), 30, 9)),
    "an early line": ("sociopatterns", "start over", _met(TIJ, 20, 420), _late(_met(TIJ, 20, 820), 30, -9)),
    "late stop": ("ns2", "without a setdest", _car(10, 30), _car(10, 20)),
    "early start": ("ns2", "without a setdest", _car(2, 20), _car(2, 20, "")),  # others may let a host wait
    "lost stop": ("ns2", "without a setdest", _car(10, None), _car(10, 20)),
    "cut legs": ("ns2", "activity goes on until 90 s", _car(10, 20).replace("at 40 ", "at 90 "), _car(10, 20)),
    "span as zone": ("csv", "no place", ZONED.format("08:00-08:10"), ZONED.format("08:00-03:30")),
    "far zone": ("csv", "no place", ZONED.format("13:00-14:00"), ZONED.format("13:00+14:00")),
    "quarter zone": ("csv", "no place", ZONED.format("08:00-08:15"), ZONED.format("08:00+05:45")),
    "whole spans": ("csv", "are spans", _spans("08:00-09:00", "09:00-10:00"), _spans("01:00-05:00", "09:00-04:00")),
    "joined logs": (
        "ns3",
        "start over in line 3",
        COURSE.format(0, 0) + COURSE.format(5, 0) + COURSE.format(0, 1),
        COURSE.format(0, 0) + COURSE.format(0, 1) + COURSE.format(5, 0),
    ),
    "two titles": ("geojson", "title differs", _points("ann", "bob"), _points("ann", "", "ann")),
    "cut setdest": ("ns2", "truncated", SETDEST.format(1) + PLACED + LEG, SETDEST.format(1) + PLACED + LEG + CLOSING),
    "too fast": ("ns2", "at most 0.5", SETDEST.format(0.5) + PLACED + LEG, SETDEST.format(1) + PLACED + LEG),
    "lost leg": ("ns2", "pause: 2", *(SETDEST.format(1) + PLACED + LEG.replace("at 0", at) for at in ("at 9", "at 2"))),
    "cut last node": ("ns2", "host 4 stops for good", _by_node(NS_LEG, 5), _by_node(NS_LEG, 10)),
    "cut last host": ("glomosim", "host 4 stops for good", _by_node(GLOMO, 5), _by_node(GLOMO, 10)),
    "cut scenario": ("imn", '"n2" in line 3', IMN.format(""), IMN.format("node n2 {\n type wlan\n}\n")),
    "lost peer": ("ns2", "(7) named in line 3", PLACED + "$god_ set-dist 0 7 1\n", PLACED + "$god_ set-dist 0 0 0\n"),
    "lost node": ("ns2", "(7) named", PLACED + "$node_(7) random-motion 0\n", PLACED + "$node_(0) random-motion 0\n"),
    "zeroed rows": ("csv", "line 2 contains the control", "t,x,y,m\n0,1,1,o\0\0k\n", "t,x,y,m\n0,1,1,o\tk\n"),
    "joined events": ("eel", "start over", EEL.format(5, 1) + EEL.format(0, 2), EEL.format(5, 1) + EEL.format(5, 2)),
    "all NEMs": ("eel", "all NEMs", EEL.format(0, 0), EEL.format(0, 1)),
    "two traces": ("wiseml", "read as one", WISE.format("a", 0) + WISE.format("b", 5), WISE.format("a", 0)),
    "other namespace": ("gpx", 'element "a:ele"', GPX.format("other"), GPX.format("g")),
    "cut script": ("scen", "of its 300 s", _walk(22), _walk(29)),
    "damaged time": ("haggle", "count or gap", HAGGLE.format(2, 30), HAGGLE.format(2, 80)),
    "joined dumps": ("linkdump", "second line", "0 1 0.0-9.0\n1 0 30.0-40.0\n", "0 1 0.0-9.0 30.0-40.0\n"),
    "declared last": ("contacts", "declared presence", PRESENT.format(20), PRESENT.format(50)),
    "one address": ("conn", "The ONE reads", CONN.format("1"), CONN.format("p1")),
    "created twice": ("omnet", "<create>", _omnet("create", "create"), LIFE),
    "not created": ("omnet", "<create>", _omnet("create", "destroy", "waypoint"), LIFE),
    "left out": ("gpsdat", "leave out", _gpsdat(range(20), [0, 1, 18, 19]), _gpsdat(range(0, 20, 2), range(1, 20, 2))),
    "stray degree": ("fcd-csv", "not degrees", _fcd_csv([52.5, 52.6] * 10 + [152]), _fcd_csv([52, 54] * 10 + [152])),
    "time twice": (
        "fcd",
        "vanish and return",
        _fcd((0, "b", 300), (1, "a", 300), (2, "a", 300), (2, "b", 310)),
        _fcd((1, "a", 300), (1, "b", 300), (2, "a", 300), (2, "b", 310)),
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_what_a_file_shows_to_be_wrong_gets_a_note(tmp_path, case):
    format, words, damaged, sound = CASES[case]
    for text in (damaged, sound):
        (tmp_path / "x").write_text(text)
        notes = mobility.read(tmp_path / "x", format).notes
        assert sum(words in note for note in notes) == (text is damaged), notes


@pytest.mark.parametrize("order", [1, -1])
def test_of_the_sentences_of_one_instant_the_one_with_most_digits_counts(tmp_path, order):
    (path := tmp_path / "x.nmea").write_text(_nmea(*[("GP", "5000.01", 9), ("GN", "5000.0180", 9)][::order]))
    found = mobility.read(path)
    assert found.origin == (50.0003, 7) and "another pos" not in str(found.notes)


@pytest.mark.parametrize(("ending", "more"), [(".movements", "model=RPGM\n"), (".ns_movements", "set val(x) 100\n")])
@pytest.mark.parametrize(("declared", "generated"), [(300, True), (450, True), (450, False)])
def test_the_parameters_of_a_longer_run_get_a_note(tmp_path, ending, more, declared, generated):
    made = mobility.random_waypoint(8, (100, 100), (2, 3), (0, 5), duration=300, seed=1).window(0, 300)
    mobility.write(made, path := tmp_path / f"x{ending}")
    [beside] = tmp_path.glob("*params")
    beside.write_text(beside.read_text().replace("300.0", str(declared)) + more * generated)
    assert (f"of its {declared} s" in str(mobility.read(path).notes)) == (declared > 300 and generated)


@pytest.mark.parametrize(("legs", "most", "told"), [(10, 1, ""), (5, 1, "stops for good"), (10, 0.5, "at most 0.5")])
def test_a_bonnmotion_file_is_held_to_its_parameters(tmp_path, legs, most, told):
    rows = (" ".join(f"{10 * k} {k % 2 * 8} {y}" for k in range(n + 1)) for y, n in enumerate((10, 10, 10, 10, legs)))
    (path := tmp_path / "x.movements").write_text("#2D\n" + "\n".join(rows) + "\n")
    (tmp_path / "x.params").write_text(f"model=RandomWaypoint\nnn=5\nduration=100\nmaxspeed={most}\n")
    assert [told in note for note in mobility.read(path).notes] == [True] * bool(told)


@pytest.mark.parametrize(
    ("one", "same", "other"),
    [
        ("00:1b:63:84:45:e6", "00-1B-63-84-45-E6", "00:1b:63:84:45:e7"),
        ("00:1b:63:04:45:e6", "0:1b:63:4:45:e6", "0:1b:63:44:5:e6"),
        ("00:11:22:33:44:55", "001122334455", "0011.2233.4456"),
        ("001b.6384.45e6", "001B638445E6", "01b0.6384.45e6"),
        ("fe80::1", "fe80:0:0:0:0:0:0:1", "fe80::10"),
        ("node_1", "Node01", "node_10"),
        ("f1.10", "f_1_10", "f11.0"),
        ("01a1", "01A1", "1a01"),
        ("1", "'1'", "-1"),
    ],
)
def test_two_spellings_of_a_name_get_a_note(tmp_path, one, same, other):
    for name in (same, other):
        (path := tmp_path / "x.csv").write_text(f"node,time,x,y\n{one},0,1,1\n{name},0,2,2\n")
        assert ("are two hosts" in str(mobility.read(path).notes)) == (name == same)


def test_a_header_that_the_parameters_overrule_gets_a_note(tmp_path):
    (path := tmp_path / "x.tcl").write_text(f"# nodes: 1, max time: 50\n{PLACED}")
    for duration in (9, 50):
        (tmp_path / "x.ns_params").write_text(f"set val(duration) {duration}\n")
        assert ("the header says 50 s" in str(mobility.read(path).notes)) == (duration == 9)


@pytest.mark.parametrize(
    ("option", "idle", "used"),
    [
        ({"time_unit": "ms"}, "t,x,y\n2020-12-18T08:00Z,1,1\n", "t,x,y\n5,1,1\n"),
        ({"length_unit": "ft"}, "t,lat,lon\n0,50,7\n", "t,lat,lon,z\n0,50,7,9\n"),
    ],
)
def test_a_unit_without_effect_gets_a_note(tmp_path, option, idle, used):
    for text in (idle, used):
        (path := tmp_path / "x.csv").write_text(text)
        assert ("unit has no effect" in str(mobility.read(path, **option).notes)) == (text is idle)


@pytest.mark.parametrize(
    ("files", "told"),
    [
        ({"x.contacts": "# roamcast duration -5\n1 2 0 5\n"}, "duration of -5"),
        ({"x.wml": WISE.format("a", 0) + '<node id="0"><position/></node>'}, "without <x>"),
        ({"x.movements": "0 1 1\n", "x.params": "model=\0\0\0\0\n"}, "U\\+0000"),
    ],
)
def test_what_cannot_be_meant_is_refused(tmp_path, files, told):
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    with pytest.raises(TraceError, match=told):
        mobility.read(tmp_path / next(iter(files)))


def test_a_date_in_nmea_is_neither_guessed_nor_dropped(tmp_path):
    dates = (("GP", "010520"), ("GN", "02052020"), ("GP", "11120"))  # the last has lost a zero
    bodies = (f"{talker}RMC,100000,A,5000.0,N,00700.0,E,,,{date},," for talker, date in dates)
    (path := tmp_path / "x.nmea").write_text("".join(f"${body}*{_checksum(body):02X}\n" for body in bodies))
    found = mobility.read(path, time_zero="first")
    assert found.trajectories[0].times.tolist() == [0, 86400] and "malformed fields" in str(found.notes)


def test_one_wrong_number_does_not_turn_stated_degrees_into_meters(tmp_path):
    (path := tmp_path / "x.fcd").write_text(_fcd((0, "a", 52.5), (1, "a", 152.5), geo="true"))
    with pytest.raises(TraceError, match="says that x and y are degrees"):
        mobility.read(path)
    assert mobility.read(path, coordinates="meters").origin is None


def test_the_header_that_bonnmotion_writes_for_intervals_gets_no_note(tmp_path):
    comments = "#Waypoints node 0: " + "0.0 5.0 5.0 " * 30 + "\n#Node Time X Y\n"
    (path := tmp_path / "x.if").write_text(INTERVAL.format(9).replace("0 0.0", comments + "0 0.0"))
    assert "not read" not in str(mobility.read(path).notes)


@pytest.mark.parametrize(
    "header",
    [
        "# nodes: 1, max time: 300",
        "## nodes: 1, pause: 2, max time: 300, max x: 50, max y: 50",
        "# nodes: 1 max time: 300",
        "# nodes: 1\n# max time: 300",
        "# nodes = 1, max time = 300",
        "# nodes: 1, max time 300",
        "# " + "pause  1 " * 21 + "x",  # a pattern that can split the blanks in several ways takes hours
        "# nodes: 1, max time: 300, max time: 400",
        "$node_(0) set Z_ 0 ;# nodes: 1, max time: 300",
    ],
)
def test_the_header_of_an_ns2_file_is_either_used_or_named(tmp_path, header):
    (path := tmp_path / "x.ns2").write_text(f"{header}\n{PLACED}{LEG}")
    found = mobility.read(path)
    assert (found.duration == 300 and "400" not in header) != ("not read" in str(found.notes))


@pytest.mark.parametrize(("first", "absent"), [("0 1 1", "down"), ("0 1 1", "stay"), ("0 1 1 5 1 1", "down")])
def test_a_host_of_one_record_that_stays_against_the_option_gets_a_note(tmp_path, first, absent):
    (path := tmp_path / "x.movements").write_text(f"0 9 9 10 7 7\n{first}\n")
    found = mobility.read(path, absent=absent)
    assert ("only one record (1, the first: host 1)" in str(found.notes)) == (found.present(8)[1] and absent == "down")


def _parquet(path, name: str = "a", kind: str = "float64", **options) -> bytes:
    times = pa.array([0, 1111.5], "float32").cast(kind, safe=False)
    table = pa.table({"time_s": times, "node": [name] * 2, "x_m": [1, 2], "y_m": [3, 4]})
    pq.write_table(table, path, compression="none", **{"write_statistics": False} | options)
    return path.read_bytes()


def test_parquet_that_is_joined_or_fails_its_checksum_is_refused(tmp_path):
    path = tmp_path / "x.parquet"
    joined, summed = _parquet(path) + _parquet(path, "b"), _parquet(path, write_page_checksum=True)
    assert not mobility.read(path).notes
    for data, words in ((joined, "joined"), (summed.replace(struct.pack("d", 1111.5), struct.pack("d", 9)), "damaged")):
        path.write_bytes(data)
        with pytest.raises(TraceError, match=words):
            mobility.read(path)


def test_no_flipped_bit_in_a_parquet_footer_aborts_the_process(tmp_path):
    path = tmp_path / "x.parquet"
    data, refused = _parquet(path, store_schema=False, write_statistics=True), 0
    for at in range(len(data) - 8 - int.from_bytes(data[-8:-4], "little"), len(data) - 8):
        path.write_bytes(data[:at] + bytes([data[at] ^ 2]) + data[at + 1 :])
        try:
            mobility.read(path, "parquet")
        except TraceError:
            refused += 1
    assert refused > 100


def test_floats_of_16_bits_get_a_note(tmp_path):
    _parquet(tmp_path / "x.parquet", kind="float16")
    assert "floats of 16 bits" in str(mobility.read(tmp_path / "x.parquet").notes)


@pytest.mark.parametrize("coordinates", ["meters", "degrees"])
@pytest.mark.parametrize("geo", ["true", "false"])
def test_coordinates_that_overrule_the_comment_of_sumo_get_a_note(tmp_path, coordinates, geo):
    (tmp_path / "x").write_text(_fcd((0, "a", 52.5), geo=geo))
    notes = mobility.read(tmp_path / "x", coordinates=coordinates).notes
    assert ("opening comment" in str(notes)) == ((geo == "true") != (coordinates == "degrees"))
