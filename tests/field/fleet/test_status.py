"""The errors that `fleet status` derives from the nodes' status."""

import pytest

from roamcast.field.fleet import status, wheelhouse
from roamcast.node import __version__
from tests.support.inputs.fleet_file import load


@pytest.fixture(scope="module")
def fleet(tmp_path_factory):
    return load(tmp_path_factory.mktemp("fleet"))


def report(device, neighbors=(), cell="a", state="up", time=60, uptime=60):
    interfaces = [{"name": "wlan0", "state": state, "cell": cell}]
    node = {"interfaces": interfaces, "neighbors": [{"node": node} for node in neighbors], "uptime": uptime}
    return status.DeviceStatus(device, node, time=time)


def test_a_dead_radio_and_an_isolated_node_are_errors(fleet):
    assert "dead (wlan0 is gone)" in status.radio_error(report(fleet.devices[0], [1], state="gone"), fleet)
    assert "isolated" in status.radio_error(report(fleet.devices[0]), fleet)


@pytest.mark.parametrize("values", [{"neighbors": [1]}, {"uptime": 1}, {"time": -5}, {"time": 1801}])
def test_a_node_needs_neighbors_only_while_the_scenario_runs(fleet, values):
    assert status.radio_error(report(fleet.devices[0], **values), fleet) is None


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
