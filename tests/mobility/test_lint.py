"""Warnings about a movement: the tail of a generated trace, disjoint hosts and placeholder positions."""

import tomllib
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.emulation import runner
from roamcast.mobility import Movement, lint
from tests.support.command import here
from tests.support.inputs.traces import (
    TRACES,
    codes,
    read,
    waypoints,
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


def test_a_twentieth_of_the_used_time_may_lie_beyond_the_latest_end():
    movement = Movement([], [], 900, tail=700, end_margin=10)
    assert not list(lint.check_tail(movement, "key", 20, 220))
    [warning] = lint.check_tail(movement, "key", 30, 220)
    assert warning.message == "no leg begins after 200 s, and hosts stop one by one until 900 s"


@pytest.mark.parametrize(("second", "warnings"), [((0, 5), 1), ((0, 5.1), 0)])
def test_a_host_that_leaves_as_another_arrives_never_meets_it(second, warnings):
    paths = [waypoints((0, 0, 0), presence=[span]) for span in ((5, 9), second)]
    assert len(list(lint.check_overlap(Movement("ab", paths, 9), "key"))) == warnings


@pytest.mark.parametrize("remote", [(9999, 7), (5, -9999), (5, 9999)])
def test_a_placeholder_is_found_in_any_direction(remote):
    path = waypoints(*((time, *(remote if time in (3, 8, 11) else (time, time + 1))) for time in range(16)))
    [warning] = lint.check_placeholders(Movement("a", [path], 16), "key")
    assert warning.message.startswith(f"hosts move to {remote[0]}, {remote[1]} 3 times")
