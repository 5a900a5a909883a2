"""`roamcast mqtt` between real nodes, mosquitto, mosquitto_pub and mosquitto_sub."""

from __future__ import annotations

import contextlib
import json
import random
import signal
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path

import pytest

from roamcast import Client
from tests.node.support.field_hosts import own_port, serves
from tests.node.support.loopback_node import node, nodes
from tests.support import netns, runs
from tests.support.command import ENVIRONMENT, here
from tests.support.real_time import safety

__all__ = ["node", "nodes"]  # fixtures
pytestmark = [pytest.mark.extended, pytest.mark.needs("mosquitto", "mosquitto_pub", "mosquitto_sub")]

ROAMCAST = sys.executable, "-P", "-m", "roamcast.cli"
WAIT = 40.0  # s
QUIET = 2.0  # s to wait for duplicates; longer than the bridge's SYNC_TIME
# Host 0 reaches host 4 through host 1, and then through 2 or 3. Those two do not hear each other.
DIAMOND = f"""
[run]
duration = 600
world = "netns"
{netns.LIMITS}
[radio]
range = 110
[mobility]
positions = [[0, 60], [100, 60], [180, 0], [180, 120], [260, 60]]
[node]
hello_interval = 0.3
leader_interval = 0.6
[[workload.publish]]  # in place of the default workload, whose subscriptions would pass for those of the bridges
hosts = [0]
at = 599
event = {{ kind = "unused" }}
"""


def until(condition):
    deadline = time.monotonic() + WAIT
    while not (value := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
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
            self.programs[name] = subprocess.Popen(
                words, env=ENVIRONMENT, stdin=subprocess.PIPE, stdout=log, stderr=log, bufsize=0
            )
        return self.programs[name]

    def stop(self, name: str) -> int:
        with self.programs.pop(name) as program:
            program.terminate()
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

    def subscribe(self) -> None:
        self.start("sub", "mosquitto_sub", "-p", self.port, "-i", "observer", "-v", "-t", "#")
        until(lambda: "observer 0 #" in self.output("broker"))

    def publish(self, topic: str, *words: object, text: str = "") -> None:
        program = self.start("pub", "mosquitto_pub", "-p", self.port, "-q", 1, "-t", topic, *words)
        program.communicate(text.encode(), WAIT)
        assert program.returncode == 0

    def received(self) -> list[str]:
        return self.output("sub").splitlines()

    def retained(self) -> list[str]:
        self.start("get", "mosquitto_sub", "-p", self.port, "-v", "-t", "#", "--retained-only", "-W", 1).communicate()
        return sorted(set(self.output("get").splitlines()) - {"Timed out"})


@pytest.fixture
def sites(node, tmp_path):
    """Two brokers at one node."""
    node.start()
    with contextlib.closing(Site(tmp_path, node.socket)) as a, contextlib.closing(Site(tmp_path, node.socket)) as b:
        yield a, b


def test_wildcards_directions_and_native_events(node, sites):
    a, b = sites
    a.start_bridge("s/#", "s/+/t", "--out", "up", expect="waiting for the MQTT broker")
    for site in sites:
        site.start_broker()
        site.subscribe()
    b.start_bridge("s/+/t", "up")
    until(lambda: "bridging" in a.output("bridge"))
    b.publish("up", "-m", "b")
    topics = ["s/1/t", "s/1/2/t", "other", "up"]
    for topic in topics:
        a.publish(topic, "-m", "a")
    until(lambda: "up a" in b.received())
    with Client(node.socket) as client:
        client.publish({"topic": "s/\0/t"})
        client.publish({"topic": "s/2/t", "air": {"temp": 1}})
    native = 's/2/t {"air": {"temp": 1}}'
    until(lambda: all(native in site.received() for site in sites))
    assert a.received() == [*(f"{topic} a" for topic in topics), native]
    assert b.received() == ["up b", "s/1/t a", "up a", native]
    assert a.stop("bridge") == 0


def test_two_bridges_on_one_broker_do_not_loop(sites):
    a, _ = sites
    a.start_broker()
    a.subscribe()
    a.start_bridge()
    a.start_bridge("--broker", f"localhost:{a.port}", name="second")
    a.publish("t", "-m", "x")
    until(lambda: len(a.received()) >= 3)
    time.sleep(QUIET)
    assert len(a.received()) == 3  # the original, and one copy from each bridge


def test_retained_messages_survive_every_restart_without_duplicates(node, sites):
    a, b = sites
    for site in sites:
        site.start_broker()
    b.subscribe()
    a.publish("old", "-r", "-m", 1)
    a.start_bridge()
    a.publish("valve", "-r", "-m", 1)
    b.start_bridge()
    until(lambda: len(b.received()) == 2)

    for site in sites:
        site.stop("bridge")
    a.publish("valve", "-r", "-m", 2)
    for site in sites:
        site.start_bridge()
    until(lambda: "valve 2" in b.received())

    a.stop("broker")
    a.start_broker()
    until(lambda: a.retained() == ["old 1", "valve 2"])
    a.publish("old", "-r", "-n")
    a.publish("new", "-r", "-m", 1)
    until(lambda: "new 1" in b.received())

    node.end(signal.SIGKILL)
    a.publish("during", "-r", "-m", 1)
    node.start()
    node.ready()
    with Client(node.socket) as client:
        client.subscribe('topic = "new"')
        assert client.receive(WAIT).payload == b"1"
    time.sleep(QUIET)
    assert sorted(b.received()) == ["during 1", "new 1", "old (null)", "old 1", "valve 1", "valve 2"]
    assert a.retained() == b.retained() == ["during 1", "new 1", "valve 2"]


def test_a_retained_value_from_the_mesh_replaces_the_mqtt_brokers_value(node, sites):
    a, _ = sites
    a.start_broker()
    a.publish("valve", "-r", "-m", "old")
    a.publish("other", "-r", "-m", "kept")
    with Client(until(lambda: serves(node.socket) and node.socket)) as client:
        client.publish({"topic": "valve"}, b"new", retain=True)
        client.subscribe("*")
        a.start_bridge()
        assert [client.receive(WAIT).payload for _ in range(2)] == [b"new", b"kept"]
        assert a.retained() == ["other kept", "valve new"]
        assert client.receive(0) is None


def test_a_broker_with_passwords(sites, tmp_path):
    a, _ = sites
    subprocess.run(["mosquitto_passwd", "-c", "-b", tmp_path / "accounts", "ann", "for tests"], check=True)
    (tmp_path / "password").write_text("for tests\n")
    a.start_broker(f"password_file {tmp_path / 'accounts'}")
    a.start_bridge(expect="refuses the connection (Not authorized)", name="refused")
    assert a.programs["refused"].wait(WAIT) == 2
    a.start_bridge("--username", "ann", "--password-file", tmp_path / "password")


@netns.needs_netns
@pytest.mark.real_time
def test_messages_cross_three_hops_exactly_once_even_during_a_repair(tmp_path):
    run = tmp_path / "run"

    def status(host: int) -> dict:
        return json.loads(here("status", "--run", run, "--host", host, "--json", cwd=tmp_path).stdout)

    def links(host: int) -> list[int]:
        with Client(run / f"control/{host}.sock") as client:
            return [queue["neighbor"] for queue in client.status()["queues"] if queue["filters"]]

    a, b = (Site(tmp_path, run / f"control/{host}.sock", *ROAMCAST, "exec", run, host, "--") for host in (0, 4))
    with netns.running(runs.scenario_file(tmp_path, DIAMOND), run), contextlib.closing(a), contextlib.closing(b):
        for site in (a, b):
            until(lambda: serves(site.control))
            site.start_broker()
            site.subscribe()
            site.start_bridge("walk/+")
        until(lambda: links(0) and links(4))
        [relay] = links(4)
        assert [neighbor["node"] for neighbor in status(1)["neighbors"]] == [0, 2, 3]

        publisher = a.start("stream", "mosquitto_pub", "-p", a.port, "-t", "walk/n", "-l")
        expected = []

        def send() -> bool:
            publisher.stdin.write(b"%d\n" % len(expected))
            expected.append(f"walk/n {len(expected)}")
            return True

        until(lambda: send() and len(b.received()) > 20)
        with subprocess.Popen(
            [*ROAMCAST, "exec", run, str(relay), "--", "ip", "link", "set", "wlan0", "down"], env=ENVIRONMENT
        ):
            until(lambda: send() and links(4) == [5 - relay])
        until(lambda: send() and len(b.received()) > 40)
        until(lambda: len(b.received()) >= len(expected))
        picture = random.Random(1).randbytes(128 * 1024).hex()
        b.publish("walk/picture", "-s", text=picture)
        expected.append(f"walk/picture {picture}")
        until(lambda: len(a.received()) >= len(expected))
        time.sleep(QUIET)
        with safety():
            assert Counter(a.received()) <= Counter(expected)
            assert Counter(b.received()) <= Counter(expected)
        assert sorted(a.received()) == sorted(b.received()) == sorted(expected)
    bridged = [record for record in runs.of_kind(run, "delivered") if record["client"].startswith("local-")]
    arrivals = [record for record in bridged if not record["event"].startswith(f"{record['node']}.")]
    assert {record["hops"] for record in arrivals} == {3}
    assert any(record["recovered"] for record in arrivals), "no message was under way during the repair"
