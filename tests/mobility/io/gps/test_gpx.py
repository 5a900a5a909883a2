"""GPX files, and through them the rules that turn tracks into hosts."""

import re
import shutil

import numpy as np
import pytest

from roamcast import mobility
from tests.support.inputs.traces import (
    FACTS,
    TRACES,
    codes,
    degrees,
    raw_sample,
    read,
    read_log,
    refusal,
    sample,
    times_by_host,
)

TWO_TRACKS = "gpx/two_tracks.gpx"
GPX = '<gpx xmlns="g"><trk {}><trkpt lat="50" lon="7">{}<time>2020-12-18T06:15:50Z</time></trkpt></trk></gpx>'


def trk(*segments: list[tuple], name: str = "") -> str:
    point = '<trkpt lat="50" lon="{1}"><time>{0}</time></trkpt>\n'
    body = "".join(f"<trkseg>{''.join(point.format(*one) for one in segment)}</trkseg>" for segment in segments)
    return f"<trk><name>{name}</name>{body}</trk>"


@pytest.mark.parametrize("path", [path for path, facts in FACTS.items() if facts.get("format") == "GPX"])
def test_real_tracks_have_their_points_and_ends(path):
    facts = FACTS[path]
    movement = raw_sample(path)
    repeated = sum(map(int, re.findall(r"duplicate times dropped \((\d+)", movement.summary())))
    spaced = "step" in facts["read_as"]
    expected = facts["points"] - (0 if spaced else facts["points_without_time"])
    assert sum(map(len, times_by_host(movement).values())) + repeated == expected
    for span in facts.get("track_spans", ()):
        assert degrees(movement)[[0, -1]].ravel() == pytest.approx(span["first"] + span["last"], abs=1e-9)
        assert spaced or movement.trajectories[0].times[[0, -1]].tolist() == [span["t0_unix"], span["t1_unix"]]


def test_a_folder_joins_the_tracks_of_each_file(tmp_path):
    shutil.copy(TRACES / TWO_TRACKS, tmp_path / "ann.gpx")
    shutil.copy(TRACES / "gpx/drive.gpx", tmp_path / "bob.gpx")
    movement = mobility.read(tmp_path)
    assert {name: len(own) for name, own in times_by_host(movement).items()} == {"ann": 6, "bob": 12}
    assert {"landmarks skipped (1)", "untimed points skipped (1)"} <= set(movement.assumptions)


def test_a_pause_is_not_a_gap(tmp_path):
    text = f"<gpx>{trk([(0, 7), (1, 7), (2, 7.001), (500, 7.001)], [(900, 7.01), (901, 7.01)])}</gpx>"
    movement = read_log(tmp_path, text, gaps="down")
    assert [movement.present(t)[0] for t in (300, 700, 900)] == [True, False, True]


def test_zones_fractions_and_points_without_a_fix(tmp_path):
    text = f"<gpx>{trk([(0, 0), ('1970-01-01T02:00:01.25+02:00', 7)])}{trk([('1970-01-01T00:00:03', 7)])}</gpx>"
    movement = read_log(tmp_path, text.replace("<time>", "<fix>none</fix><time>", 1))
    assert times_by_host(movement) == {"pi-1": [1.25], "pi-2": [3]}


def test_placeholders_for_unknown_heights_are_not_read_as_heights():
    movement = raw_sample("gpx/unknown_heights.gpx", dimensions=3)
    assert movement.trajectories[0].points[:, 2].min() > -1000


@pytest.mark.parametrize(("fix", "height"), [("3d", 900), ("2d", 20)])
def test_the_height_of_a_2d_fix_is_interpolated(tmp_path, fix, height):
    point = '<trkpt lat="50" lon="7"><ele>{}</ele><time>{}</time><fix>{}</fix></trkpt>'.format
    text = f"<gpx><trk>{point(10, 0, '3d')}{point(900, 30, fix)}{point(30, 60, '3d')}</trk></gpx>"
    assert read(tmp_path, text, dimensions=3).positions(30)[0, 2] == height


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
def test_elements_of_other_namespaces_are_ignored(tmp_path, declared, height, own):
    movement = read(tmp_path, GPX.format(declared, height), format="gpx")
    assert ("heights ignored" in movement.assumptions) == own


def test_tracks_with_one_name_are_numbered(tmp_path):
    assert read(tmp_path, f"<gpx>{trk([(0, 7)], name='a') * 2}</gpx>").names == ["a-1", "a-2"]


@pytest.mark.parametrize("name", ["gpx/route.gpx", "gpx/constant_time.gpx", "gpx/sumo3.kml", "other/drive.geojson"])
def test_a_track_without_times_gets_walking_speed_unless_a_step_is_given(name):
    assert codes(sample(name)) == ["no-timestamps"]
    assert "mean speed 1.4 m/s" in sample(name).summary()
    assert not sample(name, step=10).warnings
    assert set(np.diff(sample(name, step=10).trajectories[0].times)) == {10}


def test_a_truncated_file_is_read_up_to_the_break(tmp_path):
    text = f"<gpx>{trk([(0, 7), (1, 7), (2, 7)])}"[:-30]
    assert (read(tmp_path, text).duration, codes(read(tmp_path, text))) == (1, ["incomplete-trace"])
    assert not read(tmp_path, text, truncated="keep").warnings


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("<gpx><trkpt/></gpx>", "outside a track"),
        (GPX.format("", "<time>5</time>"), "a second <time>"),
        ('<gpx><wpt lat="50" lon="7"/></gpx>', "no usable position (landmarks skipped)"),
    ],
)
def test_malformed_files_are_refused(tmp_path, text, problem):
    assert problem in refusal(tmp_path, text)


@pytest.mark.parametrize(("ending", "meters"), [("kml", 0.06), ("nmea", 1), ("unicsv.csv", 0.06), ("geojson", 1e-4)])
def test_gpsbabel_exports_agree_with_their_source(ending, meters):
    """The tolerance is half of the export's last digit."""
    source = raw_sample("gpx/drive.gpx", dimensions=3)
    [expected] = source.trajectories
    [found] = raw_sample(f"other/drive.{ending}", origin=source.origin, dimensions=3).trajectories
    assert np.abs(found.points - expected.points).max() < meters
    assert (found.times == (5 * np.arange(12) if ending == "geojson" else expected.times)).all()


def test_sumo_exports_agree():
    gpx = raw_sample("gpx/sumo3.gpx")
    kml = raw_sample("gpx/sumo3.kml")
    table = raw_sample("other/sumo3.gpsdat.txt", time_zero="first")
    assert times_by_host(table) == times_by_host(gpx)
    assert sum(map(len, times_by_host(table).values())) == 56
    assert not table.warnings
    assert table.positions(0)[0].tolist() == [5.06, 1.89]
    assert table.present(0).sum() == 1
    assert all((a.points == b.points).all() for a, b in zip(gpx.trajectories, kml.trajectories, strict=True))


def test_untimed_tracks_follow_each_other_only_if_they_are_one_host(tmp_path):
    tracks = [[0, 0.001], [0.003, 0.004, 0.006]]
    parts = ["".join(f'<trkpt lat="0" lon="{lon}"/>' for lon in track) for track in tracks]
    text = f"<gpx><trk>{parts[0]}</trk><trk>{parts[1]}</trk></gpx>"
    assert times_by_host(read(tmp_path, text, "a.gpx", step=10)) == {"a-1": [0, 10], "a-2": [0, 10, 20]}
    assert times_by_host(mobility.read(tmp_path, step=10)) == {"a": [0, 10, 20, 30, 40]}
    assert times_by_host(mobility.read(tmp_path))["a"] == pytest.approx(np.array([0, 1, 3, 4, 6]) * 111.3195 / 1.4)


def test_a_track_precedes_a_route_unless_only_the_route_has_times(tmp_path):
    route = '<rte><name>plan</name><rtept lat="50" lon="7"><time>0</time></rtept></rte>'
    timed = read(tmp_path, f"<gpx>{route}{trk([(0, 7)], name='walk')}</gpx>")
    untimed = read(tmp_path, f'<gpx>{route}<trk><trkpt lat="50" lon="7"/></trk></gpx>')
    assert (timed.names, untimed.names) == (["walk"], ["plan"])
    assert "routes skipped (1)" in timed.assumptions
    assert "untimed tracks skipped (1)" in untimed.assumptions
