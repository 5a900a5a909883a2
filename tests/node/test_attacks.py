"""Attacks of docs/security.md on two real nodes, with the shell's own radio, from a third namespace."""

from __future__ import annotations

import contextlib
import subprocess
import sys
from collections import Counter

import pytest

from node.client import Client
from tests.node import field_hosts
from tests.node.field_hosts import as_root, environment, hosts, inside, joined, three  # noqa: F401  fixtures

pytestmark = [as_root, pytest.mark.real_time]
ATTACKER = """
import socket, sys, time
from node import wire
from node.ids import Peer

row = sys.argv[1]
air = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
air.bind(("", wire.PORT))
heard = None
while heard is None:  # a broadcast of node 1, which is attacked by attacking node 2 in its name
    datagram, (address, _) = air.recvfrom(2048)
    heard = datagram if address == "10.77.0.1" else None
life, counter, _ = wire.decode(heard, row == "replay")
nobody = [wire.Hello(2**31, 100, (), 0, 1, 0, False, ())]
for k in range(1, 60_000):
    forged = {
        "counter": lambda: wire.encode(life, 2**32 - 1, nobody),
        "epoch": lambda: wire.encode(Peer(1, 2**32 - 1), k, nobody),
        "address": lambda: wire.encode(life, counter + 1000 + k, nobody),
        "strangers": lambda: wire.encode(Peer(1000 + k, 1), 32, nobody),
        "replay": lambda: heard,
    }[row]()
    air.sendto(forged, ("10.77.0.2", wire.PORT))
    time.sleep(0.004)
    if k == 400:
        print("under way", flush=True)
"""


@contextlib.contextmanager
def attack(namespace: str, row: str):
    words = [*inside(namespace), sys.executable, "-P", "-c", ATTACKER, row]
    with subprocess.Popen(words, env=environment(), stdout=subprocess.PIPE, text=True) as attacker:
        try:
            assert attacker.stdout.readline() == "under way\n"
            yield
            assert attacker.poll() is None, "the events came only after the attack"
        finally:
            attacker.kill()


@pytest.mark.parametrize(
    ("row", "dropped"),
    [("counter", "stale"), ("epoch", "stale"), ("address", "stale"), ("replay", "forged"), ("strangers", None)],
)
def test_events_flow_both_ways_during_an_attack(three, tmp_path, row, dropped):  # noqa: F811
    one, two, attacker = three
    settings = field_hosts.QUICK if row == "replay" else field_hosts.QUICK.partition("secret")[0]
    (tmp_path / "quick.toml").write_text(settings + "hello_losses = 10\ntraffic_interval = 0.5\n")
    for host in (one, two):
        host.start()
    joined([one, two])
    with Client(one.socket) as near, Client(two.socket) as far:
        for client in (near, far):
            client.subscribe(f"to = {int(client is far)}")
            client.settle()
        with attack(attacker.namespace, row):
            for number in range(20):
                publisher, subscriber = (near, far) if number % 2 else (far, near)
                publisher.publish({"to": number % 2, "number": number})
                assert subscriber.receive(30).attributes["number"] == number
    two.end()
    assert not two.kinds("link_lost"), "the link stood throughout"
    drops = Counter()
    for record in two.kinds("traffic"):
        drops.update({row["reason"]: row["datagrams"] for row in record["dropped"]})
    if dropped:
        assert drops[dropped] >= 300, drops
    else:
        left_out = sum(record["records"] for record in two.kinds("records_limited"))
        assert left_out >= 50 and len(two.kinds("delivered")) == 10
