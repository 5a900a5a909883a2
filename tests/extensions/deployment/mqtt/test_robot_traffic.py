"""Messages with QoS 0 between two hosts in network namespaces, each with a real node, Mosquitto and bridge."""

import contextlib
import signal
import subprocess
import time

import pytest
from paho.mqtt import client as paho

from roamcast.extensions.deployment.mqtt.message import BEST_EFFORT_LIFETIME
from tests.node.support.host.field_hosts import as_root, bridged, inside
from tests.node.support.host.mosquitto_site import ROAMCAST, Site, states, until

pytestmark = [as_root, pytest.mark.expensive, pytest.mark.needs("mosquitto", "tc")]


class Robot:
    """A publisher at one host and a subscriber at the other. `received` has each message's topic and payload."""

    def __init__(self, sites, namespaces, stack):
        self.sites = sites
        self.namespaces = namespaces
        self.received = []
        subscribed = []
        self.publisher, subscriber = (self._connect(site, stack) for site in sites)
        subscriber.on_message = lambda _, __, message: self.received.append((message.topic, message.payload))
        subscriber.on_subscribe = lambda *reply: subscribed.append(reply)
        subscriber.subscribe([("plant/#", 0), ("steer", 0), ("imu", 0)])
        until(lambda: subscribed)

    @staticmethod
    def _connect(site, stack):
        client = paho.Client(paho.CallbackAPIVersion.VERSION2)
        client.connect("127.0.0.1", site.port)
        client.loop_start()
        stack.callback(client.loop_stop)
        stack.callback(client.disconnect)
        return client

    def wait_until_fresh_messages_cross(self):
        def has_crossed():
            self.publisher.publish("steer", b"fresh")
            return ("steer", b"fresh") in self.received

        until(has_crossed, 0.2)


@pytest.fixture(scope="module")
def robot(tmp_path_factory):
    folder = tmp_path_factory.mktemp("robot")
    with bridged(2) as namespaces, contextlib.ExitStack() as stack:
        sites = [stack.enter_context(contextlib.closing(Site(folder, folder / f"{n}.sock"))) for n in range(2)]
        for number, (site, namespace) in enumerate(zip(sites, namespaces, strict=True)):
            files = "--control", site.control, "--state", site.folder / "state"
            site.start("node", *inside(namespace), *ROAMCAST, "node", "--id", number, "--interface", "radio", *files)
            site.start_broker()
            site.start_bridge()
        until(lambda: all(site.retained(states=True) == states(1, 1) for site in sites), 0.5)
        yield Robot(sites, namespaces, stack)


def test_a_birth_arrives_before_its_data_on_a_slow_link(robot):
    for namespace in robot.namespaces:
        shaping = "tc qdisc replace dev radio root tbf rate 2mbit burst 4kb latency 200ms"
        subprocess.run([*inside(namespace), *shaping.split()], check=True)
    for _ in range(2):
        robot.wait_until_fresh_messages_cross()
        robot.received.clear()
        for number, (topic, size) in enumerate([("birth", 30_000)] + [("data", 60)] * 10):
            robot.publisher.publish(f"plant/{topic}", bytes([number]).ljust(size))

        def numbers():
            return [payload[0] for topic, payload in robot.received if topic.startswith("plant/")]

        until(lambda: len(numbers()) == 11)
        assert numbers() == list(range(11))


@pytest.mark.parametrize(("host", "program"), [(0, "bridge"), (0, "node"), (1, "node"), (1, "bridge")])
def test_a_program_that_falls_behind_delivers_nothing_outdated(robot, host, program):
    """A stopped process stands for a busy host. The messages wait in a socket, where they carry no time."""
    robot.received.clear()
    robot.wait_until_fresh_messages_cross()
    process = robot.sites[host].programs[program]
    process.send_signal(signal.SIGSTOP)
    try:
        for _ in range(200):
            robot.publisher.publish("imu", b"outdated".ljust(200)).wait_for_publish()
        time.sleep(BEST_EFFORT_LIFETIME + 1)
        robot.received.clear()
    finally:
        process.send_signal(signal.SIGCONT)
    time.sleep(2)
    robot.wait_until_fresh_messages_cross()
    assert "imu" not in dict(robot.received)
