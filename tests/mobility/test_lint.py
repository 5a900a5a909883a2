"""Warnings about a movement: the tail of a generated trace, disjoint hosts and placeholder positions."""

from __future__ import annotations

import tomllib
from pathlib import Path

import pytest

from roamcast import topologies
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


@pytest.mark.parametrize(("start", "duration", "warns"), [(0, 200, False), (0, 400, True), (150, 100, True)])
def test_a_run_into_the_tail_gets_a_warning(start, duration, warns):
    assert warns_of_tail(SETDEST, duration, start) == warns


def test_inspect_warns_of_the_tail_and_suggests_a_run_without_it(tmp_path):
    result = here("trace", "inspect", SETDEST, cwd=tmp_path)
    assert "trace-tail" in result.stdout + result.stderr
    assert tomllib.loads(result.stdout[result.stdout.index("[run]") :])["run"]["duration"] == 200


@pytest.mark.parametrize(("start", "expected"), [(0.5, []), (3600, ["disjoint-hosts"])])
def test_hosts_that_never_coexist_get_a_warning(tmp_path, start, expected):
    assert codes(read(tmp_path, f"t,node,x,y\n0,a,0,0\n1,a,1,1\n{start},b,0,0\n{start + 1},b,1,1\n")) == expected


@pytest.mark.parametrize(
    ("position", "visits", "warns"),
    [(-9999, (5, 12), True), (0, (5, 12), True), (-9999, (5,), False), (480, (5, 12), False)],
)
def test_repeated_visits_to_a_remote_point_get_a_warning(tmp_path, position, visits, warns):
    line = " ".join(f"{100 * k}" + 2 * f" {position if k in visits else 500 + 5 * k}" for k in range(20))
    assert codes(read(tmp_path, f"#2D\n{line}\n")) == ["placeholder-position"] * warns
