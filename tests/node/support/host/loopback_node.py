"""A node daemon on the loopback interface, and fixtures that provide it."""

import json
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from tests.node.support.host.field_hosts import PATIENCE, environment, own_port, serves, until


class Node:
    """A daemon on the loopback interface; its files are in `folder`."""

    def __init__(self, folder: Path, name: str = "1", node: int = 1) -> None:
        self.socket = folder / f"{name}.sock"
        self.records = folder / f"{name}.jsonl"
        self.said = folder / f"{name}.said"
        self.bare = [
            sys.executable,
            "-P",
            "-m",
            "roamcast.cli",
            "node",
            "--id",
            str(node),
            "--interface",
            "lo",
            "--broadcast",
            "127.255.255.255",
            "--port",
            str(own_port()),
        ]
        self.state = ["--state", str(folder / f"{name}.state")]
        self.process: subprocess.Popen | None = None

    def start(self, *more: str, records: bool = True) -> None:
        kept = ["--records", str(self.records)] if records else []
        with self.said.open("ab") as said:
            self.process = subprocess.Popen(
                [*self.command(*more), "--control", str(self.socket), *kept], env=environment(), stderr=said
            )

    def command(self, *more: str) -> list[str]:
        return [*self.bare, *([] if "--state" in more else self.state), *more]

    def ready(self) -> None:
        until(lambda: serves(self.socket) or self.process.poll() is not None, "the node does not answer")
        assert self.process.poll() is None, self.said.read_text()

    def end(self, how: int = signal.SIGTERM) -> int:
        self.process.send_signal(how)
        return self.process.wait(PATIENCE)

    def kinds(self, *kinds: str) -> list[dict]:
        whole = [line for line in self.records.read_bytes().splitlines(True) if line.endswith(b"\n")]
        return [record for record in map(json.loads, whole) if record["kind"] in kinds]


@pytest.fixture
def nodes(tmp_path):
    """Provide a factory for nodes, and stop them afterwards."""
    made: list[Node] = []

    def make(name: str, node: int) -> Node:
        made.append(Node(tmp_path, name, node))
        return made[-1]

    yield make
    for one in made:
        if one.process is not None and one.process.poll() is None:
            one.process.kill()
            one.process.wait()


@pytest.fixture
def node(nodes):
    return nodes("1", 1)


def roamcast(*words: object, **options: object) -> subprocess.CompletedProcess:
    return subprocess.run(
        [sys.executable, "-P", "-m", "roamcast.cli", *map(str, words)],
        env=environment(),
        capture_output=True,
        text=True,
        timeout=PATIENCE,
        **options,
    )
