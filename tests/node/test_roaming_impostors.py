"""Without a key: datagrams to a device in its broker's name, and to the broker in the device's."""

from __future__ import annotations

from itertools import count, pairwise

import pytest

from roamcast.node import wire
from roamcast.node.broker import Broker
from roamcast.node.ids import Peer
from roamcast.node.neighbors import PEERS
from roamcast.node.roaming.beacons import BROKERS
from roamcast.node.roaming.device import Device
from tests.node.attacked_chain import ATTACKER, hello
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import World, broker_of, published
from tests.node.test_impostors import FORGERIES

BROKER, DEVICE = 0, 1
WAYS = pytest.mark.parametrize(("name", "to"), [(BROKER, DEVICE), (DEVICE, BROKER)], ids=["to device", "to broker"])
SOURCES = pytest.mark.parametrize("forged", [False, True], ids=["own address", "forged address"])


class Pair(World):
    """A device that has just attached to its broker. Each subscribes to what the other publishes."""

    def __init__(self) -> None:
        super().__init__(1, delay=0.002)
        self.subscribe(DEVICE, 'kind = "a"')
        self.subscribe(BROKER, 'kind = "b"')
        self.hear(DEVICE, [BROKER])
        self.run(2.5)
        assert broker_of(self, DEVICE) == BROKER
        self.nodes = self.sim.brokers

    def forge(self, to: int, sender: Peer, counter: int, message: wire.Message, forged: bool = False) -> bool:
        source = self.sim.sources[sender.node] if forged else ATTACKER
        return self.nodes[to].datagram_received(wire.encode(sender, counter, [message]), None, source)

    def attack(self, pause: float, action) -> None:
        """Call `action(i)` now, and again and again."""
        numbers = count(1)
        action(0)
        self.every(pause, lambda: action(next(numbers)), until=600.0)

    def longest_gap(self, seconds: float = 12.0) -> float:
        """Stream events both ways, all of which must arrive; the longest time without a delivery, s."""
        began, down, up = self.clock.now(), [], []
        for _ in range(round(seconds * 5)):
            up.append(self.publish(DEVICE, kind="b"))
            down += published(self, 1, 0.2, BROKER)
        self.run(1.0)
        assert self.got(DEVICE) == down and self.got(BROKER) == up
        times = ([began, *(t for t, _ in self.delivered[host])] for host in (BROKER, DEVICE))
        return max(late - early for one in times for early, late in pairwise(one))

    def conflicts(self) -> set[tuple[int, int]]:
        return {(host, fields["other"]) for _, host, _, fields in self.kinds("identity_conflict")}


@WAYS
@SOURCES
@pytest.mark.parametrize("pause", [30.0, 3.0, 0.05], ids=["once", "now and then", "all the time"])
@pytest.mark.parametrize("forgery", FORGERIES)
def test_a_forged_counter_or_epoch_costs_at_most_5_s_and_no_event(forgery, pause, forged, name, to):
    pair = Pair()

    def attack(i):
        epoch, counter = FORGERIES[forgery](i, pair.nodes[name].station.counter)
        pair.forge(to, Peer(name, epoch), counter, wire.Reset(0), forged)

    pair.attack(pause, attack)
    if forged and "epoch" in forgery:
        assert pair.longest_gap() <= 5.0 and pair.conflicts() == {(to, name)} and len(pair.kinds("moved_out")) <= 1
    else:
        assert pair.longest_gap() < 1.0 and not pair.kinds("moved_out", "session_away")


@WAYS
@SOURCES
@pytest.mark.parametrize("rate", [1.0, 5.6, 50.0])
@pytest.mark.parametrize("ahead", [1, 1000])
def test_forged_beacons_neither_end_an_attachment_nor_prevent_the_next(ahead, rate, forged, name, to):
    pair = Pair()
    broker = pair.nodes[BROKER]
    heard = [broker.me] if name == DEVICE else []

    def attack(i):
        beacon = hello(broker.neighbors._sequence + ahead + i, *heard)
        pair.forge(to, pair.nodes[name].me, pair.nodes[name].station.counter + ahead, beacon, forged)

    pair.attack(1 / rate, attack)
    assert pair.longest_gap(6.0) < 1.0 and not pair.kinds("moved_out", "neighbor_up")
    pair.nodes[DEVICE].link_failed(pair.nodes[DEVICE]._at.link, "reset")
    pair.run(2.0)
    assert broker_of(pair, DEVICE) == BROKER


@WAYS
@pytest.mark.parametrize("crowd", [False, True], ids=["alone", "in a crowd"])
def test_a_man_in_the_middle_is_not_heard_even_while_the_channel_is_idle(crowd, name, to):
    """The shell learns addresses only from what is accepted. An idle device speaks only every fourth beacon."""
    pair, accepted = Pair(), []
    victim, nonce = pair.nodes[name], pair.nodes[DEVICE]._at.nonce

    def attack(i):
        for stranger in range(max(PEERS, BROKERS) + 1 if crowd and i % 20 == 0 else 0):
            pair.forge(to, Peer(1000 * (i + 1) + stranger, 1), 1, wire.Reset(0))
        lies = wire.Ack(to, nonce, 1, 0), wire.MoveOut(nonce, True), wire.Reset(nonce)
        accepted.extend(pair.forge(to, victim.me, victim.station.counter + 1, lie) for lie in lies)

    pair.attack(1 / 15, attack)
    pair.run(6.0)
    assert not any(accepted) and pair.conflicts() == {(to, name)}
    assert pair.longest_gap(1.0) < 1.0 and not pair.kinds("moved_out", "session_away")


@WAYS
def test_acknowledgements_from_a_forged_address_are_exposed(name, to):
    pair = Pair()
    sender, victim, link = pair.nodes[to], pair.nodes[name], pair.nodes[DEVICE]._at.link
    kind = "a" if to == BROKER else "b"
    pair.hear(DEVICE, [])
    pair.publish(to, kind=kind)
    pair.run(0.3)
    ack = wire.Ack(to, link.nonce, sender.links.sent_position(link), 0)
    assert pair.forge(to, victim.me, victim.station.counter + 1000, ack, forged=True)
    pair.hear(DEVICE, [BROKER])
    later = pair.publish(to, kind=kind)
    pair.run(5.0)
    assert [(host, fields["neighbor"]) for _, host, _, fields in pair.kinds("acknowledgement_forged")] == [(to, name)]
    assert pair.got(name) == [later]


@pytest.mark.parametrize("host", [BROKER, DEVICE], ids=["broker", "device"])
def test_a_host_that_changes_its_address_is_followed(host):
    pair = Pair()
    pair.sim.sources[host] = b"elsewhere"
    assert pair.longest_gap() <= 8.0 and not pair.conflicts()


def test_made_up_ids_do_not_keep_a_device_from_its_first_broker():
    world = RadioWorld(2, make=lambda node, *rest: Device(node, *rest, bytes(16)) if node else Broker(node, *rest))
    world.link(0, 1)
    device = world.brokers[1]
    for number in range(3 * 400):
        device.datagram_received(wire.encode(Peer(1000 + number, 1), 1, [wire.Reset(0)]))
        world.run(1 / 400)
    assert device.broker is not None
