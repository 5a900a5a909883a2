"""Files that are easy to misread or made to do harm, and writes that could damage other files."""

from __future__ import annotations

import io
import json
import tracemalloc

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from roamcast import mobility
from roamcast.mobility import Movement, TraceError, Trajectory
from roamcast.mobility.geo import Origin
from roamcast.mobility.io import parquetpages
from roamcast.mobility.io.gps.nmea import _checksum

HEAD = "node,time,x,y\n"
POINT = {"type": "Feature", "properties": {"time": 0, "bus": 4}, "geometry": {"type": "Point", "coordinates": [7, 50]}}
TRACK = "<Track><altitudeMode>relativeToGround</altitudeMode><when>0</when><coord>7 50 2</coord></Track>"
ROW = {"time": [0], "x": [0], "y": [0]}


def _nmea(body):
    return f"${body}*{_checksum(body):02X}\n"


def _pair(lives=None, zero=0.0, x=500.0):
    times, points = zero + np.array([0.0, 10]), np.array([[x, 0], [x + 10, 0]])
    return Movement(["b", "a"], [Trajectory(times, points, lives), Trajectory(times, points)], zero + 10)


@pytest.mark.parametrize(
    ("name", "text", "note"),
    [
        ("x.csv", HEAD + "a,0,7.1001,50.73\na,1,7.1002,50.73\n", "not degrees"),
        ("x.csv", HEAD + "#1,0,0,0\nb,0,1,1\n", 'line 2): comment "1,0,0,0"'),
        ("x.csv", HEAD + "a,0,0,0\na,1,,\na,2,1,1\n", "empty coordinates"),
        ("x.csv", HEAD + "1,0,0,0\n1.0,1,1,1\n", '"1" and "1.0" are two hosts'),
        ("x.csv", "node;time;x;y\na;0;990;0\na;9;1.010;0\n", "column 3 has both 990 and 1.010"),
        ("x.csv", HEAD + "a,990,0,0\nb,1.010,5,0\n", "separates thousands"),
        ("x.txt", "0 0 (1, 2, 0)\n0 1 (5, 2, 0)\n1 0 (2, 2, 0)\n1 1 (6, 2, 0)\n", "with the id first"),
        ("x.contacts", "01 2 0 5\n1 3 0 5\n", '"01" and "1" are two hosts'),
        ("x.geojson", json.dumps(POINT), "all belong to one host"),
        ("x.geojson", json.dumps(POINT | {"properties": {"time": 0, "name": "bus", "id": 4}}), 'member "id"'),
        ("x.kml", f"<kml><Placemark>{TRACK}</Placemark></kml>", "altitudeMode"),
        ("x.eel", "0 nem:1 location gps 50,7,500\n0 nem:2 location gps 50,7,2,agl\n", "are mixed"),
        ("x.nmea", _nmea("GPGGA,120000,5000.0,N,00700.0,E,6,,,5,M,,M,,"), "estimated"),
        ("x.nmea", _nmea("GPGGA,120000,5000.0,N,00700.0,E,1,,,500,F,,M,,"), "other than meters"),
    ],
)
def test_a_doubtful_reading_gets_a_note(tmp_path, name, text, note):
    (tmp_path / name).write_text(text)
    assert note in "\n".join(mobility.read(tmp_path / name).notes)


@pytest.mark.parametrize(
    ("name", "text", "problem"),
    [
        ("x.contacts", "start,end,a,b\n1,5,7,9\n", ':1: found the column "start" in the place of HOST'),
        ("x.contacts", "a,b,start,duration\n1,2,5,30\n", "in the place of END"),
        ("x.contacts", "a,b,start_ms,end_ms\n1,2,0,9000\n", 'use time_unit = "ms"'),
        ("x.tij", "i,j,t\n1,2,20\n", "in the place of HOST"),
        ("x.geojson", json.dumps(POINT | {"crs": {"properties": {"name": "EPSG:3857"}}}), "other than WGS 84"),
        ("x.nmea", _nmea("GPRMC,120000,A,5000.0,N,00700.0,E,,,010120,,,N"), "marked as no fix"),
        ("x.tcl", "$node_(\x1bc) set X_ 1\n$node_(\x1bc) set Y_ 1\n", "printable"),
    ],
)
def test_a_misleading_file_is_refused(tmp_path, name, text, problem):
    (tmp_path / name).write_text(text)
    with pytest.raises(TraceError, match=problem):
        mobility.read(tmp_path / name)


def test_a_header_that_agrees_is_accepted(tmp_path):
    (tmp_path / "x.contacts").write_text("start_node,end_node,start_ms,end_ms,duration\n1,2,0,9000,9000\n")
    assert mobility.read(tmp_path / "x.contacts", time_unit="ms").links.tolist() == [(0, 1, 0, 9)]


def test_a_folder_notes_subfolders_and_shared_names(tmp_path):
    (tmp_path / "more").mkdir()
    for k in range(2):
        (tmp_path / f"{k}.csv").write_text(f"{HEAD}a,{k},0,0\n")
    notes = "\n".join(mobility.read(tmp_path).notes)
    assert '"more"' in notes and "several files" in notes


@pytest.mark.parametrize("name", ["x.tcl", "x.scen", "x.movements"])
def test_unix_times_are_found_behind_starting_positions(tmp_path, name):
    mobility.write(_pair([(1.6e9 + 3, np.inf)], zero=1.6e9), tmp_path / name)
    assert [(one.option, one.at) for one in mobility.read(tmp_path / name).trouble] == [("time_zero", 1.6e9)]
    back = mobility.read(tmp_path / name, time_zero="first")
    assert back.duration == 10 and back.positions(4)[:, 0] == pytest.approx([504, 504])
    assert back.present(1).tolist() == [name == "x.scen", True]


@pytest.mark.parametrize("name", ["x.fcd", "x.fcd.csv"])
@pytest.mark.parametrize(("lives", "names"), [([(3, 9)], ["a", "b"]), ([(0, 9)], ["b", "a"])])
def test_a_change_of_order_is_stated(tmp_path, name, lives, names):
    losses = mobility.write(_pair(lives), tmp_path / name)
    assert mobility.read(tmp_path / name).names == names
    assert ("order of appearance" in str(losses)) == (names != ["b", "a"])


def test_what_could_not_be_read_back_is_not_written(tmp_path):
    with pytest.raises(TraceError, match="too far for degrees"):
        mobility.write(_pair(x=3e7).replace(origin=Origin(50, 7)), tmp_path / "x.gpx")
    with pytest.raises(TraceError, match="no host is present"):
        mobility.write(_pair([(0.2, 0.8)]).first(1), tmp_path / "x.fcd")
    with pytest.raises(TraceError, match="no name"):
        mobility.write(_pair(), ".", "ns2")


@pytest.mark.parametrize(
    ("name", "format", "other", "problem"),
    [
        ("x.movements", None, "x.params", "overwritten"),
        ("mobility.tcl", None, "activity.tcl", "overwritten"),
        ("x.movements", None, "x.movements.params", "part of the new trace"),
        ("x.scen", None, "x.scen.ns2activity.tcl", "part of the new trace"),
        ("", "kaist", "old.txt", "new or empty folder"),
    ],
)
def test_other_files_are_neither_replaced_nor_adopted(tmp_path, name, format, other, problem):
    (tmp_path / other).write_text("mine")
    with pytest.raises(TraceError, match=problem):
        mobility.write(_pair(), tmp_path / name, format)
    assert {file.name: file.read_text() for file in tmp_path.iterdir()} == {other: "mine"}


def test_many_absences_take_little_memory():
    movement = _pair(np.arange(10_000.0))
    tracemalloc.start()
    try:
        assert [movement.present(t)[0] for t in (0, 1, 2)] == [True, False, True]
        assert tracemalloc.get_traced_memory()[1] < 10e6
    finally:
        tracemalloc.stop()


def test_parquet_text_in_other_encodings(tmp_path):
    table, path = pa.table(ROW | {"node": [b"ann"]}), tmp_path / "x"
    pq.write_table(table, path)
    assert mobility.read(path).names == ["ann"]
    pq.write_table(table, path, use_dictionary=False, column_encoding={"node": "DELTA_BYTE_ARRAY"})
    with pytest.raises(TraceError, match="delta-encoded"):
        mobility.read(path)


@pytest.mark.parametrize("options", [{}, {"data_page_version": "2.0"}, {"write_page_checksum": True}])
def test_parquet_pages_add_up_to_an_honest_footer(options):
    file, table = io.BytesIO(), pa.table({"x": np.arange(6000.0), "node": list(map(str, range(6000)))})
    pq.write_table(table, file, row_group_size=3000, data_page_size=100, **options)
    meta = pq.read_metadata(file)
    sizes = parquetpages.sizes(file.getvalue(), parquetpages.chunks(file.getvalue()))
    assert sum(sizes) == sum(meta.row_group(k).total_byte_size for k in range(2))


def test_a_parquet_footer_cannot_hide_a_bomb(tmp_path):
    path = tmp_path / "x"
    pq.write_table(pa.table(ROW | {"junk": ["a" * 10_000_000]}), path, compression="zstd")
    group, data = pq.read_metadata(path).row_group(0), path.read_bytes()
    for size in (group.total_byte_size, group.column(3).total_uncompressed_size):
        varint = bytes(2 * size >> 7 * k & 127 | 128 * (k < 3) for k in range(4))
        data = data.replace(varint, b"\x82\x80\x80\x00")
    path.write_bytes(data)
    assert pq.read_metadata(path).row_group(0).total_byte_size == 1
    with pytest.raises(TraceError, match="too large"):
        mobility.read(path)


def clock_table(minute: int) -> str:
    return "time,node,x,y\n" + "".join(f"{120000 + k // 60 * minute + k % 60},a,{k},0\n" for k in range(180))


PRESENT = "# roamcast host 1 present 0 10 20 30\n"


@pytest.mark.parametrize(
    ("name", "doubtful", "sound", "note"),
    [
        ("a.csv", clock_table(100), clock_table(60), "could be clock times"),
        ("a.contacts", "# a b start duration\n1 2 0 9\n", "# a b start end\n1 2 0 9\n", "not read"),
        ("a.contacts", PRESENT + "1 2 5 25\n", PRESENT + "1 2 0 10\n2 1 20 25\n", "declared presence"),
    ],
    ids=["clock", "comment", "presence"],
)
def test_only_the_doubtful_file_of_a_pair_gets_a_note(tmp_path, name, doubtful, sound, note):
    for text in (doubtful, sound):
        (tmp_path / name).write_text(text)
        assert (note in " ".join(mobility.read(tmp_path / name).notes)) == (text is doubtful)


@pytest.mark.parametrize("step", ["1e-320", "1e-200"])
def test_a_step_that_would_overflow_is_refused(tmp_path, step):
    (tmp_path / "x.csv").write_text(f"{HEAD}a,0,0,0\na,{step},0.5,0\na,9,50,0\n")
    with pytest.raises(TraceError, match=f"host a that takes only {step} s"):
        mobility.read(tmp_path / "x.csv")


@pytest.mark.parametrize("names", [["1", "01"], ["01", "1"], ["n1", "n01"], ["n01", "n1"]])
@pytest.mark.parametrize("format", ["fcd", "nmea", "dtnsim2"])
def test_hosts_with_the_same_number_keep_their_order_or_the_loss_is_stated(tmp_path, names, format):
    movement = _pair([3, 99]).replace(names=names, origin=Origin(50, 7))
    lost = mobility.write(movement, tmp_path / "x", format, radius=5 if format == "dtnsim2" else None)
    assert mobility.read(tmp_path / "x", format).names == names or any("order" in str(loss) for loss in lost)
