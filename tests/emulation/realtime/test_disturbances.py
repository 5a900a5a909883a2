"""Interference with a real-time run is reported, and may invalidate it."""

import os
import signal
import sys
import time

import pytest

from roamcast.emulation import addresses
from tests.support import runs
from tests.support.netns import (
    LIMITS,
    NETNS_MARKS,
    TIMEOUT,
    clique,
    deliveries,
    node_of,
    running,
    supervisor,
)

pytestmark = NETNS_MARKS


@pytest.mark.expensive
@pytest.mark.needs("ip")
def test_a_node_that_receives_nothing_invalidates_the_run(tmp_path):
    ours = runs.run(
        clique(
            tmp_path,
            {
                1: "sleep 2; ip -4 address flush dev wlan0",
                2: "sleep 2; ip link add br0 type bridge; ip link set wlan0 master br0; ip link set br0 up",
                3: "sleep 2; ip link set wlan0 address 02:00:00:00:00:04",
            },
            duration=8,
        ),
        tmp_path / "run",
    )
    because = "\n".join(runs.manifest(ours)["fidelity"]["invalid_because"])
    assert "host 1's wlan0 was without its address 10.0.0.2 from " in because
    assert "datagrams that reached host 2's interface did not reach its node" in because
    assert "host 3's wlan0 took the Ethernet address of host 4, 02:00:00:00:00:04, at " in because


STRANGE = """
import socket
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as end:
    end.bind(("wlan0", 0))
    for _ in range(300):
        end.send(b"\\xff" * 6 + bytes.fromhex("02000000000188b5") + bytes(60))
"""


@pytest.mark.expensive
@pytest.mark.needs("ip")
def test_host_misbehavior_is_reported_per_host_and_not_as_lateness(tmp_path):
    """Hosts send frames of an unknown protocol, or flap their interface while frames are in flight."""
    (tmp_path / "strange.py").write_text(STRANGE)
    ours = runs.run(
        clique(
            tmp_path,
            {
                1: f"sleep 2; exec {sys.executable} {tmp_path}/strange.py",
                2: "sleep 2; for k in $(seq 40); do ip link set wlan0 mtu $((1400 + k)); ip link set wlan0 down; "
                "ip link set wlan0 up; sleep 0.02; done",
                3: "sleep 2; ip link set wlan0 down",
                4: "ip link set wlan0 mtu 100",  # fragments longer packets, and disables IPv6
            },
        ),
        tmp_path / "run",
    )
    fidelity = runs.manifest(ours)["fidelity"]
    assert fidelity["invalid_because"] == []
    assert fidelity["tap_drops"] == 0
    notes = fidelity["notes"]
    [down] = [note for note in notes if note.startswith("host 3's wlan0 ")]
    assert " was down from " in down
    assert down.endswith(" s to the end")
    assert [note for note in notes if note.startswith("host 2's")][-1].startswith("host 2's wlan0: and ")
    assert [note.split(" from ")[0] for note in notes if note.startswith("host 4's")] == [
        f"host 4's wlan0 was without its address {address}"
        for address in sorted([addresses.ipv6(4), addresses.link_local(4)])
    ]


STRICT = LIMITS.replace("stall = 60", "stall = 1.5")


@pytest.mark.expensive
@pytest.mark.parametrize("goes_on", [True, False])
def test_a_node_that_stalls_is_named(tmp_path, goes_on):
    out = tmp_path / "run"
    with running(clique(tmp_path, {}, limits=STRICT, duration=6), out) as process:
        victim = node_of(out, 4)
        time.sleep(1.0)
        os.kill(victim, signal.SIGSTOP)
        if goes_on:
            time.sleep(2.0)
            os.kill(victim, signal.SIGCONT)
        _, stderr = process.communicate(timeout=TIMEOUT)
    assert process.returncode == 3
    assert "host 4's node stalled for " in " ".join(runs.manifest(out)["fidelity"]["invalid_because"])
    assert "host 4's node was stopped externally (SIGSTOP) from " in stderr
    assert goes_on or " s to the end" in stderr
    assert runs.manifest(out)["fidelity"]["latest_node"] == 4


@pytest.mark.expensive
def test_a_host_frozen_by_the_scenario_is_not_a_stall(tmp_path):
    faults = "".join(
        f'[[faults]]\nat = {at}\nhost = {host}\naction = "{action}"\n'
        for at, host, action in ((1.5, 4, "freeze"), (4, 4, "thaw"), (3, 5, "freeze"))
    )
    fidelity = runs.manifest(runs.run(clique(tmp_path, {}, faults, 6, STRICT), tmp_path / "run"))["fidelity"]
    assert not [reason for reason in fidelity["invalid_because"] if "host 4" in reason or "host 5" in reason]


@pytest.mark.expensive
def test_a_supervisor_or_a_command_that_stalls_is_named(tmp_path):
    out = tmp_path / "run"
    with running(
        clique(tmp_path, {0: "kill -STOP $$", 1: "exec sleep 300"}, limits=STRICT, duration=6),
        out,
        "--allow-commands",
    ) as process:
        first = supervisor(out)
        time.sleep(1.0)
        os.kill(first, signal.SIGSTOP)
        time.sleep(3.0)  # its next task may be a second away, and only that can be late
        os.kill(first, signal.SIGCONT)
        _, stderr = process.communicate(timeout=TIMEOUT)
    assert process.returncode == 3
    assert "supervisor, which carries out the faults, stalled for " in " ".join(
        runs.manifest(out)["fidelity"]["invalid_because"]
    )
    assert "host 0's command was stopped externally (SIGSTOP) from " in stderr
    assert "host 1" not in stderr


@pytest.mark.expensive
def test_captures_end_at_their_cap_and_the_run_goes_on(tmp_path):
    out = tmp_path / "run"
    with running(clique(tmp_path, {}, duration=4), out, "--capture-limit", "2000") as process:
        process.communicate(timeout=TIMEOUT)
    manifest = runs.manifest(out)
    assert manifest["outcome"] == "complete"
    assert manifest["captures_cut"] == 6
    assert any("run.capture_limit" in note for note in manifest["notes"])
    assert all(500 < (out / "captures" / f"{host}.pcap").stat().st_size <= 2000 for host in range(6))
    assert deliveries(out, 1, after=3)
