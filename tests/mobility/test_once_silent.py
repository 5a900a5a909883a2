"""Inputs that were misread or passed over without a word, each beside sound ones that must stay without a note."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest
from pyproj import Proj

from roamcast import mobility
from roamcast.mobility import Movement, Trajectory
from roamcast.mobility.geo import Origin

TIMES = np.arange(120.0)
EAST = np.column_stack((TIMES, 0 * TIMES))  # at 1 m/s


def _noted(path: Path, words: str, **options: object) -> list[str]:
    return [note for note in mobility.read(path, **options).notes if words in note]


def _log(path: Path, points: np.ndarray, times: np.ndarray = TIMES) -> Path:
    """The writer of a log samples at a fixed step."""
    movement = Movement(["a"], [Trajectory(times, points)], times[-1], origin=Origin(50, 7))
    mobility.write(movement, path, step=times[1] if path.suffix == ".nmea" else None)
    return path


@pytest.mark.parametrize("name", ["x.nmea", "x.gpx", "x.csv"])
@pytest.mark.parametrize(
    ("turns", "speed", "apart"),
    [("01", 0, 15), ("01", 1.5, 40), ("0011", 15, 80), ("000001", 1.5, 30), ("01", 1.5, 5000)],
)
def test_two_receivers_in_one_log_get_a_note(tmp_path, name, turns, speed, apart):
    second = np.resize([int(turn) for turn in turns], len(TIMES))
    path = _log(tmp_path / name, speed * EAST + np.outer(second, (0, apart)))
    [note] = _noted(path, "back and forth")
    assert f"about {apart} m apart" in note or speed


@pytest.mark.parametrize(("speed", "noted"), [(1.5, True), (0, False)])
def test_so_do_two_in_meters_unless_the_places_repeat(tmp_path, speed, noted):
    rows = "".join(f"{t},tag,{200 + speed * t},{200 + 140 * (t % 2)}\n" for t in range(60))
    (tmp_path / "x.csv").write_text("time,id,x,y\n" + rows)
    assert bool(_noted(tmp_path / "x.csv", "back and forth")) == noted


def test_a_survey_in_lanes_is_one_receiver(tmp_path):
    corners = ((22 * k + 20 * end, 200 * ((k + end) % 2), 20 * k) for k in range(20) for end in (0, 1))
    (tmp_path / "x.csv").write_text("time,x,y\n" + "".join("{},{},{}\n".format(*corner) for corner in corners))
    assert not _noted(tmp_path / "x.csv", "back and forth")


def test_a_second_receiver_that_joins_late_gets_a_note(tmp_path):
    path = _log(tmp_path / "x.nmea", 15 * EAST + np.outer((TIMES > 100) * (TIMES % 2), (0, 70)))
    assert "from 100 s on" in _noted(path, "back and forth")[0]


@pytest.mark.parametrize(
    ("points", "step"),
    [
        (30 * EAST, 1),
        (np.random.default_rng(1).normal(0, 15, EAST.shape), 1),  # a receiver indoors
        (EAST + np.outer(TIMES % 40 == 20, (0, 60)), 1),  # spikes
        (np.outer(abs(TIMES % 10 - 5), (12, 0)), 1),  # to and fro
        (np.outer(TIMES % 2, (300, 0)), 120),  # the waypoints of a shuttle
    ],
)
def test_one_receiver_gets_none(tmp_path, points, step):
    assert not _noted(_log(tmp_path / "x.nmea", points, step * TIMES), "back and forth")


def _params(folder: Path, lines: str) -> tuple[str, ...]:
    (folder / "x.params").write_text(f"{lines}\nnn=1\n")
    (folder / "x.movements").write_text("0 5 5 10 9 8 20 14 13\n")
    return mobility.read(folder / "x.movements").notes


@pytest.mark.parametrize("key", ["durtion", "duration_s", "nodes", "n", "JJ", "xx", "unit", "timeScale", "zork"])
def test_a_key_that_no_model_has_gets_a_note(tmp_path, key):
    assert _params(tmp_path, f"model=RPGM\n{key}=3") == (
        f'not read (1, the first: "x.params", line 2): key "{key.lower()}"',
    )


@pytest.mark.parametrize(
    "lines",
    [
        "model=SLAW\nhurst=0.75\nnoOfWaypoints=500\ncluster_range=50.0\ncircular=true",
        "model=DisasterArea\ncatatastropheArea12=1,2\nobstacleForOnlyOneGroup0=1,2",
        *(f"model=GPXImport v2.0\ncrs={crs}" for crs in ("epsg:32632", "EPSG:31467", "epsg:2154", "epsg:28992")),
    ],
)
def test_the_settings_of_a_model_get_none(tmp_path, lines):
    assert not _params(tmp_path, lines)


@pytest.mark.parametrize(
    ("lines", "found"),
    [
        ("model=GPXImport v2.0\ncrs=epsg:3857", "Pseudo-Mercator"),
        ("crs=epsg:3395", "World Mercator"),
        ("crs=epsg:4326", "degree"),
        ("crs=epsg:2263", "foot"),
        ("crs=epsg:1", "unknown"),
        ("crs=+init=/dev/zero", "unknown"),
        ("model=RandomStreet", "Web Mercator"),
        ("model=MSLAW", "Web Mercator"),
    ],
)
def test_a_key_that_changes_what_x_and_y_mean_gets_a_note(tmp_path, lines, found):
    [note] = _params(tmp_path, lines)
    assert found in note and "read as meters" in note


@pytest.mark.parametrize(("name", "noted"), [(".b.txt", True), (".old/b.txt", True), (".DS_Store", False),
    ("._a.txt", False), (".git/HEAD", False), (".gitkeep", False)])  # fmt: skip
def test_hidden_entries_of_a_folder_get_a_note_unless_a_system_left_them(tmp_path, name, noted):
    for file in (tmp_path / "a.txt", tmp_path / name):
        file.parent.mkdir(exist_ok=True)
        file.write_text("0 5 5\n")
    found = mobility.read(tmp_path, "kaist")
    note = f'hidden files and folders are skipped (1, the first: "{name.split("/")[0]}")'
    assert (list(found.names), list(found.notes)) == (["a"], [note] * noted)


@pytest.mark.parametrize("name", ["x.csv", "x.movements", "x.ns_movements"])
@pytest.mark.parametrize("place", [(7.1, 50.7), (2.3, 48.9), (0.5, 51.0), (13.4, 52.5), (-74.0, 40.7), (5.0, -30.0)])
def test_web_mercator_gets_a_note_at_every_longitude(tmp_path, name, place):
    points = EAST[:20] + Proj("EPSG:3857")(*place)
    mobility.write(Movement(["0"], [Trajectory(TIMES[:20], points)], 19.0), tmp_path / name)
    [note] = _noted(tmp_path / name, "Web Mercator")
    assert f"{1 / np.cos(np.radians(place[1])):.2f} times" in note
    assert f"latitude {place[1]:.1f}, longitude {place[0]:.1f}" in note
    assert ("right for UTM" in note) == (1 < place[0] < 8 and place[1] > 0)
    assert ('coordinates = "meters"' in note) == (name == "x.csv")


@pytest.mark.parametrize("stray", [0, 7])
def test_a_point_near_zero_does_not_hide_web_mercator(tmp_path, stray):
    points = EAST[:20] + Proj("EPSG:3857")(13.4, 52.5)
    points[stray] = 1, 2
    mobility.write(Movement(["0"], [Trajectory(TIMES[:20], points)], 19.0), tmp_path / "x.csv")
    assert _noted(tmp_path / "x.csv", "latitude 52.5")


@pytest.mark.parametrize("head", ["t,x (Mm),y", "t,x,y_Mm", "Time [Ms],x,y"])
def test_mega_is_not_read_as_milli(tmp_path, head):
    (tmp_path / "x.csv").write_text(f"{head}\n0,1,1\n5,2,2\n")
    with pytest.raises(mobility.TraceError, match='in "M[ms]"'):
        mobility.read(tmp_path / "x.csv")
    (tmp_path / "x.csv").write_text(f"{head.upper()}\n0,1,1\n5,2,2\n")
    mobility.read(tmp_path / "x.csv")


def _sampled(path: Path, times: np.ndarray, **options: object) -> Movement:
    """Host 0 has these times; ten others have a sample every 120 s."""
    ways = [Trajectory(own, np.column_stack((own, 0 * own))) for own in (times, *[np.arange(0.0, 3601, 120)] * 10)]
    mobility.write(
        Movement(list(map(str, range(11))), ways, 3600, origin=Origin(50, 7) if "geo" in path.name else None), path
    )
    return mobility.read(path, **options)


@pytest.mark.parametrize("name", ["x.csv", "geo.csv"])
def test_a_gap_of_a_fast_host_is_found_among_slow_hosts(tmp_path, name):
    times = np.concatenate((np.arange(100.0), np.arange(500.0, 560), [3600]))
    [trouble] = _sampled(tmp_path / name, times).trouble
    assert "gaps of more than 60 s (2, the first: host 0 at 99 s" in trouble.found
    down = _sampled(tmp_path / name, times, gaps="down")
    assert down.present(300.0).tolist() == [False] + [True] * 10
    assert not _sampled(tmp_path / name, times, max_gap=4000.0).trouble


@pytest.mark.parametrize("steps", [[1, 1, 1, 1, 1, 1, 1, 1193, 1200, 1200], [1, 1, 178] * 20], ids=["few", "uneven"])
def test_waypoints_have_no_rate_of_their_own(tmp_path, steps):
    assert not _sampled(tmp_path / "x.csv", np.cumsum([0.0, *steps])).trouble


@pytest.mark.parametrize("unit", ["s", "ms", "us", "ns"])
@pytest.mark.parametrize(
    ("zone", "first"),
    [
        ("Africa/Monrovia", 0),  # 44 min 30 s behind UTC
        ("Europe/Amsterdam", -2_000_000_000),
        ("Europe/Berlin", 1_616_893_190),  # summer time begins
        ("Europe/Berlin", 1_635_641_990),  # and ends
        ("+05:30", 0),
        ("Unknown/Zone", 0),
    ],
)
def test_the_zone_of_a_parquet_column_moves_no_instant(tmp_path, zone, first, unit):
    import pyarrow as pa
    import pyarrow.parquet as pq

    times = pa.array([first, first + 20], pa.timestamp("s")).cast(pa.timestamp(unit)).view(pa.timestamp(unit, zone))
    pq.write_table(pa.table({"time": times, "node": [0, 0], "x_m": [0, 1], "y_m": [0, 0]}), tmp_path / "x.parquet")
    found = mobility.read(tmp_path / "x.parquet")
    assert found.trajectories[0].times.tolist() == [first, first + 20] and not found.notes


@pytest.mark.parametrize(
    ("text", "words", "noted"),
    [
        ('"a" "b" "start" "end"\n1 3 4 10 20\n', "one more field", True),
        ("a b start end count\n3 4 10 20 1\n", "one more field", False),
        ("a,b,start,end\n3,4,10,20,\n", "one more field", False),
        ("phone 1\t2\t10\t20\n", "split at their blanks", True),
        ("1\t2\t10\t20\tin the hall\n", "split at their blanks", False),
        ("1\t2\t10\t20\t\n1\t\t30\t40\t50\n", "an empty field", True),
        ("1\t\t2\t10\t20\n123456789\t2\t10\t20\n", "an empty field", False),
        ("1 2\t\t10 \t20\n", "split at their blanks", False),
    ],
)
def test_shifted_columns_of_contacts_get_a_note(tmp_path, text, words, noted):
    (tmp_path / "x.contacts").write_text(text)
    assert bool(_noted(tmp_path / "x.contacts", words)) == noted


@pytest.mark.parametrize("name", ["", ' id="a"'])
def test_traces_of_one_name_in_wiseml_get_a_note(tmp_path, name):
    node = '<node id="0"><position><x>1</x><y>1</y></position></node>'
    traces = "".join(f"<trace{name}><timestamp>{time}</timestamp>{node}</trace>" for time in (0, 5))
    (tmp_path / "x.wml").write_text(f"<wiseml>{traces}</wiseml>")
    assert _noted(tmp_path / "x.wml", "its 2 <trace>")


def test_an_empty_property_of_geojson_does_not_hide_the_next(tmp_path):
    line = '"geometry": {"type": "LineString", "coordinates": [[8, 49], [8.0001, 49]]}'
    properties = '"properties": {"node": "", "host": " ", "name": "ann", "coordTimes": "", "times": [0, 10]}'
    (tmp_path / "x.geojson").write_text(f'{{"type": "Feature", {properties}, {line}}}')
    assert list(mobility.read(tmp_path / "x.geojson").names) == ["ann"]


PLACED = "$node_(0) set X_ 1\n$node_(0) set Y_ 1\n"


@pytest.mark.parametrize(
    ("name", "odd", "sound", "words"),
    [
        ("x.contacts", "1 - 0 5\n", "1 a-b 0 5\n", '"-" is one host'),
        ("x.csv", "t,node,x,y\n0,?,0,0\n", "t,node,x,y\n0,a?,0,0\n", '"?" is one host'),
        ("x.contacts", "NA -1 0 5\n", "2 -1 0 5\n", '"NA"'),
        ("x.linkdump", "0 120.0-60.0 120.0-160.0\n", "0 1 20.0-60.0\n", "numbers its hosts"),
        ("x.ns2", PLACED + '$ns_ at 2 "#node_(0) setdest 4 5 1"\n', PLACED, "comment"),
        ("x.ns2", PLACED + "$ns_ at 2 {#$node_(0) setdest 4 5 1}\n", PLACED, "comment"),
    ],
)
def test_marks_in_place_of_a_host_get_a_note(tmp_path, name, odd, sound, words):
    for text in (odd, sound):
        (tmp_path / name).write_text(text)
        assert bool(_noted(tmp_path / name, words)) == (text == odd)


def test_a_parquet_column_of_an_extension_type_gets_a_note(tmp_path):
    import pyarrow as pa
    import pyarrow.parquet as pq

    table = pa.table({"time": [0, 1], "x_m": [0, 1], "y_m": [0, 0]})
    field = table.field(0).with_metadata({"ARROW:extension:name": "some.period"})
    pq.write_table(table.cast(table.schema.set(0, field)), tmp_path / "x.parquet")
    assert _noted(tmp_path / "x.parquet", 'column type "some.period"')


@pytest.mark.parametrize("setups", [1, 2])
def test_several_setups_in_wiseml_get_a_note(tmp_path, setups):
    setup = '<setup><origin><x>{0}</x></origin><node id="{0}"><position><x>1</x><y>1</y></position></node></setup>'
    (tmp_path / "x.wml").write_text(f"<wiseml>{''.join(map(setup.format, range(setups)))}</wiseml>")
    assert bool(_noted(tmp_path / "x.wml", "read as one")) == (setups > 1)


@pytest.mark.parametrize(("box", "noted"), [([8, 49, 8, 49], False), ([49, 8, 49, 8], True)])
def test_a_point_outside_its_own_bbox_gets_a_note(tmp_path, box, noted):
    point = '"geometry": {"type": "Point", "coordinates": [8, 49, 100]}'
    feature = f'{{"type": "Feature", "bbox": {box}, "properties": {{"time": 0}}, {point}}}'
    (tmp_path / "x.geojson").write_text(f'{{"type": "FeatureCollection", "features": [{feature}]}}')
    assert bool(_noted(tmp_path / "x.geojson", "bbox")) == noted


@pytest.mark.parametrize("script", ["file=walk.scen", "scriptfile\nwalk.scen"])
def test_the_mobility_script_of_an_imn_is_named_in_both_forms(tmp_path, script):
    router = "node n1 {\ntype router\niconcoords {100 100}\n}\n"
    (tmp_path / "x.imn").write_text(f"{router}node n2 {{\ntype wlan\nnetwork-config {{\n{script}\n}}\n}}\n")
    assert _noted(tmp_path / "x.imn", 'script "walk.scen"')
