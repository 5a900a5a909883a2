"""Values that stand for something else, and headings that contradict a reading, as other people's tools write them."""

from __future__ import annotations

import io
import json
import random
import tarfile

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from roamcast.mobility.geo import Origin
from roamcast.mobility.io.gps.nmea import _checksum
from roamcast.mobility.obstacles import site

WALK = [(20 * k, host, 100 + 30 * host + 5.3 * k, 200 + 7 * host + 2.1 * k) for k in range(20) for host in range(3)]
DICE = random.Random(1)
STOPPED = {  # contacts of half an hour, by the number that a minute has
    dial: [(2 + k, *(s // 60 * dial + s % 60 for s in (29 * k + k * k % 7, 29 * k + 7 + k % 11))) for k in range(60)]
    for dial in (60, 100)
}
MEETINGS = sorted((20 * DICE.randrange(1, 30), *sorted(DICE.sample(range(1, 9), 2))) for _ in range(80))
GROUPS = "33:33:00:00:00:01", "01:00:5E:00:00:FB", "01-80-c2-00-00-00", "02:00:00:00:00:00"
PEERS = "10.0.0.2:4710", "Raspberr_00:00:02", "b827eb000002", "6E400001-B5A3-F393-E0A9-E50E24DCCA9E"
CSV, ONE = "time_s,id,x_m,y_m\n", "0 380 0 500 0 500\n"


def rows(layout: str, table=WALK) -> str:
    return "".join(layout.format(*row) + "\n" for row in table)


def lost(x: float, y: float) -> list[tuple]:
    return [(t, host, x, y) if host == 1 and 100 < t < 200 else (t, host, *place) for t, host, *place in WALK]


def nmea(*bodies: str) -> str:
    return "".join(f"${body}*{_checksum(body):02X}\n" for body in bodies)


def points(*properties: dict) -> str:
    point = {"type": "Feature", "geometry": {"type": "Point", "coordinates": [7, 50]}}
    features = [point | {"properties": {"name": "a", "time": t} | more} for t, more in enumerate(properties)]
    return json.dumps({"features": features})


def parquet(kind: str) -> bytes:
    data = io.BytesIO()
    pq.write_table(pa.table({"time": np.array([1.7e9, 1.7e9 + 150], kind), "x": [0, 9], "y": [0, 9]}), data)
    return data.getvalue()


def fcd(times) -> str:
    steps = (f'<timestep time="{t}"><vehicle id="a" x="{200 + t}" y="0"/></timestep>' for t in times)
    return f"<fcd-export>{''.join(steps)}</fcd-export>"


def wiseml(setup: str) -> str:
    node = '<node id="0"><position><x>1</x><y>2</y></position></node>'
    return f"<wiseml><setup>{setup}</setup><timestamp>0</timestamp>{node}</wiseml>"


def kml(geometry: str) -> str:
    return f"<kml><Placemark><TimeStamp><when>0</when></TimeStamp>{geometry}</Placemark></kml>"


RMC = "{}RMC,100000,A,{},N,00700.0,E,,,010524,,".format
TPV = '{{"class":"TPV","mode":2,"status":{},"time":0,"lat":50,"lon":7}}\n'.format
NS3 = "now=+0ns node={} pos=0:0:0 vel=0:0:0\n".format
POINT = "<Point><coordinates>7,50</coordinates></Point>"
LINE = "<LineString><coordinates>7,50 7,50.001</coordinates></LineString>"
TRACK, SAMPLES = rows("{0} {2} {3}", WALK[::3]), rows("{} {} {} {}")
MINUTES = [(f"{10 + (45 + k) // 60}{(45 + k) % 60:02}", k) for k in range(30)]
# the format, the options, a file that must get the note, a like one that must not, and the note
DOUBTS = {
    "columns against the header": (
        "csv",
        {"columns": "time,lat,lon"},
        "when,longitude,latitude\n0,7,50\n",
        "when,y,x\n0,50,7\n",
        'column 2 has the heading "longitude", but is read as lat',
    ),
    "columns against words in the header": (
        "csv",
        {"columns": "node,time,lat,lon"},
        "Long name,when,GPS Longitude,GPS Latitude\na,0,7,50\n",
        "Long name,when,Latitude,Longitude\na,0,50,7\n",
        'heading "GPS Longitude"',
    ),
    "a first host called #1": (
        "csv",
        {"columns": "node,time,x,y"},
        *(f"{first}\na,0,5,5\n" for first in ("#1,0,4,4", "# node,time,x,y")),
        "line 1): comment",
    ),
    "quoted cells of a host called #1": (
        "csv",
        {},
        *(f"node,time,x,y\n{row}\na,0,5,5\n" for row in ('#1,"0","4","4"', "#")),
        "line 2): comment",
    ),
    "radians in the header": (
        "csv",
        {"columns": "time,lat,lon"},
        *(f"when,lat_{unit},lon_{unit}\n0,0.9,0.1\n" for unit in ("rad", "deg")),
        'heading "lat_',
    ),
    "a spelled unit in the header": (
        "csv",
        {"columns": "time_s,x_m,y_m,z_m"},
        *(f"when,x,y,alt{unit}\n0,5,5,30\n" for unit in ("Feet", "_m")),
        'heading "alt',
    ),
    "heights among a line's properties": (
        "geojson",
        {"step": 1.0},
        *(
            json.dumps({"properties": {"ele": ele}, "geometry": {"type": "LineString", "coordinates": places}})
            for ele, places in (([5, 9], [[7, 50], [7, 50]]), (None, [[7, 50, 5], [7, 50, 9]]))
        ),
        'member "ele"',
    ),
    "-1, -1 in a table": ("csv", {}, *(CSV + rows("{},{},{},{}", one) for one in (lost(-1, -1), WALK)), "-1, -1"),
    "0, 0 in a table": ("csv", {}, *(CSV + rows("{},{},{},{}", one) for one in (lost(0, 0), WALK)), "are 0, 0"),
    "-1, -1 in The ONE": ("one", {}, ONE + rows("{} {} {} {}", lost(-1, -1)), ONE + SAMPLES, "-1, -1"),
    "an unknown height": ("csv", {}, "t,x,y,z\n0,5,5,-9999\n", "t,x,y,z\n0,5,5,-30\n", "-9999 m or less"),
    "headings as heights": (
        "one",
        {},
        ONE + rows("{} {} {} {} {}", [(*row, DICE.randrange(360)) for row in WALK]),
        ONE + rows("{} {} {} {} 2"),
        "go up and down",
    ),
    "a date in digits": (
        "csv",
        {},
        "t,x,y\n" + rows("20240501{},{},0", MINUTES),
        "t,x,y\n" + rows("{},{},0", [(1714557645 + k, k) for k in range(90)]),
        "a date and a time of day in one number",
    ),
    "units in a comment": ("kaist", {}, "# t(min) x(ft) y(ft)\n" + TRACK, "# t(s) x(m) y(m)\n" + TRACK, "not read"),
    "an order in a comment": ("mininet-wifi", {"step": 1.0}, "# y x\n1 2\n", "# x y\n1 2\n", "not read"),
    "another order in a comment": (
        "bonnmotion-interval",
        {},
        "# time node x y\n0 0 5 5\n",
        "# node time x y\n0 0 5 5\n",
        "not read",
    ),
    "a comment in The ONE": ("one", {}, *(f"# {h} x y\n{ONE}{SAMPLES}" for h in ("id t", "t id")), "not read"),
    "floats of 32 bits": ("parquet", {}, parquet("f4"), parquet("f8"), '"time" has floats of 32 bits'),
    "an empty scan": ("sociopatterns", {}, "20 1 -1\n", "20 1 2\n", '"-1" is one host, and relays'),
    "a missing peer": ("contacts", {}, "1 NA 0 5\n", "1 NAT 0 5\n", '"NA" is one host, and relays'),
    "addresses in two cases": ("contacts", {}, "aa:1 b 0 5\nAA:1 c 0 5\n", "aa:1 AA:2 0 5\n", "spell them alike"),
    **{
        f"a peer as {name}": ("contacts", {}, f"{own} {name} 0 5\n", f"{own} {other} 0 5\n", told)
        for own, name, other, told in [
            ("pi1", "pi1.local", "pi2.local", "spell them alike"),
            ("10.0.0.1", "10.0.0.1:7654", "10.0.0.2", "spell them alike"),
            ("pi1", "b8:27:eb:00:00:02", "pi2", "names of different kinds"),
            ("pi1.lan", "pi1.local", "pi2.local", "spell them alike"),
            *(("pi1", one, "pi2", "names of different kinds") for one in PEERS),
            *(("1", one, "65534", "for a group") for one in ("65535", "0xffff", "4294967295")),
            ("10.0.0.1.4710", "10.0.0.255.4710", "10.0.0.2.4710", "for a group"),
            ("10.0.0.1:4710", "255.255.255.255:4710", "10.0.0.2:4710", "for a group"),
            ("10.1.0.1", "10.1.0.255", "10.1.0.255 0 5\n10.1.1.0 10.1.0.1", "for a group"),
            ("pi1", "10.0.0.2", "pi2", "names of different kinds"),
            ("10.0.0.1", "fe80::2", "10.0.0.2", "names of different kinds"),
            ("pi1", "Broadcast", "Broadway", "for a group"),
            ("pi1", "IPv6mcast_01", "pi2", "for a group"),
            *(("b8:27:eb:00:00:01", one, "b8:27:eb:00:00:02", "for a group") for one in GROUPS),
            *(("10.0.0.1", one, "10.0.0.254", "for a group") for one in ("10.0.0.255", "224.0.0.251", "0.0.0.0")),
            ("fe80::1", "ff02::1", "fe80::2", "for a group"),
        ]
    },
    "a rounded id": ("csv", {}, CSV + "0,3.56938E+14,5,5\n", CSV + "0,356938035643809,5,5\n", "a spreadsheet"),
    "an id that awk rounded": ("csv", {}, CSV + "0,3.56938e+14,5,5\n", CSV + f"0,{12:.18e},5,5\n", "a spreadsheet"),
    "an accent in two forms": ("csv", {}, *(CSV + f"0,\u00e9,5,5\n0,{one},6,6\n" for one in ("e\u0301", "e")), "alike"),
    "i j t": ("sociopatterns", {}, *(rows(one, MEETINGS) for one in ("{1} {2} {0}", "{} {} {}")), "check that"),
    "start end i j": (
        "contacts",
        {},
        *(rows(one, MEETINGS) for one in ("{0} {0}5 {1} {2}", "{1} {2} {0} {0}5")),
        "check that the columns",
    ),
    "i j weight t": ("contacts", {}, *(rows(f"{{1}} {{2}} {up} {{0}}", MEETINGS) for up in (1, "{0}")), "check that"),
    "clock times of contacts": (
        "contacts",
        {},
        *(rows("1 {} {}{:02} {}{:02}", [(2 + k, at, 3 * k, at + 1, 3 * k) for k in range(20)]) for at in (1200, 3)),
        "could be clock times",
    ),
    "uneven times of a stopwatch": (
        "contacts",
        {},
        *(rows("1 {} {} {}", STOPPED[dial]) for dial in (100, 60)),
        "could be clock times",
    ),
    "the same with a point": (
        "contacts",
        {"time_unit": "min"},
        *(rows("1 {} {:.2f} {:.2f}", [(k, a / 100, b / 100) for k, a, b in STOPPED[dial]]) for dial in (100, 60)),
        "with a point between them",
    ),
    "minutes and seconds in a table": (
        "csv",
        {},
        *(
            "node,time_min,x_m,y_m\n" + "".join(f"a,{k // 12 + k % 12 * step / 100:.2f},{k},9\n" for k in range(60))
            for step in (5, 8)
        ),
        "with a point between them",
    ),
    "no altitude in a table in meters": (
        "csv",
        {},
        *(f"node,time_s,x_m,y_m,{z}\na,0,1,2,520\nb,0,3,4,521\nc,0,5,6,0\n" for z in ("alt_m", "z_m")),
        "heights of 0 m",
    ),
    "a name beside its number": (
        "contacts",
        {},
        "n3 2 1 8\nn2 3 9 12\n",
        "n3 n2 1 8\n",
        "spell them alike",
    ),
    "a host beside its interface": ("contacts", {}, "a1 b1-wlan0 1 8\nb1 c 9 12\n", "a1 b1 1 8\n", "spell them alike"),
    "slots that never touch": (
        "sociopatterns",
        {"step": 5},
        *("".join(f"{k * gap} 1 2\n" for k in range(1, 90)) for gap in (300, 5)),
        "no two slots",
    ),
    "a link for ever": (
        "contacts",
        {},
        *("".join(f"1 2 {9 * k} {9 * k + 4}\n" for k in range(20)) + f"3 4 0 {end}\n" for end in ("1e9", 1000)),
        "may stand for an unknown end",
    ),
    "no satellites": (
        "nmea",
        {},
        *(nmea(f"GPGGA,100000,5000.0,N,00700.0,E,1,{count},1.0,100,M,,M,,") for count in ("00", "07")),
        "from 0 satellites",
    ),
    "a unit in a comment of contacts": (
        "conn",
        {},
        *(f"# {text}\n1 CONN 0 1 up\n" for text in ("time in minutes", "")),
        "not read",
    ),
    "a unit in a comment of ns-2": (
        "ns2",
        {},
        *(f"# nodes: 1{more}\n$n0 set X_ 5\n" for more in (", in km", ", pause: 2.00")),
        "not read",
    ),
    "two devices with one name": (
        "geojson",
        {},
        points({"device_id": 1}, {"device_id": 2}),
        points({}, {}),
        'member "device_id"',
    ),
    "two receivers": (
        "nmea",
        {},
        *(nmea(RMC("GP", "5000.0"), RMC("GN", north)) for north in ("5001.0", "5000.002")),
        "a second receiver",
    ),
    "dead reckoning": ("gpsd", {}, TPV(5), TPV(2), "estimated"),
    "no fix in GeoJSON": ("geojson", {}, points({}, {"fix": "none"}), points({}, {"fix": "3d"}), "no fix are skipped"),
    "a height among properties": ("geojson", {}, points({"ele": 211.2}), points({"ele": None}), 'member "ele"'),
    "points in one placemark": ("kml", {}, kml(2 * POINT), kml(POINT), "only the last"),
    "lines in one placemark": ("kml", {"step": 9.0}, kml(2 * LINE), kml(LINE), "breaks between segments"),
    "nodes that never move": ("ns3", {}, NS3(1) + NS3(3), NS3(0) + NS3(1), "nodes that the file lacks (2,"),
    "skipped timesteps": ("fcd", {}, fcd([0, 1, 4]), fcd([0, 200, 400]), "missing, for up to 3 s (after 1 s)"),
    "no interpolation": (
        "wiseml",
        {},
        *(wiseml(f"<interpolation>{kind}</interpolation>") for kind in ("none", "linear")),
        'interpolation "none" is ignored',
    ),
    "-1, -1 with a height": (
        "csv",
        {},
        *("time_s,id,x_m,y_m,z_m\n" + rows("{},{},{},{},1.5", [*WALK, (400, 0, at, at)]) for at in (-1, 150)),
        "is -1, -1",
    ),
    "an unknown height in BonnMotion": ("bonnmotion", {}, *(f"#3D\n0 1 2 {z}\n" for z in (-9999, 2)), "not as unknown"),
    "an unknown height in ns-2": (
        "ns2",
        {},
        *(f"$n0 set X_ 5\n$n0 set Z_ {z}\n" for z in (-9999, 2)),
        "not as unknown",
    ),
    "another unit in the heading": (
        "csv",
        {"columns": "time_s,x,y"},
        *(f"time_{unit},x,y\n0,5,5\n" for unit in ("ms", "s")),
        'heading "time_ms", but is read in s',
    ),
    "degrees in the heading": (
        "csv",
        {"columns": "time,x,y"},
        *(f"t,{axes}\n0,5,5\n" for axes in ("lon,lat", "x,y")),
        'heading "lon", but is read as a length',
    ),
    "a jump after a long pause": (
        "ns3",
        {},
        *("".join(f"now=+{t}ns node=0 pos={x}:0:0 vel=0:0:0\n" for t, x in ((0, 0), (36e12, to))) for to in (60, 0)),
        "the host jumps there",
    ),
    **{
        f"the comment {wrong}": (
            "csv",
            {"columns": "time,x,y", "time_unit": "s", "length_unit": "m"},
            *(f"# {header}\n0,5,5\n" for header in (wrong, "time (s), x (m), y (m)")),
            "not read",
        )
        for wrong in ("time (s), y (m), x (m)", "time_ms,x,y", "time lon lat", "columns: time,y,x")
    },
    "a comment in Cabspotting": (
        "cabspotting",
        {},
        *(f"# {axes} occupied time\n13.1 52.1 0 1213084687\n" for axes in ("lon lat", "lat lon")),
        "not read",
    ),
    "a quality of two digits": (
        "nmea",
        {},
        *(nmea(f"GPGGA,081437,5212.98,N,00653.10,E,{q},3,2,9,M,,M,,", RMC("GP", "5000.0")) for q in ("00", "01")),
        "no fix are skipped",
    ),
    **{
        f"numbers as a header of {format}": (format, options, f"{header}\n{row}\n", f"{row}\n", "as names of columns")
        for format, options, header, row in (
            ("csv", {"columns": "-,time,x,y"}, ",0,1,2", "0,10,50,60"),
            ("contacts", {}, "0,1,2,3", "5,6,0,40"),
            ("sociopatterns", {}, "0,1,2", "20,5,6"),
            ("kaist", {}, "0\t1\t2", "30\t50\t60"),
        )
    },
    "a labeled comment of contacts": (
        "contacts",
        {},
        *(f"# {text}\n5 6 7 40\n" for text in ("Line format: <a> <b> <start> <duration>", "a b start end")),
        "not read",
    ),
    "a declared duration": ("wiseml", {}, wiseml("<duration>600</duration>"), wiseml(""), '"duration"'),
}


def read(tmp_path, format: str, content: str | bytes, **options: object) -> mobility.Movement:
    (tmp_path / "x").write_bytes(content if isinstance(content, bytes) else content.encode())
    return mobility.read(tmp_path / "x", format, **options)


@pytest.mark.parametrize("doubt", DOUBTS)
def test_a_doubt_gets_a_note_and_a_plain_file_does_not(tmp_path, doubt):
    format, options, doubtful, plain, note = DOUBTS[doubt]
    assert note in "\n".join(read(tmp_path, format, doubtful, **options).notes)
    assert note not in "\n".join(read(tmp_path, format, plain, **options).notes)


@pytest.mark.parametrize(
    ("heading", "unit"), [("start_minutes", "min"), ("startMs", "ms"), ("start_millis", "ms"), ("START_HOURS", "h")]
)
def test_a_unit_in_a_heading_of_contacts_counts_however_it_is_spelled(tmp_path, heading, unit):
    text = f"a,b,{heading},end\n1,2,3,4\n"
    with pytest.raises(TraceError, match=f'use time_unit = "{unit}"'):
        read(tmp_path, "contacts", text)
    assert len(read(tmp_path, "contacts", text, time_unit=unit)) == 2


@pytest.mark.parametrize("time", ["10:30.5", "10.5+02:00", "01:00:00P+00:00"])
def test_a_time_that_python_would_misread_is_refused(tmp_path, time):
    with pytest.raises(TraceError, match="expected a time such as"):
        read(tmp_path, "csv", f"time,x,y\n2024-05-01 {time},5,5\n")


def test_a_first_row_with_a_timestamp_is_no_header(tmp_path):
    with pytest.raises(TraceError, match=':1: found "NA"'):
        read(tmp_path, "csv", "2024-05-01T10:00:00Z,NA,NA\n2024-05-01T10:00:01Z,5,5\n", columns="time,x,y")


@pytest.mark.parametrize(
    ("tags", "losses", "note"),
    [
        ({"other_tags": '"location"=>"underground","name"=>"P1"'}, [9], "skipped"),
        ({"other_tags": '"wall_loss"=>"30"', "wall_loss": None}, [9, 30], ""),
        ({"wall": "no"}, [9, 9], "have no walls"),
        ({"building": "demolished"}, [9, 9], "planned, unfinished or gone"),
    ],
)
def test_the_tags_of_a_building_count_wherever_they_are(tmp_path, tags, losses, note):
    def building(x: float, more: dict) -> dict:
        ring = [[x, 0], [x + 1e-4, 0], [x, 1e-4], [x, 0]]
        return {"properties": {"building": "yes"} | more, "geometry": {"type": "Polygon", "coordinates": [ring]}}

    features = [building(0, {}), building(1e-3, tags)]
    (tmp_path / "map").write_text(json.dumps({"type": "FeatureCollection", "features": features}))
    found = site.read(tmp_path / "map", Origin(0, 0), (9, 0.4))
    assert [one.wall_loss for one in found.footprints] == losses
    assert note in "".join(found.notes) and len(found.notes) == bool(note)


@pytest.mark.parametrize(("steps", "told"), [((20, 9), True), ((20, 20), False)])
def test_cars_that_depart_together_and_leave_one_by_one_are_told(tmp_path, steps, told):
    lines = [f"$node_({car}) set {axis}_ 5" for car in (0, 1) for axis in "XY"]
    lines += [f'$ns_ at {t} "$node_({car}) setdest {5 + t} 5 1"' for car in (0, 1) for t in range(steps[car])]
    assert ("to say when they are present" in "".join(read(tmp_path, "ns2", rows("{}", zip(lines))).notes)) == told


@pytest.mark.parametrize("mode", ["w", "w:gz", "w:xz"])
@pytest.mark.parametrize("dialect", [tarfile.GNU_FORMAT, tarfile.PAX_FORMAT])
def test_an_archive_of_logs_does_not_become_one_host(tmp_path, mode, dialect):
    (tmp_path / "a.nmea").write_text(nmea(RMC("GP", "5000.0")))
    with tarfile.open(tmp_path / "logs", mode, format=dialect) as archive:
        archive.add(tmp_path / "a.nmea", "a.nmea")
    with pytest.raises(TraceError, match="a tar archive; unpack it"):
        mobility.read(tmp_path / "logs")


def test_a_contact_plan_is_not_taken_for_the_contacts_of_two_hosts(tmp_path):
    with pytest.raises(TraceError, match="ION's contact plan"):
        read(tmp_path, "contacts", "a contact +0 +60 1 2 1000\n")


@pytest.mark.parametrize(
    ("header", "cure"),
    [
        ("Device A,Device B,Start Time ms,End Time ms", 'use time_unit = "ms"'),
        ("node a\tnode b\tstart (ms)\tend (ms)", 'use time_unit = "ms"'),
        ("a,b,start_millisecond,end_millisecond", 'use time_unit = "ms"'),
        ("a,b,start_frame,end_frame", "convert its times to s"),
        ("a,b,start (ms since epoch),end (ms since epoch)", 'use time_unit = "ms"'),
        ("a,b,ms_start,ms_end", 'use time_unit = "ms"'),
        ("a;b;start_days;end_days", "convert its times to s"),
        ("id a,id b,start time,contact duration", "in the place of END"),
    ],
)
def test_headings_of_contacts_may_have_blanks_and_spell_out_their_units(tmp_path, header, cure):
    with pytest.raises(TraceError, match=cure):
        read(tmp_path, "contacts", f"{header}\n1,2,0,4000\n")


@pytest.mark.parametrize("times", ["Start Time (s),End Time (s)", "min_time,max_time", "start_time_of_day,end", "s,d"])
def test_headings_of_contacts_without_another_unit(tmp_path, times):
    assert read(tmp_path, "contacts", f"Device A,Device B,{times}\n1,2,0,40\n").duration == 40


def test_a_time_zone_has_no_fraction(tmp_path):
    with pytest.raises(TraceError, match="expected a time such as"):
        read(tmp_path, "csv", "time,x,y\n2020-12-18T10:00:00+05.5,1,2\n")


def test_a_heading_of_several_words_states_its_unit(tmp_path):
    table = "Elapsed time (ms),Pos X [km],Pos Y [km]\n0,1,2\n5000,1.1,2\n"
    movement = read(tmp_path, "csv", table, columns="time,x,y")
    assert (movement.duration, movement.positions(0).tolist()) == (5, [[1000, 2000]])
    with pytest.raises(TraceError, match='found time in "ms"; expected s'):
        read(tmp_path, "csv", table, columns="time,x,y", time_unit="s")


@pytest.mark.parametrize("day", ["2020-12-18+01:00", "2020-12-18-05:00", "20201218+0100"])
def test_the_zone_of_a_day_is_no_time_of_day(tmp_path, day):
    with pytest.raises(TraceError, match=f'found "{day[:8]}.*; expected'):
        read(tmp_path, "csv", f"time,x,y\n{day},1,2\n")


TPV = '{"class":"TPV","mode":3,"status":%d,"time":"2020-12-18T10:00:00Z","lat":48.1,"lon":11.5}\n'


@pytest.mark.parametrize(
    ("kind", "plain", "doubtful", "options", "note"),
    [
        ("glomosim", "0 0S (1, 2, 0)\n", "# units: km\n0 0S (1, 2, 0)\n", {}, "not read"),
        ("glomosim", "0 0S (1, 2, 0) 0 0.0\n", "0 0S (1, 2, 0) 90 0\n", {}, "numbers after a position"),
        ("one-snapshots", "[0]\np0 1 2\n", "# units: km\n[0]\np0 1 2\n", {}, "not read"),
        ("contacts", "1 2 0 40\n", "# times in minutes\n1 2 0 40\n", {"time_unit": "ms"}, "not read"),
        ("gpsd", TPV % 1, TPV % 0, {}, "status 0"),
    ],
)
def test_what_contradicts_the_reading_gets_a_note(tmp_path, kind, plain, doubtful, options, note):
    assert note not in " ".join(read(tmp_path, kind, plain, **options).notes)
    assert note in " ".join(read(tmp_path, kind, doubtful, **options).notes)
