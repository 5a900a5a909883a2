"""The Tcl commands of ns-2 scripts: which are read, skipped or refused."""

import numpy as np
import pytest

from roamcast import mobility
from roamcast.mobility import TraceError
from tests.support.inputs.traces import (
    PLACED,
    read,
    refusal,
)

LEG = '$ns_ at 0 "$node_(0) setdest 100 0 1"\n'


@pytest.mark.parametrize(
    "text",
    [
        '$node_(3) set X_ 0\n$node_(3) set Y_ 0\n$ns_ at 1 "$node_(3) setdest 10 0 2"',
        '$ns at 1.0 " $n(3) setdest 10 0 2 "\r\n$n(3) set Y_ 0\r\n$n(3) set X_ 0\r\n',
        '$ns_ at 1 "\\$node(3) setdest 10.0 0.0 2.0"; # to the east\n\n#$ns_ at 2 "$node(3) setdest 0 0 9"',
        "$ns at 1 {$n3 setdest 1e1 0 2}\n$n3 set X_ 0 ;# NSG2\n",
        'set god_ [God instance]\n$god_ set-dist 0 1 1\n$ns_ at 1 "$god_ set-dist 1 2 1"\n'
        '$ns_ at 1 "$node_(3) setdest 7 7 7"\n$ns_ at 1 "$node_(3) setdest 10 0 2"',
        '$ns_ at 4 "$node_(3) setdest 10 0 2"\n$ns_ at 1 "$node_(3) setdest 10 0 2"\n',
        '$ns_ at 1 "$node_(03) setdest 10 0 2 0.0"\n',  # the last number is a status, because no node sets z
    ],
)
def test_dialects(tmp_path, text):
    path = tmp_path / "x.tcl"
    path.write_bytes(text.encode())
    movement = mobility.read(path)
    assert (movement.names, movement.dimensions, movement.duration) == (["3"], 2, 6.0)
    assert movement.positions(0.5).tolist() == [[0, 0]]
    assert movement.positions(3.5) == pytest.approx(np.array([[5, 0]]))
    assert movement.positions(60.0).tolist() == [[10, 0]]


@pytest.mark.parametrize(
    "text",
    [
        "$node_(0) set X_ 1; $node_(0) set Y_ 2",
        "$node_(0) set X_ 1 ;# east\n  $node_(0) set Y_ 2  # north",
        "$node_(0) set X_ \\\n1\n$node_(0) set Y_ 2\n",
        "# a comment goes on \\\n$node_(0) set X_ 9\n$node_(0) set X_ 1;$node_(0) set Y_ 2;",
    ],
)
def test_commands_may_share_or_span_lines(tmp_path, text):
    assert read(tmp_path, text, "x.tcl").positions(0.0).tolist() == [[1.0, 2.0]]


def test_several_commands_at_one_time(tmp_path):
    movement = read(tmp_path, '$ns_ at 1 "$node_(0) setdest 3 0 1; $node_(1) setdest 0 4 1"')
    assert movement.positions(9.0).tolist() == [[3.0, 0.0], [0.0, 4.0]]


@pytest.mark.extended_after(11)
@pytest.mark.parametrize(
    "line",
    [
        "for {set i 1} {$i < 10} {incr i} { $node_($i) set X_ 400.0 }",
        "for {set i 1} {$i < 10} {incr i} {\n  $node_($i) set X_ 400.0\n}",
        "foreach i {1 2 3} { $node_($i) set X_ 400.0 }",
        "while {$i < 3} {",
        "if {1} { $node_(1) set X_ 4 }",
        "proc place {} {",
        "}",
        "eval $node_(1) set X_ 4",
        "source others.tcl",
        "incr i",
        "$node_(1) set X_ [expr $i*40]",
        "$node_(1) set X_ $x",
        "$node_($i) set X_ 40",
        "set n $node_(1)",
        "[lindex $nodes 1] set X_ 4",
        "$sink set X_ 5",
        "$::node_(0) set X_ 5",
        "${node_(0)} set X_ 5",
        "$node_(0) set X_ 5 $node_(0) set Y_ 6",
        "$node_(0) set x_ 5",
        "$node_(0) SET X_ 5",
        "$node_(0) move 4 5",
        "$node_(0) random-motion 1",
        '$ns_ at 1 "$node_($i) setdest 4 5 6"',
        '$ns_ at 1 "$::node_(0) setdest 4 5 6"',
        '$ns_ at $t "$node_(0) setdest 4 5 6"',
        '$ns_ at 1 "$node_(0) setdest [expr 2*2] 5 6"',
        '$ns_ at 1 "$node_(0) setdest 4 5 $speed"',
        '$ns_ at 1 "for {set i 0} {$i < 3} {incr i} {$node_(0) setdest 4 5 6}"',
        '$ns_ at 1 "move_all"',
        '$ns_ at 1 "$node_(0) setdest 4 5 6',
        "$ns_ at 1 {\n$node_(0) setdest 4 5 6\n}",
        '$ns_ after 1 "$node_(0) setdest 4 5 6"',
        "some words",
    ],
)
def test_tcl_that_may_move_nodes_is_refused_with_its_line(tmp_path, line):
    assert refusal(tmp_path, f"# by a script\n{PLACED}{line}\n").startswith("trace:4: ")


@pytest.mark.parametrize(
    "line",
    [
        "set god_ [God instance]",
        "$god_ set-dist 0 0 1",
        '$ns_ at 3 "$god_ set-dist 0 0 1"',
        "set node_(0) [$ns_ node]",
        "$node_(0) random-motion 0",
        "$ns_ initial_node_pos $node_(0) 20",
        '  # $ns_ at 3 "$node_(0) setdest 1 1 1"',
        "\t",
    ],
)
def test_setup_commands_are_skipped(tmp_path, line):
    movement = read(tmp_path, PLACED + line + "\n")
    assert (movement.positions(9.0).tolist(), movement.warnings) == ([[5.0, 6.0]], ())


@pytest.mark.parametrize(
    "line",
    [
        "set val(x) 500",
        "set opt(stop) 100",
        'puts "hello"',
        '$ns_ at 3 "$cbr_(0) start"',
        '$ns_ at 9 "$node_(0) reset";',
        "set udp0 [new Agent/UDP]",
        "$ns_ attach-agent $node_(0) $udp0",
        "Phy/WirelessPhy set RXThresh_ 3e-10",
        "$udp0 set fid_ 2",
        "$ns_ run",
    ],
)
def test_other_known_commands_are_counted(tmp_path, line):
    movement = read(tmp_path, PLACED + line + "\n")
    assert "commands without movement skipped (1)" in movement.assumptions
    assert not movement.warnings
    assert movement.positions(9.0).tolist() == [[5.0, 6.0]]


@pytest.mark.parametrize(
    ("name", "text", "problem"),
    [
        ("x.tcl", "puts hello\n", "found no node"),
        ("x.tcl", "\n$node_(0) set X_ here\n", ':2: found "here"; expected a number'),
        ("x.tcl", "$node_(0) set X_\n", ":1: found X_ without a number"),
        ("x.tcl", '$ns_ at 1 "$node_(0) setdest 1 2"\n', ":1: found setdest with 2 numbers; expected x y speed"),
        ("x.tcl", '$ns_ at 1 "$node_(0) setdest 1 2 3 4 5"\n', ":1: found setdest with 5 numbers"),
        ("x.tcl", '$ns_ at 1 "$node_(0) setdest 1 2 -3"\n', ":1: found speed -3; expected 0 m/s (stop) or more"),
        (
            "x.tcl",
            '$ns_ at 1 "$node_($i) setdest 1 2 3"\n',
            ':1: found "$node_($i)"; expected a node, such as $node_(0)',
        ),
        ("x.tcl", '$ns_ at $t "$node_(0) setdest 1 2 3"\n', ':1: found "$t"; expected a number'),
        ("x.tcl", "$node_(0) setdest 1 2 3\n", "`$ns_ at TIME"),
        ("x.tcl", '$ns_ at 5 "$node_(0) set X_ 3 4"\n', ":1: found X_ without exactly one number"),
    ],
)
def test_malformed_commands_are_refused(tmp_path, name, text, problem):
    path = tmp_path / name
    path.write_text(text)
    with pytest.raises(TraceError) as caught:
        mobility.read(path)
    assert str(caught.value).startswith(str(path))
    assert problem in str(caught.value)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    "line",
    [
        '$ns_ at 1 "$node_(0) setdest 1 1 1{}x"',
        '$ns_ at 1 "$node_(0) setdest 1 1 1"{}x',
        '$ns_ at 1 "$g(1) start"{}x',
    ],
)
def test_long_runs_of_blanks_cause_no_backtracking(tmp_path, line):
    assert ":1: " in refusal(tmp_path, line.format(" " * 100_000))


def test_a_stray_quote_is_accepted_only_after_a_closing_quote(tmp_path):
    placed = "$node_(0) set X_ 1\n$node_(0) set Y_ 31"
    read(tmp_path, f'{placed}\n$ns_ at 0 "$node_(0) set Z_ 0" "\n', "x.tcl")
    with pytest.raises(mobility.TraceError, match="2: found unclosed quotes"):
        read(tmp_path, f'{placed}"\n', "x.tcl")


@pytest.mark.parametrize(
    "line",
    [
        "$god_ new_node [$node_(0) set X_ 77]",
        "$god_ set-dist 0 1 1" + LEG,
        '$ns_ at 2 "$god_ set-dist 0 1 1"' + LEG,
        "$god_ new_node $n " + LEG,
    ],
)
def test_movement_inside_a_god_object_command_is_refused(tmp_path, line):
    assert refusal(tmp_path, LEG + line).startswith("trace:2: ")


def test_an_unprintable_name_is_refused(tmp_path):
    assert "printable" in refusal(tmp_path, PLACED.replace("(0)", "(\x1bc)"))


def test_each_continued_command_is_joined_alone_and_keeps_its_first_line(tmp_path):
    text = "# ends in a backslash \\\\\n$node_(0) set \\\nX_ \\\n1\n$node_(0) set Y_ \\\n2 \\"
    assert read(tmp_path, text, "x.tcl").positions(0).tolist() == [[1, 2]]
    assert refusal(tmp_path, text + "\n\n$node_(1) \\\nset \\\nX_ here", "x.tcl").startswith("x.tcl:8: ")
