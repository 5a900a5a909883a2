"""What the GPS formats mean, and their traps. Round trips and damaged files are in test_every_format.py."""

from __future__ import annotations

import json
import shutil
from functools import reduce
from pathlib import Path

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility import Movement, TraceError, Trajectory
from roamcast.mobility.geo import Origin

TRACES = Path(__file__).resolve().parents[1] / "data" / "traces"
FACTS = json.loads((TRACES / "expected.json").read_text())
DRIVE, TWO_TRACKS = "drive", "gpx/two_tracks.gpx"
CAB = "derived/cab.txt"


@pytest.fixture
def read(tmp_path):
    def read(text: str, **options) -> Movement:
        (tmp_path / "pi.log").write_bytes(text.encode("latin-1"))
        return mobility.read(tmp_path / "pi.log", **options)

    return read


def real(path: str, **options) -> Movement:
    """The format is left to recognition."""
    return mobility.read(TRACES / path, **FACTS.get(path, {}).get("read_as", {}) | {"format": None} | options)


def times(movement: Movement) -> dict[str, list[float]]:
    return {name: way.times.tolist() for name, way in zip(movement.names, movement.trajectories)}


def degrees(movement: Movement) -> np.ndarray:
    return movement.origin.to_degrees(movement.trajectories[0].points)


def noted(movement: Movement, *parts: str) -> bool:
    return all(part in "\n".join(movement.notes) for part in parts)


def trk(*segments: list[tuple], name: str = "") -> str:
    point = '<trkpt lat="50" lon="{1}"><time>{0}</time></trkpt>\n'
    body = "".join(f"<trkseg>{''.join(point.format(*one) for one in segment)}</trkseg>" for segment in segments)
    return f"<trk><name>{name}</name>{body}</trk>"


def sentence(body: str) -> str:
    return f"${body}*{reduce(int.__xor__, body.encode()):02X}\r\n"


def rmc(clock: str, date: str = "010170", status: str = "A") -> str:
    return sentence(f"GNRMC,{clock},{status},3330.0,S,07045.0,W,,,{date},,")


def gga(clock: str) -> str:
    return sentence(f"GPGGA,{clock},3330.0,S,07045.0,W,1,8,1.0,520.0,M,,M,,")


def tpv(time: float, **fields) -> str:
    return json.dumps({"class": "TPV", "mode": 3, "time": time, "lat": 50, "lon": 7} | fields) + "\n"


def features(*parts: tuple) -> str:
    found = [{"geometry": {"type": kind, "coordinates": at}, "properties": own} for kind, at, own in parts]
    return json.dumps({"type": "FeatureCollection", "features": found})


@pytest.mark.parametrize("path", [path for path, facts in FACTS.items() if facts.get("format") == "GPX"])
def test_real_tracks_have_their_points_and_ends(path):
    facts, movement = FACTS[path], real(path)
    repeated = sum(int(note.split("(")[1].split(",")[0]) for note in movement.notes if "repeat a host" in note)
    spaced = "step" in facts["read_as"]
    wanted = facts["points"] - (0 if spaced else facts["points_without_time"])
    assert sum(map(len, times(movement).values())) + repeated == wanted
    assert len(movement) + len(movement.unplaced) == facts["tracks"] + facts["routes"]
    for span in facts.get("track_spans", ()):
        assert degrees(movement)[[0, -1]].ravel() == pytest.approx(span["first"] + span["last"], abs=1e-9)
        assert spaced or movement.trajectories[0].times[[0, -1]].tolist() == [span["t0_unix"], span["t1_unix"]]


@pytest.mark.parametrize(("ending", "meters"), [("kml", 0.06), ("nmea", 1), ("unicsv.csv", 0.06), ("geojson", 1e-4)])
def test_gpsbabels_exports_agree_with_their_source(ending, meters):
    """Up to half of the last digit that each one has."""
    source = real(f"gpx/{DRIVE}.gpx")
    [wanted], [found] = source.trajectories, real(f"other/{DRIVE}.{ending}", origin=source.origin).trajectories
    assert np.abs(found.points - wanted.points).max() < meters
    assert (found.times == (5 * np.arange(12) if ending == "geojson" else wanted.times)).all()


def test_nmea_is_written_in_the_order_that_gpsbabel_needs(tmp_path):
    """With RMC first, GPSBabel 1.8 reads every position one sample late."""
    mobility.write(real(f"gpx/{DRIVE}.gpx"), tmp_path / "x.nmea")
    assert [line[3:6] for line in (tmp_path / "x.nmea").read_text().splitlines()] == ["GGA", "RMC"] * 56


def test_sumos_exports_agree():
    gpx, kml = real("gpx/sumo3.gpx"), real("gpx/sumo3.kml")
    table = real("other/sumo3.gpsdat.txt", time_zero="first")
    assert times(table) == times(gpx) and sum(map(len, times(table).values())) == 56 and not table.trouble
    assert table.positions(0)[0].tolist() == [5.06, 1.89] and table.present(0).sum() == 1
    assert all((a.points == b.points).all() for a, b in zip(gpx.trajectories, kml.trajectories, strict=True))
    assert noted(kml, "starts at 0 s") and noted(gpx, "plain numbers")


@pytest.mark.parametrize(
    ("path", "told"),
    [
        ("gpx/sumo3.kml", ":21: found only points without times.*give step"),
        ("gpx/route.gpx", ":4: found only points without times"),
        ("gpx/constant_time.gpx", ":4: found only points that all have the same time"),
        (f"other/{DRIVE}.geojson", "without times"),
        (f"other/{DRIVE}.nmea", 'no usable position.*no_fix = "use"'),
    ],
)
def test_real_files_that_need_an_option_name_it(path, told):
    with pytest.raises(TraceError, match=told):
        mobility.read(TRACES / path)


@pytest.mark.parametrize("format", ["bonnmotion", "ns2"])
@pytest.mark.parametrize("path", [TWO_TRACKS, CAB, *(f"other/{DRIVE}.{end}" for end in ("kml", "nmea", "geojson"))])
def test_another_reader_names_the_right_format(path, format):
    with pytest.raises(TraceError, match=f'looks like .*format = "{mobility.format_of(TRACES / path)}"'):
        mobility.read(TRACES / path, format)


def test_unknown_heights_are_not_depths():
    movement = real("gpx/unknown_heights.gpx")
    assert movement.trajectories[0].points[:, 2].min() > -1000 and noted(movement, "read as unknown (2,")


def test_a_folder_joins_the_tracks_of_each_file(tmp_path):
    shutil.copy(TRACES / TWO_TRACKS, tmp_path / "ann.gpx")
    shutil.copy(TRACES / f"gpx/{DRIVE}.gpx", tmp_path / "bob.gpx")
    movement = mobility.read(tmp_path)
    assert {name: len(own) for name, own in times(movement).items()} == {"ann": 6, "bob": 12}
    assert noted(movement, "joined", "<wpt>) are skipped (1,", "without a time are skipped (1,")


def test_a_gap_is_asked_about_and_a_pause_is_not(read):
    text = f"<gpx>{trk([(0, 7), (1, 7), (2, 7.001), (500, 7.001)], [(900, 7.01), (901, 7.01)])}</gpx>"
    assert [(one.option, one.at) for one in read(text).trouble] == [("gaps", 500)]
    movement = read(text, gaps="down", step=3)
    assert [movement.present(t)[0] for t in (300, 700, 900)] == [True, False, True]
    assert noted(movement, "between segments", "step is ignored")


def test_gpx_zones_fractions_and_points_without_a_fix(read):
    text = f"<gpx>{trk([(0, 0), ('1970-01-01T02:00:01.25+02:00', 7)])}{trk([('1970-01-01T00:00:03', 7)])}</gpx>"
    movement = read(text.replace("<time>", "<fix>none</fix><time>", 1))
    assert times(movement) == {"pi-1": [1.25], "pi-2": [3]} and noted(movement, "as UTC", "no fix")


def test_kml_points_form_a_host_per_folder(read):
    mark = "<Placemark><TimeStamp><when>1970-01-01T00:00:0{}Z</when></TimeStamp>{}</Placemark>"
    marks = "".join(mark.format(t, "<Point><coordinates>7, 50</coordinates></Point>") for t in (1, 2))
    folders = "".join(f"<Folder><name>{n}</name><Folder><name>Points</name>{marks}</Folder></Folder>" for n in "ab")
    movement = read(f"<kml>{folders}<Placemark/></kml>")
    assert times(movement) == {"a Points": [1, 2], "b Points": [1, 2]} and noted(movement, "placemarks without")
    assert movement.origin == (50, 7)


def test_kml_multitracks_and_empty_positions(read):
    track = "<gx:Track><when>{}</when><gx:coord/><when>{}</when><gx:coord>7 50 0</gx:coord></gx:Track>"
    text = f"<kml><Placemark><gx:MultiTrack>{track * 2}</gx:MultiTrack><name>a</name></Placemark></kml>"
    assert times(read(text.format(1, 2, 3, 4))) == {"a": [2, 4]}


def test_geojson_times(read):
    line = [[7, 50], [7.001, 50]]
    points = [("Point", line[0], {"node": k % 2, "time": 1000 * k}) for k in range(4)]
    assert times(read(features(*points, ("LineString", line, None)), time_unit="ms")) == {"0": [0, 2], "1": [1, 3]}
    one = "LineString", line, {"name": "a", "coordTimes": ["1970-01-01T00:00:01Z", None]}
    two = "MultiLineString", [line, line], {"name": "b", "coordinateProperties": {"times": [[0, 1], [5, 6]]}}
    assert times(read(features(one, two, *points))) == {"a": [1], "b": [0, 1, 5, 6]}


@pytest.mark.parametrize(
    ("text", "wanted"),
    [
        (gga("235959") + gga("000001"), [86399, 86401]),
        (rmc("235959") + gga("000001") + rmc("000002", "020170"), [86399, 86401, 86402]),
        (gga("235959") + gga("000001") + rmc("000001", "030170"), [172799, 172801]),
        (rmc("010000") + gga("000001") + rmc("000002", "030170"), [3600, 172801, 172802]),
        (rmc("000001") + rmc("000001", "020170"), [1, 86401]),
        (sentence("GPGLL,3330.0,S,07045.0,W,000001.5,A"), [1.5]),
    ],
)
def test_nmea_across_midnight_and_restarts(read, text, wanted):
    movement = read(text)
    assert times(movement) == {"pi": wanted} and movement.origin == (-33.5, -70.75)


def test_nmea_from_a_noisy_serial_line(read):
    lines = [
        '{"class":"VERSION","release":"3.22"}\n',
        "\x80\xfe\0" + rmc("000000")[20:],
        sentence("GPRMC,,V,,,,,,,,,,N"),
        rmc("000001", status="V"),
        rmc("000002"),
        rmc("000003").replace("3330", "3331"),
        rmc("000004")[:25] + "\0" * 500 + rmc("000005"),
        "Jan 1 00:00:06: " + rmc("000006").strip() + rmc("000007"),
        rmc("000008", "320170"),
        rmc("000009")[:-6],
    ]
    movement = read("".join(lines))
    assert times(movement) == {"pi": [2, 5, 6, 7]}
    assert noted(movement, 'checksum are skipped (1, the first: "pi.log", line 6)', "text are skipped (5,", "malformed")


def test_gpsd_with_torn_repeated_and_empty_reports(read):
    lines = [
        '{"class":"SKY","satellites":[{"PRN":8}]}\n{"class":"TPV","mode":1}\n',
        tpv(0, mode=1),
        tpv(1, mode=2) + tpv(1, altHAE=150, altMSL=100),
        tpv(2)[:-9] + "\0\xff" + tpv(3, mode=2, alt=0),
        "2024-01-01 00:00:05: " + tpv(5, alt=104),
    ]
    movement = read("".join(lines))
    assert times(movement) == {"pi": [1, 3, 5]} and movement.trajectories[0].points[:, 2].tolist() == [100, 102, 104]
    assert noted(movement, "text are skipped (2,", "no fix", "repeat a time", "other than TPV")


@pytest.mark.parametrize(
    ("text", "told"),
    [
        (f"<gpx>{trk([(0, 7)], name='a') * 2}</gpx>", ':2: found host "a" a second time'),
        (f"<gpx>{trk([(5, 7), (4, 7)])}</gpx>", ":2: found time 4 after 5"),
        ("<gpx><trkpt/></gpx>", "outside a track"),
        ("<kml><Placemark><gx:Track><when>1</when></gx:Track></Placemark></kml>", "1 <when> and 0 <gx:coord>"),
        (features(("LineString", [[7, 50]], {"times": [1, 2]})), "feature 1: found times that do not match"),
        (features(("LineString", [7, 50], {})), "malformed coordinates"),
        pytest.param('{"features":' + "[" * 100_000, "malformed JSON", id="deep"),
        (gga("000005") + gga("000004"), ":2: found time 4 after 5"),
        (tpv(1, device="a") + tpv(2, device="b"), ":2: found a second device"),
        ("a\t2026-11-27 00:00:00\t7.1\t50.7\t70\t0.0\n", "could be degrees"),
    ],
)
def test_refusals(read, text, told):
    with pytest.raises(TraceError, match=told):
        read(text)


def test_a_folder_of_cabs(tmp_path):
    shutil.copy(TRACES / CAB, tmp_path / "new_a.txt")
    (tmp_path / "_cabs.txt").write_text('<cab id="a" updates="16"/>\n')
    movement = mobility.read(tmp_path)
    assert times(movement) == {"new_a": list(range(1714557600, 1714557656, 5))} and noted(movement, "_cabs.txt")
    assert degrees(movement)[0] == pytest.approx([50.7, 7.1], abs=1e-9)
    (tmp_path / "new_b.txt").write_text("50.7 7.1 0 1714557600\n50.7 7.\n")
    with pytest.raises(TraceError, match="new_b.txt:2: "):
        mobility.read(tmp_path)


def test_a_folder_of_people(tmp_path):
    for count in (3, 4):
        rows = [f"  {3 * k}.0000e+001\t -{k}.0000e+000\t  5.0000e+000\t\r\n" for k in range(count)]
        (tmp_path / f"KAIST_30sec_00{count}.txt").write_text("".join(rows))
    movement = mobility.read(tmp_path)
    assert movement.positions(45).tolist() == [[-1.5, 5]] * 2
    assert [(one.option, one.at) for one in movement.trouble] == [("absent", 60)]


def test_writers_state_or_refuse_what_they_cannot_keep(tmp_path):
    def lost(names, file, life=(-np.inf, np.inf), start=0.0, **options):
        way = Trajectory(np.array([start, 9]), np.eye(2), [life])
        movement = Movement(list(names), [way] * len(names), 9, origin=Origin(-33.9999999999, -70))
        return " ".join(map(str, mobility.write(movement, tmp_path / file, **options)))

    assert "name is lost" in lost("a", "b.nmea") and "lost" not in lost("a", "a.nmea")
    assert "3400.000000,S" in (tmp_path / "a.nmea").read_text()
    assert "order of the hosts" in lost("ba", "two.gpsd.gz")
    assert (tmp_path / "two.gpsd.gz" / "a.gpsd.gz").read_bytes().startswith(b"\x1f\x8b")
    assert "from 2 s to 5 s" in lost("a", "a.gpx", (2, 5))
    for told, options in {
        "never present": {"format": "kml", "life": (20, 30)},
        "at any sample": {"format": "kaist", "life": (2.1, 2.2)},
        "whole seconds": {"format": "cabspotting", "step": 0.5},
        "outside 1970": {"format": "nmea", "start": -1.0},
    }.items():
        with pytest.raises(TraceError, match=told):
            lost("ab", "refused", **options)
    assert not (tmp_path / "refused").exists()


@pytest.mark.parametrize(("fix", "highest"), [("3d", 900), ("2d", 30)])
@pytest.mark.parametrize("format", ["gpx", "geojson"])
def test_the_height_of_a_2d_fix_is_unknown(read, format, fix, highest):
    whole, point, between = {
        "gpx": (
            "<gpx><trk><trkseg>%s</trkseg></trk></gpx>",
            '<trkpt lat="50" lon="7"><ele>%d</ele><time>%d</time><fix>%s</fix></trkpt>',
            "",
        ),
        "geojson": (
            '{"type": "FeatureCollection", "features": [%s]}',
            '{"type": "Feature", "geometry": {"type": "Point", "coordinates": [7, 50, %d]}, '
            '"properties": {"time": %d, "fix": "%s"}}',
            ",",
        ),
    }[format]
    points = [(10, 0, "3d"), (900, 30, fix), (30, 60, "3d")]
    movement = read(whole % between.join(point % one for one in points), format=format, dimensions=3)
    assert np.ptp(movement.trajectories[0].points[:, 2]) == pytest.approx(highest - 10)
    assert noted(movement, "heights of 2D fixes") == (fix == "2d")
