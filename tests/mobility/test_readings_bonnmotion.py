"""What a BonnMotion file leaves open is read right, said in a note, or refused with its line."""

from __future__ import annotations

import numpy as np
import pytest

from tests.mobility.test_readings import FIRST, _read, _refused

EITHER = "0 1 2 3 10 4 5 6 20 21 8 9\n"


def test_what_may_be_2d_or_3d_is_asked(tmp_path):
    told = _refused(tmp_path, EITHER, "x.movements")
    assert "2D" in told and "3D" in told and "dimensions = 2 or 3" in told
    assert _read(tmp_path, EITHER, "x.movements", dimensions=2).positions(0.0).tolist() == [[1, 2]]
    assert _read(tmp_path, EITHER, "x.movements", dimensions=3).positions(0.0).tolist() == [[1, 2, 3]]


@pytest.mark.parametrize("head", ["#3D", "# 3D", "#3d", " #  3 d", "# 3D: t x y z", "#2D", "# 2d"])
def test_the_head_tells(tmp_path, head):
    movement = _read(tmp_path, f"{head}\n{EITHER}", "x.movements")
    assert movement.dimensions == int(head.strip(" #")[0])


@pytest.mark.parametrize("line", ["J=3D", "J = 3d", "j=3D ", "J=2D", "J = 2d", " J=2 D"])
def test_the_params_tell(tmp_path, line):
    (tmp_path / "x.params").write_text(f"model=Static\n{line}\n")
    assert _read(tmp_path, EITHER, "x.movements").dimensions == int(line.split("=")[1].strip()[0])


@pytest.mark.parametrize(
    ("text", "params", "options", "problem"),
    [
        ("#3D\n" + EITHER, "J=2D", {}, "found #3D and J=2D in x.params"),
        ("#2D\n" + EITHER, "", {"dimensions": 3}, "found #2D and dimensions = 3"),
        ("#roamcast-present 1\n0 1 2\n", "", {}, ":1: found unpaired or decreasing times"),
        ("#roamcast-present 2 1\n0 1 2\n", "", {}, ":1: found unpaired or decreasing times"),
        ("#roamcast-present 1 nan\n0 1 2\n", "", {}, ':1: found "nan"'),
        ("#roamcast-present inf inf\n0 1 2\n", "", {}, ':1: found "inf"'),
        ("0 1 2\n#roamcast-present 1 2\n", "", {}, ":2: found #roamcast-present without waypoints"),
        (EITHER, "J=3", {}, "x.params: found J=3; expected 2D or 3D"),
        ("0 1 2\n", "nn=5", {}, "1 nodes, but nn=5 in x.params"),
        ("0 1 2\n", "nn = 0x1", {}, "x.params: found nn=0x1; expected the number of nodes"),
        ("0 1 2\n", "duration=10\nduration=20", {}, "x.params:2: found duration a second time"),
        ("0 1 2\n", "duration=-1", {}, "x.params: found duration=-1"),
        ("0 1_0 2\n", "", {}, ':1: found "1_0"; expected numbers'),
        ("0 \u0663 2\n", "", {}, ":1: "),
        ("0\n1\n2\n0\n", "J=3D", {}, "expected 2D, `t x y status`"),
    ],
)
def test_contradictions_and_strange_numbers_are_refused(tmp_path, text, params, options, problem):
    if params:
        (tmp_path / "x.params").write_text(params + "\n")
    assert problem in _refused(tmp_path, text, "x.movements", **options)


def test_a_second_place_at_one_time_may_be_another_node_of_disaster_area(tmp_path):
    still_then_moving = "0\n1\n2\n0\n0\n3\n3\n0\n10\n4\n4\n0\n"  # of two nodes, or of one that jumps
    assert ":5: found a second place at 0 s" in _refused(tmp_path, still_then_moving, "x.movements")
    assert len(_read(tmp_path, still_then_moving.replace("3\n3\n", "1\n2\n"), "x.movements")) == 1
    (tmp_path / "x.params").write_text("nn=2\n")
    assert "1 nodes, but nn=2" in _refused(tmp_path, still_then_moving, "x.movements")
    (tmp_path / "x.params").write_text("nn=1\n")
    assert len(_read(tmp_path, still_then_moving, "x.movements")) == 1


@pytest.mark.parametrize("beside", ["x.txt.params", "x.params"])
def test_params_beside_a_file_of_another_name(tmp_path, beside):
    (tmp_path / beside).write_text("duration=77\n")
    assert _read(tmp_path, "0 1 2\n", "x.txt", format="bonnmotion").duration == 77.0


@pytest.mark.parametrize(
    ("params", "told"),
    [
        (
            "x=200.0\ny=200\n",
            ["hosts reach x = 3000 m, but x.params next to it says x=200; check that both are from one run"],
        ),
        (
            "x=3000\ny=2\nduration=20\n",
            ["hosts reach y = 3 m, but x.params next to it says y=2; check that both are from one run"],
        ),
        ("duration: 12\nnn: 5\n", ["x.params next to it is ignored, because it has no line nn=, duration= or J="]),
        ("x=3000\ny=3\nnn=1\n", []),
        ("duration=19\n", []),
        (
            "duration=12\n",
            [
                "the last waypoint is at 20 s, but x.params next to it says duration=12; check that both "
                "are from one run"
            ],
        ),
        ("x=wide\n", ["x=wide in x.params next to it is not a length in m, so places are not compared with it"]),
    ],
)
def test_params_that_may_be_of_another_run_are_said(tmp_path, params, told):
    (tmp_path / "x.params").write_text(params)
    assert list(_read(tmp_path, "0 1 2 20 3000 3\n", "x.movements").notes) == told


def test_params_are_found_behind_the_whole_name_too(tmp_path):
    (tmp_path / "x.movements.params").write_text("nn=5\n")
    assert "1 nodes, but nn=5 in x.movements.params" in _refused(tmp_path, "0 1 2 20 3 3\n", "x.movements")


@pytest.mark.parametrize(
    ("name", "beside"),
    [
        ("X.MOVEMENTS", "X.PARAMS"),
        ("X.movements", "x.params"),
        ("x.movements", "x.Params"),
        ("x.Movements", "x.params"),
        ("X.TXT", "X.PARAMS"),
    ],
)
def test_capitals_in_names_of_params_are_no_matter(tmp_path, name, beside):
    (tmp_path / beside).write_text("nn=5\n")
    assert f"1 nodes, but nn=5 in {beside}" in _refused(tmp_path, "0 1 2 20 3 3\n", name, format="bonnmotion")


def test_capitals_tell_apart_what_is_there_in_both(tmp_path):
    for name, duration in (("x.params", 30), ("X.params", 40)):
        (tmp_path / name).write_text(f"duration={duration}\n")
    if len(list(tmp_path.iterdir())) == 1:
        pytest.skip("capitals do not count in names on this file system")
    assert [_read(tmp_path, "0 1 2\n", name).duration for name in ("x.movements", "X.movements")] == [30.0, 40.0]
    (tmp_path / "X.params").unlink()
    assert [_read(tmp_path, "0 1 2\n", name).duration for name in ("x.movements", "X.movements")] == [30.0, 0.0]


@pytest.mark.parametrize(
    ("name", "text", "beside", "area"),
    [
        ("x.movements", "0 -500 1 20 3 3\n", "x.params", "x=100\nnn=1\n"),
        ("x.tcl", FIRST.replace("5", "-500"), "x.ns_params", "set val(x) 100\nset val(duration) 9\n"),
        ("x.tcl", "# nodes: 1, max x: 100.0, max y: 100.0\n" + FIRST.replace("5", "-500"), None, ""),
    ],
)
def test_places_below_0_lie_outside_of_the_area_too(tmp_path, name, text, beside, area):
    if beside:
        (tmp_path / beside).write_text(area)
    [note] = _read(tmp_path, text, name).notes
    assert "hosts reach x = -500 m" in note
    assert not _read(tmp_path, text.replace("-500", "-10"), name).notes  # groups and maps may go a little beyond it


def test_hosts_that_come_late_or_end_early_are_said(tmp_path):
    notes = _read(tmp_path, "0 1 1 90 5 5\n20 1 1 90 5 5\n0 1 1 30 5 5\n0 4 4\n", "x.movements").notes
    assert len(notes) == 2
    assert "1 of 4 hosts begins later than the first (host 1 at 20 s)" in notes[0]
    assert "1 of 4 hosts ends before the last (host 2 at 30 s)" in notes[1]


def test_notes_stay_with_a_part(tmp_path):
    movement = _read(tmp_path, FIRST + "set val(x) 500\n")
    assert movement.first(1).window(0.0, 5.0).notes == movement.notes != ()
    assert np.isfinite(movement.first(1).window(0.0, 5.0).positions(1.0)).all()
