"""The movement that an ns-2 script describes, and SUMO's activity files."""

from pathlib import Path

import numpy as np
import pytest

from roamcast import mobility, topologies
from roamcast.emulation import runner
from roamcast.mobility.io.textfile import write_files
from tests.mobility.io.rows import rows_by_host
from tests.support.command import here
from tests.support.inputs.traces import (
    ACTIVITY,
    CARS,
    PLACED,
    TRACES,
    codes,
    read,
    refusal,
    x_at,
)


def test_speed_zero_stops_a_node_and_a_new_leg_replaces_the_old(tmp_path):
    path = tmp_path / "x.tcl"
    path.write_text(
        '$ns_ at 0 "$node_(0) setdest 10 0 1"\n$ns_ at 4 "$node_(0) setdest 99 0 0"\n'
        '$ns_ at 6 "$node_(0) setdest 4 8 2"\n$ns_ at 7 "$node_(0) setdest 0 2 2"\n'
    )
    track = mobility.read(path).trajectories[0]
    assert track.position(5.0).tolist() == [4, 0]
    assert track.position(6.5).tolist() == [4, 1]
    assert track.position(8.0).tolist() == [2, 2]
    assert track.times[-1] == 9.0


@pytest.mark.parametrize(("order", "later"), [((0, 1), [50, 2]), ((1, 0), [50, 0])])
def test_a_scheduled_position_is_a_jump_that_ends_the_leg(tmp_path, order, later):
    commands = "; ".join(("$n(0) set X_ 50", "$n(0) setdest 50 9 1")[k] for k in order)
    (tmp_path / "x").write_text(f'$ns_ at 0 "$n(0) setdest 10 0 1"\n$ns_ at 4 "{commands}"\n')
    [trajectory] = mobility.read(tmp_path / "x").trajectories
    assert [trajectory.position(t).tolist() for t in (3.0, 4.0, 6.0)] == [[3, 0], [50, 0], later]


def test_speed_zero_at_the_current_position_is_a_pause(tmp_path):
    assert read(tmp_path, PLACED + '$ns_ at 1 "$node_(0) setdest 5.0000001 6 0"\n').warnings == ()


def test_the_leg_after_a_jump_starts_at_its_target(tmp_path):
    movement = read(
        tmp_path,
        PLACED + '$ns_ at 0 "$node_(0) setdest 5 106 1"\n$ns_ at 4 "$node_(0) setdest 50 6 0"\n'
        '$ns_ at 6 "$node_(0) setdest 50 10 2"\n',
        zero_speed="jump",
    )
    assert [movement.positions(t).tolist()[0] for t in (3, 5, 7, 9)] == [[5, 9], [50, 6], [50, 8], [50, 10]]


def test_four_numbers_are_3d_if_z_is_set(tmp_path):
    path = tmp_path / "x.tcl"
    path.write_text('$node_(0) set Z_ 3\n$ns_ at 0 "$node_(0) setdest 0 4 3 2"\n')
    movement = mobility.read(path)
    assert (movement.dimensions, movement.positions(1.0).tolist(), movement.duration) == (3, [[0, 2, 3]], 2.0)


def test_four_numbers_without_z_must_end_in_a_status(tmp_path):
    message = refusal(tmp_path, PLACED + '$ns_ at 1 "$node_(0) setdest 10 20 5 1.37"\n')
    assert message.startswith("trace:3: found setdest with four numbers, the last of them 1.37, in a file without Z_")


def test_hosts_are_sorted_by_number_and_then_by_name(tmp_path):
    path = tmp_path / "x.tcl"
    path.write_text("".join(f"$node_({name}) set X_ 1\n" for name in ("10", "9", "b", "2", "a")))
    assert mobility.read(path).names == ["2", "9", "10", "a", "b"]


def test_legs_before_time_zero_are_played():
    """Negative times are played: The ONE's warm-up leaves nodes in the middle of a leg."""
    movement = mobility.read(TRACES / "ns2/one_s_warmup_negative_times.txt.gz", "ns2")
    moving = [trajectory.velocity(0.0) for trajectory in movement.trajectories]
    assert sum(np.linalg.norm(v) > 0 for v in moving) > 5
    assert min(trajectory.times[0] for trajectory in movement.trajectories) == -80.0


EXPORTED = [
    "rwp50_ped",
    "rwp100_strip",
    "gm25",
    "manh30",
    "rpgm40",
    "rwp3d_15",
    "static20",
    "ssrwp30",
]


@pytest.mark.extended_after(2)
@pytest.mark.parametrize("name", EXPORTED)
def test_a_bonnmotion_export_is_the_same_movement_with_a_border(name):
    ns2 = next((TRACES / "ns2").glob(f"bm_{name}.ns_movements*"))
    one, other = mobility.read(TRACES / f"bonnmotion/{name}.movements.gz"), mobility.read(ns2)
    for t in np.linspace(0, one.duration, 97):
        assert np.abs(one.positions(t) + 10.0 - other.positions(t)).max() < 1e-6


def test_a_node_without_a_position_starts_at_the_origin_if_it_moves(tmp_path):
    movement = read(tmp_path, PLACED + '$ns_ at 1 "$node_(1) setdest 4 5 6"\nset node_(4) [$ns_ node]\n')
    assert movement.positions(0).tolist() == [[5, 6], [0, 0]]
    assert codes(movement) == ["unplaced-hosts"]
    assert "unplaced hosts left out (1)" in movement.assumptions


def test_a_position_scheduled_at_time_zero_places_a_node(tmp_path):
    assert not read(tmp_path, '$ns_ at 0 "$node_(0) set X_ 1; $node_(0) set Y_ 1"\n').warnings


@pytest.mark.parametrize(("speed", "expected"), [(0.2, ["unfinished-legs"]), (50, [])])
def test_legs_that_never_arrive_get_a_warning(tmp_path, speed, expected):
    legs = "".join(f'$ns_ at {7 * k} "$node_(0) setdest {30 * k} 6 {speed}"\n' for k in range(20))
    assert codes(read(tmp_path, PLACED + legs)) == expected


def test_the_activity_file_defines_presence(tmp_path):
    (tmp_path / "x.ns2activity.tcl").write_text(ACTIVITY)
    movement = read(tmp_path, CARS, "x.ns2mobility.tcl")
    assert [movement.present(t).tolist() for t in (0, 11.9, 12, 29.9, 30, 49, 50)] == [
        [True, False],
        [True, False],
        [False, False],
        [False, False],
        [False, True],
        [False, True],
        [False, False],
    ]
    assert len(movement.contacts(1e3, 0.0, 60.0)) == 0
    assert "x.ns2activity.tcl" in movement.summary()
    whole = read(tmp_path, CARS + ACTIVITY, "x.tcl")  # both in one file
    assert [t.presence.tolist() for t in whole.trajectories] == [t.presence.tolist() for t in movement.trajectories]


@pytest.mark.parametrize("stem", ["mobility", "activity"])
def test_the_activity_file_is_found_if_mobility_occurs_twice_in_the_name(tmp_path, stem):
    (tmp_path / f"{stem}_study.ns2activity.tcl").write_text(ACTIVITY)
    assert not read(tmp_path, CARS, "mobility_study.ns2mobility.tcl").present(20.0).any()


@pytest.mark.parametrize(
    ("name", "side_file"),
    [
        ("Mobility.tcl", "Activity.tcl"),
        ("CARS.MOBILITY.TCL", "CARS.ACTIVITY.TCL"),
        ("x.ns2Mobility.tcl.gz", "x.ns2Activity.tcl"),
        ("Mobility.tcl", "activity.tcl"),
        ("mobility.tcl", "Activity.tcl.gz"),
    ],
)
def test_the_activity_file_is_found_in_any_letter_case(tmp_path, name, side_file):
    write_files(tmp_path / name, {tmp_path / name: CARS, tmp_path / side_file: ACTIVITY})
    movement = mobility.read(tmp_path / name)
    assert movement.present(20.0).tolist() == [False, False]
    assert side_file in movement.summary()


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (ACTIVITY + '$ns_ at 60 "$g(2) start"\n', ":5: found host 2, which x.ns2mobility.tcl does not move"),
        (ACTIVITY.replace("stop", "start", 1), ":2: host 0 starts twice in a row"),
        (ACTIVITY.split("\n", 1)[1], ":1: host 0 stops twice in a row"),
        ("\n".join(ACTIVITY.split("\n")[:2]), ": found no start of host 1"),
        (ACTIVITY + "$node_(0) set X_ 4\n", ":5: found a line that does not belong in an activity file"),
    ],
)
def test_activity_of_another_run_is_refused(tmp_path, text, problem):
    (tmp_path / "x.ns2activity.tcl").write_text(text)
    assert f"x.ns2activity.tcl{problem}" in refusal(tmp_path, CARS, "x.ns2mobility.tcl")


def test_two_activity_files_are_refused(tmp_path):
    for name in ("x.ns2activity.tcl", "x.ns2activity.tcl.gz"):
        (tmp_path / name).write_text(ACTIVITY)
    assert "x.ns2activity.tcl and x.ns2activity.tcl.gz next to it" in refusal(tmp_path, CARS, "x.ns2mobility.tcl")


@pytest.mark.parametrize(
    "third", [[], [0], [0, 1], [*range(10), *range(20, 40)]], ids=["fixed", "1", "2", "teleported"]
)
@pytest.mark.parametrize("second", [range(20), range(20, 40)], ids=["leaves", "comes"])
def test_partial_trips_without_an_activity_file_get_a_warning(tmp_path, third, second):
    script = "".join(f"$node_({car}) set X_ 0\n$node_({car}) set Y_ {car}\n" for car in range(3))
    for car, times in enumerate((range(40), second, third)):
        script += "".join(f'$ns_ at {t} "$node_({car}) setdest {k} {car} 1"\n' for k, t in enumerate(times))
    (tmp_path / "mobility.tcl").write_text(script)
    assert "missing-activity" in codes(mobility.read(tmp_path / "mobility.tcl"))


def test_a_disaster_area_status_gets_a_warning(tmp_path):
    assert codes(read(tmp_path, PLACED + '$ns_ at 1 "$node_(0) setdest 5 9 1 2.0"\n')) == ["missing-activity"]


@pytest.mark.parametrize(("ids", "renumbered"), [("12", True), ("01", False), ("ab", False)])
def test_the_summary_mentions_renumbered_cars(tmp_path, ids, renumbered):
    places = (f"$node_({k}) set {axis}_ {k + 5}\n" for k in (0, 1) for axis in "XY")
    starts = (f'$ns_ at 0.0 "$g({k}) start"; # SUMO-ID: {name}\n' for k, name in enumerate(ids))
    (tmp_path / "mobility.tcl").write_text("".join(places))
    (tmp_path / "activity.tcl").write_text("".join(starts))
    assert ('SUMO\'s "1" is host 0' in mobility.read(tmp_path / "mobility.tcl").summary()) == renumbered


def scenario_for(folder: Path, text: str, duration: float, **options) -> topologies.Scenario:
    (folder / "x.scen").write_text(text)
    return topologies.build({"run": {"duration": duration}, "mobility": {"trace": str(folder / "x.scen"), **options}})


@pytest.mark.parametrize("blank", [" ", "\t", "   ", " \t ", "\x0b", "\xa0"])
def test_tabs_and_other_whitespace_separate_words(tmp_path, blank):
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
def test_tcl_is_refused_with_its_line_and_nothing_is_written(tmp_path, line):
    (tmp_path / "x.tcl").write_text(PLACED + line)
    result = here("trace", "convert", "x.tcl", "x.csv", cwd=tmp_path)
    assert result.returncode == 2
    assert "x.tcl:3: " in result.stderr
    assert result.stderr.count("\n") == 1
    assert [path.name for path in tmp_path.iterdir()] == ["x.tcl"]


@pytest.mark.parametrize("other", ["$bs_(0)", "$node_(00)", "$n0", "$node_0"])
def test_two_arrays_with_one_id_are_refused(tmp_path, other):
    message = refusal(tmp_path, f"{PLACED}{other} set X_ 900\n")
    assert message.startswith("trace:3: ")
    assert other in message
    assert "$node_(0) (line 1)" in message


def test_two_arrays_with_different_ids_are_read(tmp_path):
    movement = read(tmp_path, f"{PLACED}$bs_(7) set X_ 900\n$bs_(7) set Y_ 0\n")
    assert movement.names == ["0", "7"]


def test_the_duration_comes_from_the_core_header(tmp_path):
    text = f'# nodes: 1, max time: 27.000000, max x: 600.00\n{PLACED}$ns_ at 16.6 "$node_(0) setdest 5 16 1"\n'
    assert scenario_for(tmp_path, text, 27).movement().duration == 27
    with pytest.raises(topologies.ScenarioError, match=r"lasts 27 s.* x\.ns_params"):
        scenario_for(tmp_path, text, 28)


@pytest.mark.parametrize(
    ("options", "x", "warns"), [({}, 5, True), ({"zero_speed": "stop"}, 5, False), ({"zero_speed": "jump"}, 50, False)]
)
def test_legs_of_speed_zero_get_a_warning_that_names_the_option(tmp_path, options, x, warns):
    legs = '$ns_ at 1 "$node_(0) setdest 50 60 0"\n$ns_ at 30 "$node_(0) setdest 50 61 0"\n'
    scenario = scenario_for(tmp_path, PLACED + legs, 30, **options)
    assert x_at(scenario.movement(), 0.5, 1.5) == [5, x]
    hints = [warning.hint for warning in runner.warnings(scenario) if warning.code == "zero-speed"]
    assert ['zero_speed = "jump"' in hint for hint in hints] == [True] * warns


def test_a_car_that_has_left_does_not_meet_a_later_one(tmp_path):
    [warning] = read(tmp_path, CARS, "x.ns2mobility.tcl").warnings
    assert warning.code == "missing-activity"
    assert "x.ns2activity.tcl" in warning.hint
    (tmp_path / "x.ns2activity.tcl").write_text(ACTIVITY)
    movement = read(tmp_path, CARS, "x.ns2mobility.tcl")
    assert not len(movement.contacts(1000))
    assert not movement.warnings


def test_a_scheduled_position_is_one_jump_and_a_flat_leg_keeps_the_height(tmp_path):
    commands = [(2, "set X_ 8"), (2, "set Y_ 10"), (5, "set Z_ 4"), (7, "setdest 11 14 2.5")]
    text = PLACED + "".join(f'$ns_ at {time} "$node_(0) {command}"\n' for time, command in commands)
    assert rows_by_host(read(tmp_path, text)) == {
        "0": [[0, 5, 6, 0], [2, 5, 6, 0], [2, 8, 10, 0], [5, 8, 10, 0], [5, 8, 10, 4], [7, 8, 10, 4], [9, 11, 14, 4]]
    }


def test_a_node_that_starts_on_the_ground_may_climb(tmp_path):
    text = PLACED + '$node_(0) set Z_ 0\n$ns_ at 1 "$node_(0) setdest 5 9 4 2.5"\n'
    assert read(tmp_path, text).positions(2).tolist() == [[5, 7.5, 2]]


def test_activity_in_any_order_gives_each_trip_of_a_car(tmp_path):
    switches = [(40, "01", "start"), (9, 0, "start"), (0, 0, "start"), (14, 0, "stop"), (4, 0, "stop")]
    text = CARS + "".join(f'$ns_ at {time} "$g({car}) {action}"\n' for time, car, action in switches)
    first, second = read(tmp_path, text).trajectories
    assert (first.presence.tolist(), second.presence.tolist()) == ([[-np.inf, 4], [9, 14]], [[40, np.inf]])


@pytest.mark.parametrize(
    ("pause", "god", "end", "margin"),
    [("pause: 30.00", 12, 30, 1), ("pause: 30.00", 30.5, 31, 0), ("pause type: 2, pause: 30.00", 12, 50, 11)],
)
def test_setdest_stopped_between_its_last_command_and_the_end_of_the_next_pause(tmp_path, pause, god, end, margin):
    lines = [
        f"# nodes: 2, {pause}, max speed: 20.00, max x: 900.00, max y: 900.00",
        *(f"$node_({node}) set {axis}_ 0" for node in (0, 1) for axis in "XY"),
        '$ns_ at 1.0 "$node_(0) setdest 0 0 0"',
        '$ns_ at 25.0 "$node_(1) setdest 0 300 2"',
        f'$ns_ at {god:.1f} "$god_ set-dist 0 1 2"',
    ]
    movement = read(tmp_path, "\n".join(lines))
    assert (movement.duration, movement.end, movement.end_margin) == (175, end, margin)


def test_the_warnings_about_legs_count_them(tmp_path):
    def message(*legs):
        text = "".join(f'$ns_ at {time} "$node_(0) setdest {x} 6 {speed}"\n' for time, x, speed in legs)
        return [warning.message for warning in read(tmp_path, PLACED + text).warnings]

    assert message((0, 9, 4), (5, 50, 0)) == ["1 of 2 setdest have speed 0, so the node stops, as in ns-2"]
    assert message((0, 9, 4), (5, 50, 0), (6, 1, 4)) == []
    assert message(*((10 * k, 105, 1) for k in range(4))) == [
        "3 of 4 setdest are replaced, on average 80 m before the node arrives"
    ]


def test_an_agent_that_disaster_area_switches_gets_a_warning(tmp_path):
    assert codes(read(tmp_path, PLACED + '$ns_ at 4 "$RoutingAgent deactivate"\n')) == ["missing-activity"]
