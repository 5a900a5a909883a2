"""The world mininet, with wired stations in place of Mininet-WiFi."""

import fcntl
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest

from roamcast import topologies
from roamcast.emulation import addresses
from roamcast.emulation.capture import pcap
from roamcast.emulation.linux import kernel
from roamcast.emulation.realtime.plan import Plan
from roamcast.emulation.realtime.processes import Failed
from roamcast.emulation.worlds.base import WorldError
from roamcast.emulation.worlds.hwsim import radio
from roamcast.emulation.worlds.mininet import network, snr, station
from roamcast.emulation.worlds.mininet.world import WORLD
from tests.support import runs
from tests.support.checkout import ROOT
from tests.support.namespace import in_new_namespace

TIMEOUT = 300.0  # s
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
def test_a_station_that_never_joins_is_reported(monkeypatch):
    monkeypatch.setattr(station, "JOIN_TIMEOUT", 0.1)

    def job() -> None:
        tap = kernel.open_tap(addresses.INTERFACE, addresses.INDEX)  # down, as a radio without a network
        with open("/proc/self/ns/net") as space:
            scenario = topologies.load(runs.LIBRARY / "chain-5.toml")
            station.make(Plan(WORLD.backend, scenario, scenario.movement(), ROOT, ROOT, stations=[space.fileno()]), 0)
        os.close(tap)

    output = in_new_namespace(job)
    assert output.startswith("NotJoined: its radio wlan0 did not join the ad hoc network in 0.1 s")
    assert "netns" in output


def command(*words: str) -> list[str]:
    return [sys.executable, "-P", "-m", "tests.emulation.worlds.mininet.wired", *words]


def start(folder: Path, duration: float, more: str = "") -> subprocess.Popen:
    scenario = runs.scenario_file(folder, SCENARIO.format(duration=duration) + more)
    return subprocess.Popen(
        command("run", str(scenario), "--no-analysis", "--out", str(folder / "run")),
        text=True,
        stderr=subprocess.PIPE,
        stdout=subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": f"{ROOT}/src:{ROOT}"},
    )


@pytest.mark.expensive
@root
@pytest.mark.needs("ip", "nsenter")
@pytest.mark.real_time
def test_a_run_moves_captures_and_injects_its_faults(tmp_path):
    more = '[[faults]]\nat = 2\naction = "crash"\nhost = 2\n[[faults]]\nat = 2.6\naction = "start"\nhost = 2\n'
    process = start(tmp_path, 4.5, more)
    _, output = process.communicate(timeout=TIMEOUT)
    out = tmp_path / "run"
    log = (out / "hosts.log").read_text() if (out / "hosts.log").exists() else ""
    assert process.returncode == 0, output + log
    manifest = runs.manifest(out)
    fidelity = manifest["fidelity"]
    (note,) = fidelity["notes"]
    assert "no 802.11 capture for 3 of the hosts" in note
    assert manifest["world"] == "mininet"
    assert fidelity["valid"]
    assert fidelity["medium"]["samples"] == 0
    assert fidelity["tap_drops"] == 0
    assert 0 < fidelity["positions"]["samples"] <= 49
    assert log.splitlines() == [f"snr {host} 2 {value}" for value in (snr.NO_LINK, 41) for host in (0, 1)]
    assert fidelity["receptions"] > 50
    assert {(r["from"], r["to"]) for r in runs.of_kind(out, "radio_down")} == {(0, 2), (2, 0), (1, 2), (2, 1)}
    delivered = runs.of_kind(out, "delivered")
    assert {r["node"] for r in delivered} == {0, 2}
    assert len([r for r in delivered if r["node"] == 0]) > 8
    assert any(r["t"] > 2.7 for r in delivered if r["node"] == 2)  # it is on the air again
    for host in range(3):
        stamps = [at / 1e9 - manifest["epoch"] for at, _ in pcap.read(out / "captures" / f"{host}.pcap")]
        assert len(stamps) > 20
        assert 0.0 <= min(stamps)
        assert max(stamps) < 5.0 + fidelity["nodes"]["worst"]
    senders = {frame[6:12] for _, frame in pcap.read(out / "captures" / "0.pcap")}
    assert senders >= {addresses.mac(host) for host in range(3)}


@pytest.mark.expensive
@root
@pytest.mark.needs("ip", "nsenter")
@pytest.mark.parametrize("victim", ["caller", "supervisor", "stations"])
def test_a_killed_run_leaves_nothing_behind(tmp_path, victim):
    process = start(tmp_path, 60)
    live = tmp_path / "run" / "live.json"
    end = time.monotonic() + TIMEOUT
    while not live.exists():
        assert process.poll() is None
        assert time.monotonic() < end
        time.sleep(0.05)
    supervisor = json.loads(live.read_text())["pid"]
    inside = members(supervisor)
    driver = min((pid for pid, words in inside.items() if b"serve(socket" in words), key=runs.inner_pid)
    assert len(inside) >= 2 + 2 * 3  # supervisor and medium stand-in; stations and nodes
    os.kill({"caller": process.pid, "supervisor": supervisor, "stations": driver}[victim], signal.SIGKILL)
    stdout, output = process.communicate(timeout=TIMEOUT)
    assert process.returncode == (-9 if victim == "caller" else 1), output
    assert victim != "stations" or "Mininet-WiFi's process was killed" in stdout
    end = time.monotonic() + TIMEOUT
    while left := [pid for pid in inside if os.path.exists(f"/proc/{pid}")]:
        assert time.monotonic() < end, left
        time.sleep(0.05)


def members(supervisor: int) -> dict[int, bytes]:
    """Return the processes in the supervisor's pid namespace, with their command lines."""
    space = os.readlink(f"/proc/{supervisor}/ns/pid")
    found = {}
    for pid in filter(str.isdigit, os.listdir("/proc")):
        try:
            if os.readlink(f"/proc/{pid}/ns/pid") == space:
                found[int(pid)] = Path(f"/proc/{pid}/cmdline").read_bytes()
        except OSError:
            continue
    return found
