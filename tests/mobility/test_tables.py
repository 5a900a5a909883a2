"""CSV and Parquet, and through them the collector of samples and what traces leave open."""

from __future__ import annotations

import argparse
from datetime import UTC, datetime
from pathlib import Path

import numpy as np
import pytest

from roamcast import mobility, topologies
from roamcast.emulation import runner
from roamcast.emulation.studies import study
from roamcast.mobility import TraceError
from roamcast.mobility.io.options import flags

HEAD = "time_s,node,x_m,y_m "
NAN = float("nan")


def _file(folder, rows, name="x.csv"):
    (folder / name).write_text(rows.replace(" ", "\n") + "\n")
    return folder / name


@pytest.mark.parametrize(
    ("rows", "options"),
    [
        ("Y;X;ID;T;speed 2;0;a;0;1 2;10;a;10;1", {}),
        ("time(ms),node,x_cm,y[km] 0,a,0,0.002 10000,a,1000,0.002", {}),
        ("a,0,0,200,? a,1e4,1000,200,?", {"columns": "node,time,x,y,-", "time_unit": "ms", "length_unit": "cm"}),
        ("who,when,e,n a,0,0,2 a,10,10,2", {"columns": "node,time,x,y"}),
        (HEAD + "2020-01-01T01:00:00+01:00,a,0,2 2020-01-01T00:00:10Z,a,10,2", {"time_zero": "first"}),
        (HEAD + "10,a,10,2 0,a,0,2", {"unsorted": "sort"}),
        (HEAD + "0,a,0,2 0,a,0,2 10,a,10,2", {}),
        (HEAD + "0,a,0,2 0,a,7,7 10,a,10,2", {"duplicates": "first"}),
        (HEAD + "0,a,7,7 0,a,0,2 10,a,10,2", {"duplicates": "last"}),
    ],
)
def test_dialects_say_the_same(tmp_path, rows, options):
    movement = mobility.read(_file(tmp_path, rows), **options)
    assert (movement.names, movement.duration, movement.trouble) == (["a"], 10, ())
    assert movement.positions(4.0)[0] == pytest.approx([4, 2])


@pytest.mark.parametrize(
    ("rows", "options", "problem"),
    [
        ("0,0,1,2 0,1,2,3", {}, ":1: found no columns named .* columns = "),
        (HEAD + "5,a,0,0 1,b,0,0 4,a,0,0", {}, ':4: found time 4 after 5 for host "a"'),
        (HEAD + "5,a,0,0 5,a,1,0", {}, ":3: found a second position at 5 s"),
        (HEAD + "5,a,0", {}, ":2: found 3 columns"),
        (HEAD + "5,a,0,", {}, ':2: found ""'),
        (HEAD + "5,a,0,95", {"length_unit": "km"}, ':1: found x in "m"; expected km'),
        ("t,x,y 5,0,95", {"coordinates": "degrees"}, ":2: found latitude 95"),
        ("t,x,y,lat,lon 0,0,0,0,0", {}, "both degrees and meters"),
        (HEAD, {"max_gap": -1}, "found max_gap = -1; it should be greater than 0"),
        (HEAD, {"gap": 1}, "the options are"),
    ],
)
def test_errors(tmp_path, rows, options, problem):
    with pytest.raises(TraceError, match=problem):
        mobility.read(_file(tmp_path, rows), **options)


def test_degrees_and_missing_heights(tmp_path):
    movement = mobility.read(_file(tmp_path, "t,lat,lon,alt 0,0,0,10 1e3,0,1, 4e3,0,2,50"), origin=(0, 0))
    assert movement.positions(1e3)[0] == pytest.approx([6378137 * np.pi / 180, 0, 20], abs=1e-6)
    assert "223 km from the origin" in str(movement.notes) and "without a height (1)" in str(movement.notes)


def test_gpsbabel_with_a_date_and_a_time():
    movement = mobility.read(Path(__file__).parents[1] / "data/traces/other/drive.unicsv.csv")
    [way] = movement.trajectories
    assert (len(way.times), way.times[0], way.times[-1]) == (12, 1714557600, 1714557655)


def test_parquet_with_timestamps_and_errors_by_row(tmp_path):
    import pyarrow as pa
    import pyarrow.parquet as pq

    table = {"time": [datetime.fromtimestamp(t, UTC) for t in (5, 7.5)], "node": [3, 3], "x": [0, 0.1], "y": [1, 2]}
    pq.write_table(pa.table(table), tmp_path / "x")
    [way] = mobility.read(tmp_path / "x").trajectories
    assert (way.times.tolist(), way.points.tolist()) == ([5, 7.5], [[0, 1], [0.1, 2]])
    pq.write_table(pa.table(table | {"x": [0, NAN]}), tmp_path / "x")
    with pytest.raises(TraceError, match=':2: found "nan"'):
        mobility.read(tmp_path / "x")
    pq.write_table(pa.table({name: np.zeros(1_100_000, "i1") for name in "txy"}), tmp_path / "x")
    with pytest.raises(TraceError, match="too large"):
        mobility.read(tmp_path / "x")


def test_a_folder_has_a_file_per_host_and_all_count_for_a_sweep(tmp_path):
    for y, name in enumerate(("n10.csv", "n2.csv"), 1):
        _file(tmp_path, f"t,x,y 0,0,0 9,1,{y}", name)
    _file(tmp_path, "hello", "README")
    movement = mobility.read(tmp_path)
    assert movement.names == ["n2", "n10"] and '"README"' in movement.notes[-1]
    before = study._digest(str(tmp_path), True)
    _file(tmp_path, "t,x,y 9,0,0 0,1,1", "n10.csv")
    study._digest.cache_clear()
    assert study._digest(str(tmp_path), True) != before
    with pytest.raises(TraceError, match="n10.csv:3: found time 0 after 9"):
        mobility.read(tmp_path)
    _file(tmp_path, "t,x,y 0,0,0", "n2.txt")
    with pytest.raises(TraceError, match='host "n2" a second time'):
        mobility.read(tmp_path)


STEADY = HEAD + "0,a,0,0 1,a,1,0 2,a,2,0 "
# option, rows, and x of the last host at 3 s for each choice
TROUBLE = [
    ("time_zero", HEAD + "100,a,0,0 120,a,20,0", {"first": 3, "file": 0}),
    ("absent", STEADY + "20,a,2,0 5,b,7,0 20,b,9,0", {"down": NAN, "stay": 7}),
    ("absent", STEADY + "20,a,2,0 0,b,7,0 2,b,9,0", {"down": NAN, "stay": 9}),
    ("gaps", STEADY + "102,a,102,0", {"down": NAN, "line": 3, "stay": 2}),
    ("teleports", STEADY + "4,a,2002,0 20,a,2002,0", {"down": NAN, "line": 1002, "stay": 2}),
    ("unplaced", STEADY + "20,a,2,0 0,b,,", {"drop": 2, "origin": 0}),
]


@pytest.mark.parametrize(("option", "rows", "choices"), TROUBLE)
def test_trouble_is_listed_refused_and_resolved(tmp_path, option, rows, choices):
    assert [trouble.option for trouble in mobility.read(_file(tmp_path, rows)).trouble] == [option]
    path = _file(tmp_path, 'run.duration=6 run.deadline=1 mobility.trace="x.csv"', "x.toml")
    with pytest.raises(topologies.ScenarioError, match=f"mobility.trace: found .*; use {option} = "):
        topologies.load(path)
    for choice, x in choices.items():
        scenario = topologies.load(path, {f"mobility.{option}": choice})
        assert f'({option} = "{choice}")' in str(topologies.notes(scenario))
        saved = topologies.load(runner.run(scenario, tmp_path / choice) / "scenario.toml")
        for one in (scenario, saved):
            assert one.movement().positions(3.0)[-1, 0] == pytest.approx(x, nan_ok=True)


@pytest.mark.parametrize(
    ("name", "text", "options", "trouble"),
    [
        ("x.movements", "#2D\n0 0 0 1 1 0 2 2 0 900 9 9\n0 1 1 5 2 2\n", {}, []),
        ("x.movements", "0 0 0 9 1 1 20 2 2\n5 1 1 20 2 2\n", {}, ["absent"]),
        ("x.movements", "0 0 0 9 1 1 9 50 50\n", {}, []),
        ("x.movements", "0 0 0 9 1 1 9 50 50\n", {"max_speed": 30}, ["teleports"]),
        ("x.tcl", '$ns_ at 1 "$node_(0) setdest 9 9 900"\n', {}, ["unplaced", "teleports"]),
        ("x.tcl", '$ns_ at 0 "$node_(0) set X_ 1; $node_(0) set Y_ 1"\n', {}, []),
        ("x.csv", "t,x,y\n0,0,0\n1,1,0\n2,2,0\n200,2,0\n", {}, []),
        ("x.csv", "t,x,y\n0,0,0\n1,1,0\n2,2,0\n200,2,0\n", {"max_gap": 99}, ["gaps"]),
    ],
)
def test_what_counts_as_trouble(tmp_path, name, text, options, trouble):
    (tmp_path / name).write_text(text)
    assert [one.option for one in mobility.read(tmp_path / name, **options).trouble] == trouble


def test_flags_give_options(tmp_path):
    parser = argparse.ArgumentParser()
    for flag in flags():
        parser.add_argument(f"--{flag.name}", type=flag.type, choices=flag.choices, nargs=flag.nargs, help=flag.help)
    options = vars(parser.parse_args("--origin 50 -7.5 --unsorted sort --max_speed 2".split()))
    movement = mobility.read(_file(tmp_path, HEAD + "1,a,9,0 0,a,0,0"), **options)
    assert (movement.origin, movement.trouble[0].option) == ((50, -7.5), "teleports")
