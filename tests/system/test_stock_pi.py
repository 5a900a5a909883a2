"""A user follows the guide to a node without a fleet, on a Debian 13 that starts like Raspberry Pi OS, and reboots.

As on a Pi without a country, NetworkManager has the only radio and keeps it blocked, and the home folder is private.
"""

import os
import platform
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support import pages
from tests.support.command import here
from tests.support.machines import debian_root, virtual_machine
from tests.support.machines.virtual_machine import VirtualMachine

pytestmark = [
    pytest.mark.wifi,
    pytest.mark.needs(*virtual_machine.PROGRAMS),
    pytest.mark.skipif(os.geteuid() != 0, reason="building a Debian root needs root"),
    pytest.mark.skipif(platform.machine() != "x86_64", reason="the root is built for this machine's processor"),
]
GUIDE = "how-to/deploy/real-radios.md"
PACKAGES = ("rfkill", "iproute2", "procps", "wireless-regdb")  # Raspberry Pi OS Lite has these too
FILES = {
    "etc/modules-load.d/radio.conf": "mac80211_hwsim\n",
    "etc/modprobe.d/radio.conf": "options mac80211_hwsim radios=1\n",
    "var/lib/NetworkManager/NetworkManager.state": "[main]\nWirelessEnabled=false\n",
}
# The radio returns together with a second one, which becomes the neighbor's.
REPLUG = """
sudo modprobe -r mac80211_hwsim
sleep 3
sudo modprobe mac80211_hwsim radios=2
sudo ip netns add neighbor
sudo iw phy "$(cat /sys/class/net/wlan1/phy80211/name)" set netns name neighbor
"""
EXCHANGE = """
neighbor='sudo ip netns exec neighbor roamcast'
cell=$(sudo iw dev wlan0 link | awk '/^Joined/ { print $3 }')
$neighbor radio up wlan1 --ibss walk --channel 1 --bssid "$cell"
sudo systemd-run --unit neighbor $neighbor node --id 2 --interface wlan1 --state /run/2.json --control /run/2.sock
sudo systemd-run --unit sensor sh -c 'while :; do roamcast pub --control /run/2.sock kind=hello; sleep 2; done'
roamcast sub -C 1 -W 120 'kind = "hello"'
sudo systemctl stop sensor neighbor
"""


def step(word: str) -> str:
    """Return the guide's only block of commands that has this word."""
    [block] = [block for block in pages.blocks(GUIDE, "sh") if word in block]
    return block


def create(folder: Path) -> None:
    """Write the disk of a Pi on which the node is installed. pip would take many minutes under emulation."""
    root = virtual_machine.create_root(folder, PACKAGES)
    assert here("fleet", "wheels", "--arch", "x86_64", cwd=root / debian_root.CHECKOUT).returncode == 0
    install = step("pip install").replace("aarch64", "x86_64")
    install = install.replace("sudo ", "").replace("apt install", "apt-get -y install")
    debian_root.run_in(root, "root", f"set -e\n{install}usermod -aG netdev user; chmod 700 /home/user")
    for name, text in {**FILES, "etc/roamcast/node.toml": dict(pages.files(GUIDE))["node.toml"]}.items():
        (root / name).write_text(text)
    virtual_machine.write_disk(folder)


@pytest.fixture
def machine(tmp_path) -> Iterator[VirtualMachine]:
    create(tmp_path)
    with virtual_machine.boot(tmp_path) as machine:
        yield machine
        machine.attempt("sudo journalctl --unit 'roamcast*'")
    subprocess.run(["rm", "-rf", "--one-file-system", tmp_path], check=True)


def wait_until(machine: VirtualMachine, condition: str) -> None:
    machine.run(f"for _ in $(seq 90); do if {condition}; then exit; fi; sleep 1; done; false")


def wait_for_the_node_in_its_cell(machine: VirtualMachine) -> None:
    wait_until(machine, "test -S /run/roamcast/control.sock && /usr/sbin/iw dev wlan0 link | grep -q 'SSID: walk'")
    assert "wlan0:unmanaged" in machine.run("nmcli -g DEVICE,STATE device")
    assert "node 1, version" in machine.run("roamcast status")
    assert machine.run("systemctl is-active roamcast roamcast-watchdog").split() == ["active", "active"]


def test_the_node_runs_after_a_reboot_and_after_its_radio_was_replugged(machine):
    a_blocked_radio_gets_advice_that_lasts(machine)
    a_program_in_the_home_folder_is_named(machine)
    assert "warning" not in machine.run(step("--unit"))
    wait_for_the_node_in_its_cell(machine)
    machine.run("sudo nmcli radio wifi off")  # so the second boot is as hard as the first
    machine.reboot()
    wait_for_the_node_in_its_cell(machine)
    the_same_process_finds_a_neighbor_through_a_replugged_radio(machine)
    network_manager_gets_the_radio_back(machine)


def a_blocked_radio_gets_advice_that_lasts(machine):
    wait_until(machine, "/usr/sbin/rfkill --output SOFT | grep -qw blocked")
    report = machine.attempt("roamcast doctor device").stdout
    assert "wlan0 is blocked" in report
    assert "fix: sudo nmcli radio wifi on" in report


def a_program_in_the_home_folder_is_named(machine):
    machine.run("cp -a /opt/roamcast-node ~/venv")
    output = machine.run("cd /; ~/venv/bin/python -m roamcast.cli node --config /etc/roamcast/node.toml --unit")
    assert "may not enter /home/user for /home/user/venv/bin/roamcast; install Roamcast in /opt" in output


def the_same_process_finds_a_neighbor_through_a_replugged_radio(machine):
    process = machine.run("systemctl show roamcast --property MainPID")
    machine.run(REPLUG)
    wait_for_the_node_in_its_cell(machine)
    assert '"kind": "hello"' in machine.run(EXCHANGE)
    assert machine.run("systemctl show roamcast --property MainPID") == process
    log = machine.run("sudo journalctl --unit roamcast")
    assert "wlan0 is back" in log
    assert "two running nodes" not in log


def network_manager_gets_the_radio_back(machine):
    machine.run(step("--give-back"))
    assert "Failed" not in machine.run("sudo journalctl --unit roamcast-watchdog")
    wait_until(machine, "nmcli -g DEVICE,STATE device | grep -q wlan0:disconnected")
    refused = machine.attempt("sudo roamcast radio up --config /etc/roamcast/node.toml")
    assert refused.returncode == 2
    assert "NetworkManager manages wlan0" in refused.stdout
