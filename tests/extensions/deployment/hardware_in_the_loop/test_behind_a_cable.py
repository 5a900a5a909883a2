"""A container with sshd and systemd is a full host of an emulated run, and each of its faults gives one line."""

import json
import os
import shutil
import signal
import statistics
import subprocess
from contextlib import contextmanager

import pytest

from roamcast.emulation import addresses
from roamcast.emulation.capture import pcap
from roamcast.extensions.deployment.fleet.device import agent
from tests.support import pages, runs
from tests.support.command import here
from tests.support.machines import loop_bed, testbed
from tests.support.machines.loop_bed import TIMEOUT, finish, leftovers, start_chain

pytestmark = [pytest.mark.expensive, pytest.mark.real_time, pytest.mark.needs(*testbed.PROGRAMS, "tc")]
DEVICE = "host 1's device roam-0.local"
EVENTS = 18  # of each host


def refusal(process: subprocess.Popen) -> str:
    [line] = [line for line in finish(process, 2).splitlines() if "expected load" not in line]
    return line


def fault(process: subprocess.Popen, out) -> str:
    finish(process, 3)
    [reason] = runs.manifest(out)["fidelity"]["invalid_because"]
    return reason


def await_events(out) -> None:
    """Wait until one of the device's events has reached host 0."""
    log = out / "nodes/0.jsonl"
    testbed.wait_for(lambda: log.exists() and '"event":"1.' in log.read_text(), TIMEOUT)


@contextmanager
def changed(bed, script: str, undo: str):
    bed.device.shell(script)
    try:
        yield
    finally:
        bed.device.shell(undo)


def assert_all_events_arrived(out) -> None:
    latencies = loop_bed.latencies(out)
    assert {pair: len(values) for pair, values in latencies.items()} == {
        (publisher, subscriber): EVENTS for publisher in range(3) for subscriber in range(3) if publisher != subscriber
    }
    # The device's monotonic clock is hours ahead. A retransmission would take more than this.
    assert all(0 < statistics.median(values) < 0.1 for values in latencies.values())
    assert runs.manifest(out)["workload"] == {"published": 3 * EVENTS, "delivered": 6 * EVENTS}


def test_a_device_publishes_subscribes_and_relays_and_again_with_keys_on_the_cable_of_ssh(bed, tmp_path):
    finish(start_chain(bed, tmp_path / "first"), 0)
    finish(start_chain(bed, tmp_path / "second", "hosts.1.interface=switch", *loop_bed.KEYS), 0)
    assert leftovers(bed.device) == ""
    for out in (tmp_path / "first", tmp_path / "second"):
        assert_all_events_arrived(out)
        frames = [frame for _, frame in pcap.read(out / "captures/1.pcap")]
        assert {frame[6:12] for frame in frames} == set(map(addresses.mac, range(3)))
        assert not any(frame[12:14] == b"\x08\x00" and frame[23] == 6 for frame in frames)  # TCP


def test_the_tutorial_adds_a_pi_to_park_12(bed, tmp_path):
    (name, text), _ = pages.files("tutorials/pi-in-the-loop.md")
    (bed.folder / name).write_text(text.replace("eth1", "lab0").replace("roam-3", "roam-0"))
    out = tmp_path / "pi"
    _, errors = loop_bed.start(bed, "run", name, "--out", out, "--set", "run.duration=50").communicate(timeout=TIMEOUT)
    assert not any("device" in reason for reason in runs.manifest(out)["fidelity"]["invalid_because"]), errors
    summary = json.loads((out / "summary.json").read_text())
    assert summary["correct"]
    assert summary["numbers"]["ratio_to_bound"] > 0.95
    assert "missing-records" not in [diagnostic["code"] for diagnostic in summary["diagnostics"]]
    assert '"real":[3]' in (out / "report.html").read_text().replace(" ", "")
    simulated = tmp_path / "sim"
    result = here("run", "park-12", "--no-analysis", "--set", "run.duration=50", "--out", simulated, cwd=tmp_path)
    assert result.returncode == 0
    real, planned = ([r for r in runs.of_kind(run, "published") if r["node"] == 3] for run in (out, simulated))
    assert [record["attributes"] for record in real] == [record["attributes"] for record in planned]
    assert [record["t"] for record in real] == pytest.approx([record["t"] for record in planned], abs=0.2)


def test_another_version_is_replaced_once_there_are_wheels(bed, tmp_path):
    finish(start_chain(bed, tmp_path / "first", "run.duration=8", "workload.publish=[]"), 0)
    bed.device.shell(
        f"sed -i 's/^__version__ = \"/&0./' {agent.SOFTWARE}/lib/*/site-packages/roamcast/node/__init__.py"
    )
    (bed.folder / "wheelhouse").rename(bed.folder / "elsewhere")
    try:
        line = refusal(start_chain(bed, tmp_path / "second"))
    finally:
        (bed.folder / "elsewhere").rename(bed.folder / "wheelhouse")
    assert line.startswith(f"roamcast: {DEVICE}: it has another version of Roamcast")
    assert "roamcast fleet wheels --arch" in line
    finish(start_chain(bed, tmp_path / "second"), 0)


def test_a_device_that_is_off_is_refused(bed, tmp_path):
    bed.device.power_off()
    try:
        assert refusal(start_chain(bed, tmp_path / "run")).startswith(f"roamcast: {DEVICE}: unreachable")
    finally:
        bed.device.power_on()
    assert not (tmp_path / "run").exists()


def test_an_interface_that_leads_elsewhere_is_refused(bed, tmp_path):
    line = refusal(start_chain(bed, tmp_path / "run", "hosts.1.interface=lo"))
    assert line.startswith(f"roamcast: {DEVICE}: it receives nothing from lo;")
    with changed(bed, "ip link set eth1 down", "ip link set eth1 up"):
        assert "lab0 is down or has no link" in refusal(start_chain(bed, tmp_path / "run"))
    assert leftovers(bed.device) == ""


def test_ctrl_c_keeps_the_devices_records_and_stops_its_node(bed, tmp_path):
    process = start_chain(bed, tmp_path / "run", "run.duration=300")
    await_events(tmp_path / "run")
    os.killpg(process.pid, signal.SIGINT)
    finish(process, 130)
    assert leftovers(bed.device) == ""
    assert any(record["node"] == 1 for record in runs.of_kind(tmp_path / "run", "published"))


def test_the_device_cleans_up_alone_after_the_run_is_killed(bed, tmp_path):
    process = start_chain(bed, tmp_path / "run", "run.duration=300")
    await_events(tmp_path / "run")
    assert leftovers(bed.device)
    process.kill()
    process.communicate()
    testbed.wait_for(lambda: not leftovers(bed.device))


def test_the_device_cleans_up_alone_after_its_cable_is_pulled(bed, tmp_path):
    process = start_chain(bed, tmp_path / "run")
    await_events(tmp_path / "run")
    bed.cable(0, False)
    try:
        assert "because it stopped answering" in fault(process, tmp_path / "run")
        testbed.wait_for(lambda: not leftovers(bed.device))
    finally:
        bed.cable(0, True)


def test_a_power_cut_invalidates_the_run_and_nothing_starts_at_the_next_boot(bed, tmp_path):
    process = start_chain(bed, tmp_path / "run")
    await_events(tmp_path / "run")
    bed.device.power_off()
    reason = fault(process, tmp_path / "run")
    testbed.run("ip", "-n", bed.device.namespace, "address", "flush", "dev", "eth1")  # as a real boot does
    bed.device.power_on()
    assert reason.startswith(f"{DEVICE}: its records are missing, because it stopped answering after")
    assert leftovers(bed.device) == ""


def test_a_node_that_crashes_invalidates_the_run(bed, tmp_path):
    process = start_chain(bed, tmp_path / "run", "run.duration=25")
    await_events(tmp_path / "run")
    bed.device.shell("systemctl kill --signal=KILL roamcast")
    assert fault(process, tmp_path / "run").startswith(f"{DEVICE}: its node ended at")


def test_a_device_whose_unicasts_get_lost_invalidates_the_run(bed, tmp_path):
    script = "; ".join(f"ip neighbor replace 10.0.0.{n} lladdr 02:99:00:00:00:01 dev eth1" for n in (1, 3))
    with changed(bed, script, "ip neighbor flush dev eth1 nud all"):
        reason = fault(start_chain(bed, tmp_path / "run"), tmp_path / "run")
    assert reason.startswith(f"{DEVICE}: its node fell back to broadcasts from")


@pytest.mark.needs("nft")
@pytest.mark.parametrize(("hook", "direction"), [("input", "incoming"), ("output", "outgoing")])
def test_a_firewall_is_named_before_the_run(bed, tmp_path, hook, direction):
    table = f"table inet wall {{ chain {hook} {{ type filter hook {hook} priority 0; udp dport 4710 drop; }}; }}"
    with changed(bed, f"nft 'add {table}'", "nft delete table inet wall"):
        line = refusal(start_chain(bed, tmp_path / "run"))
    assert line.startswith(f"roamcast: {DEVICE}: firewall: this host drops {direction} datagrams")
    assert leftovers(bed.device) == ""


def test_two_devices_on_one_switch_are_refused_but_run_on_cables_of_their_own(bed, tmp_path):
    with loop_bed.CableBed(tmp_path, 2) as pair:
        shutil.copytree(bed.folder / "wheelhouse", tmp_path / "wheelhouse")
        second = ("hosts.2.interface=lab1", "hosts.2.ssh=roam-1.local")
        pair.join_cables()
        assert "shares a link with another device" in refusal(start_chain(pair, tmp_path / "run", *second))
        pair.separate_cables()
        finish(start_chain(pair, tmp_path / "run", *second), 0)
        assert_all_events_arrived(tmp_path / "run")


def test_a_link_that_fails_while_ssh_works_invalidates_the_run(bed, tmp_path):
    process = start_chain(bed, tmp_path / "run")
    await_events(tmp_path / "run")
    with changed(bed, "tc qdisc add dev eth1 root pfifo limit 0", "tc qdisc delete dev eth1 root"):
        assert "its frames stopped arriving at lab0" in fault(process, tmp_path / "run")


def test_a_fleet_and_an_emulated_run_take_turns(bed, tmp_path):
    for verb in ("deploy", "start"):
        assert bed.roamcast("fleet", verb, "fleet.toml").returncode == 0
    assert "end that with `roamcast fleet stop`" in refusal(start_chain(bed, tmp_path / "run"))
    assert "running" in bed.roamcast("fleet", "status", "fleet.toml").stdout
    assert bed.roamcast("fleet", "stop", "fleet.toml").returncode == 0
    finish(start_chain(bed, tmp_path / "run"), 0)
    assert leftovers(bed.device) == ""
    assert "started" in bed.roamcast("fleet", "start", "fleet.toml").stdout
    assert bed.roamcast("fleet", "stop", "fleet.toml").returncode == 0
