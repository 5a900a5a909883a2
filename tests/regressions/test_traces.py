"""Reported cases about traces."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from tests.support import scenarios
from tests.support.command import here
from tests.support.traces import (
    ACTIVITY,
    CARS,
    PLACED,
    read,
    refusal,
    write_walk,
    x_at,
)


def scenario_for(folder: Path, text: str, duration: float, **options) -> topologies.Scenario:
    (folder / "x.scen").write_text(text)
    return topologies.build({"run": {"duration": duration}, "mobility": {"trace": str(folder / "x.scen"), **options}})


@pytest.mark.parametrize("blank", [" ", "\t", "   ", " \t ", "\x0b", "\xa0"])
def test_case_04_tabs_and_other_whitespace_separate_words(tmp_path, blank):
    lines = ["$node_(0) set X_ 83.4", "$node_(0) set Y_ 3", '$ns_ at 2.0 "$node_(0) setdest 83.4 13 2"']
    movement = read(tmp_path, "\n".join(line.replace(" ", blank) for line in lines))
    assert movement.positions(0.0).tolist() == [[83.4, 3.0]]
    assert movement.positions(4.5).tolist() == [[83.4, 8.0]]


@pytest.mark.parametrize(
    "line",
    [
        "for {set i 1} {$i < 10} {incr i} { $node_($i) set X_ 400.0 }",
        "$node_(1) set X_ [expr $i*40]",
        "foreach i {1 2 3} { $node_($i) set X_ 400.0 }",
        "$sink set X_ 5",
        "$::node_(0) set X_ 5",
        "${node_(0)} set X_ 5",
    ],
)
def test_case_05_tcl_is_refused_with_its_line_and_nothing_is_written(tmp_path, line):
    (tmp_path / "x.tcl").write_text(PLACED + line)
    result = here("trace", "convert", "x.tcl", "x.csv", cwd=tmp_path)
    assert result.returncode == 2
    assert "x.tcl:3: " in result.stderr
    assert result.stderr.count("\n") == 1
    assert [path.name for path in tmp_path.iterdir()] == ["x.tcl"]


@pytest.mark.parametrize("other", ["$bs_(0)", "$node_(00)", "$n0", "$node_0"])
def test_case_06_two_arrays_with_one_id_are_refused(tmp_path, other):
    message = refusal(tmp_path, f"{PLACED}{other} set X_ 900\n")
    assert message.startswith("trace:3: ")
    assert other in message
    assert "$node_(0) (line 1)" in message


def test_case_06_two_arrays_with_different_ids_are_read(tmp_path):
    movement = read(tmp_path, f"{PLACED}$bs_(7) set X_ 900\n$bs_(7) set Y_ 0\n")
    assert movement.names == ["0", "7"]


def test_case_07_the_duration_comes_from_the_core_header(tmp_path):
    text = f'# nodes: 1, max time: 27.000000, max x: 600.00\n{PLACED}$ns_ at 16.6 "$node_(0) setdest 5 16 1"\n'
    assert scenario_for(tmp_path, text, 27).movement().duration == 27
    with pytest.raises(topologies.ScenarioError, match=r"lasts 27 s.* x\.ns_params"):
        scenario_for(tmp_path, text, 28)


@pytest.mark.parametrize(
    ("options", "x", "warns"), [({}, 5, True), ({"zero_speed": "stop"}, 5, False), ({"zero_speed": "jump"}, 50, False)]
)
def test_case_08_legs_of_speed_zero_get_a_warning_that_names_the_option(tmp_path, options, x, warns):
    legs = '$ns_ at 1 "$node_(0) setdest 50 60 0"\n$ns_ at 30 "$node_(0) setdest 50 61 0"\n'
    scenario = scenario_for(tmp_path, PLACED + legs, 30, **options)
    assert x_at(scenario.movement(), 0.5, 1.5) == [5, x]
    hints = [warning.hint for warning in runner.warnings(scenario) if warning.code == "zero-speed"]
    assert ['zero_speed = "jump"' in hint for hint in hints] == [True] * warns


def test_case_10_a_car_that_has_left_does_not_meet_a_later_one(tmp_path):
    [warning] = read(tmp_path, CARS, "x.ns2mobility.tcl").warnings
    assert warning.code == "missing-activity"
    assert "x.ns2activity.tcl" in warning.hint
    (tmp_path / "x.ns2activity.tcl").write_text(ACTIVITY)
    movement = read(tmp_path, CARS, "x.ns2mobility.tcl")
    assert not len(movement.contacts(1000))
    assert not movement.warnings


def test_case_11_ambiguous_dimensions_must_be_declared(tmp_path):
    text = "0 1 2 3 10 4 5 6 20 21 8 9\n"
    assert "dimensions = 2 or 3" in refusal(tmp_path, text, "x.movements")
    assert read(tmp_path, text, "x.movements", dimensions=2).positions(0).tolist() == [[1, 2]]
    assert read(tmp_path, text, "x.movements", dimensions=3).positions(0).tolist() == [[1, 2, 3]]
    assert read(tmp_path, "# 3D\n" + text, "x.movements").dimensions == 3
    (tmp_path / "x.params").write_text("J = 3d\n")
    assert read(tmp_path, text, "x.movements").dimensions == 3


def test_case_11_a_wrong_number_of_nodes_is_refused(tmp_path):
    (tmp_path / "x.params").write_text("nn=5\n")
    assert "nn=5 in x.params" in refusal(tmp_path, "0 1 2\n", "x.movements")


def test_case_11_unix_times_count_from_the_first_waypoint(tmp_path):
    movement = read(tmp_path, "1353301460 10 10 1353301480 30 10\n", "x.movements")
    assert x_at(movement, 5) == [15]
    assert "time counted from 2012-11-19T05:04:20Z" in movement.assumptions


@pytest.mark.parametrize(
    ("text", "format"), [("1 2 100 130 1 0\n", "haggle"), ("0 -10 20\n1 -9 20.5\n2 -8 21\n", "kaist")]
)
def test_case_12_a_similar_format_is_refused_and_the_right_one_suggested(tmp_path, text, format):
    assert f'give format = "{format}"' in refusal(tmp_path, text, format="bonnmotion")
    assert len(read(tmp_path, text, format=format)) <= 2


@pytest.mark.parametrize(
    ("text", "name", "hint"),
    [
        ("Geolife trajectory\nWGS 84\n", "Geolife", "convert it to CSV"),
        ('<routes><vehicle id="a"/></routes>', "SUMO", "--fcd-output"),
    ],
)
def test_case_13_an_unsupported_format_is_named_with_a_way_to_convert_it(tmp_path, text, name, hint):
    message = refusal(tmp_path, text)
    assert name in message
    assert hint in message
    assert "format =" not in message


def test_round2_case_03_a_walk_with_two_phones_delivers_everything(tmp_path):
    result = here("run", write_walk(tmp_path), "--measure", "--json", cwd=tmp_path)
    assert result.returncode == 0
    assert "warning" not in result.stderr
    numbers = json.loads(result.stdout)["numbers"]
    assert numbers["ratio"] == 1, numbers
    assert numbers["expected"] > 100, numbers


def test_round2_case_03_one_line_states_the_assumptions(tmp_path):
    [line] = [
        line
        for line in here("check", write_walk(tmp_path), cwd=tmp_path).stdout.splitlines()
        if "heights ignored" in line
    ]
    for phrase in ("duplicate times dropped (1)", "outside their records (1)", "gaps interpolated (1)", "2026-05-02"):
        assert phrase in line


def test_round2_case_03_explicit_options_get_no_warning(tmp_path):
    options = {"duplicates": "first", "time_zero": "first", "absent": "down", "gaps": "line"}
    assert scenarios.codes(topologies.load(write_walk(tmp_path), {"mobility": options})) == []
