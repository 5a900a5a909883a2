"""Sidecar files of ns-2 scripts, and commands hidden in lines for $god_."""

from __future__ import annotations

from pathlib import Path

import pytest

from roamcast import mobility, topologies

CARS = 'run.duration = 60\nmobility.trace = "mobility.tcl"\nmobility.unplaced = "origin"\n'
LEG, LATE = '$ns_ at 0 "$node_(0) setdest 100 0 1"\n', '$ns_ at 30 "$g(0) start"\n'


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(name, text):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)
    return Path(name)


def load(text):
    return topologies.load(write("x.toml", text))


def test_files_next_to_a_linked_trace_are_read():
    Path("mobility.tcl").symlink_to(write("store/abc.tcl", LEG))
    write("activity.tcl", LATE)
    assert not load(CARS).movement().present(5).any()


def test_a_link_to_nothing_next_to_a_trace_is_refused():
    Path("activity.tcl").symlink_to("gone")
    with pytest.raises(mobility.TraceError, match="a link to nothing"):
        mobility.read(write("mobility.tcl", LEG))


def test_a_command_within_a_line_for_god_is_refused():
    with pytest.raises(mobility.TraceError):
        mobility.read(write("x.tcl", LEG + "$god_ new_node [$node_(0) set X_ 77]\n"))


def test_a_comment_among_parameters_continues_after_a_backslash():
    write("x.ns_params", "set val(nn) 1\n# old \\\nset val(duration) 900\n")
    assert mobility.read(write("x.tcl", LEG)).duration == 100


@pytest.mark.parametrize("line", ["$god_ set-dist 0 1 1", '$ns_ at 2 "$god_ set-dist 0 1 1"', "$god_ new_node $n "])
def test_a_leg_glued_to_a_line_for_god_is_refused(line):
    with pytest.raises(mobility.TraceError):
        mobility.read(write("x.tcl", LEG + line + LEG))
