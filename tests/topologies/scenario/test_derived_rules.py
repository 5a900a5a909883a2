"""Values that a scenario derives from its settings."""

import math

import pytest

from roamcast.emulation import runner
from roamcast.topologies.scenario import summary
from roamcast.topologies.scenario.inputs.churn import churn
from tests.support.inputs.scenarios import chain


def test_each_life_of_a_host_has_its_own_start_and_silence_and_a_thawed_freeze_is_no_downtime():
    faults = [{"at": at, "action": "crash", "host": 1, "duration": 5} for at in (10, 30)]
    faults += [{"at": at, "action": action, "host": 2} for at, action in ((5, "freeze"), (8, "thaw"), (50, "freeze"))]
    scenario = chain({"run.world": "netns", "faults": faults})
    schedule = churn(scenario.all_faults(), scenario.movement())
    down = [(10, 15), (30, 35)]
    assert schedule.down() == {1: down, 2: [(50, math.inf)]}
    assert [schedule.last_start(1, now) for now in (14, 15, 34, 60)] == [0, 15, 15, 35]
    assert schedule.last_start(0, 60) == 0
    silences = [schedule.silent_periods(1, start)[1] for start in (0, 15, 35)]
    assert silences == [[*down, (end, math.inf)] for end in (10, 30, math.inf)]


def test_a_command_for_all_hosts_spares_the_real_devices_and_yields_to_a_hosts_own():
    own = {"hosts.0.command": ["own"], "hosts.2": {"interface": "eth1", "ssh": "pi"}}
    hosts = chain({"run.world": "netns", "hosts.command": ["all"]} | own).hosts
    assert hosts.commands(3) == {("own",): [0], ("all",): [1]}
    assert [(hosts.runs_node(host), hosts.emulates_node(host)) for host in (1, 2)] == [(True, True), (True, False)]


def test_a_given_range_is_the_range_that_the_summary_finds():
    radio = {"model": "log_distance", "range": 150, "exponent": 3, "carrier_sense_range": 1500}
    scenario = chain({"radio": radio})
    assert scenario.radio.carrier_sense_threshold == pytest.approx(scenario.radio.broadcast_sensitivity - 30)
    assert "half of the broadcasts reach 150 m" in "\n".join(summary.derived_values(scenario))


@pytest.mark.parametrize(
    ("diameter", "text"),
    [({}, "at most 2 (the most that 3 brokers"), ({"node.diameter": 1}, "at most 1 (node.diameter; the tree does not")],
)
def test_the_time_to_heal_names_the_diameter_that_it_assumes(diameter, text):
    assert text in "\n".join(summary.derived_values(chain({"node.strategy": "leased", "radio.range": 300} | diameter)))


@pytest.mark.parametrize(("world", "warnings"), [("sim", 1), ("netns", 0)])
def test_the_user_is_told_that_the_simulator_leaves_a_real_device_out(world, warnings):
    scenario = chain({"run.world": world, "hosts.2": {"interface": "eth1", "ssh": "pi"}})
    assert [warning.key for warning in runner.warnings(scenario)].count("hosts.2.ssh") == warnings
