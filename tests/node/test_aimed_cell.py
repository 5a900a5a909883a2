"""A stranger plays recordings or knocks to many nodes that all hear each other, so that their answers add up."""

from __future__ import annotations

from itertools import combinations, count

import pytest

from roamcast.node import challenge, wire
from roamcast.node.ids import Peer
from roamcast.node.roaming import door
from tests.node.roaming_world import World

HOSTS, LIVES, SECONDS = 12, 120, 2
SOURCE = b"recorded"


class Cell(World):
    def __init__(self, brokers: int, devices: int = 0, secret: str = "emulated") -> None:
        super().__init__(brokers, devices, delay=0.0, secret=secret, tree="none", strategy="flood")
        self.hosts = range(brokers + devices)
        for pair in set(combinations(self.hosts, 2)) - self.links:
            self.restore(pair)
        self.run(2.0)

    def play(self, message: wire.Message, to: range, rate: int = 60) -> None:
        """From now on. Each host hears it a little later, or their calls would collide."""
        numbers, seal = count(), wire.Seal(self.sim.brokers[0].station.keys.sender, SOURCE)

        def play() -> None:
            number = next(numbers)
            datagram = wire.encode(Peer(100 + number % LIVES, 1), 1 + number // LIVES, [message], seal)
            for host in to:
                hear = self.sim.brokers[host].datagram_received
                self.clock.call_at(self.clock.time + host / 50, lambda hear=hear: hear(datagram, None, SOURCE))

        self.every(1 / rate, play, float("inf"))

    def watch(self, host: int, seconds: float) -> list[wire.Datagram]:
        """What this host sends."""
        sent, env = [], self.sim.brokers[host].station.env
        broadcast, unicast = env.broadcast, env.unicast
        env.broadcast = lambda one: (sent.append(wire.decode(one, True)), broadcast(one))
        env.unicast = lambda to, one: (sent.append(wire.decode(one, True)), unicast(to, one))
        self.run(seconds)
        return sent


def handshakes(sent: list[wire.Datagram]) -> int:
    return sum(type(one.messages[0]) in (wire.Challenge, wire.Reply) for one in sent)


@pytest.mark.parametrize("devices", [0, HOSTS - 1], ids=["brokers", "devices"])
def test_each_of_a_crowd_sends_only_its_share(devices):
    world = Cell(HOSTS - devices, devices)
    world.play(wire.Challenge(bytes(8)), world.hosts)
    world.run(3.0)
    crowds, alone = (HOSTS - 1) / challenge.CROWD, 2 * challenge.RATES[False][1] + HOSTS - 1
    assert handshakes(world.watch(HOSTS - 1, SECONDS)) / SECONDS <= alone / crowds + 5


def test_replies_to_recordings_take_only_a_share_of_a_beacon():
    world = Cell(HOSTS)
    world.play(wire.Challenge(bytes(8)), range(1), 200)
    world.run(1.5)
    assert challenge.FEWEST_OWED <= max(len(one.messages) for one in world.watch(0, 1.0)) <= 40


def test_a_newcomer_meets_such_a_crowd_and_a_device_attaches():
    world = Cell(HOSTS - 1, 1)
    world.play(wire.Challenge(bytes(8)), world.hosts)
    world.run(1.0)
    for host in (0, HOSTS - 1):
        world.crash(host)
        world.start(host)
    world.run(4.0)
    assert len(world.sim.brokers[0].neighbors.two_way) == HOSTS - 2 and world.sim.brokers[HOSTS - 1].broker is not None


def test_a_true_crowd_gets_back_what_its_answers_have_cost():
    world = Cell(HOSTS)
    world.play(wire.Challenge(bytes(8)), range(1), 200)
    world.run(1.0)
    challenges, now = world.sim.brokers[0].station._challenges, world.clock.time
    assert not challenges._rates["challenges", False].holds(1, now)
    for name in range(1000, 1003):
        seal = wire.Seal(world.sim.brokers[0].station.keys.sender, SOURCE)
        reply = wire.encode(Peer(name, 1), 1, [wire.Reply(challenges._call.nonce)], seal)
        assert world.sim.brokers[0].datagram_received(reply, None, SOURCE)
    assert challenges._rates["challenges", False].holds(1, now)


def test_the_first_burst_is_shared_too():
    """It alone could end links, and their repairs would then fill the air."""
    world = Cell(HOSTS)
    world.play(wire.Beat(1, 1), range(1), 1000)
    assert 0 < handshakes(world.watch(0, 0.1)) <= challenge.RATES[False][0] / 2


def test_without_a_key_a_crowd_shares_the_rate_of_broadcast_invites():
    world, sent = Cell(HOSTS, secret=""), []
    broker = world.sim.brokers[0]
    broker.station.env.broadcast = sent.append
    for number in range(1, door.INVITES):
        broker.datagram_received(wire.encode(Peer(100, 1), number, [wire.Knock(number)]), None, SOURCE)
    assert 0 < len(sent) <= door.INVITES / (HOSTS - 1) + 1
