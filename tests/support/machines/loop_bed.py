"""The containers of testbed.py as real devices in an emulated run, which runs in the laptop's namespace."""

import subprocess
import sys
from pathlib import Path

from tests.support import roaming_device, runs
from tests.support.command import ENVIRONMENT
from tests.support.machines import testbed

# The device is host 1. It publishes to both neighbors, subscribes to their events, and relays between them.
CHAIN = """
[run]
world = "netns"
duration = 16
warm_up = 5
deadline = 2
[run.fidelity]
medium = 60
nodes = 60
positions = 60
host = 60
stall = 60
[hosts.1]
interface = "lab0"
ssh = "roam-0.local"
[mobility]
model = "static"
positions = [[0, 0], [100, 0], [200, 0]]
[radio]
range = 150
[[workload.subscribe]]
filter = 'kind = "temp"'
[[workload.publish]]
at = 5
until = 13.9
every = 0.5
event = { kind = "temp" }
"""
TIMEOUT = 600.0  # s
KEYS = ("node.secret=emulated", "node.encryption=true", "node.signatures=true")


class CableBed(testbed.Bed):
    """SSH uses the laptop's `switch`, and a second cable leads from `labN` to the eth1 of device N."""

    def __init__(self, folder: Path, count: int = 1) -> None:
        super().__init__(folder, count)
        self.device = self.devices[0]
        self.separate_cables()

    def separate_cables(self) -> None:
        """Give each device a direct cable, in place of any earlier one."""
        for number, device in enumerate(self.devices):
            self._plug(f"lab{number}", device)

    def join_cables(self) -> None:
        """Lead the cables of all devices and of the laptop to one more switch."""
        self._ip(self.namespace, "link add hub up type bridge")
        for number, device in enumerate(self.devices):
            self._plug(f"drop{number}", device)
            self._ip(
                self.namespace,
                f"link add lab{number} up type veth peer uplink{number}",
                f"link set uplink{number} master hub up",
                f"link set drop{number} master hub",
            )

    def _plug(self, interface: str, device: testbed.Device) -> None:
        for namespace, old in ((device.namespace, "eth1"), (self.namespace, interface)):
            subprocess.run(["ip", "-n", namespace, "link", "delete", old], capture_output=True)
        self._ip(self.namespace, f"link add name {interface} up type veth peer eth1 netns {device.namespace}")
        self._ip(device.namespace, "link set eth1 up")


def start(bed: testbed.Bed, *arguments: object) -> subprocess.Popen[str]:
    """Start a command on the laptop, in a process group of its own, as a shell does."""
    environment = ENVIRONMENT | {"PATH": bed.environment["PATH"]}
    environment.pop("SUDO_UID", None)  # the bed's ssh needs root
    return subprocess.Popen(
        ["ip", "netns", "exec", bed.namespace, sys.executable, "-P", "-m", "roamcast.cli", *map(str, arguments)],
        cwd=bed.folder,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        process_group=0,
    )


def record(bed: testbed.Bed, scenario: str, out: Path, *values: str) -> subprocess.Popen[str]:
    """Start to record a scenario in the bed's folder. `values` are those of --set."""
    options = [word for value in values for word in ("--set", value)]
    return start(bed, "run", scenario, "--no-analysis", "-q", "--out", out, *options)


def start_chain(bed: testbed.Bed, out: Path, *values: str) -> subprocess.Popen[str]:
    """Start to `record` CHAIN."""
    (bed.folder / "chain.toml").write_text(CHAIN)
    return record(bed, "chain.toml", out, *values)


def start_walk(bed: testbed.Bed, out: Path, *values: str) -> subprocess.Popen[str]:
    """Start to `record` the walk of roaming_device.py."""
    roaming_device.write(bed.folder)
    return record(bed, "walk.toml", out, *values)


def finish(process: subprocess.Popen[str], code: int) -> str:
    """Wait for a command, assert its exit code, and return its messages."""
    _, errors = process.communicate(timeout=TIMEOUT)
    assert process.returncode == code, errors
    return errors


def leftovers(device: testbed.Device) -> str:
    """Return the processes, enabled services and addresses that a run has left on a device."""
    return device.shell(
        "grep -a -l -e 'roam[c]ast' /proc/[0-9]*/cmdline 2>/dev/null || true; "
        "find /etc/systemd /run/systemd -path '*.wants/roam[c]ast*'; "
        "ip -o address | grep ' 10[.]0[.]0[.]' || true"
    )


def latencies(run: Path) -> dict[tuple[int, int], list[float]]:
    """Return the latency (s) of each delivery, by publisher and subscriber, as the subscribers recorded it."""
    found: dict[tuple[int, int], list[float]] = {}
    for record in runs.of_kind(run, "delivered"):
        pair = int(record["event"].partition(".")[0]), record["node"]
        if pair[0] != pair[1]:
            found.setdefault(pair, []).append(record["t"] - record["published"])
    return found
