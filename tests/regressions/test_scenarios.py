"""Reported cases about scenarios and workloads."""

from __future__ import annotations

from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.emulation.workload import plan
from tests.support.host_references import PLACES, scenario
from tests.support.scenarios import chain, codes, flow

CASES = Path(__file__).parents[1] / "data" / "cases"


@pytest.mark.parametrize("place", PLACES)
def test_case_09_a_number_that_is_another_hosts_name_is_refused(tmp_path, place):
    with pytest.raises(topologies.ScenarioError) as caught:
        scenario(tmp_path, PLACES[place].format(1))
    [problem] = caught.value.problems
    assert f"cars.toml: {place}: found 1, which could be an id or a name: " in problem
    assert '"1" in quotes for the host with that name or "2" for the one with that id or hosts.numbers = ' in problem


def test_case_19_periodic_publishers_do_not_fire_at_one_instant():
    together = chain(flow(hosts=None))
    times = [event.time for _, _, event in plan.all_events(together)]
    assert len(set(times)) == len(times) == 36
    assert codes(together) == []
    separate_tables = [{"hosts": [host], "every": 5, "event": {"a": 2}} for host in range(3)]
    assert codes(chain(flow() | {"workload.publish": separate_tables})) == ["simultaneous-events"]


@pytest.mark.parametrize("name", ["days", "away", "ferry", "big", "base", "textbook"])
def test_round2_case_04_correct_scenarios_get_no_warning(name):
    assert codes(topologies.load(CASES / f"{name}.toml")) == []


@pytest.mark.parametrize(
    "overrides",
    [
        {"run": {"duration": 9000, "deadline": 3600, "grace": 600, "warm_up": 5000}},
        {"run.duration": 9000, "node": {"hello_interval": 60, "rto_max": 30, "channel_give_up": 300}},
        {"run.window": [20, 30]},
        {"radio": {"base_rate": 50_000, "data_rate": 50_000, "range": 15_000}},
        {"radio": {"model": "log_distance", "data_sensitivity": -80}},
        {"mobility.positions": [[0, 0], [0.5, 0], [0.5, 0]]},
        {"hosts.count": 9, "mobility": {"model": "random_waypoint", "area": [500, 500], "speed": [60, 80]}},
        {"hosts.names": ["pi1", "pi2", "pi3"]},
        {"faults": [{"at": 20, "host": 0, "action": "start"}]} | flow(),
        {"workload.kinds": 0},
        flow(day=24, event={"a": 2, "size": {"uniform": [0, 1]}, "on": True}),
    ],
    ids=str,
)
def test_round2_case_04_unusual_values_get_no_warning(overrides):
    assert codes(chain(overrides)) == []


def test_round2_case_04_a_run_that_can_measure_nothing_gets_one_warning():
    assert codes(topologies.load(CASES / "late.toml")) == ["unmeasured-subscription"]
