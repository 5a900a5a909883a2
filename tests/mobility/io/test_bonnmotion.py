"""BonnMotion's .movements and .params files, including the DisasterArea dialect."""

import gzip

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from tests.support.inputs.traces import (
    TRACES,
    read,
    refusal,
    x_at,
)

EITHER = "0 1 2 3 10 4 5 6 20 21 8 9\n"  # valid in 2D and in 3D


@pytest.mark.parametrize(
    ("text", "params", "expected"),
    [
        ("0 1 2 10 11 2\n", None, [[6, 2]]),
        ("\n# by hand\n0 1 2 10 11 2", None, [[6, 2]]),
        ("0 1 2 10 11 2\r\n# end\r\n", None, [[6, 2]]),
        ("\t0  1.0e0 2 10 11 2  ", None, [[6, 2]]),
        ("#3D\n0 1 2 3 10 11 2 3\n", None, [[6, 2, 3]]),
        ("0 1 2 3 10 11 2 3\n", "J=3D\n", [[6, 2, 3]]),
        ("10 1 2\n", None, [[1, 2]]),
        ("0\n1\n2\n0\n10\n11\n2\n0\n0\n5\n5\n2\n10\n6\n5\n0\n", None, [[6, 2], [np.nan, np.nan]]),
    ],
)
def test_dialects(tmp_path, text, params, expected):
    path = tmp_path / "x.movements"
    path.write_bytes(text.encode())
    if params:
        (tmp_path / "x.params").write_text(params)
    assert mobility.read(path).positions(5.0) == pytest.approx(np.array(expected), nan_ok=True)


@pytest.mark.parametrize(
    ("name", "text", "problem"),
    [
        ("x.movements", "0 1 2\n0 1 zwei\n", ':2: found "zwei"; expected numbers'),
        ("x.movements", "0 1 2\n0 1 nan\n", ':2: found "nan"; expected a finite number'),
        ("x.movements", "0 1 2 3 4\n", ":1: found 5 numbers; expected a multiple of 3, `t x y` for each waypoint"),
        ("x.movements", "0 1 2 3 1 1 2 3\n", '(if it is 3D, give a first line "#3D"'),
        (
            "x.movements",
            "#3D\n0 1 2 3 1 1\n",
            ":2: found 6 numbers; expected a multiple of 4, `t x y z` for each waypoint (if it is 2D",
        ),
        ("x.movements", "# x\n\n0 1 2 5 1 2 4 1 2\n", ":3: found time 4 after 5; expected times that never decrease"),
        ("x.movements", "# nothing\n", "found no node"),
        ("x.movements", "", "found no node"),
        ("x.movements", "0\n1\n2\n0\n5\n", "a multiple of 4, `t x y status` (DisasterArea)"),
        ("x.movements", "0\n1\n2\n7\n", ":4: found status 7; expected 0, 1 or 2 (DisasterArea)"),
        ("x.xyz", "0 1 2\n", 'could be read in several ways; give format = "bonnmotion" or'),
    ],
)
def test_malformed_files_are_refused(tmp_path, name, text, problem):
    path = tmp_path / name
    path.write_text(text)
    with pytest.raises(TraceError) as caught:
        mobility.read(path)
    assert str(caught.value).startswith(str(path))
    assert problem in str(caught.value)
    assert "\n" not in str(caught.value)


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
        ("0 1 2\n", "duration=long", {}, "x.params: found duration=long; expected a number of seconds"),
        ("0 1_0 2\n", "", {}, ':1: found "1_0"; expected numbers'),
        ("0 \u0663 2\n", "", {}, ":1: "),
        ("0\n1\n2\n0\n", "J=3D", {}, "expected 2D, `t x y status`"),
    ],
)
def test_contradictions_and_invalid_numbers_are_refused(tmp_path, text, params, options, problem):
    if params:
        (tmp_path / "x.params").write_text(params + "\n")
    assert problem in refusal(tmp_path, text, "x.movements", **options)


@pytest.mark.parametrize("head", ["#3D", "# 3D", "#3d", " #  3 d", "# 3D: t x y z", "#2D", "# 2d"])
def test_a_comment_declares_the_dimensions(tmp_path, head):
    movement = read(tmp_path, f"{head}\n{EITHER}", "x.movements")
    assert movement.dimensions == int(head.strip(" #")[0])


@pytest.mark.parametrize("line", ["J=3D", "J = 3d", "j=3D ", "J=2D", "J = 2d", " J=2 D"])
def test_params_declare_the_dimensions(tmp_path, line):
    (tmp_path / "x.params").write_text(f"model=Static\n{line}\n")
    assert read(tmp_path, EITHER, "x.movements").dimensions == int(line.split("=")[1].strip()[0])


def test_params_declare_the_duration_of_a_gzipped_file(tmp_path):
    (tmp_path / "x.movements.gz").write_bytes(gzip.compress(b"0 1 2\n"))
    (tmp_path / "x.params").write_text("model=Static\nduration=300.0\n")
    assert mobility.read(tmp_path / "x.movements.gz").duration == 300.0


@pytest.mark.parametrize("ends", [(30, 10, 20), (10, 30, 20), (10, 20, 30)])
@pytest.mark.parametrize("node", ["0 1 2 {} 11 2\n", "0\n1\n2\n0\n{}\n11\n2\n0\n"], ids=["lines", "DisasterArea"])
def test_without_params_a_trace_lasts_until_the_last_waypoint_of_any_node(tmp_path, node, ends):
    movement = read(tmp_path, "".join(map(node.format, ends)), "x.movements")
    assert movement.duration == 30
    assert tuple(trajectory.times[-1] for trajectory in movement.trajectories) == ends


def test_an_ambiguous_jump_in_disaster_area_needs_the_number_of_nodes(tmp_path):
    still_then_moving = "0\n1\n2\n0\n0\n3\n3\n0\n10\n4\n4\n0\n"  # of two nodes, or of one that jumps
    assert ":5: found a second place at 0 s" in refusal(tmp_path, still_then_moving, "x.movements")
    assert len(read(tmp_path, still_then_moving.replace("3\n3\n", "1\n2\n"), "x.movements")) == 1
    (tmp_path / "x.params").write_text("nn=2\n")
    assert "1 nodes, but nn=2" in refusal(tmp_path, still_then_moving, "x.movements")
    (tmp_path / "x.params").write_text("nn=1\n")
    assert len(read(tmp_path, still_then_moving, "x.movements")) == 1


@pytest.mark.parametrize(
    ("records", "presence"),
    [
        ("50 9 9 1 60 8 8 0", [[50, np.inf]]),  # arrives at 50 s
        ("50 9 9 2 60 8 8 0", [[-np.inf, 50]]),  # leaves at 50 s
        ("50 9 9 1 55 8 8 2 60 8 8 1", [[50, 55], [60, np.inf]]),
        ("0 9 9 2 50 9 9 2 60 8 8 1", [[60, np.inf]]),
        ("0 9 9 1 50 9 9 0", [[-np.inf, np.inf]]),
        ("0 9 9 2 50 9 9 0", []),
    ],
)
def test_status_changes_define_presence(tmp_path, records, presence):
    movement = read(tmp_path, "\n".join(f"0 1 1 0 90 2 2 0 {records}".split()) + "\n", "x.movements")
    assert movement.trajectories[1].presence.tolist() == presence


@pytest.mark.parametrize("start", ["# roamcast-present", "#Roamcast present"])
def test_spellings_of_the_presence_comment(tmp_path, start):
    assert not read(tmp_path, f"#2D\n{start} -inf 5\n0 1 1 9 5 5\n", "x.movements").trajectories[0].present(6)


def test_a_very_long_line_reads_like_a_short_one(tmp_path, monkeypatch):
    numbers = " ".join(f"{t} {t % 7}.25 -{t % 5}e1" for t in range(3000))
    (tmp_path / "x.movements").write_text(numbers)
    whole = mobility.read(tmp_path / "x.movements").trajectories[0]
    monkeypatch.setattr("roamcast.mobility.io.bonnmotion.reader._MAX_SPLIT", 100)
    parts = mobility.read(tmp_path / "x.movements").trajectories[0]
    assert (whole.times == parts.times).all()
    assert (whole.points == parts.points).all()


def test_disaster_area_nodes_leave_and_return():
    """DisasterArea's dialect, one number a line: status 2 ends a stay, status 1 begins the next."""
    movement = mobility.read(TRACES / "bonnmotion/da150_one_number_per_line.movements.gz")
    assert (len(movement), movement.duration) == (150, 600.0)
    assert sum(len(trajectory.times) for trajectory in movement.trajectories) == 6303
    presence = [trajectory.presence for trajectory in movement.trajectories]
    ends, begins = (np.isfinite(np.vstack(presence)[:, k]).sum() for k in (1, 0))
    # the file has 134 1s and 156 2s: 8 on first waypoints, 10 after another 2 at the end
    assert (ends, begins) == (156 - 8 - 10, 134)
    assert (~movement.present(0.0)).sum() == 8
    for t in (100.0, 300.0, 599.0):
        present = movement.present(t)
        assert 0 < present.sum() < 150
        assert np.isnan(movement.positions(t)[~present]).all()
        assert not np.isnan(movement.positions(t)[present]).any()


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
def test_a_distorting_projection_gets_a_warning(tmp_path, lines, found):
    (tmp_path / "x.params").write_text(lines)
    [warning] = read(tmp_path, "0 5 5 10 9 8\n", "x.movements").warnings
    assert warning.code == "distorted-distances"
    assert found in warning.message


@pytest.mark.parametrize("crs", ["epsg:32632", "EPSG:31467", "epsg:2154", "epsg:28992"])
def test_a_regional_projection_and_unknown_keys_get_no_warning(tmp_path, crs):
    (tmp_path / "x.params").write_text(f"model=GPXImport v2.0\nhurst=0.75\ncrs={crs}\n")
    assert not read(tmp_path, "0 5 5 10 9 8\n", "x.movements").warnings


def test_ambiguous_dimensions_must_be_declared(tmp_path):
    text = "0 1 2 3 10 4 5 6 20 21 8 9\n"
    assert "dimensions = 2 or 3" in refusal(tmp_path, text, "x.movements")
    assert read(tmp_path, text, "x.movements", dimensions=2).positions(0).tolist() == [[1, 2]]
    assert read(tmp_path, text, "x.movements", dimensions=3).positions(0).tolist() == [[1, 2, 3]]
    assert read(tmp_path, "# 3D\n" + text, "x.movements").dimensions == 3
    (tmp_path / "x.params").write_text("J = 3d\n")
    assert read(tmp_path, text, "x.movements").dimensions == 3


def test_a_wrong_number_of_nodes_is_refused(tmp_path):
    (tmp_path / "x.params").write_text("nn=5\n")
    assert "nn=5 in x.params" in refusal(tmp_path, "0 1 2\n", "x.movements")


def test_unix_times_count_from_the_first_waypoint(tmp_path):
    movement = read(tmp_path, "1353301460 10 10 1353301480 30 10\n", "x.movements")
    assert x_at(movement, 5) == [15]
    assert "time counted from 2012-11-19T05:04:20Z" in movement.assumptions


def test_a_host_that_leaves_after_its_last_waypoint_keeps_that_time_when_absent_hosts_are_down(tmp_path):
    late = mobility.Trajectory([3, 5], [[0, 0, 1], [4, 0, 1]], [(2, 8)])
    other = mobility.Trajectory([0, 10], [[0, 0, 1], [4, 0, 1]])
    mobility.write(mobility.Movement(["0", "1"], [late, other], 10), tmp_path / "x.movements")
    assert mobility.read(tmp_path / "x.movements", absent="down").trajectories[0].presence.tolist() == [[2, 8]]
    assert (tmp_path / "x.params").read_text().split() == ["nn=2", "duration=10.0", "J=3D"]
