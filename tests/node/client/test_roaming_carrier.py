"""A real program's `RoamingClient` is plugged from one daemon's network into another's, or runs only for a moment."""

import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from roamcast.node.client import Client
from roamcast.node.client.roaming import RoamingClient
from roamcast.node.config import NodeConfig
from tests.node.support.host.field_hosts import Host, as_root, bridged, inside, ip, until

# Beacons are this many seconds apart, so that no attachment during the test can be due to them.
HELLO_INTERVAL = 3600.0
SECRET = "only for these tests"


def open_client(namespace: str) -> RoamingClient:
    """Start a client in the namespace. Only a short-lived thread enters it, and the client's thread inherits it."""

    def enter_and_open() -> RoamingClient:
        descriptor = os.open(f"/run/netns/{namespace}", os.O_RDONLY)
        os.setns(descriptor, os.CLONE_NEWNET)
        os.close(descriptor)
        return RoamingClient(
            "radio", id=70, state=False, config=NodeConfig(hello_interval=HELLO_INTERVAL, secret=SECRET)
        )

    with ThreadPoolExecutor(1) as pool:
        return pool.submit(enter_and_open).result()


@pytest.fixture
def cells(tmp_path):
    """Yield two daemons, each on its own bridge, then the namespace of the bridges and that of the device."""
    with bridged(3) as (*namespaces, device):
        switch = device.removesuffix("3") + "0"
        ip("link", "add", "air2", "type", "bridge", at=switch)
        ip("link", "set", "air2", "up", at=switch)
        ip("link", "set", "port2", "master", "air2", at=switch)
        ip("link", "set", "port3", "down", at=switch)
        hosts = [Host(name, node, tmp_path) for node, name in enumerate(namespaces, 1)]
        (tmp_path / "quick.toml").write_text(f"[node]\nhello_interval = {HELLO_INTERVAL}\nsecret = '{SECRET}'\n")
        try:
            for host in hosts:
                host.start()
            for host in hosts:
                host.ready()
            yield hosts, switch, device
        finally:
            for host in hosts:
                if host.process is not None:
                    host.process.kill()
                    host.process.communicate()


@pytest.mark.extended
@as_root
def test_a_client_attaches_without_beacons_whenever_its_carrier_returns(cells):
    hosts, switch, device = cells
    with open_client(device) as client:
        ip("link", "set", "port3", "up", at=switch)
        until(lambda: client.broker == 1, "the client did not attach when its carrier came")

        # One batch changes the cell so quickly that the client may never see its interface down.
        for bridge, broker in (("air2", 2), ("air", 1), ("air2", 2)):
            batch = f"link set port3 down\nlink set port3 master {bridge}\nlink set port3 up\n"
            subprocess.run([*inside(switch), "ip", "-batch", "-"], input=batch, text=True, check=True)
            until(lambda broker=broker: client.broker == broker, f"the client did not move to broker {broker}")

        with Client(hosts[1].socket) as subscriber:
            subscriber.subscribe('kind = "a"')
            event = client.publish({"kind": "a"})
            assert until(lambda: subscriber.receive(0.5), "the event did not arrive").id == event


@pytest.mark.extended
@as_root
def test_a_client_that_publishes_and_closes_at_once_delivers_its_event(cells):
    hosts, switch, device = cells
    with Client(hosts[0].socket) as subscriber:
        subscriber.subscribe('kind = "a"')
        with open_client(device) as client:
            event = client.publish({"kind": "a"})
            threading.Timer(0.5, ip, ["link", "set", "port3", "up"], {"at": switch}).start()
        assert until(lambda: subscriber.receive(0.5), "the event did not arrive").id == event
