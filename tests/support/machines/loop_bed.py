"""One container of testbed.py as a real device in an emulated run, which runs in the laptop's namespace.

SSH uses the laptop's interface `switch`. A second cable leads from its `lab0` to the device's eth1.
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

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
every = 0.5
event = { kind = "temp" }
"""


class LoopBed(testbed.Bed):
    """`folder` has the scenario chain.toml."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder, 1)
        self.device = self.devices[0]
        self.environment = ENVIRONMENT | {"PATH": self.environment["PATH"]}
        self.environment.pop("SUDO_UID", None)  # the bed's ssh needs root
        self._ip(self.namespace, f"link add lab0 up type veth peer eth1 netns {self.device.namespace}")
        self._ip(self.device.namespace, "link set eth1 up")
        (self.folder / "chain.toml").write_text(CHAIN)

    def start(self, *arguments: object) -> subprocess.Popen[str]:
        """Start a command on the laptop, in a process group of its own, as a shell does."""
        command = ["ip", "netns", "exec", self.namespace, sys.executable, "-P", "-m", "roamcast.cli"]
        return subprocess.Popen(
            [*command, *map(str, arguments)],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            process_group=0,
        )

    def leftovers(self) -> str:
        """Return the processes, enabled services and addresses that a run has left on the device."""
        return self.device.shell(
            "grep -a -l -e 'roam[c]ast' /proc/[0-9]*/cmdline 2>/dev/null || true; "
            "find /etc/systemd /run/systemd -path '*.wants/roam[c]ast*'; "
            "ip -o address | grep ' 10[.]0[.]0[.]' || true"
        )
