"""A stranger without a key, or a member, against the queues and the addresses of a real radio."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import closing

import pytest

from node import wire
from node.ids import Peer
from node.settings import Settings
from node.shell.kinds import of_the_shell
from node.shell.radio import MAX_ADDRESSES, Radio
from node.shell.turns import WAITING
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import DEVICE, begun

FRIEND, FOE = 7, 66  # ids, and the last bytes of their addresses
COSTLY, CHEAP = 0.02, 0.0001  # s


class Host:
    """A radio on the loopback, with a core that accepts everything. Only the friend's datagrams are cheap."""

    def __init__(self, radio: Radio) -> None:
        self.radio, self.time, self.partners = radio, 0.0, {FRIEND}
        self.handled: list[int] = []  # the friend's counters
        self.sent: list[str] = []
        self.records: list[dict[str, object]] = []
        radio._send = lambda datagram, address: self.sent.append(address)
        radio.record = lambda kind, **fields: self.records.append({"kind": kind, **fields})

    def tick(self) -> float:
        return self.time

    def relies_on(self, node: int) -> bool:
        return node in self.partners

    def datagram_received(self, datagram: bytes, *_: object) -> bool:
        sender, counter, _ = wire.decode(datagram)
        self.time += CHEAP if sender.node == FRIEND else COSTLY
        self.handled += [counter] * (sender.node == FRIEND)
        return True

    def hear(self, node: int, address: str, counter: int = 1) -> None:
        with socket.socket(type=socket.SOCK_DGRAM) as far:
            far.bind((address, self.radio._socket.getsockname()[1] ^ 1))
            datagram = wire.encode(Peer(node, 1), counter, [wire.Reset(1)])
            far.sendto(datagram, ("127.0.0.1", self.radio._socket.getsockname()[1]))

    def turn(self) -> None:
        self.radio.read(self, self)


@pytest.fixture
def host() -> Iterator[Host]:
    with closing(Radio(Settings(1, "lo", broadcast="127.255.255.255", port=0))) as radio:
        host = Host(radio)
        host.hear(FRIEND, f"127.0.0.{FRIEND}", 0)
        host.turn()
        yield host


@pytest.mark.parametrize(
    ("addresses", "partner"), [(1, False), (200, False), (1, True)], ids=["stranger", "200 strangers", "neighbor"]
)
def test_costly_datagrams_neither_push_out_nor_hold_up_those_of_a_neighbor(host, addresses, partner):
    """Twenty come in the time that one takes. The neighbor sends three meanwhile."""
    host.partners |= {FOE} if partner else set()
    for turn in range(100):
        for number in range(20 * turn, 20 * turn + 20):
            host.hear(FOE, f"127.0.1.{1 + number % addresses}")
        for number in range(3):
            host.hear(FRIEND, f"127.0.0.{FRIEND}", 1 + 3 * turn + number)
        host.turn()
        assert len(host.handled) > 3 * (turn - 1)
    assert host.handled == list(range(len(host.handled)))
    refusals = [record for record in host.records if record["kind"] == "refused"]
    assert len(refusals) == 1 and of_the_shell(refusals[0])


@pytest.mark.parametrize("earlier", [0, 1], ids=["oldest", "second"])
def test_nor_do_those_of_a_crowd_of_later_partners_at_many_addresses(host, earlier):
    """They keep all places taken. The neighbor sends a burst whenever its last one has been handled."""
    crowd = range(100, 340)
    host.partners |= set(crowd)
    for number, node in enumerate(crowd):
        if number == earlier:
            host.hear(FRIEND, f"127.0.0.{FRIEND}", 1)
        for _ in range(2):  # the first teaches the address
            host.hear(node, f"127.0.1.{node - 99}")
            host.turn()
    for number in range(WAITING + 100):
        host.hear(crowd[number % len(crowd)], f"127.0.1.{1 + number % len(crowd)}")
        if not number % 100:
            host.turn()
    for first in range(2, 42, 8):
        for counter in range(first, first + 8):
            host.hear(FRIEND, f"127.0.0.{FRIEND}", counter)
        for _ in range(20):
            host.turn()
        assert host.handled == list(range(first + 8))


def test_a_crowd_of_ids_does_not_make_the_radio_forget_the_address_of_a_partner(host):
    for node in range(100, 100 + 2 * MAX_ADDRESSES):
        host.hear(node, f"127.0.0.{FOE}")
        host.turn()
    host.radio.unicast(FRIEND, b"")
    assert host.sent == [f"127.0.0.{FRIEND}"] and len(host.radio._known) == MAX_ADDRESSES


def test_partners_are_two_way_neighbors_attached_devices_and_their_brokers():
    world = RadioWorld(3)
    world.link(0, 1)
    world.hears[2].add(0)  # one way
    world.run(5)
    assert [world.brokers[0].relies_on(node) for node in (1, 2)] == [True, False]
    hosts = dict(enumerate(begun().sim.brokers))
    broker = hosts[DEVICE].broker
    assert [node for node in hosts if hosts[DEVICE].relies_on(node)] == [broker]
    assert [node for node in hosts if hosts[node].relies_on(DEVICE)] == [broker]
