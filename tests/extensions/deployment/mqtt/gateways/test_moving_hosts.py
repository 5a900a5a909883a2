"""Gateways that stop, leave, part or have a slow link. All programs are real, and the nodes run in namespaces."""

import contextlib
import socket
import threading
import time

import pytest

from tests.node.support.host.field_hosts import as_root, bridged, inside, ip
from tests.node.support.host.mosquitto_site import QUIET, ROAMCAST, Site, until

pytestmark = [as_root, pytest.mark.expensive, pytest.mark.needs("mosquitto", "mosquitto_pub", "mosquitto_sub", "ip")]


class Field:
    """A server, two gateways that do not run yet, and the sites."""

    def __init__(self, folder, namespaces, stack):
        count = len(namespaces)
        self.server, *self.hosts = (
            stack.enter_context(contextlib.closing(Site(folder, folder / f"{n}.sock"))) for n in range(count + 1)
        )
        self.first, self.second, *self.sites = self.hosts
        self._air = namespaces[0].removesuffix("1") + "0"
        ip("link", "add", "far", "up", "type", "bridge", at=self._air)
        for number, (host, namespace) in enumerate(zip(self.hosts, namespaces, strict=True), 1):
            files = "--control", host.control, "--state", host.folder / "state"
            host.start("node", *inside(namespace), *ROAMCAST, "node", "--id", number, "--interface", "radio", *files)
        for host in (self.server, *self.sites):
            host.start_broker()
            host.subscribe("%t %p %P", "-q", 1)
            host.watch_notices()
        for site in self.sites:
            site.start_bridge("--out", "sensors/#", "--in", "valves/#")

    def start_gateway(self, gateway, expect, port=None):
        options = "--broker", f"127.0.0.1:{port or self.server.port}", "--catch-up", gateway.folder / "db"
        gateway.start_bridge(*options, "--out", "valves/#", "--in", "sensors/#", expect=expect)

    def start_both(self):
        self.start_gateway(self.first, "bridging")
        self.start_gateway(self.second, "standing by")
        self.greet()

    def greet(self):
        """Wait until messages cross in both directions, and the server knows each site."""
        self.server.send("valves/hello", [0])
        for site in self.sites:
            topic = f"sensors/hello{site.port}"
            site.send(topic, [0])
            state = f"roamcast/bridge/{self.hosts.index(site) + 1}/state 1"
            until(lambda site=site, topic=topic: heard(site, "valves/hello") and heard(self.server, topic))
            until(lambda state=state: state in self.server.retained(states=True), 0.5)

    def move(self, host, cell):
        """Put a host's radio into the cell "air" or "far", or with None out of range."""
        place = ("master", cell) if cell else ("nomaster",)
        ip("link", "set", f"port{self.hosts.index(host) + 1}", *place, at=self._air)


@contextlib.contextmanager
def field(folder, sites=1):
    with bridged(2 + sites) as namespaces, contextlib.ExitStack() as stack:
        yield Field(folder, namespaces, stack)


def heard(host, topic):
    return [int(line.split()[1]) for line in host.received() if line.startswith(f"{topic} ") and "roamcast:" in line]


def test_a_spare_that_starts_after_the_only_gateway_has_stopped_brings_the_readings_in_between(tmp_path):
    with field(tmp_path) as farm:
        [site] = farm.sites
        farm.start_gateway(farm.first, "bridging")
        farm.greet()
        farm.first.stop("bridge")
        site.send("sensors/a", range(20))
        time.sleep(5)
        farm.start_gateway(farm.second, "bridging")
        site.send("sensors/a", range(20, 30))
        until(lambda: 29 in heard(farm.server, "sensors/a"))
        farm.start_gateway(farm.first, "standing by")
        farm.second.stop("bridge")
        site.send("sensors/a", [30])
        until(lambda: 30 in heard(farm.server, "sensors/a"))
        assert heard(farm.server, "sensors/a") == list(range(31))
        assert heard(farm.server, f"sensors/hello{site.port}") == [0]
        assert farm.server.notices() == []


def test_the_commands_of_a_gateway_that_leaves_and_dies_all_arrive_in_order(tmp_path):
    with field(tmp_path) as farm:
        [site] = farm.sites
        farm.start_both()
        farm.move(farm.first, None)
        for number in range(60):
            farm.server.send("valves/a", [number])
            time.sleep(0.25)
        farm.first.cut_power()
        until(lambda: 59 in heard(site, "valves/a"))
        assert list(dict.fromkeys(heard(site, "valves/a"))) == list(range(60))
        assert "takeover" not in dict(site.notices())


def test_a_command_that_waits_in_a_replaced_gateway_does_not_follow_a_newer_one(tmp_path):
    with field(tmp_path) as farm:
        [site] = farm.sites
        farm.start_both()
        farm.move(farm.first, None)
        farm.server.send("valves/7", [1])
        until(lambda: "bridging" in farm.second.output("bridge"))
        farm.server.send("valves/7", [2])
        until(lambda: 2 in heard(site, "valves/7"))
        farm.move(farm.first, "air")
        farm.first.start("pub", *ROAMCAST, "pub", "--control", farm.first.control, "topic=valves/end", "-m", 0)
        until(lambda: heard(site, "valves/end"))  # which follows command 1 in that gateway's log
        assert heard(site, "valves/7") == [1, 2]


def test_both_halves_of_a_split_mesh_are_served_and_get_nothing_twice_when_they_meet(tmp_path):
    def exchange(numbers):
        farm.server.send("valves/a", numbers)
        for site in farm.sites:
            site.send(f"sensors/{site.port}", numbers)
        until(lambda: all(numbers[-1] in stream for stream in streams()))

    def streams():
        readings = [heard(farm.server, f"sensors/{site.port}") for site in farm.sites]
        return readings + [heard(site, "valves/a") for site in farm.sites]

    with field(tmp_path, sites=2) as farm:
        farm.start_both()
        for host in (farm.second, farm.sites[1]):
            farm.move(host, "far")
        time.sleep(5)
        exchange(range(20))
        farm.server.publish("valves/mode", "-r", "-m", "auto")
        farm.sites[1].publish("sensors/mode", "-r", "-m", "slow")
        for host in (farm.server, farm.sites[1]):
            until(lambda host=host: host.retained() == ["sensors/mode slow", "valves/mode auto"], 0.5)
        farm.server.publish("valves/quick", "-q", 0, "-m", 0)
        until(lambda: all(heard(site, "valves/quick") for site in farm.sites))
        for host in (farm.second, farm.sites[1]):
            farm.move(host, "air")
        exchange(range(20, 30))
        until(lambda: "standing by" in farm.second.output("bridge").splitlines()[-1])
        exchange(range(30, 40))
        time.sleep(QUIET)
        assert streams() == [list(range(40))] * 4


@contextlib.contextmanager
def slow_link(port, rate):
    """Yield a port that passes each connection on to another port at `rate` bytes per second."""

    def copy(source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(2048):
                time.sleep(len(data) / rate)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                ends = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
                for end, other in (ends, ends[::-1]):
                    stack.enter_context(end)
                    threading.Thread(target=copy, args=(end, other), daemon=True).start()

    with contextlib.ExitStack() as stack, socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)


@pytest.mark.real_time
@pytest.mark.parametrize("gateways", [1, 2])
def test_large_messages_on_a_slow_link_arrive_once_and_cause_no_takeover(tmp_path, gateways):
    with field(tmp_path) as farm, slow_link(farm.server.port, 32_000) as port:
        [site] = farm.sites
        for gateway, role in zip(farm.hosts[:gateways], ("bridging", "standing by"), strict=False):
            farm.start_gateway(gateway, role, port)
        farm.greet()
        site.send("sensors/image", [b"%d %s" % (number, b"x" * 200_000) for number in range(3)])
        until(lambda: 2 in heard(farm.server, "sensors/image"), 0.5)
        assert heard(farm.server, "sensors/image") == [0, 1, 2]
        assert sum(host.output("bridge").count("bridging") for host in farm.hosts[:gateways]) == 1
