"""No crowd takes the places of neighbors and devices, in the table or in beacons. A device's records have a rate."""

from __future__ import annotations

import os
from itertools import count

import pytest

from roamcast.emulation import addresses
from roamcast.emulation.linux import kernel, netlink
from roamcast.node import neighbors, wire
from roamcast.node.ids import Peer
from roamcast.node.roaming.client import RoamingClient
from roamcast.node.shell.rates import STRANGERS
from tests.node.attacked_chain import ATTACKER, hello
from tests.node.field_hosts import as_root
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld
from tests.support.namespace import elsewhere

PLACES = 4
DEVICES, OTHERS = range(100, 100 + PLACES), range(200, 200 + PLACES)


@pytest.fixture
def intruder(monkeypatch) -> Intruder:
    """At a broker with a small table, and with as many devices."""
    monkeypatch.setattr(neighbors, "PEERS", PLACES)
    made = Intruder(RadioWorld(2), 0)
    for name in DEVICES:
        made.attach(name, 7)
        made.world.run(0.01)
    return made


def test_devices_keep_no_newcomer_out(intruder):
    intruder.world.link(0, 1)
    for _ in range(12):
        intruder.world.run(0.25)
        for name in DEVICES:
            intruder.say(name, wire.Alive(7))
    assert 1 in intruder.broker.neighbors.two_way and len(intruder.broker.sessions.links) == PLACES


@pytest.mark.parametrize("crowd", ["strangers", "neighbors"])
def test_no_crowd_frees_the_id_of_a_device_for_another_address(intruder, crowd):
    for name in (*OTHERS, 300):
        intruder.beacon(name, listing=False)
        if crowd == "neighbors":
            intruder.meet(name)
    for name in DEVICES:
        leaving = wire.encode(Peer(name, 1), 99, [wire.MoveOut(7, True)])
        assert not intruder.broker.datagram_received(leaving, None, ATTACKER)
        assert intruder.broker.datagram_received(wire.encode(Peer(name, 1), 3, [wire.Alive(7)]))


def test_the_places_of_former_devices_make_no_more_neighbors(intruder):
    for name in OTHERS:
        intruder.meet(name)
    for name in DEVICES:
        intruder.say(name, wire.MoveOut(7, True))
        intruder.meet(name)
    assert set(intruder.broker.neighbors.two_way) == set(OTHERS)


@pytest.mark.parametrize("crowds", [(6, 10, 10), (3, 14, 6), (14, 14, 10, 6)], ids=str)
def test_a_crowd_that_comes_and_goes_does_not_take_a_neighbors_turn_in_the_beacons(crowds, monkeypatch):
    """The sizes are those at successive beacons. Whoever has been named leaves first."""
    monkeypatch.setattr(neighbors, "LISTED", 4)
    world = RadioWorld(2)
    world.link(0, 1)
    world.run(4.0)
    intruder, own = Intruder(world, 0), world.brokers[0].neighbors
    crowd, names = [], count(1000)
    for size in crowds * 6:
        intruder.meet(100)
        intruder.meet(101)
        crowd += [next(names) for _ in range(size - 1 - len(crowd))]
        crowd.sort(key=lambda name: (name, 1) in own._said._hello.heard)
        while len(crowd) >= size:
            own._table.pop(crowd.pop())
        for name in crowd:
            intruder.beacon(name, listing=False)
        sent = own._sequence
        while own._sequence == sent:
            world.run(0.05)
    assert not world.of_kind("neighbor_down", 1)


@as_root
def test_what_strangers_provoke_at_a_roaming_client_has_a_rate(tmp_path):
    """All in one input, so that no time passes in which the rate would allow more."""
    records = tmp_path / "records"

    def provoke() -> None:
        tap = kernel.open_tap(addresses.INTERFACE, addresses.INDEX)
        netlink.set_up(7)
        twins = [wire.encode(Peer(name, 1), counter, [hello(1)]) for name in range(100, 400) for counter in (1, 2)]
        with RoamingClient(addresses.INTERFACE, id=7, records=records) as client:
            client._do(lambda: [client._device.datagram_received(one) for one in twins])
        os.close(tap)

    elsewhere(provoke)
    text = records.read_text()
    assert text.count('"kind":"identity_conflict"') == STRANGERS[0] and '"kind":"records_limited"' in text


def test_a_parent_cannot_keep_its_extra_place_as_a_child():
    world, parent = RadioWorld(3, 1, max_links=PLACES), 300
    world.link(1, 2)
    world.run(6)
    intruder, crowd, tree = Intruder(world, 1), list(OTHERS[1:]), world.brokers[1].tree

    def stay() -> None:
        world.at(world.time + 0.25, stay)
        for name in crowd:
            intruder.beacon(name)
            if name in tree.links:
                intruder.acknowledge(tree.links[name])

    for name in crowd:
        intruder.meet(name)
        intruder.join(name)
    stay()
    for number in range(1, 5):  # it has the lowest leader
        intruder.say(parent, wire.Hello(number, 2000, (tuple(intruder.broker.me),), 1, 0, 0, False, ()))
    while not tree.join.pending:
        world.run(0.01)
    intruder._beacons[parent] = 4
    crowd.append(parent)
    intruder.relay(parent, wire.Grant(tree.join._pending.request, (1, parent), (parent,), 77))
    for number in list(intruder.broker.relay._flights):
        intruder.say(parent, wire.RelayAck(number))
    assert tree.parent == parent and len(tree.links) == PLACES + 1
    intruder.relay(parent, wire.Activate(None, (), (parent, 1, 998, 999), 5, 77))  # there is no 998
    world.run(5)
    world.link(0, 1)
    world.run(10)
    assert tree.parent == 0
