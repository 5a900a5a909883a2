"""The errors that `fleet status` derives from the nodes' status."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from roamcast.extensions.deployment.fleet import status, wheelhouse
from roamcast.node import __version__
from tests.extensions.deployment.fleet.scripted import ScriptedConnection, device_state, node_status
from tests.support.inputs.fleet_file import load, small


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    return load(tmp_path_factory.mktemp("fleet"))


def report(device, neighbors=(), cell="a", state="up", time=60, uptime=60, parent=None):
    interfaces = [{"name": "wlan0", "state": state, "cell": cell}]
    node = {"interfaces": interfaces, "neighbors": [{"node": node} for node in neighbors], "uptime": uptime}
    return status.DeviceStatus(device, node | {"parent": parent}, time=time)


def test_a_dead_radio_and_an_isolated_node_are_errors(fleet):
    assert "dead (wlan0 is gone)" in status.radio_error(report(fleet.devices[0], [1], state="gone"), fleet)
    assert "isolated" in status.radio_error(report(fleet.devices[0]), fleet)


@pytest.mark.parametrize("values", [{"neighbors": [1]}, {"uptime": 1}, {"time": -5}, {"time": 1801}])
def test_a_node_needs_neighbors_only_while_the_scenario_runs(fleet, values):
    assert status.radio_error(report(fleet.devices[0], **values), fleet) is None


def test_neither_a_roaming_client_nor_the_only_broker_needs_neighbors(tmp_path):
    fleet = small(tmp_path, scenario="[workload]\nroam = [2]")
    assert [status.radio_error(report(device, time=5), fleet) for device in fleet.devices] == [None, None]
    assert "dead" in status.radio_error(report(fleet.devices[1], state="down", time=5), fleet)


def test_a_client_in_another_cell_needs_a_broker_in_the_common_one(fleet):
    attached, alone = (replace(device, node_file={"roam": True}) for device in fleet.devices[-2:])
    reports = [*map(report, fleet.devices[:-2]), report(attached, cell="b", parent=0), report(alone, cell="c")]
    assert list(status.split_cells(reports)) == [alone]


def test_a_device_needs_the_version_and_the_build_of_the_laptop():
    state = {"version": __version__, "release": wheelhouse.release_name([])}
    assert status.version_error(state) is None
    assert "not installed" in status.version_error(state | {"release": None})
    assert "must not be mixed" in status.version_error(state | {"release": "other-build"})
    assert "must not be mixed" in status.version_error(state | {"version": "0.0.1"})


def test_another_cell_is_an_error_unless_the_node_hears_the_majority(fleet):
    *majority, stale, split = fleet.devices
    reports = [*map(report, majority), report(stale, [0], "b"), report(split, [], "c")]
    assert list(status.split_cells(reports)) == [split]


def test_a_dead_radio_counts_from_the_scenarios_start_until_its_end(fleet):
    reports = [report(fleet.devices[0], [1], state="down", time=time) for time in (-0.1, 0, 1799.9, 1800)]
    assert [status.radio_error(one, fleet) is not None for one in reports] == [False, True, True, False]


@pytest.mark.parametrize(("dead", "is_error"), [("wlan0", True), ("eth0", False)])
def test_of_several_interfaces_only_the_radio_must_be_up(fleet, dead, is_error):
    device = replace(fleet.devices[0], node_file={"interface": ["wlan0", "eth0"], "radio": {}})
    interfaces = [{"name": name, "state": "down" if name == dead else "up"} for name in ("eth0", "wlan0")]
    found = status.DeviceStatus(device, node_status(interfaces=interfaces), time=60)
    assert (status.radio_error(found, fleet) is not None) == is_error


def test_a_node_has_ten_scaled_beacon_intervals_to_find_a_neighbor(fleet):
    node = fleet.scenario.node.model_copy(update={"hello_interval": 2.0, "time_scale": 3.0})
    slow = SimpleNamespace(
        devices=fleet.devices, desk=False, scenario=SimpleNamespace(run=fleet.scenario.run, node=node)
    )
    errors = [status.radio_error(report(fleet.devices[0], uptime=uptime), slow) for uptime in (60, 61)]
    assert [error is not None for error in errors] == [False, True]


def test_a_node_is_not_isolated_alone_or_in_a_desk_replay(fleet):
    for lonely in (replace(fleet, devices=fleet.devices[:1]), replace(fleet, schedules={0: None})):
        assert status.radio_error(report(fleet.devices[0]), lonely) is None


def test_interfaces_without_a_cell_are_no_majority(fleet):
    reports = [report(device, cell="a" if device.id == 0 else None) for device in fleet.devices]
    assert status.split_cells([*reports, status.DeviceStatus(fleet.devices[1])]) == {}


@pytest.mark.parametrize(
    ("state", "node", "failure", "check_services", "error"),
    [
        ({}, node_status(), None, True, None),
        ({}, node_status(), "the workload failed", True, "the workload failed"),
        ({}, node_status(), "the workload failed", False, None),
        ({}, None, "the node failed", False, "the node failed"),
        ({}, None, None, True, "the node does not answer yet"),
        ({"enabled": False}, None, "the node failed", True, None),
        ({"radio": {"error": "the radio is busy"}}, None, "the node failed", True, "the radio is busy"),
        ({"version": "0.0.1"}, None, None, True, "found version 0.0.1"),
        ({"version": "0.0.1", "free": 19e6}, None, None, True, "the card is full"),
    ],
)
def test_a_device_has_its_most_basic_error(fleet, state, node, failure, check_services, error):
    answers = {"state": device_state(**state), "node_status": node, "failed_service": failure}
    found = status.query(ScriptedConnection(fleet.devices[0], **answers), check_services)
    assert found.error.startswith(error) if error else found.error is None
