"""Hardware in the loop. A namespace at the other end of a veth pair plays the real device."""

import json
import os
import signal
import subprocess
import sys
import time

import pytest

from roamcast.emulation import addresses
from roamcast.emulation.capture import pcap
from roamcast.emulation.worlds.netns.world import BACKEND
from tests.node.support.host import field_hosts
from tests.support import runs
from tests.support.machines.external_device import (
    PORT,
    TIMEOUT,
    device,
    node,
    publish,
)

SCENARIO = """
[run]
duration = {duration}
deadline = 2
world = "netns"
[run.fidelity]
medium = 60
nodes = 60
positions = 60
host = 60
stall = 60
dropped = 1
[hosts.2]
interface = "{port}"
[mobility]
model = "static"
positions = [[0, 0], [100, 0], [200, 0]]
[node]
hello_interval = 0.2
leader_interval = 0.5
[[workload.subscribe]]
hosts = [0]
filter = 'kind = "temp"'
"""


def _skip_reason() -> str:
    if os.geteuid() != 0:
        return "needs root, for an interface of this machine"
    return "; ".join(BACKEND.missing())


pytestmark = [
    pytest.mark.skipif(bool(_skip_reason()), reason=_skip_reason() or "supported"),
    pytest.mark.needs("ip", "nsenter"),
    pytest.mark.real_time,
]


def until(condition) -> None:
    end = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < end
        time.sleep(0.02)


@pytest.mark.expensive
def test_a_real_device_takes_part_like_any_other_host(tmp_path):
    (tmp_path / "node.toml").write_text("[node]\nhello_interval = 0.2\nleader_interval = 0.5\n")
    scenario = runs.scenario_file(tmp_path, SCENARIO.format(port=PORT, duration=9))
    with device() as space, node(space, tmp_path):
        until(lambda: field_hosts.serves(tmp_path / "2.sock"))
        talker = os.fork()
        if talker == 0:
            try:
                publish(tmp_path)
            finally:
                os._exit(1)
        try:
            ours = runs.run(scenario, tmp_path / "run")
        finally:
            os.kill(talker, signal.SIGKILL)
            os.waitpid(talker, 0)
        link = field_hosts.ip("-j", "link", "show", "wlan7", at=space)
    address = json.loads(link)[0]["address"]
    manifest = runs.manifest(ours)
    assert manifest["fidelity"]["valid"], manifest["fidelity"]["invalid_because"]
    [(host, port)] = manifest["fidelity"]["ports"].items()
    assert (host, port["interface"], port["device"], port["down_at"]) == ("2", PORT, address, None)
    assert port["unicasts_from_device"] >= 4
    assert sorted({r["node"] for r in runs.of_kind(ours, "node_started")}) == [0, 1]
    delivered = [r for r in runs.of_kind(ours, "delivered") if r["node"] == 0]
    # by way of host 1: 2 is out of 0's range
    assert len(delivered) >= 4
    assert {r["event"].partition(".")[0] for r in delivered} == {"2"}
    heard = {frame[6:12] for _, frame in pcap.read(ours / "captures" / "0.pcap")}
    assert bytes.fromhex(address.replace(":", "")) not in heard
    assert addresses.mac(1) in heard
    at_port = [frame for _, frame in pcap.read(ours / "captures" / "2.pcap")]
    assert {frame[6:12] for frame in at_port} == {bytes.fromhex(address.replace(":", "")), addresses.mac(1)}


@pytest.mark.expensive
def test_a_port_that_goes_down_is_reported_and_the_run_goes_on(tmp_path):
    scenario = runs.scenario_file(tmp_path, SCENARIO.format(port=PORT, duration=5))
    with device():
        breaker = os.fork()
        if breaker == 0:
            try:
                out = tmp_path / "run"
                until(lambda: (out / "live.json").exists() and runs.of_kind(out, "node_started"))
                subprocess.run(["ip", "link", "set", PORT, "down"])
            finally:
                os._exit(0)
        ours = runs.run(scenario, tmp_path / "run")
        os.waitpid(breaker, 0)
    because = runs.manifest(ours)["fidelity"]["invalid_because"]
    assert len(because) == 1
    assert because[0].startswith(f"host 2's interface {PORT} went down at ")
    assert runs.manifest(ours)["outcome"] == "complete"


@pytest.mark.expensive
def test_a_missing_interface_gives_a_one_line_error(tmp_path):
    scenario = runs.scenario_file(tmp_path, SCENARIO.format(port="rc-nothing", duration=3))
    done = subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", "run", str(scenario), "--out", str(tmp_path / "run")],
        env={**os.environ, "PYTHONPATH": f"{runs.ROOT}/src:{runs.ROOT}"},
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
    )
    assert done.returncode == 2
    assert not (tmp_path / "run").exists()
    assert done.stderr.splitlines()[-1].startswith(
        "roamcast: host 2: there is no interface rc-nothing for a host's radio; there are lo"
    )
