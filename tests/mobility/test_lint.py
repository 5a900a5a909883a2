"""Warnings about a movement: the tail of a generated trace, disjoint hosts and placeholder positions."""

from __future__ import annotations

import tomllib
from pathlib import Path

import pytest

from roamcast import mobility, topologies
from roamcast.emulation import runner
from tests.support.command import here
from tests.support.inputs.traces import (
    TRACES,
    codes,
    read,
)

SETDEST = TRACES / "ns2/setdest_sd1_20.txt"  # setdest -t 200


def warns_of_tail(trace: Path, duration: float, start: float = 0) -> bool:
    scenario = topologies.build({"run": {"duration": duration}, "mobility": {"trace": str(trace), "start": start}})
    return any(warning.code == "trace-tail" for warning in runner.warnings(scenario))


def _legs(name, hosts):
    """Each host has a leg until 10 s and one until 20 s, but the last host's second leg takes until 100 s."""
    legs = [(host, k, 90 if k and host == hosts - 1 else 10) for host in range(hosts) for k in (0, 1)]
    if name == "t.tcl":
        lines = [f"$node_({host}) set {axis}_ 0" for host in range(hosts) for axis in "XY"]
        lines += [f'$ns_ at {10 * k} "$node_({host}) setdest {90 * k + 90} 0 {90 / took}"' for host, k, took in legs]
    elif name == "t.glomo_mobility":
        lines = [f"{host} 0S (0, 0, 0)" for host in range(hosts)]
        lines += [f"{host} {10 * k + took}S ({90 * k + 90}, 0, 0)" for host, k, took in legs]
    else:
        place = "<xpos>{}</xpos><ypos>0</ypos>".format
        nodes = "".join(f"<node><node_id>{host}</node_id>{place(0)}</node>" for host in range(hosts))
        lines = [f"<simulation><node_settings>{nodes}</node_settings><mobility>"]
        for host, k, took in legs:
            times = f"<start_time>{10 * k}</start_time><end_time>{10 * k + took}</end_time>"
            lines.append(f"<position_change><node_id>{host}</node_id>{times}{place(90 * k + 90)}</position_change>")
        lines.append("</mobility></simulation>")
    return "\n".join(lines) + "\n"


@pytest.mark.parametrize(("start", "duration", "warns"), [(0, 200, False), (0, 400, True), (150, 100, True)])
def test_a_run_into_the_tail_gets_a_warning(start, duration, warns):
    assert warns_of_tail(SETDEST, duration, start) == warns


def test_inspect_warns_of_the_tail_and_suggests_a_run_without_it(tmp_path):
    result = here("trace", "inspect", SETDEST, cwd=tmp_path)
    assert "trace-tail" in result.stdout + result.stderr
    assert 199 <= tomllib.loads(result.stdout[result.stdout.index("[run]") :])["run"]["duration"] < 210


@pytest.mark.parametrize("name", ["t.tcl", "t.glomo_mobility", "t.xml"])
@pytest.mark.parametrize(("hosts", "tail"), [(10, 80), (3, 0)])
def test_formats_of_legs_have_a_tail_unless_the_script_is_short(tmp_path, name, hosts, tail):
    (tmp_path / name).write_text(_legs(name, hosts))
    assert mobility.read(tmp_path / name).tail == pytest.approx(tail)


def test_a_declared_duration_has_no_tail(tmp_path):
    (tmp_path / "t.tcl").write_text(_legs("t.tcl", 10))
    (tmp_path / "t.tcl.ns_params").write_text("set val(duration) 100\n")
    assert not warns_of_tail(tmp_path / "t.tcl", 100)


@pytest.mark.parametrize(("start", "expected"), [(5, []), (3600, ["disjoint-hosts"])])
def test_hosts_that_never_coexist_get_a_warning(tmp_path, start, expected):
    assert codes(read(tmp_path, f"t,node,x,y\n0,a,0,0\n9,a,1,1\n{start},b,0,0\n{start + 9},b,1,1\n")) == expected


@pytest.mark.parametrize(
    ("position", "visits", "warns"),
    [(-9999, (5, 12), True), (0, (5, 12), True), (-9999, (5,), False), (480, (5, 12), False)],
)
def test_repeated_visits_to_a_remote_point_get_a_warning(tmp_path, position, visits, warns):
    line = " ".join(f"{100 * k}" + 2 * f" {position if k in visits else 500 + 5 * k}" for k in range(20))
    assert codes(read(tmp_path, f"#2D\n{line}\n")) == ["placeholder-position"] * warns
