"""Finding the .params and activity files that belong to a trace."""

import gzip

import pytest

from roamcast import topologies
from tests.support.inputs.traces import (
    ACTIVITY,
    CARS,
    PLACED,
    read,
    refusal,
)


@pytest.mark.parametrize("side_file", ["x.txt.params", "x.params"])
def test_params_are_found_for_any_file_extension(tmp_path, side_file):
    (tmp_path / side_file).write_text("duration=77\n")
    assert read(tmp_path, "0 1 2\n", "x.txt", format="bonnmotion").duration == 77.0


def test_the_extension_may_be_appended_to_the_full_file_name(tmp_path):
    (tmp_path / "x.movements.params").write_text("nn=5\n")
    assert "1 nodes, but nn=5 in x.movements.params" in refusal(tmp_path, "0 1 2 20 3 3\n", "x.movements")


@pytest.mark.parametrize(
    ("name", "side_file"),
    [
        ("X.MOVEMENTS", "X.PARAMS"),
        ("X.movements", "x.params"),
        ("x.movements", "x.Params"),
        ("x.Movements", "x.params"),
        ("X.TXT", "X.PARAMS"),
    ],
)
def test_letter_case_is_ignored(tmp_path, name, side_file):
    (tmp_path / side_file).write_text("nn=5\n")
    assert f"1 nodes, but nn=5 in {side_file}" in refusal(tmp_path, "0 1 2 20 3 3\n", name, format="bonnmotion")


def test_letter_case_distinguishes_two_traces(tmp_path):
    for name, duration in (("x.params", 30), ("X.params", 40)):
        (tmp_path / name).write_text(f"duration={duration}\n")
    if len(list(tmp_path.iterdir())) == 1:
        pytest.skip("the file system ignores letter case")
    assert [read(tmp_path, "0 1 2\n", name).duration for name in ("x.movements", "X.movements")] == [30.0, 40.0]
    (tmp_path / "X.params").unlink()
    assert [read(tmp_path, "0 1 2\n", name).duration for name in ("x.movements", "X.movements")] == [30.0, 0.0]


def test_params_may_be_compressed(tmp_path):
    (tmp_path / "x.params.gz").write_bytes(gzip.compress(b"nn=2\n"))
    assert "1 nodes, but nn=2 in x.params.gz" in refusal(tmp_path, "0 1 1 60 9 9\n", "x.movements")


@pytest.mark.parametrize(
    ("name", "side_file"),
    [
        ("x.tcl", ("x.tcl.ns_params", "x.ns_params")),
        ("x.ns_movements", ("x.ns_params", "x.ns_params.gz")),
        ("x.movements", ("x.params", "x.params.gz")),
        ("x.txt", ("x.txt.params", "x.params")),
    ],
)
def test_two_candidates_are_refused(tmp_path, name, side_file):
    for file in side_file:
        (tmp_path / file).write_text("set val(duration) 30\nduration=30\n")
    text, options = (PLACED, {}) if "ns" in side_file[0] else ("0 1 1 9 2 2\n", {"format": "bonnmotion"})
    assert f"{side_file[0]} and {side_file[1]} next to it" in refusal(tmp_path, text, name, **options)


def test_a_scenario_uses_the_files_next_to_a_symlink(tmp_path):
    (tmp_path / "store").mkdir()
    (tmp_path / "store/abc.tcl").write_text(CARS)
    (tmp_path / "mobility.tcl").symlink_to("store/abc.tcl")
    (tmp_path / "activity.tcl").write_text(ACTIVITY)
    scenario = topologies.build({"run": {"duration": 40}, "mobility": {"trace": str(tmp_path / "mobility.tcl")}})
    assert not scenario.movement().present(20).any()


def test_a_broken_symlink_is_refused(tmp_path):
    (tmp_path / "activity.tcl").symlink_to("gone")
    assert "a broken symlink" in refusal(tmp_path, CARS, "mobility.tcl")
