"""Real nodes in namespaces: a gateway with two interfaces, and the fixed tree across a router."""

import os
import signal
import subprocess

import pytest

from roamcast.node.client import Client
from tests.node.support.host.field_hosts import Host, as_root, hosts, inside, ip, joined, received, until
from tests.support.real_time import safety

__all__ = ["hosts"]  # a fixture
pytestmark = [pytest.mark.needs("ip", "nsenter"), pytest.mark.real_time, pytest.mark.expensive, as_root]
ENCRYPTED = "secret = 'only for these tests'\nencryption = true\n"


class WiredHost(Host):
    """A host whose interfaces are named in its own file."""

    def command(self, *more):
        command = super().command("--config", str(self.folder / f"{self.node}.toml"), *more)
        index = command.index("--interface")
        return command[:index] + command[index + 2 :]

    def run(self, interface, node="", top=""):
        file = self.folder / f"{self.node}.toml"
        file.write_text(f"interface = {interface!r}\n{top}\n[node]\nleader_interval = 0.5\n{node}")
        file.chmod(0o600)
        self.start()
        self.ready()


@pytest.fixture
def four(hosts, tmp_path):  # `hosts` skips the test on a system without namespaces
    made = [WiredHost(f"roamcast-{os.getpid()}-wired{node}", node, tmp_path) for node in range(1, 5)]
    for host in made:
        ip("netns", "add", host.namespace)
        ip("link", "set", "lo", "up", at=host.namespace)
    yield made
    for host in made:
        if host.process is not None and host.process.poll() is None:
            host.end(signal.SIGKILL)
        ip("netns", "delete", host.namespace)


def connect(a: Host, b: Host, name: str, subnet: int) -> None:
    ip("link", "add", name, "type", "veth", "peer", "name", name, "netns", b.namespace, at=a.namespace)
    for host in (a, b):
        ip("address", "add", f"10.78.{subnet}.{host.node}/24", "brd", "+", "dev", name, at=host.namespace)
        ip("link", "set", name, "up", at=host.namespace)


def assert_delivers_once(source: Host, target: Host, kind: str) -> None:
    with Client(source.socket) as publisher, Client(target.socket) as subscriber:
        subscriber.subscribe(f'kind = "{kind}"')
        received(publisher, subscriber, {"kind": kind})
        for number in range(5):
            publisher.publish({"kind": kind, "number": number}, bytes(3000))
        events = iter(lambda: subscriber.receive(1.5), None)
        numbers = [event.attributes["number"] for event in events if "number" in event.attributes]
        with safety():
            assert len(numbers) == len(set(numbers))
        assert sorted(numbers) == [*range(5)]


@pytest.mark.parametrize("security", ["", ENCRYPTED], ids=["plain", "encrypted"])
def test_a_gateway_connects_a_radio_and_a_cable(four, security):
    sensor, gateway, server, _ = four
    connect(sensor, gateway, "wlan0", 1)
    connect(gateway, server, "eth0", 2)
    ip("-4", "address", "flush", "dev", "eth0", at=gateway.namespace)
    for host, interface in ((gateway, ["wlan0", "eth0"]), (sensor, "wlan0"), (server, "eth0")):
        host.run(interface, security)
    ip("address", "add", "10.78.2.2/24", "brd", "+", "dev", "eth0", at=gateway.namespace)  # a late DHCP lease
    joined([sensor, gateway, server])
    assert_delivers_once(sensor, server, "reading")
    assert_delivers_once(server, sensor, "command")
    assert [{record["neighbor"] for record in host.kinds("neighbor_up")} for host in four[:3]] == [{2}, {1, 3}, {2}]
    assert "eth0 (waiting for an address)" in gateway.end()


@pytest.mark.parametrize("security", ["", ENCRYPTED], ids=["plain", "encrypted"])
def test_gateways_that_share_two_links_need_only_one(four, security):
    a, b = four[:2]
    connect(a, b, "wlan0", 1)
    connect(a, b, "eth0", 2)
    a.run(["wlan0", "eth0"], security)
    b.run(["eth0", "wlan0"], security)
    assert_delivers_once(a, b, "both")
    ip("link", "delete", "wlan0", at=a.namespace)
    assert_delivers_once(a, b, "cable")
    assert not a.kinds("identity_conflict") + b.kinds("identity_conflict")


def test_the_fixed_tree_spans_subnets_and_survives_its_root(four):
    root, left, right, router = four
    subprocess.run([*inside(router.namespace), "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"], check=True)
    for host in (root, left, right):
        connect(host, router, f"eth{host.node}", host.node)
        ip("route", "add", "default", "via", f"10.78.{host.node}.4", at=host.namespace)
    settings = ENCRYPTED + "tree = 'fixed'\nseeds = ['10.78.1.1:4710']\n"
    left.run("eth2", settings)
    right.run("eth3", settings, "port = 5000")
    until(lambda: left.kinds("seed_unreachable"), "the dead seed is not recorded")
    root.run("eth1", settings)
    joined([root, left, right])
    until(lambda: left.kinds("seed_reached"), "the seed's return is not recorded")  # joining can come first
    assert_delivers_once(left, right, "before")
    assert "seed" not in root.end(signal.SIGKILL)
    assert_delivers_once(left, right, "after")
    assert right.kinds("adopted")[-1]["parent"] == left.node
    log = left.end()
    assert "seed 10.78.1.1:4710 does not answer" in log
    assert "answers now, as node 1" in log
