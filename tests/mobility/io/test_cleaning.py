"""Defaults and options for late starts, gaps, teleports and unplaced hosts."""

from pathlib import Path

import numpy as np
import pytest

from roamcast import mobility, topologies
from roamcast.emulation import runner
from roamcast.mobility import Movement, TraceError, Trajectory
from roamcast.mobility.geo import Origin
from tests.support.inputs.traces import (
    codes,
    read,
    x_at,
)

STEADY = "0,a,0,0 1,a,1,0 2,a,2,0 "
# option, rows, warnings without the option, and x of the last host at 3 s for each choice
FLAWS = [
    ("time_zero", "100,a,0,0 101,a,1,0 102,a,2,0 120,a,20,0", [], {None: 3, "first": 3, "file": 0}),
    ("absent", STEADY + "20,a,2,0 5,b,7,0 20,b,9,0", [], {None: None, "down": None, "stay": 7}),
    ("absent", STEADY + "20,a,2,0 0,b,7,0 2,b,9,0", [], {None: None, "down": None, "stay": 9}),
    ("gaps", STEADY + "102,a,102,0", [], {None: 3, "down": None, "line": 3, "stay": 2}),
    ("teleports", STEADY + "4,a,2002,0 20,a,2002,0", ["teleport"], {None: 1002, "down": None, "line": 1002, "stay": 2}),
    ("unplaced", STEADY + "20,a,2,0 0,b,,", ["unplaced-hosts"], {None: 2, "drop": 2, "origin": 0}),
]
_CAR = '<timestep time="{}"><vehicle id="a" x="{}" y="200"/></timestep>'
_PLACE = "<nodeid>0</nodeid><time>{}</time><{tag}><xpos>{}</xpos><ypos>200</ypos></{tag}>"
LATE = {  # the first record is at 40 s
    "t.csv": "time,node,x,y\n40,a,200,200\n41,a,201,200\n",
    "t.movements": "40 200 200 41 201 200\n",
    "t.fcd.xml": f"<fcd-export>{_CAR.format(40, 200)}{_CAR.format(41, 201)}</fcd-export>\n",
    "t.anim": (
        f"<mobility_trace><create>{_PLACE.format(40, 200, tag='location')}</create>"
        f"<waypoint>{_PLACE.format(41, 201, tag='destination')}</waypoint></mobility_trace>\n"
    ),
}


def table(rows: str) -> str:
    return "time,node,x,y\n" + rows.replace(" ", "\n")


@pytest.mark.parametrize(("option", "rows", "warnings", "choices"), FLAWS)
def test_each_flaw_has_a_default_and_an_option_that_gets_no_warning(tmp_path, option, rows, warnings, choices):
    for choice, x in choices.items():
        movement = read(tmp_path, table(rows), **{option: choice})
        assert x_at(movement, 3, host=-1) == [x]
        assert codes(movement) == ([] if choice else warnings)
        assert movement.assumptions or choice == "file"


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("option", "rows", "warnings", "choices"), FLAWS)
def test_the_saved_scenario_replays_the_cleaned_movement(tmp_path, option, rows, warnings, choices):
    (tmp_path / "x.csv").write_text(table(rows))
    (tmp_path / "x.toml").write_text('run.duration = 6\nrun.deadline = 1\nmobility.trace = "x.csv"\n')
    for choice, x in choices.items():
        scenario = topologies.load(tmp_path / "x.toml", {f"mobility.{option}": choice} if choice else {})
        saved = topologies.load(runner.run(scenario, tmp_path / str(choice)) / "scenario.toml")
        assert x_at(scenario.movement(), 3, host=-1) == x_at(saved.movement(), 3, host=-1) == [x]


@pytest.mark.parametrize(
    ("name", "absent", "up_before"),
    [
        ("t.csv", "down", False),
        ("t.csv", "stay", True),
        ("t.movements", "down", False),
        ("t.movements", None, True),
        ("t.fcd.xml", None, False),
        ("t.fcd.xml", "stay", True),
        ("t.anim", None, False),
    ],
)
def test_the_absent_option_applies_before_the_first_record(tmp_path, name, absent, up_before):
    [trajectory] = read(tmp_path, LATE[name], name, time_zero="file", absent=absent).trajectories
    assert (trajectory.present(20), trajectory.present(40), trajectory.present(41)) == (up_before, True, True)
    [trajectory] = read(tmp_path, LATE[name], name, time_zero="first", absent=absent).trajectories
    assert trajectory.always_present


def test_absent_down_clips_declared_presence_to_the_records(tmp_path):
    text = "#3D\n#roamcast-present -inf 1 3 5 20 inf\n2 1 1 1 10 2 2 2\n0 1 1 1 30 2 2 2\n"
    assert read(tmp_path, text, "t.movements", absent="down").trajectories[0].presence.tolist() == [[3, 5]]


def test_bonnmotion_hosts_wait_outside_their_waypoints(tmp_path):
    movement = read(tmp_path, "0 1 1 40 2 2 90 5 5\n20 7 1 30 9 5\n", "x.movements")
    assert x_at(movement, 0, 80, host=1) == [7, 9]
    assert not movement.warnings


def test_an_unplaced_host_starts_at_the_height_of_the_others(tmp_path):
    text = "0 nem:1 location gps 50,7,500\n0 nem:2 pathloss nem:1,60\n10 nem:1 location gps 50.0001,7,500\n"
    assert read(tmp_path, text, "t.eel", unplaced="origin").positions(0)[1].tolist() == [0, 0, 500]


@pytest.mark.parametrize(("silence", "present"), [(3000, True), (4000, False)])
def test_a_receiver_is_down_during_a_gap_of_over_an_hour(tmp_path, silence, present):
    rows = "".join(f"{t},50.0000{k},7\n" for k, t in enumerate((0, 1, 2, 3, silence)))
    assert read(tmp_path, "time,lat,lon\n" + rows).present(100)[0] == present


def test_a_pause_is_a_gap_only_with_max_gap(tmp_path):
    text = table(STEADY + "200,a,2,0")
    assert x_at(read(tmp_path, text, gaps="down"), 50) == [2]
    assert x_at(read(tmp_path, text, max_gap=99), 50) == [None]


def test_a_step_of_exactly_max_gap_is_no_gap(tmp_path):
    (tmp_path / "t.csv").write_text("t,host,x,y\n" + "".join(f"{k / 10},a,{k},5\n" for k in range(400)))
    assert ["gaps" in mobility.read(tmp_path / "t.csv", max_gap=limit).summary() for limit in (0.1, 0.099)] == [
        False,
        True,
    ]


@pytest.mark.parametrize("later", ["", "830,a,700,5\n"])
@pytest.mark.parametrize("seen", ["", "800,a,59,5\n"], ids=["a gap", "a pause"])
def test_a_row_without_coordinates_hides_no_gap_before_it(tmp_path, seen, later):
    rows = "".join(f"{t},a,{t},5\n" for t in range(60))
    (tmp_path / "t.csv").write_text(f"t,host,x,y\n{rows}{seen}800,a,,\n{later}")
    assert mobility.read(tmp_path / "t.csv", gaps="down").present(400.0)[0] == bool(seen)


def _sampled(path: Path, times: np.ndarray, **options: object) -> Movement:
    """Read a table in which host 0 has these times, and ten others have a sample every 120 s."""
    trajectories = [
        Trajectory(own, np.column_stack((own, 0 * own))) for own in (times, *[np.arange(0.0, 3601, 120)] * 10)
    ]
    mobility.write(
        Movement(list(map(str, range(11))), trajectories, 3600, origin=Origin(50, 7) if "geo" in path.name else None),
        path,
    )
    return mobility.read(path, **options)


@pytest.mark.parametrize("name", ["x.csv", "geo.csv"])
def test_a_gap_of_a_fast_host_is_found_among_slow_hosts(tmp_path, name):
    times = np.concatenate((np.arange(100.0), np.arange(500.0, 560), [3600]))
    down = _sampled(tmp_path / name, times, gaps="down")
    assert down.present(300.0).tolist() == [False] + [True] * 10
    assert _sampled(tmp_path / name, times, max_gap=4000.0).present(300.0).all()


@pytest.mark.parametrize("steps", [[1, 1, 1, 1, 1, 1, 1, 1193, 1200, 1200], [1, 1, 178] * 20], ids=["few", "uneven"])
def test_irregular_waypoints_have_no_gaps(tmp_path, steps):
    assert not _sampled(tmp_path / "x.csv", np.cumsum([0.0, *steps])).assumptions


def test_the_jump_after_a_gap_is_not_a_teleport(tmp_path):
    movement = read(tmp_path, table(STEADY + "2000,a,90,90"), gaps="stay", max_gap=60, max_speed=30)
    assert movement.assumptions == ("gaps turned into jumps (1)",)
    assert x_at(movement, 1999, 2000) == [2, 90]


@pytest.mark.parametrize("choice", [None, "down", "line", "stay"])
def test_an_instantaneous_jump_is_kept(tmp_path, choice):
    movement = read(tmp_path, "#2D\n0 1 1 5 1 1 5 500 500 9 501 501\n", max_speed=30, teleports=choice)
    assert x_at(movement, 4.99, 5) == [1, 500]
    assert not movement.warnings


@pytest.mark.parametrize("step", ["1e-320", "1e-200"])
def test_a_step_that_would_overflow_is_refused(tmp_path, step):
    (tmp_path / "x.csv").write_text(f"node,time,x,y\na,0,0,0\na,{step},0.5,0\na,9,50,0\n")
    with pytest.raises(TraceError, match=f"host a that takes only {step} s"):
        mobility.read(tmp_path / "x.csv")


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("first", [0.1, 0.3, 19.7, 1_700_000_000.3])
@pytest.mark.parametrize("by", ["time_zero", "start"])
def test_a_shifted_trace_equals_one_that_begins_at_zero(tmp_path, first, by):
    def window(name: str, head: str, row: str, zero: float, **options: object) -> mobility.Movement:
        (tmp_path / name).write_text(head + "".join(row.format(n, zero, zero + n) for n in range(1, 70)))
        movement = mobility.read(tmp_path / name, time_zero="first" if by == "time_zero" else "file", **options)
        return movement.window(0 if by == "time_zero" else zero, 68.5)

    row = "{1:.1f},{0},5,5\n{2:.1f},{0},5,9\n"
    trajectories = [window("t.csv", "t,host,x,y\n", row, zero, absent="down").trajectories for zero in (0, first)]
    for one, other in zip(*trajectories, strict=True):
        assert (one.times.tolist(), one.presence.tolist()) == (other.times.tolist(), other.presence.tolist())
    one, other = (window("t.contacts", "", "0 {0} {1:.1f} {2:.1f}\n", zero).links.tolist() for zero in (0, first))
    assert one == other


def test_a_teleport_is_described_by_its_first_case_and_each_choice_is_counted(tmp_path):
    text = table("0,a,0,0 2,a,9,0 0,b,0,0 3,b,3,0 5,b,803,0 6,b,2803,0 0,c,0,0 1,c,900,0")
    [warning] = read(tmp_path, text).warnings
    assert warning.message == "host b moves 800 m in 2 s at 3 s"
    assert "moves over 350 m/s interpolated (3)" in read(tmp_path, text).assumptions
    text = "#2D\n0 0 0 3 3 0 5 803 0 6 2803 0\n"
    limited = read(tmp_path, text, max_speed=400)
    assert (limited.assumptions, limited.warnings) == (("moves over 400 m/s spent down (1)",), ())
    assert x_at(limited, 4, 5, 5.5, 6) == [403, 803, None, 2803]


def test_a_quick_move_of_less_than_a_meter_is_no_teleport(tmp_path):
    assert not read(tmp_path, "#2D\n0 0 0 0.001 0.9 0 9 5 0\n").warnings


@pytest.mark.parametrize(("step", "silence", "gaps"), [(1, 60, 0), (1, 61, 1), (20, 200, 0), (20, 201, 1)])
def test_a_gap_lasts_over_ten_steps_and_over_a_minute(tmp_path, step, silence, gaps):
    times = [0, step, 2 * step, 3 * step, 3 * step + silence]
    movement = read(tmp_path, table(" ".join(f"{time},a,{time},0" for time in times)))
    assert movement.assumptions == ("gaps interpolated (1)",) * gaps


def test_a_long_gap_is_interpolated_in_meters_and_in_a_track_without_times(tmp_path):
    assert read(tmp_path, table(STEADY + "9000,a,9,0")).present(100)[0]
    points = "".join(f'<trkpt lat="{lat}" lon="7"/>' for lat in (50, 50.00001, 50.00002, 50.00003, 50.1))
    assert read(tmp_path, f"<gpx><trk>{points}</trk></gpx>").present(100)[0]


@pytest.mark.parametrize(
    ("name", "text", "zero"),
    [
        ("t.csv", table("3600,a,0,0 3610,a,9,0"), 0),
        ("t.csv", table("3601,a,0,0 3610,a,9,0"), 3601),
        ("t.csv", table("5,a,0,0 6,a,1,0 7,a,2,0"), 5),
        ("t.contacts", "0 1 3600 3700\n", 0),
        ("t.contacts", "0 1 5000 10000\n", 0),
        ("t.contacts", "0 1 5001 10000\n", 5001),
    ],
)
def test_only_an_ordinary_wait_for_the_first_record_is_kept(tmp_path, name, text, zero):
    assert read(tmp_path, text, name).time_offset == zero


def test_a_warm_up_before_zero_is_kept_unless_time_counts_from_the_first_record(tmp_path):
    text = "#2D\n-4 0 0 6 20 0\n"
    kept, shifted = (read(tmp_path, text, time_zero=choice) for choice in (None, "first"))
    assert (x_at(kept, 0), kept.duration, kept.assumptions) == ([8], 6, ("4 s before time 0 not replayed",))
    assert (x_at(shifted, 0), shifted.duration, shifted.assumptions) == ([0], 10, ("time counted from -4 s",))


def test_a_declared_duration_that_ends_before_the_first_record_counts_from_it(tmp_path):
    for declared, duration in ((30, 30), (1050, 50)):
        (tmp_path / "x.params").write_text(f"duration={declared}")
        assert read(tmp_path, "1000 0 0 1020 9 0\n", "x.movements").duration == duration


def test_dropping_heights_keeps_the_absences(tmp_path):
    movement = read(tmp_path, "#3D\n#roamcast-present 2 5\n0 0 1 7 10 10 1 7\n", "t.movements", dimensions=2)
    assert (movement.dimensions, x_at(movement, 1, 3, 6)) == (2, [None, 3, None])


def test_the_warning_about_unplaced_hosts_names_the_first_and_what_becomes_of_it(tmp_path):
    text = '$n(2) set X_ 4\n$ns_ at 1 "$n(5) setdest 4 3 1"\nset n(1) [$ns_ node]\n'
    [warning] = read(tmp_path, text).warnings
    assert warning.message == "host 5 has no starting position and starts at 0, 0 (2 in all)"
    assert [read(tmp_path, text, unplaced=choice).names for choice in ("drop", "origin")] == [["2"], ["1", "2", "5"]]
