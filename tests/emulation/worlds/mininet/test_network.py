"""What the world mininet reports before a run."""

import fcntl
import os

import pytest

from roamcast import topologies
from roamcast.emulation import addresses
from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime.processes import Failed
from roamcast.emulation.worlds.base import WorldError
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import network
from roamcast.emulation.worlds.mininet.world import WORLD
from tests.support import runs
from tests.support.namespace import in_new_namespace

root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, as Mininet-WiFi does")
SCENARIO = """
[run]
duration = {duration}
deadline = 1
world = "mininet"
[run.fidelity]
nodes = 60
positions = 60
host = 60
stall = 60
[mobility]
model = "static"
positions = [[0, 0], [100, 0], [50, 80]]
[node]
hello_interval = 0.2
leader_interval = 0.5
[[workload.subscribe]]
hosts = [0, 2]
filter = 'kind = "temp"'
[[workload.publish]]
hosts = [1]
event = {{ kind = "temp" }}
at = 1.2
every = 0.25
"""


def test_an_ordinary_user_is_reported(monkeypatch):
    monkeypatch.setattr(network.installation, "missing", list)
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    assert network.missing() == [radio.NEEDS_ROOT]


def test_one_run_at_a_time(monkeypatch, tmp_path):
    monkeypatch.setattr(network, "LOCK", tmp_path / "lock")
    with (tmp_path / "lock").open("w") as held:
        fcntl.flock(held, fcntl.LOCK_EX)
        with pytest.raises(Failed, match="another run in world mininet is active here"):
            network._acquire_lock()
    network._acquire_lock()


@root
def test_a_missing_external_interface_is_reported(tmp_path):
    text = SCENARIO.format(duration=5).replace("hosts = [1]", "hosts = [0]") + '[hosts.1]\ninterface = "nosuch0"\n'
    with pytest.raises(WorldError, match="host 1: there is no interface nosuch0 for a host's radio; there are lo"):
        WORLD.check(topologies.load(runs.scenario_file(tmp_path, text)))


@root
def test_a_station_that_never_joins_is_reported():
    def job() -> None:
        tap = kernel.open_tap(addresses.INTERFACE, addresses.INDEX)  # down, as a radio without a network
        radio.await_carrier(addresses.INTERFACE, 0.1)
        os.close(tap)

    output = in_new_namespace(job)
    assert output.startswith("NotJoined: its radio wlan0 did not join the ad hoc network in 0.1 s")
    assert "netns" in output
