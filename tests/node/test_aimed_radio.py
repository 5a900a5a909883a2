"""A stranger without a key, or a member, against the queues and the addresses of a real radio."""

from __future__ import annotations

import socket
from collections import deque
from collections.abc import Iterator
from contextlib import closing

import pytest

from roamcast.node import wire
from roamcast.node.ids import Peer
from roamcast.node.relay import WAITS
from roamcast.node.settings import Settings
from roamcast.node.shell.kinds import of_the_shell
from roamcast.node.shell.radio import MAX_ADDRESSES, Radio
from roamcast.node.shell.turns import WAITING, Turns
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import DEVICE, begun

FRIEND, FOE = 7, 66  # ids, and the last bytes of their addresses
COSTLY, CHEAP = 0.02, 0.0001  # s


class Host:
    """A radio on the loopback, with a core that accepts everything. Only the friend's datagrams are cheap."""

    def __init__(self, radio: Radio) -> None:
        self.radio, self.time, self.partners = radio, 0.0, {FRIEND}
        self.links: list[int] = []
        self.costs = {FRIEND: CHEAP}
        self.handled: list[int] = []  # the friend's counters
        self.sent: list[str] = []
        self.records: list[dict[str, object]] = []
        radio._send = lambda datagram, address: self.sent.append(address)
        radio.record = lambda kind, **fields: self.records.append({"kind": kind, **fields})

    def tick(self) -> float:
        return self.time

    def relies_on(self, node: int) -> bool:
        return node in self.partners

    def linked(self) -> list[int]:
        return self.links

    def datagram_received(self, datagram: bytes, *_: object) -> bool:
        sender, counter, _ = wire.decode(datagram)
        self.time += self.costs.get(sender.node, COSTLY)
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


def test_the_newest_partner_goes_by_the_age_of_its_link_even_if_it_is_the_heaviest(host):
    crowd = range(100, 340)
    host.partners |= set(crowd)
    host.costs = dict.fromkeys(crowd, 0.002) | {FRIEND: 0.003}
    for node in crowd:
        for _ in range(2):
            host.hear(node, f"127.0.1.{node - 99}")
            host.turn()
    host.links = [FRIEND]
    for number in range(WAITING):
        host.hear(crowd[number % len(crowd)], f"127.0.1.{1 + number % len(crowd)}")
        if not number % 100:
            host.turn()
    for counter in range(1, 9):
        host.hear(FRIEND, f"127.0.0.{FRIEND}", counter)
    for _ in range(150):
        host.turn()
    assert host.handled == list(range(9))


def _waits_behind_a_crowd(length: int, burst: int, costly_from: float) -> tuple[list[float], int]:
    """How long the newest partner's datagrams wait in the fourth and fifth second, and how many it sent. In that time,
    240 older ones want half as much again as the processor has. Lengths and costs are about those on veth."""
    friend, crowd = ("friend", 1), [(f"foe {number}", 1) for number in range(240)]
    coming = [(i / 480, crowd[i % 240], 45, 0.00008, 1 + i % 240) for i in range(2400)]
    coming += [(i / 900, crowd[i % 240], 1195, 0.0016, 1 + i % 240) for i in range(round(900 * costly_from), 4500)]
    coming += [(i // burst * burst / 25, friend, length, 0.0002, 241) for i in range(125)]
    due, turns, now, waits = deque(sorted(coming)), Turns(), 0.0, []
    sent = {}  # by the datagram's number: when, and what it costs
    while due or now < 5.0:
        while due and due[0][0] <= now:
            at, sender, size, cost, rank = due.popleft()
            turns.put(sender, len(sent).to_bytes(4).ljust(size), rank)
            sent[len(sent)] = at, cost
        if not turns:
            now = due[0][0]
            continue
        sender, datagram = turns.take()
        at, cost = sent[int.from_bytes(datagram[:4])]
        turns.charge(cost)
        now += cost
        waits += [now - at] * (sender == friend and at >= 3.0)
    return waits, sum(sender == friend and at >= 3.0 for at, sender, *_ in coming)


@pytest.mark.parametrize(
    ("length", "burst", "costly_from"),
    [(80, 1, 1.0), (80, 1, 3.0), (1200, 1, 1.0), (80, 25, 1.0)],
    ids=["short", "the crowd has sent only beacons", "longer than the crowd's", "in bursts"],
)
def test_nor_do_those_of_a_crowd_of_earlier_partners(length, burst, costly_from):
    waits, sent = _waits_behind_a_crowd(length, burst, costly_from)
    assert len(waits) == sent and max(waits) < WAITS[0]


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
    assert DEVICE not in hosts[broker].linked() and not hosts[DEVICE].linked()


def test_a_broker_names_its_tree_neighbors_from_the_oldest_link_on():
    world = RadioWorld(3)
    for other in (2, 1):
        world.link(0, other)
        world.run(5)
    assert world.brokers[0].linked() == [2, 1]
