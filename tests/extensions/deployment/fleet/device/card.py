"""A device's card in a temporary folder. The agent is real, and the system's programs answer from a table."""

import importlib
import socket
import subprocess
import sys
import threading
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

from roamcast.extensions.deployment.fleet import device
from roamcast.extensions.deployment.fleet.device import agent as real_agent
from tests.extensions.deployment.fleet.laptop_time import LaptopTime

RUNNING = "SubState=running\nJob=\nNRestarts=0\nExecMainStartTimestampMonotonic=0"


def separate_agent(root, monkeypatch):
    """Return a separate copy of the agent's package, whose files lie below `root`."""
    name = real_agent.__name__
    monkeypatch.setenv("ROAMCAST_DEVICE_ROOT", str(root))
    monkeypatch.setattr(device, "agent", device.agent)  # the import replaces it
    for module in [module for module in sys.modules if module.startswith(name)]:
        monkeypatch.delitem(sys.modules, module)
    return importlib.import_module(name)


class Card:
    """A device with systemd. `outputs` has the output of commands by their beginning, or an exception for a failure."""

    def __init__(self, root, monkeypatch):
        self.agent = agent = separate_agent(root, monkeypatch)
        self.root = root
        self.time = LaptopTime()
        self.outputs = {"systemctl show": RUNNING}
        self._commands = []
        self.set_systemd(True)
        agent.system.USER = "no-such-user"  # so that the files belong to whoever runs the test
        agent.system.subprocess = SimpleNamespace(run=self._run, DEVNULL=None)
        for module in (agent.leasing, agent.manager, agent.runs, agent.services, agent.wifi):
            module.time = self.time
        for folder in (agent.CONFIG, agent.ENABLED, agent.layout.ENABLED_UNTIL_REBOOT):
            folder.mkdir(parents=True)
        agent.NODE_FILE.write_text("id = 3\n")
        agent.SCENARIO.write_text("# the scenario\n")

    def set_systemd(self, has_systemd):
        for name in ("leasing", "manager", "runs", "services", "software", "system", "wifi"):
            getattr(self.agent, name).HAS_SYSTEMD = has_systemd

    def enable(self, *units, folder=None):
        for unit in units:
            link = (folder or self.agent.ENABLED) / unit
            link.unlink(missing_ok=True)
            link.symlink_to(self.agent.UNITS / unit)

    def commands(self):
        """Return the command lines since the last call, without queries and without the card's folder."""
        lines, self._commands = self._commands, []
        queries = ("systemctl show", "iw ", "ip -o", "ip route", "nmcli -g", "getent", "journalctl --quiet")
        return [line for line in lines if not line.startswith(queries)]

    def _run(self, command, **options):
        line = " ".join(map(str, command)).replace(str(self.root), "")
        self._commands.append(line)
        if line.startswith("systemctl"):
            self._systemctl(*command[1:])
        output = next((text for start, text in self.outputs.items() if line.startswith(start)), "")
        if isinstance(output, Exception):
            return subprocess.CompletedProcess(command, 1, "", str(output))
        return subprocess.CompletedProcess(command, 0, output, "")

    def _systemctl(self, verb, *words):
        units = [word for word in words if word.endswith(".service")]
        if verb == "enable":
            self.enable(*units, folder=self.agent.layout.ENABLED_UNTIL_REBOOT if "--runtime" in words else None)
        if verb == "disable":
            for unit in units:
                (self.agent.ENABLED / unit).unlink(missing_ok=True)


@contextmanager
def answering(path: Path, reply: bytes, greeting: bytes = b""):
    """Answer one request at a Unix socket, and yield the list that receives the request."""
    requests = []

    def serve():
        with listener.accept()[0] as connection, connection.makefile("rb") as stream:
            connection.sendall(greeting)
            requests.append(stream.readline())
            connection.sendall(reply)

    path.parent.mkdir(parents=True, exist_ok=True)
    with socket.create_server(str(path), family=socket.AF_UNIX) as listener:
        listener.settimeout(10)
        thread = threading.Thread(target=serve)
        thread.start()
        yield requests
        thread.join()
    path.unlink()
