"""Hosts that are network namespaces behind one bridge, with the real daemon on each, and polling helpers.

The namespaces need root and are taken down at the end; nothing leaves them.
"""

import itertools
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

from roamcast.node.client import Client, ClientError

ROOT = Path(__file__).resolve().parents[4]
QUICK = "[node]\nhello_interval = 0.1\nleader_interval = 0.2\nsecret = 'only for these tests'\n"
PATIENCE = 300.0  # s; a machine under load is slow
_PORTS = itertools.count()

as_root = pytest.mark.skipif(os.geteuid() != 0, reason="network namespaces need root")


def inside(namespace: str) -> list[str]:
    """Return the command prefix that enters a network namespace.

    `ip -n` and `ip netns exec` change mounts, which fails in a chroot.
    """
    return ["nsenter", f"--net=/run/netns/{namespace}"]


def ip(*words: str, at: str | None = None) -> str:
    """Run `ip` in the given or the current network namespace, and return its output."""
    return subprocess.run(
        [*(inside(at) if at else ()), "ip", *words], check=True, capture_output=True, text=True
    ).stdout


def until(condition, what: str):
    """Wait for a condition to hold, and return its value."""
    end = time.monotonic() + PATIENCE
    while time.monotonic() < end:
        if value := condition():
            return value
        time.sleep(0.05)
    raise AssertionError(f"in {PATIENCE:g} s: {what}")


def serves(path: Path) -> bool:
    """Return whether a node answers on this control socket. The file also exists during startup and after a kill."""
    try:
        Client(path, timeout=1).close()
    except ClientError:
        return False
    return True


def own_port() -> int:
    """Return a port for a node on the loopback interface.

    It is unique to this test process and below the ephemeral range, so the kernel never assigns it to another socket.
    """
    return 20_000 + os.getpid() % 1000 * 10 + next(_PORTS) % 10


@pytest.fixture(scope="module")
def hosts():
    """Names of three namespaces whose interfaces `radio` share one broadcast domain: 10.77.0.1 to .3."""
    with bridged(3) as names:
        yield names


@contextmanager
def bridged(count: int):
    """Yield the names of `count` namespaces, as `hosts` does."""
    tag = f"roamcast-{os.getpid()}"
    names = [f"{tag}-{i}" for i in range(count + 1)]  # the first holds the bridge
    if subprocess.run(["ip", "netns", "add", tag], check=False, capture_output=True).returncode:
        pytest.skip("this system has no network namespaces to give")
    subprocess.run(["ip", "netns", "delete", tag], check=True)
    try:
        for name in names:
            ip("netns", "add", name)
        tried = subprocess.run([*inside(names[0]), "true"], check=False, capture_output=True, text=True)
        if tried.returncode:  # in a container
            pytest.skip(f"this system has no network namespaces to give: {tried.stderr.strip()}")
        ip("link", "add", "air", "type", "bridge", at=names[0])
        ip("link", "set", "air", "up", at=names[0])
        for i, name in enumerate(names[1:], 1):
            ip("link", "add", f"port{i}", "type", "veth", "peer", "name", "radio", "netns", name, at=names[0])
            ip("link", "set", f"port{i}", "master", "air", "up", at=names[0])
            ip("address", "add", f"10.77.0.{i}/24", "brd", "+", "dev", "radio", at=name)
            ip("link", "set", "radio", "up", at=name)
        yield names[1:]
    finally:
        for name in names:
            subprocess.run(["ip", "netns", "delete", name], check=False, capture_output=True)


class Host:
    """One test host, with its node's files and its daemon process."""

    def __init__(self, namespace: str, node: int, folder: Path) -> None:
        self.namespace = namespace
        self.node = node
        self.folder = folder
        self.socket = folder / f"{node}.sock"
        self.records = folder / f"{node}.jsonl"
        self.process: subprocess.Popen | None = None
        folder.joinpath("quick.toml").write_text(QUICK)
        folder.joinpath("quick.toml").chmod(0o600)

    def command(self, *more: str) -> list[str]:
        """Return the node's command line. The options and values in `more` override the defaults."""
        usual = {
            "--id": str(self.node),
            "--interface": "radio",
            "--control": str(self.socket),
            "--records": str(self.records),
            "--state": str(self.folder / f"{self.node}.state"),
            "--config": str(self.folder / "quick.toml"),
        }
        return [
            *inside(self.namespace),
            sys.executable,
            "-P",
            "-m",
            "roamcast.cli",
            "node",
            *(word for option, value in usual.items() if option not in more for word in (option, value)),
            *more,
        ]

    def start(self, *more: str) -> None:
        self.process = subprocess.Popen(self.command(*more), env=environment(), stderr=subprocess.PIPE, text=True)

    def fails(self, *more: str) -> str:
        """Start the node, expect it to fail, and return its error message."""
        done = subprocess.run(self.command(*more), env=environment(), capture_output=True, text=True, timeout=PATIENCE)
        assert done.returncode == 2, done.stderr
        assert done.stderr.count("\n") == 1, done.stderr
        return done.stderr

    def ready(self) -> None:
        until(lambda: serves(self.socket), f"node {self.node} does not answer")

    def end(self, how: int = signal.SIGTERM) -> str:
        self.process.send_signal(how)
        _, said = self.process.communicate(timeout=PATIENCE)
        return said

    def kinds(self, kind: str) -> list[dict]:
        whole = [line for line in self.records.read_text().splitlines(True) if line.endswith("\n")]
        return [record for record in map(json.loads, whole) if record["kind"] == kind]


def environment() -> dict[str, str]:
    """Return the variables for a command. A node without --control stays off this machine's default socket."""
    control = f"{tempfile.gettempdir()}/roamcast-test-{os.getpid()}.sock"
    return {**os.environ, "PYTHONPATH": f"{ROOT}/src:{ROOT}", "ROAMCAST_CONTROL_SOCKET": control}


@pytest.fixture
def three(hosts, tmp_path):
    made = [Host(name, node, tmp_path) for node, name in enumerate(hosts, 1)]
    yield made
    for host in made:
        if host.process is not None and host.process.poll() is None:
            host.process.kill()
            host.process.communicate()


def joined(three: list[Host]) -> None:
    """Wait until the three nodes form one tree."""

    def leaders() -> set:
        return {(host.kinds("tree_state") or [{"leader": host.node}])[-1]["leader"] for host in three}

    until(lambda: all(host.records.exists() for host in three) and len(leaders()) == 1, "no common leader")


def received(publisher: Client, subscriber: Client, attributes: dict) -> tuple:
    """Publish until the subscription has propagated. Return the event's id and the received event."""
    end = time.monotonic() + PATIENCE
    while time.monotonic() < end:
        name = publisher.publish(attributes, b"\x00payload")
        event = subscriber.receive(0.5)
        if event is not None:
            return name, event
    raise AssertionError("nothing was received")
