"""Real nodes in network namespaces, with the addresses, routes and firewalls that testers set up."""

import json
import signal
import subprocess
import sys
from contextlib import contextmanager

import pytest

from roamcast.cli.commands.status import format_status
from roamcast.node.client import Client
from tests.node.support.host.field_hosts import PATIENCE, Host, as_root, bridged, environment, inside, received, until

pytestmark = [as_root, pytest.mark.expensive]

EVENTS = 40
# A node under systemd has no privileges. The user stays root here only to read the checkout.
UNPRIVILEGED = "setpriv", "--bounding-set=-all", "--inh-caps=-all"
CABLE = "ip link add eth0 up type veth peer name laptop; ip link set laptop up"
# Each entry has the commands for host $N, which is 1 or 2.
WORKING = {
    "unequal netmasks": "ip address add 10.9.0.$N/$((40 - 16 * N)) brd + dev radio",
    "no broadcast address": "ip address add 10.9.0.$N/24 dev radio",
    "host routes": "ip address add 10.9.0.$N/32 dev radio",
    "other subnets behind routers": "ip address add 10.9.$N.1/24 dev radio; ip route add default via 10.9.$N.254",
    "a default route on a cable": f"""{CABLE}; ip address add 192.168.1.$N/24 dev eth0
        ip route add default via 192.168.1.254; ip address add 10.9.0.$N/32 dev radio""",
    "link-local addresses on a cable too": f"""{CABLE}; ip address add 169.254.7.$N/16 brd + dev eth0
        ip address add 169.254.9.$N/16 brd + dev radio; sysctl -qw net.ipv4.conf.all.rp_filter=2""",
    "one address on both interfaces": f"""{CABLE}; ip address add 10.9.0.$N/32 dev eth0
        ip address add 10.9.0.$N/32 dev radio""",
}


class Pi(Host):
    def command(self, *more):
        namespace = inside(self.namespace)
        return [*namespace, *UNPRIVILEGED, *super().command(*more)[len(namespace) :]]

    def shell(self, script):
        words = [*inside(self.namespace), "sh", "-ec", f"N={self.node}; {script}"]
        return subprocess.run(words, check=True, stdout=subprocess.PIPE, text=True).stdout

    def status(self):
        with Client(self.socket, PATIENCE) as client:
            return client.status()

    def problems(self):
        return {problem["name"]: problem for problem in self.status()["problems"]}

    def doctor(self, *prefix, family="ipv4"):
        """Return the checks that have found a problem, by name."""
        path = self.folder / f"{self.node}.toml"
        path.write_text(f'interface = "radio"\ncontrol = "{self.socket}"\ndisk = 1\nfamily = "{family}"\n')
        doctor = sys.executable, "-P", "-m", "roamcast.cli", "doctor", "device", "--json", "--config", path
        done = subprocess.run([*inside(self.namespace), *prefix, *doctor], env=environment(), capture_output=True)
        problems = {check["name"]: check for check in json.loads(done.stdout) if check["level"] == "problem"}
        assert done.returncode == bool(problems)
        return problems


@contextmanager
def pis(folder, script, count=2):
    with bridged(count) as namespaces:
        hosts = [Pi(namespace, node, folder) for node, namespace in enumerate(namespaces, 1)]
        try:
            for host in hosts:
                host.shell(f"ip link set lo up; ip -4 address flush dev radio; {script}")
            yield hosts
        finally:
            for host in hosts:
                if host.process is not None and host.process.poll() is None:
                    print(host.end(signal.SIGKILL))


def start(hosts, *options):
    for host in hosts:
        host.start(*options)
    for host in hosts:
        host.ready()


def assert_all_events_arrive(source, sink):
    with Client(source.socket, PATIENCE) as publisher, Client(sink.socket, PATIENCE, catch_up=True) as subscriber:
        subscriber.subscribe("value >= -1")
        received(publisher, subscriber, {"value": -1})
        for value in range(EVENTS):
            publisher.publish({"value": value}, bytes(3000))
        values = []
        while len(values) < EVENTS:
            value = subscriber.receive(PATIENCE).attributes["value"]
            values += [value] * (value >= 0)
    assert values == list(range(EVENTS))


def count_packets(host, hook, match):
    """Start counting packets, and return a function that reads the count."""
    rules = f"type filter hook {hook} priority 0; udp dport 4710 {match} counter;"
    host.shell(f"nft 'add table inet count; add chain inet count {hook} {{ {rules} }}'")
    return lambda: int(host.shell(f"nft list chain inet count {hook}").split("packets ")[1].split()[0])


@pytest.mark.needs("nft", "setpriv")
@pytest.mark.parametrize("name", WORKING)
def test_hosts_exchange_broadcasts_and_unicasts_on_their_radios_only(tmp_path, name):
    with pis(tmp_path, WORKING[name]) as (a, b):
        strays = count_packets(a, "output", "oifname != radio")
        unicasts = count_packets(b, "input", "meta pkttype host")
        start([a, b])
        assert_all_events_arrive(a, b)
        assert unicasts() > 0, "the fallback to broadcasts would hide their loss"
        assert strays() == 0
        assert a.problems() == b.problems() == {}


@pytest.mark.needs("nft", "setpriv")
@pytest.mark.parametrize(("hook", "family"), [("input", "ipv4"), ("output", "ipv4"), ("input", "ipv6")])
def test_a_firewall_is_named_with_its_port_until_that_is_opened(tmp_path, hook, family):
    direction = {"input": "incoming", "output": "outgoing"}[hook]
    expected = f"this host drops {direction} datagrams for UDP port 4710 on radio"
    with pis(tmp_path, "ip address add 10.9.0.$N/24 dev radio") as (a, b):
        until(lambda: all("tentative" not in host.shell("ip address") for host in (a, b)), "no IPv6 address")
        assert b.doctor(*UNPRIVILEGED, family=family) == {}
        # These are the defaults of ufw and firewalld.
        rules = "policy drop; ct state established,related accept; meta l4proto ipv6-icmp accept;"
        chain = f"{hook} {{ type filter hook {hook} priority 0; {rules} }}"
        b.shell(f"nft 'add table inet wall; add chain inet wall {chain}'")
        assert b.doctor(*UNPRIVILEGED, family=family)["firewall"]["found"] == expected

        start([a, b], "--family", family)
        problem = until(b.problems, "no problem in the status")["firewall"]
        assert problem["found"] == expected
        assert "4710" in problem["fix"]
        assert f"problem    firewall: {expected}" in format_status(b.status())
        assert b.doctor(*UNPRIVILEGED, family=family)["firewall"]["found"] == expected
        assert a.problems() == {}
        assert "firewall on UDP port 4710" in "\n".join(format_status(a.status()))

        b.shell(f"nft insert rule inet wall {hook} udp dport 4710-4712 accept")
        assert_all_events_arrive(a, b)
        until(lambda: not b.problems(), "the problem stays")
        assert b.doctor(family=family) == {}
        assert b.end().count(expected) == 1


@pytest.mark.needs("setpriv")
def test_an_address_that_two_hosts_share_is_named_by_both_and_by_their_neighbor(tmp_path):
    with pis(tmp_path, "ip address add 10.9.0.$((N < 3 ? 1 : 3))/24 dev radio", count=3) as (a, b, c):
        mac = json.loads(b.shell("ip -json link show radio"))[0]["address"]
        assert f"{mac} both have the address 10.9.0.1" in a.doctor()["shared address"]["found"]
        assert c.doctor() == {}
        (tmp_path / "open.toml").write_text("")
        start([a, b], "--config", str(tmp_path / "open.toml"))
        for host, other in ((a, b), (b, a)):
            found = until(host.problems, "no problem in the status")["shared address"]["found"]
            assert f"node {other.node} both have the address 10.9.0.1" in found
        assert "shared address" in a.doctor(*UNPRIVILEGED)
        start([c], "--config", str(tmp_path / "open.toml"))
        found = until(c.problems, "no problem at the neighbor")["shared address"]["found"]
        assert "node 1 and node 2 both have the address 10.9.0.1" in found

        b.shell("ip -4 address flush dev radio; ip address add 10.9.0.2/24 dev radio")
        until(lambda: not any(host.problems() for host in (a, b, c)), "the problem stays")


@pytest.mark.needs("setpriv")
@pytest.mark.parametrize(("addresses", "mode"), [("host routes", 2), ("a default route on a cable", 1)])
def test_a_reverse_path_filter_is_named_with_a_fix_that_works(tmp_path, addresses, mode):
    with pis(tmp_path, f"{WORKING[addresses]}; sysctl -qw net.ipv4.conf.radio.rp_filter={mode}") as (a, b):
        start([a, b])
        fixes = [until(host.problems, "no problem in the status")["rp_filter"]["fix"] for host in (a, b)]
        assert "no route to 10.9.0.2 on radio" in a.doctor(*UNPRIVILEGED)["rp_filter"]["found"]
        for host, fix in zip((a, b), fixes, strict=True):
            host.shell(fix.partition("sudo ")[2])
        assert_all_events_arrive(a, b)
