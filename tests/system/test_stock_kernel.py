"""An ordinary user with sudo follows the Mininet-WiFi guide on a fresh Debian 13, with its own kernel.

The world hwsim needs only Debian's packages. The tests of the world mininet need Mininet-WiFi on this machine.
"""

import os
import platform
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy.sparse.csgraph import connected_components

from roamcast.analysis.io.run import read
from roamcast.analysis.pipeline.driver import analyse_run
from roamcast.emulation.worlds.mininet import installation
from tests.extensions.deployment.hardware_in_the_loop import on_stock_kernel
from tests.support import access_points, pages, roaming_device, runs
from tests.support.command import here
from tests.support.guest import require_mininet
from tests.support.machines import vagrant, virtual_machine
from tests.support.machines.debian_root import CHECKOUT, run_in
from tests.support.machines.virtual_machine import VirtualMachine

pytestmark = [
    pytest.mark.wifi,
    pytest.mark.needs(*virtual_machine.PROGRAMS),
    pytest.mark.skipif(os.geteuid() != 0, reason="building a Debian root needs root"),
    pytest.mark.skipif(platform.machine() != "x86_64", reason="the root is built for this machine's processor"),
]
WORLDS = ["hwsim", "mininet"]
HOSTS = 8
DEADLINE = 5  # s
EIGHT_HOSTS = f"""
run = {{ duration = 32, warm_up = 7, deadline = {DEADLINE} }}
hosts.count = {HOSTS}
mobility = {{ model = "random_waypoint", area = [450, 450], speed = 10, pause = 0 }}
radio.range = 150
workload = {{ kinds = 2, subscriptions = 1, publish_interval = 1 }}
"""
# Two radios of the same module stand for the machine's own Wi-Fi and its access point.
OWN_WIFI = """
sudo modprobe -r mac80211_hwsim
sudo modprobe mac80211_hwsim radios=2
until [ "$(nmcli -g TYPE,STATE device | grep -c '^wifi:disconnected')" = 2 ]; do sleep 1; done
sudo nmcli connection add type wifi ifname wlan0 con-name router ssid home mode ap ipv4.method link-local ipv6.method disabled
sudo nmcli connection up router
sudo nmcli connection add type wifi ifname wlan1 con-name home ssid home ipv4.method link-local ipv6.method disabled
sudo nmcli connection up home
"""  # noqa: E501
OWN_STATE = """
ls /sys/class/ieee80211
nmcli -g DEVICE,STATE,CONNECTION device | sort
cat /sys/class/net/wlan1/carrier /sys/class/net/wlan1/carrier_changes
sudo lsns --noheadings --output NS --type net --type pid
"""
# Types Ctrl-C on the run's terminal as soon as its hosts are up.
INTERRUPT = """
mkfifo /tmp/keys
(until sudo test -e runs/stopped/live.json; do sleep 1; done; sleep 2; printf '\\003'; sleep 60) >/tmp/keys 2>&1 &
script -qec 'sudo ./roamcast run chain-5 --world {world} --no-analysis --out runs/stopped' /dev/null </tmp/keys
"""


@pytest.fixture(scope="module")
def disk(tmp_path_factory) -> Iterator[Path]:
    folder = tmp_path_factory.mktemp("debian")
    virtual_machine.create(folder)
    yield folder
    subprocess.run(["rm", "-rf", "--one-file-system", folder], check=True)


@pytest.fixture(scope="module")
def prepared(disk) -> Iterator[VirtualMachine]:
    """A machine after `doctor`, the apt command that it prints, and the packages of `setup mininet`.

    That command itself takes ten minutes under emulation, so only the test of Vagrant's steps runs it.
    """
    with virtual_machine.boot(disk) as machine:
        advice = machine.run("./roamcast doctor")
        assert "hwsim (with sudo): ready" in advice
        assert "guest" not in advice
        [install] = re.findall(r"sudo apt .*", advice)
        packages = installation.DEBIAN_PACKAGES | installation.ACCESS_POINT_PACKAGES | installation.OPTIONAL_PACKAGES
        machine.run(" ".join([install, *packages.values()]), typed="y\n")
        yield machine


@pytest.fixture
def machine(prepared) -> VirtualMachine:
    prepared.run("sudo rm -rf runs /tmp/keys")
    return prepared


@pytest.fixture(scope="module", params=WORLDS)
def world(request) -> str:
    if request.param == "mininet":
        require_mininet()
    return request.param


@pytest.fixture(scope="module")
def mininet() -> None:
    """Skip the test before a machine is made. Like `world`, this must be a test's first argument."""
    require_mininet()


def stays_connected(pair, contacts: pd.DataFrame) -> bool:
    """Return whether a path joins a pair's hosts at the publication, and after each break until the deadline."""
    breaks = contacts["down"][contacts["down"].between(pair.published, pair.published + DEADLINE)]
    for time in (pair.published, *breaks):
        links = contacts[(contacts["up"] <= time) & (time < contacts["down"])]
        near = np.zeros((HOSTS, HOSTS))
        near[links["i"], links["j"]] = 1
        _, partition = connected_components(near, directed=False)
        if partition[pair.source] != partition[pair.node]:
            return False
    return True


def delivered_shares(run: Path) -> dict[str, float]:
    """Return the shares of an analysed run's pairs that hardly depend on the phases of the beacons.

    Those phases decide whether an event that waits for a contact meets its deadline, and whether two trees merge during
    a contact of two seconds. In the simulator alone, they move the delivery ratio of EIGHT_HOSTS by ten points.
    """
    pairs = pd.read_parquet(run / "tables/outcomes").query("not local")
    contacts = pd.read_parquet(run / "tables/contacts")
    lasting = [stays_connected(pair, contacts) for pair in pairs.itertuples()]
    assert sum(lasting) > 100
    return {
        "in time, if connected until the deadline": pairs[lasting]["in_time"].mean(),
        "by the end of the run": pairs["delivered"].notna().mean(),
    }


def test_eight_moving_hosts_agree_with_sim_and_sudo_leaves_no_file_of_root(world, machine, tmp_path):
    machine.run("cat >eight.toml", EIGHT_HOSTS)
    machine.run(f"sudo ./roamcast run eight.toml --world {world} --no-analysis --out runs/wifi")
    assert machine.run("find . -user root") == ""
    machine.run("./roamcast run eight.toml --no-analysis --out runs/sim")
    folders = [machine.fetch(f"runs/{name}", tmp_path) for name in ("wifi", "sim")]
    wifi, sim = (analyse_run(read(folder)) for folder in folders)
    machine.run("rm -r runs")
    print({key: (wifi.numbers[key], sim.numbers[key]) for key in ("expected", "ratio", "bound")})
    assert not wifi.run.manifest["fidelity"].get("virtual_time")
    assert wifi.run.manifest["fidelity"]["valid"]
    assert 0.5 < sim.numbers["bound"] < 0.99  # the network splits at times
    wifi_shares, sim_shares = map(delivered_shares, folders)
    assert wifi_shares == pytest.approx(sim_shares, abs=0.03)


def test_ctrl_c_leaves_no_radio_or_process_and_the_own_connection_stays_up(world, machine, tmp_path):
    try:
        machine.run(OWN_WIFI)
        before = machine.run(OWN_STATE)
        assert "wlan1:connected:home" in before
        assert machine.attempt(INTERRUPT.format(world=world)).returncode == 130
        assert machine.run(f"sleep 2; {OWN_STATE}") == before  # the kernel removes namespaces with a delay
        assert machine.attempt("pgrep -af '[r]oamcast.cli|[w]mediumd|[m]ininet:'").stdout == ""
        assert machine.run("find . -user root") == ""
        assert runs.manifest(machine.fetch("runs/stopped", tmp_path))["outcome"] == "interrupted"
    finally:
        machine.attempt("sudo nmcli connection delete home router; sudo modprobe -r mac80211_hwsim")


def test_clients_roam_between_access_points(mininet, machine, tmp_path):
    machine.run("sudo ./roamcast run access-points --allow-commands --no-analysis --out runs/roaming")
    access_points.check_example(machine.fetch("runs/roaming", tmp_path))


def test_a_real_client_roams_and_crashes_behind_a_cable_and_behind_a_radio(mininet, machine, tmp_path):
    assert here("fleet", "wheels", "--arch", "x86_64", "--python", "3.13", cwd=tmp_path).returncode == 0
    wheels = subprocess.check_output(["tar", "-C", tmp_path, "-c", "wheelhouse"])
    subprocess.run([*machine.ssh, f"cd /{CHECKOUT}; mkdir runs; tar -C runs -xm"], input=wheels, check=True)
    try:
        machine.run(f"sudo PYTHONPATH=src .venv/bin/python -m {on_stock_kernel.__name__} runs")
    finally:
        machine.run("sudo modprobe -r mac80211_hwsim; sudo rm -rf runs/bed; sudo chown -R user: .")
    for name in on_stock_kernel.INTERFACES:
        roaming_device.check(machine.fetch(f"runs/{name}", tmp_path))


@pytest.mark.parametrize("program", ["brctl", "hostapd"])
def test_a_program_that_access_points_lack_is_named_before_the_run(mininet, machine, program):
    machine.run(f"sudo mv /usr/sbin/{program} /tmp")
    done = machine.attempt("sudo ./roamcast run access-points --allow-commands")
    machine.run(f"sudo mv /tmp/{program} /usr/sbin")
    assert done.returncode == 2
    assert done.stdout.endswith(f"needs {program}; run `roamcast setup mininet`\n")
    assert machine.run("find . -path './runs/*'") == ""


def test_the_tutorial_works_as_written_and_ordinary_commands_follow(mininet, machine, disk):
    """Spark takes minutes under emulation, so the commands without sudo run in a container of the same root."""
    root = disk / "root"
    outputs = []
    for language, name, code in pages.all_blocks(pages.TUTORIALS["mininet-wifi"]):
        if name:
            machine.run(f"cat >{name}", code)
            (root / CHECKOUT / name).write_text(code)
        for line in code.splitlines() if language == "sh" else ():
            if line.startswith("sudo "):
                assert "delivery ratio" in machine.run(line)
                assert machine.run("find . -user root") == ""
                machine.fetch("runs", root / CHECKOUT)
                continue
            if " trace " in line:
                machine.run(line)
            outputs.append(run_in(root, "user", line))
    *_, worlds, rates = outputs
    assert len(re.findall(r"(?m)^(mininet|sim) +(1\.0|0\.9)", worlds)) == 2
    assert re.search(r"dbm +frames +mbit_per_s\n *-\d+ +\d+", rates)
    assert "delivery ratio" in run_in(root, "user", "./roamcast analyse runs/wifi && rm -r runs")


def test_the_vagrant_steps_lead_to_a_run_and_leave_nothing_for_apt(disk):
    require_mininet()  # the machine has a copy in /opt, so the set-up fetches nothing
    steps = vagrant.scripts()
    with virtual_machine.boot(disk) as machine:
        machine.run('ln -s "$PWD" ~/roamcast')
        machine.run("cat >/tmp/step; sudo sh /tmp/step", steps["packages"])
        assert "Mininet-WiFi is ready" in machine.run("cat >/tmp/step; cd; sh /tmp/step", steps["roamcast"])
        report = machine.run("cd; roamcast doctor mininet")
        machine.run("cd; sudo roamcast --version")
    assert "analysis: ready" in report
    assert "access points in mininet: ready" in report
    assert "apt install" not in report
    assert "mininet (with sudo): ready" in report
