"""The real MQTT programs of one host: Mosquitto, its clients and the bridge."""

import contextlib
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from paho.mqtt import client as paho

from tests.node.support.host.field_hosts import own_port
from tests.support.command import ENVIRONMENT

ROAMCAST = sys.executable, "-P", "-m", "roamcast.cli"
WAIT = 180.0  # s; only a failing test waits this long
QUIET = 2.0  # s to wait for duplicates; longer than the bridge's SYNC_TIME


def until(condition, interval=0.05):
    deadline = time.monotonic() + WAIT
    while not (value := condition()):
        assert time.monotonic() < deadline
        time.sleep(interval)
    return value


class Site:
    """The MQTT programs of one host. `prefix` enters its namespace."""

    def __init__(self, folder: Path, control: Path, *prefix: object) -> None:
        self.port = own_port()
        self.control = control
        self.prefix = prefix
        self.folder = folder / str(self.port)
        self.folder.mkdir()
        self.programs: dict[str, subprocess.Popen] = {}

    def start(self, name: str, *command: object) -> subprocess.Popen:
        with (self.folder / name).open("w") as log:
            words = list(map(str, (*self.prefix, *command)))
            environment = ENVIRONMENT | {"XDG_STATE_HOME": str(self.folder.parent)}
            self.programs[name] = subprocess.Popen(
                words, env=environment, stdin=subprocess.PIPE, stdout=log, stderr=log, bufsize=0
            )
        return self.programs[name]

    def stop(self, name: str, how: int = signal.SIGTERM) -> int:
        with self.programs.pop(name) as program:
            program.send_signal(how)
        return program.returncode

    def close(self) -> None:
        for name in reversed(list(self.programs)):
            self.stop(name)
            print(self.port, name, self.output(name)[-1000:])

    def output(self, name: str) -> str:
        return (self.folder / name).read_text()

    def start_broker(self, access: str = "allow_anonymous true") -> None:
        logging = "log_type information\nlog_type subscribe"
        (self.folder / "conf").write_text(f"user root\n{logging}\nlistener {self.port} 127.0.0.1\n{access}\n")
        self.start("broker", "mosquitto", "-c", self.folder / "conf")
        until(lambda: "running" in self.output("broker"))

    def start_bridge(self, *words: object, expect: str = "bridging", name: str = "bridge") -> None:
        self.start(name, *ROAMCAST, "mqtt", "--control", self.control, "--broker", f"127.0.0.1:{self.port}", *words)
        until(lambda: expect in self.output(name))

    def subscribe(self, form: str = "", *options: object) -> None:
        words = ["-V", 5, "-F", form, *options] if form else ["-v"]
        self.start("sub", "mosquitto_sub", "-p", self.port, "-i", "observer", "-t", "#", "-T", "roamcast/#", *words)
        until(lambda: re.search("observer . #", self.output("broker")))

    def publish(self, topic: str, *words: object, text: str = "") -> None:
        program = self.start("pub", "mosquitto_pub", "-p", self.port, "-q", 1, "-t", topic, *words)
        program.communicate(text.encode(), WAIT)
        assert program.returncode == 0

    def received(self) -> list[str]:
        return self.output("sub").splitlines()

    @contextlib.contextmanager
    def client(self):
        """Yield a paho client, and finally wait until the broker has answered all its packets."""
        replies = []
        client = paho.Client(paho.CallbackAPIVersion.VERSION2)
        client.max_inflight_messages = 0
        client.on_unsubscribe = lambda *reply: replies.append(reply)
        client.connect("127.0.0.1", self.port)
        while not client.is_connected():
            assert not client.loop()
        yield client
        client.unsubscribe("barrier")
        while not replies:
            assert not client.loop()
        client.disconnect()

    def retained(self, states: bool = False) -> list[str]:
        lines = []
        with self.client() as client:
            client.on_message = lambda _, __, one: one.retain and lines.append(f"{one.topic} {one.payload.decode()}")
            client.subscribe("#")
        return sorted(line for line in lines if line.startswith("roamcast/") == states)

    def persistence(self) -> str:
        return f"allow_anonymous true\npersistence true\npersistence_location {self.folder}/"


def states(*values):
    return [f"roamcast/bridge/{node}/state {value}" for node, value in enumerate(values)]


@pytest.fixture
def sites(node, tmp_path):
    """Two brokers at one node."""
    node.start()
    with contextlib.closing(Site(tmp_path, node.socket)) as a, contextlib.closing(Site(tmp_path, node.socket)) as b:
        yield a, b
