"""The real MQTT programs of one host: Mosquitto, its clients and the bridge."""

import contextlib
import json
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterable
from pathlib import Path

import pytest
from paho.mqtt import client as paho

from roamcast.extensions.deployment.mqtt.session import SESSION_COPY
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
            self.stop(name, signal.SIGKILL if name == "node" else signal.SIGTERM)  # a node would linger
            print(self.port, name, self.output(name)[-1000:])

    def output(self, name: str) -> str:
        return (self.folder / name).read_text()

    def start_broker(self, access: str = "allow_anonymous true") -> None:
        logging = "log_type information\nlog_type subscribe"
        (self.folder / "conf").write_text(f"user root\n{logging}\nlistener {self.port} 127.0.0.1\n{access}\n")
        self.start("broker", "mosquitto", "-c", self.folder / "conf")
        until(lambda: "running" in self.output("broker"))

    def start_bridge(self, *words: object, expect: str = "bridging", name: str = "bridge") -> None:
        self.start(
            name, *ROAMCAST, "mqtt", "--control", self.control, "--broker", f"127.0.0.1:{self.port}", "--open", *words
        )
        until(lambda: expect in self.output(name))

    def start_node(self, *words: object) -> None:
        """Start the node of a site of `network`."""
        self.start("node", *ROAMCAST, "node", "--config", self.folder / "node.toml", *words)

    def start_host(self) -> None:
        self.start_node()
        self.start_broker()
        self.start_bridge()

    def cut_power(self) -> None:
        for name in ("node", "broker", "bridge"):
            if name in self.programs:
                self.stop(name, signal.SIGKILL)

    def watch_notices(self) -> None:
        self.start("gaps", "mosquitto_sub", "-p", self.port, "-i", "gaps", "-q", 1, "-t", "roamcast/bridge/+/gap")
        until(lambda: "gaps 1 roamcast" in self.output("broker"))

    def notices(self) -> list[tuple[str, str | None]]:
        """Return the reason and the topic of each notice."""
        notices = [json.loads(line) for line in self.output("gaps").splitlines(True) if line.endswith("\n")]
        return [(notice["reason"], notice.get("topic")) for notice in notices]

    def send(self, topic: str, payloads: Iterable[object]) -> None:
        """Publish with QoS 1, as fast as the broker takes the messages."""
        with self.client() as client:
            for payload in payloads:
                client.publish(topic, payload, qos=1)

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
        lines = [line for line in lines if not line.startswith(SESSION_COPY)]
        return sorted(line for line in lines if line.startswith("roamcast/") == states)

    def persistence(self) -> str:
        return f"allow_anonymous true\npersistence true\npersistence_location {self.folder}/"


def states(*values):
    return [f"roamcast/bridge/{node}/state {value}" for node, value in enumerate(values)]


@contextlib.contextmanager
def network(folder: Path, count: int):
    """Yield sites whose nodes find each other on loopback through the first. Nothing runs yet."""
    with contextlib.ExitStack() as stack:
        sites = [stack.enter_context(contextlib.closing(Site(folder, folder / f"{n}.sock"))) for n in range(count)]
        seeds = json.dumps([f"127.0.0.1:{sites[0].port}"])
        for number, site in enumerate(sites):  # the node has the UDP port, and the broker the TCP port
            (site.folder / "node.toml").write_text(
                f'id = {number}\ninterface = "lo"\nport = {site.port}\ncontrol = "{site.control}"\n'
                f'state = "{site.folder}/state"\n[node]\ntree = "fixed"\nseeds = {seeds}\n'
            )
        yield sites


@pytest.fixture
def hosts(tmp_path):
    """Two hosts on loopback, each with a node, a broker and a bridge, which have heard of each other."""
    with network(tmp_path, 2) as sites:
        for site in sites:
            site.start_host()
        until(lambda: all(site.retained(states=True) == states(1, 1) for site in sites), 0.5)
        yield sites


@pytest.fixture
def sites(node, tmp_path):
    """Two brokers at one node."""
    node.start()
    with contextlib.closing(Site(tmp_path, node.socket)) as a, contextlib.closing(Site(tmp_path, node.socket)) as b:
        yield a, b
