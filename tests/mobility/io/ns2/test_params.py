"""The duration and the number of nodes in .ns_params files and header comments."""

import gzip

import pytest

from tests.support.inputs.traces import (
    PLACED,
    codes,
    read,
    refusal,
)

CORE = "# nodes: 1, max time: {}, max x: 600.00, max y: 600.00\n" + PLACED + '$ns_ at 1 "$node_(0) setdest 5 16 1"\n'


@pytest.mark.parametrize("packed", [False, True])
@pytest.mark.parametrize(
    "params",
    [
        'set val(duration) "30"',
        "set val(duration) {30}",
        "set val(duration) 30;",
        "set val(duration) 30 ;# s",
        "set opt(stop)\t30.0",
        "# length\n\nset duration 30 # s",
        "set val(nn) 1; set val(duration) 3e1",
    ],
)
def test_tcl_spellings_of_the_duration(tmp_path, params, packed):
    (tmp_path / f"x.ns_params{'.gz' if packed else ''}").write_bytes(
        gzip.compress(params.encode()) if packed else params.encode()
    )
    movement = read(tmp_path, PLACED, "x.ns_movements")
    assert movement.duration == 30
    assert not movement.warnings


@pytest.mark.parametrize(
    ("params", "problem"),
    [
        ("set val(nn) 4\n", "found 1 nodes, but 4 in x.ns_params"),
        ("set val(nn) 1\nset val(duration) -5\n", ":2: found a duration of -5"),
        ("set val(duration) 5\nset opt(stop) 50\n", ":2: found a second duration, 50 after 5"),
        ("set val(nn) 1\nset val(nn) 2\n", ":2: found a second number of nodes, 2 after 1"),
        ("set val(duration) [expr 10*3]\n", ":1: "),
        ("set val(duration) $t\n", ":1: "),
        ("set val(nn) [expr 1+1]\n", ":1: "),
        ("set val(duration) 1 000\n", ":1: "),
        ("set val(duration) 30,5\n", ":1: "),
        ("set val(duration) 30s\n", ":1: "),
        ("set val(duration)\n", ":1: "),
        ('set val(duration) "30 s"\n', ":1: "),
        ("set val(nn) nan\n", ":1: "),
    ],
)
def test_invalid_params_are_refused(tmp_path, params, problem):
    (tmp_path / "x.ns_params").write_text(params)
    assert problem in refusal(tmp_path, PLACED, "x.ns_movements")


def test_a_comment_continues_after_a_backslash(tmp_path):
    (tmp_path / "x.ns_params").write_text("set val(nn) 1\n# old \\\nset val(duration) 900\n")
    assert read(tmp_path, PLACED, "x.tcl").duration == 0


@pytest.mark.parametrize(("declared", "duration"), [("27.000000", 27), ("2.7e1", 27), ("4", 11)])
def test_the_header_can_extend_the_trace_but_not_shorten_it(tmp_path, declared, duration):
    assert read(tmp_path, CORE.format(declared)).duration == duration


def test_an_invalid_time_in_the_header_is_refused(tmp_path):
    assert ':1: found "long"; expected a number' in refusal(tmp_path, CORE.format("long"))


@pytest.mark.parametrize(("nodes", "expected"), [(1, []), (3, ["incomplete-trace"])])
def test_fewer_nodes_than_declared_get_a_warning(tmp_path, nodes, expected):
    assert codes(read(tmp_path, f"# nodes: {nodes}, pause: 0.00, max speed: 20.00\n{PLACED}")) == expected
