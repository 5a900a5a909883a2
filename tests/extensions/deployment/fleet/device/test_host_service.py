"""The service of a device in an emulated run, as a process of this machine whose node uses the loopback interface."""

import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import cbor2
import pytest
import tomli_w

from roamcast.extensions.deployment.fleet.device import agent, host_service, player
from roamcast.node.client import Client
from tests.support.command import ENVIRONMENT
from tests.support.machines.testbed import wait_for

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="a node needs Linux")
PUBLICATIONS = (1, 2, 3, 4)  # s of the scenario, which have all passed


class Service:
    def __init__(self, root: Path) -> None:
        self.root = root
        with socket.socket(type=socket.SOCK_DGRAM) as unused:
            unused.bind(("127.0.0.1", 0))
            self.port = unused.getsockname()[1]
        paths = {"control": agent.CONTROL, "records": agent.CURRENT_RUN / "7.jsonl", "state": agent.CURRENT_RUN / "s"}
        node = {"id": 7, "address": "127.0.0.1", "broadcast": "127.255.255.255", "port": self.port}
        node |= {key: str(self.path(path)) for key, path in paths.items()}
        calls = [[0, "subscribe", {"filter": "n > 0"}]]
        calls += [[at, "publish", {"attributes": {"n": at}, "payload": 1}] for at in PUBLICATIONS]
        run = {"monotonic": time.monotonic() - 1000, "start": 0, "boot": agent.boot_id(), "duration": 2000}
        files = {
            agent.NODE_FILE: tomli_w.dumps(node).encode(),
            agent.SCENARIO: b"",
            agent.RUN_FILE: json.dumps(run).encode(),
            player.WORKLOAD: b"".join(map(cbor2.dumps, calls)),
        }
        for folder in (agent.CONFIG, agent.CURRENT_RUN, agent.CONTROL.parent):
            self.path(folder).mkdir(parents=True)
        for path, data in files.items():
            self.path(path).write_bytes(data)
        environment = ENVIRONMENT | {"ROAMCAST_DEVICE_ROOT": str(root)}
        command = [sys.executable, "-m", host_service.__name__]
        self.process = subprocess.Popen(command, env=environment, stderr=subprocess.PIPE, text=True)
        wait_for(self.path(agent.CONTROL).exists)

    def path(self, path: Path) -> Path:
        return self.root / path.relative_to("/")

    def ask(self, **request: object) -> bool:
        with socket.socket(socket.AF_UNIX) as sock:
            sock.connect(str(self.path(agent.HOST_SOCKET)))
            sock.sendall(json.dumps(request).encode())
            sock.shutdown(socket.SHUT_WR)
            return json.loads(sock.recv(100))

    def start(self, epoch: int, since: float, until: float, token: str | None = None) -> None:
        assert self.ask(start=host_service.Start(epoch=epoch, since=since, until=until, token=token))

    def records(self, kind: str) -> list[dict]:
        lines = self.path(agent.CURRENT_RUN / "7.jsonl").read_text().split("\n")[:-1]
        return [record for record in map(json.loads, lines) if record["kind"] == kind]

    def children(self) -> list[int]:
        pid = self.process.pid
        return list(map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text().split()))


@pytest.fixture
def service():
    with tempfile.TemporaryDirectory() as root:  # short enough for a socket
        service = Service(Path(root))
        yield service
        service.process.terminate()
        service.process.communicate()


@pytest.mark.extended
def test_each_incarnation_makes_its_own_calls_and_only_a_stop_is_recorded(service):
    service.start(1, 0, 3)
    wait_for(lambda: len(service.records("published")) == 2)
    assert not service.ask(signal=signal.SIGKILL)
    service.start(2, 4, float("inf"), token="ab" * 16)
    wait_for(lambda: len(service.records("published")) == 3)
    service.ask(signal=signal.SIGTERM)
    wait_for(lambda: not service.ask())
    published = [(record["event"][:4], record["attributes"][0]["value"]) for record in service.records("published")]
    assert published == [("7.1.", {"n": 1}), ("7.1.", {"n": 2}), ("7.2.", {"n": 4})]
    assert [record["epoch"] for record in service.records("node_started")] == [1, 2]
    assert [record["epoch"] for record in service.records("node_stopped")] == [2]
    assert len(service.records("subscribed")) == 2


@pytest.mark.extended
def test_a_frozen_node_that_crashes_keeps_its_records(service):
    for epoch in (1, 2):
        service.start(epoch, 0, 0)
        with Client(service.path(agent.CONTROL), reconnect=False) as client:
            # The count of this datagram would wait for the next periodic record.
            with socket.socket(type=socket.SOCK_DGRAM) as stranger:
                stranger.bind(("127.0.0.2", 0))
                stranger.sendto(b"no message of ours", ("127.0.0.1", service.port))
            wait_for(lambda: client.status()["drops"]["datagrams"])
            assert service.ask(signal=signal.SIGSTOP)
            assert not service.ask(signal=signal.SIGKILL)
        assert sum(row["datagrams"] for record in service.records("traffic") for row in record["dropped"]) == epoch


@pytest.mark.extended
def test_a_node_that_is_killed_ends_the_service_with_the_cause(service):
    service.start(1, 0, 2)
    wait_for(lambda: service.records("published"))
    os.kill(service.children()[0], signal.SIGKILL)
    assert service.process.wait(30) == 1
    assert service.process.stderr.read().endswith("the node was killed (signal 9)\n")


def test_no_process_outlives_a_service_that_is_killed(service):
    service.start(1, 0, 2)
    service.process.kill()
    service.process.communicate(timeout=30)  # every child holds the pipe
    assert service.process.returncode == -signal.SIGKILL
