"""Scenarios that follow a trace."""

import tomllib

import pytest

from roamcast import mobility, topologies
from roamcast.cli.commands.trace.text import scenario as suggested_scenario
from roamcast.cli.main import main
from roamcast.emulation import runner
from roamcast.mobility import statistics

FIRST = "$node_(0) set X_ 5\n$node_(0) set Y_ 6\n"


def _scenario(tmp_path, name, text, rest="", duration=30, hosts=""):
    (tmp_path / name).write_text(text)
    (tmp_path / "x.toml").write_text(
        f'[run]\nduration = {duration}\ndeadline = 5\n{hosts}\n[mobility]\ntrace = "{name}"\n{rest}\n'
    )
    return topologies.load(tmp_path / "x.toml")


@pytest.mark.parametrize(
    ("name", "text", "rest", "found"),
    [
        ("x.movements", "0 1 1 60 9 9\n", 'zero_speed = "jump"', "mobility.zero_speed"),
        ("x.tcl", FIRST, "dimensions = 3", "dimensions = 3 for a trace without heights"),
        ("x.movements", "0 1 1 60 9 9\n", "dimensions = 4", "mobility.dimensions"),
        ("x.movements", "0 1 2 3 10 4 5 6 20 21 8 9\n", "", "dimensions = 2 or 3"),
        ("x.dat", "LINESTRING (0 0, 1 1)\n", "", "x.dat: looks like WKT"),
    ],
)
def test_options_and_formats_that_do_not_fit_are_refused(tmp_path, name, text, rest, found):
    with pytest.raises(topologies.ScenarioError, match=found):
        _scenario(tmp_path, name, text, rest)


def test_dimensions_and_jumps_are_played(tmp_path):
    scenario = _scenario(tmp_path, "x.movements", "0 1 2 3 10 4 5 6 20 21 8 9\n", "dimensions = 3", duration=15)
    assert scenario.movement().positions(0.0).tolist() == [[1, 2, 3]]
    legs = '$ns_ at 5 "$node_(0) setdest 50 60 0"\n$ns_ at 20 "$node_(0) setdest 50 80 1"\n'
    scenario = _scenario(tmp_path, "x.tcl", FIRST + legs, 'zero_speed = "jump"', 10)
    assert scenario.movement().positions(7.0).tolist() == [[50, 60]]


@pytest.mark.parametrize(
    ("name", "text", "hint"),
    [
        ("x.scen", FIRST + '$ns_ at 1.2345 "$node_(0) setdest 5 16 1"\n', "x.ns_params"),
        ("x.movements", "0 1 1 8.765 4 4 20 9 9\n", "x.params"),
        ("x.txt", "0 1 1 8.765 4 4 20 9 9\n", "x.params"),
    ],
)
def test_a_trace_that_is_too_short_names_the_file_that_declares_more(tmp_path, name, text, hint):
    rest = 'format = "bonnmotion"' if name.endswith("txt") else ""
    with pytest.raises(topologies.ScenarioError, match=f"in {hint} next to it declares more"):
        _scenario(tmp_path, name, text, rest)
    (tmp_path / hint).write_text("set val(duration) 30\nduration=30\n")
    _scenario(tmp_path, name, text, rest)


@pytest.mark.parametrize(("first", "start", "x"), [(10, 9, 9), (10, 11, 11), (10**9, 11, 11), (10**9, 10**9 + 11, 11)])
def test_start_counts_from_the_first_record_unless_it_is_beyond_the_duration(tmp_path, first, start, x):
    log = "t,x,y\n" + "".join(f"{first + k},{k},0\n" for k in range(101))
    scenario = _scenario(tmp_path, "x.csv", log, f"start = {start}")
    assert scenario.movement().positions(0)[0, 0] == pytest.approx(x)


def test_heights_and_absences_are_accepted_together(tmp_path):
    high = FIRST + "$node_(0) set Z_ 3\n" + '$ns_ at 1 "$node_(0) setdest 50 50 1"\n'
    switches = '$ns_ at {} "$g(0) start"\n'
    movement = _scenario(tmp_path, "x.tcl", high + switches.format(9)).movement()
    assert not movement.present(8.9)[0]
    assert movement.positions(9)[0, 2] == 3
    for text, rest in (
        (high + switches.format(0), ""),
        (high.replace("Z_ 3", "Z_ 0") + switches.format(9), ""),
        (high + switches.format(9), "start = 10"),
    ):
        assert len(_scenario(tmp_path, "x.tcl", text, rest).names) == 1


def test_a_saved_scenario_gives_the_same_bytes_for_any_attribute_order(tmp_path):
    event = "event = {b = {uniform = [0, 1]}, a = 1}"
    workload = f"[workload]\nkinds = 2\n{event}\n[[workload.publish]]\nat = 12\n{event}"
    first = runner.run(_scenario(tmp_path, "x.movements", "0 1 1 60 9 9\n0 2 2 60 8 8\n", workload), tmp_path / "a")
    again = runner.run(topologies.load(first / "scenario.toml"), tmp_path / "b")
    assert (first / "nodes" / "0.jsonl").read_bytes() == (again / "nodes" / "0.jsonl").read_bytes()


def test_the_scenario_that_inspect_suggests_replays_what_it_describes(tmp_path):
    (tmp_path / "late.contacts").write_text("0 1 90000 90100\n")
    keys = {"trace": str(tmp_path / "late.contacts"), "time_zero": "file"}
    lines = suggested_scenario(mobility.read(keys["trace"], time_zero="file"), keys, None)
    assert topologies.build(tomllib.loads("\n".join(lines[1:]))).movement().links.tolist() == [(0, 1, 0, 100)]


def test_statistics_of_a_contact_trace_leave_out_absent_hosts(tmp_path):
    presence = "# roamcast host 0 present 2 4 6 inf\n# roamcast host 1 present -inf 7\n"
    (tmp_path / "few.contacts").write_text(presence + "0 1 0 10\n0 2 4 6\n1 2 3 3\n1 2 7 7\n2 3 0 10\n")
    movement = mobility.read(tmp_path / "few.contacts")
    assert movement.contacts(1).tolist() == [(2, 3, 0, 10), (0, 1, 2, 4), (1, 2, 3, 3), (0, 1, 6, 7)]
    assert statistics.network(movement, 1, 0, 10).partitions.min() == 2


def test_generated_contacts_cannot_have_an_origin(tmp_path, capsys):
    options = "--hosts 2 --duration 9 --set area=[90,90] --to contacts --range 50 --origin 50 8".split()
    assert main(["trace", "generate", "static_random", str(tmp_path / "contacts"), *options]) == 2
    assert "--origin: found together with --range" in capsys.readouterr().err
