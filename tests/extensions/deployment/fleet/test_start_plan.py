"""Which run `fleet start` chooses, which devices it starts, and when the scenario begins."""

from dataclasses import replace

import pytest

from roamcast.extensions.deployment import desk
from roamcast.extensions.deployment.fleet import start_plan
from roamcast.extensions.deployment.fleet.device import agent
from roamcast.extensions.deployment.fleet.management.command import Run
from tests.support.inputs.fleet_file import load

NOW = 1_800_000_000.0
RUN = Run("20270115-075820", NOW - 100, 1800.0)
EARLIER = Run("20270115-075000", NOW - 600, 1800.0)
ENDED = Run("20270115-072959", NOW - 1801, 1800.0)


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    return load(tmp_path_factory.mktemp("fleet"))


def state(run=None, enabled=True, network="cell", error=None):
    radio = {"network": network, "error": error} if network else None
    return {"run": run and run._asdict(), "enabled": enabled, "radio": radio}


def plan(fleet, states, **changes):
    """Plan a start in which SSH reaches the fleet's first devices, with these states."""
    facts = {"answering": fleet.devices, "remote": [], "saved_run": None, "now": NOW} | changes
    return start_plan.plan(fleet, dict(zip(fleet.devices, states)), **facts)


@pytest.mark.parametrize(
    "states",
    [[state(), state()], [state(ENDED), state(ENDED)], [state(RUN), state(RUN, enabled=False)]],
    ids=["first start", "time is up", "one device stopped"],
)
def test_without_a_run_under_way_all_devices_begin_a_new_one(fleet, states):
    found = plan(fleet, states)
    assert found.ongoing is None
    assert agent.RUN_ID.fullmatch(found.run_id)
    assert found.over_ssh == fleet.devices[:2]


@pytest.mark.parametrize(
    "late",
    [state(), state(EARLIER), state(EARLIER, enabled=False), state(RUN, error="busy")],
    ids=["never started", "in an earlier run", "stopped in an earlier run", "radio failed"],
)
def test_only_the_late_device_is_started_and_it_keeps_the_times_of_the_run(fleet, late):
    found = plan(fleet, [late, state(RUN), state(RUN, network=None)])
    assert found.over_ssh == fleet.devices[:1]
    assert found.schedule(found.over_ssh, NOW) == RUN


def test_a_run_that_was_stopped_during_its_lead_does_not_hide_the_next_one(fleet):
    stopped = state(EARLIER._replace(begins=RUN.begins + 20), enabled=False)
    assert plan(fleet, [stopped, state(RUN)]).ongoing == RUN


def test_a_node_that_does_not_answer_is_started_again(fleet):
    assert plan(fleet, [state(RUN), state(RUN)], answering=fleet.devices[:1]).over_ssh == [fleet.devices[1]]


def test_the_saved_run_is_joined_only_while_its_devices_are_out_of_reach(fleet):
    at_home = state(network="home")
    assert plan(fleet, [at_home], saved_run=RUN).ongoing == RUN
    assert plan(fleet, [at_home], saved_run=ENDED).ongoing is None
    assert plan(fleet, [at_home, state()], saved_run=RUN).ongoing is None
    assert plan(fleet, [at_home] * len(fleet.devices), saved_run=RUN).ongoing is None


def test_only_a_new_run_over_the_mesh_stops_all_nodes_first(fleet):
    remote = fleet.devices[1:]
    assert plan(fleet, [state()], remote=remote).stops_all_first
    assert not plan(fleet, [state(RUN)], remote=remote).stops_all_first
    assert not plan(fleet, [state()]).stops_all_first


@pytest.mark.parametrize(("at_home", "remote", "lead"), [(0, 0, 2), (1, 0, 32), (0, 1, 22), (1, 1, 52)])
def test_the_scenario_waits_for_radios_at_home_and_for_the_mesh(fleet, at_home, remote, lead):
    found = plan(fleet, [state()], remote=fleet.devices[1 : 1 + remote])
    assert found.schedule(fleet.devices[:at_home], NOW) == Run(found.run_id, NOW + lead, 1800)


def test_a_desk_replay_waits_for_the_tree(fleet):
    on_desk = replace(fleet, schedules=desk.schedules(fleet.scenario, range(len(fleet.devices))))
    assert plan(on_desk, [state()]).schedule([], NOW).begins == NOW + 8


def test_one_radio_leaves_home_before_the_others(fleet):
    assert [start_plan.join_delay(device, fleet.devices[1:]) for device in fleet.devices[:4]] == [0, 3, 15, 15]


def test_a_wrong_channel_is_a_warning_only_in_the_cell(fleet):
    at_home, in_cell = fleet.devices[:2]
    levels = {"channel": "problem", "address": "problem", "clock": "note"}
    checks = [{"name": name, "level": level, "found": "wrong", "fix": "set it"} for name, level in levels.items()]
    assert start_plan.warnings({at_home: checks, in_cell: checks}, [at_home]) == [
        f"{at_home}: address: wrong; set it",
        f"{in_cell}: channel: wrong; set it",
        f"{in_cell}: address: wrong; set it",
    ]
