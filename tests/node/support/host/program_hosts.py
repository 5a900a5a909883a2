"""Hosts in network namespaces whose nodes have the default settings, and whose programs write to files."""

import json
import subprocess
import sys
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from roamcast import Client
from tests.node.support.host.field_hosts import PATIENCE, bridged, environment, inside, ip, serves, until

ROAMCAST = sys.executable, "-P", "-m", "roamcast.cli"
# Publishes the values from its first argument on, and prints each one once it is confirmed.
WALKER = """
import itertools, sys, time
from roamcast import RoamingClient
with RoamingClient("radio", id=70, state="device.json") as client:
    for value in itertools.count(int(sys.argv[1])):
        client.publish({"kind": "n", "value": value})
        print(value, flush=True)
        time.sleep(float(sys.argv[2]))
"""


class ProgramHost:
    """One host. The program NAME appends to the files NAME.out and NAME.err in the host's folder."""

    def __init__(self, namespace: str, number: int, folder: Path) -> None:
        self.namespace = namespace
        self.number = number
        self.folder = folder / str(number)
        self.socket = self.folder / "sock"
        self.programs: dict[str, subprocess.Popen] = {}
        self.folder.mkdir()
        ip("link", "set", "lo", "up", at=namespace)

    def start(self, name: str, *command: object, **options) -> subprocess.Popen:
        variables = environment() | {"ROAMCAST_CONTROL_SOCKET": str(self.socket), "XDG_STATE_HOME": str(self.folder)}
        words = [*inside(self.namespace), *map(str, command)]
        with (self.folder / f"{name}.out").open("a") as out, (self.folder / f"{name}.err").open("a") as err:
            options = {"stdin": subprocess.DEVNULL, "stdout": out, "stderr": err} | options
            self.programs[name] = subprocess.Popen(words, env=variables, cwd=self.folder, **options)
        return self.programs[name]

    def start_node(self, *options: object, node: int | None = None, state: str = "node.json") -> None:
        files = "--control", self.socket, "--state", state
        self.start("node", *ROAMCAST, "node", "--id", node or self.number, "--interface", "radio", *files, *options)

    def wait_for_node(self) -> None:
        until(lambda: serves(self.socket), f"node {self.number} does not answer")

    def subscribe(self, name: str, *options: object) -> None:
        """Start `roamcast sub` for the events of the kind "n", and wait until it has subscribed."""
        before = self.text(f"{name}.err").count("subscribed")
        self.start(name, *ROAMCAST, "sub", *options, 'kind = "n"')
        until(lambda: self.text(f"{name}.err").count("subscribed") > before, f"{name} does not subscribe")

    def publish(self, values, name: str = "pub") -> None:
        program = self.start(name, *ROAMCAST, "pub", "-l", "kind=n", stdin=subprocess.PIPE, text=True)
        program.communicate("".join(f"{value}\n" for value in values), PATIENCE)
        assert program.returncode == 0, self.text(f"{name}.err")

    def stop(self, name: str, is_crash: bool = False) -> None:
        program = self.programs[name]
        if is_crash:
            program.kill()
        else:
            program.terminate()
        program.wait(PATIENCE)

    def status(self) -> dict:
        with Client(self.socket, PATIENCE) as client:
            return client.status()

    def has_shared_id(self) -> bool:
        return any(problem["name"] == "shared id" for problem in self.status()["problems"])

    def set_in_range(self, is_in_range: bool) -> None:
        switch = f"{self.namespace.rpartition('-')[0]}-0"
        ip("link", "set", f"port{self.number}", *(["master", "air"] if is_in_range else ["nomaster"]), at=switch)

    def text(self, name: str) -> str:
        path = self.folder / name
        return path.read_text() if path.exists() else ""

    def lines(self, name: str) -> list[str]:
        """Return the complete lines that a program has printed."""
        return self.text(f"{name}.out").split("\n")[:-1]

    def values(self, name: str) -> list[int]:
        """Return the values that a `roamcast sub` has printed."""
        return [json.loads(line)["attributes"]["value"] for line in self.lines(name)]

    def close(self) -> None:
        for program in self.programs.values():
            with program:
                program.kill()


@contextmanager
def program_hosts(count: int, folder: Path):
    """Yield hosts with the numbers 1 to `count`, all in range of each other."""
    with bridged(count) as namespaces, ExitStack() as hosts:
        yield [hosts.enter_context(closing(ProgramHost(name, i, folder))) for i, name in enumerate(namespaces, 1)]
