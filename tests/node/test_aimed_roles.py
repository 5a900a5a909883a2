"""A few forgeries make a device a neighbor, or a broker a device. Its own datagrams must not keep it in that role."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.ids import Peer
from roamcast.node.roaming.sealing import Sealer, Secrets
from tests.node.overheard import DEVICE, Overheard, keyed


def forge(world: Overheard, name: int, to: int, *messages: wire.Message, epoch: int = 1) -> None:
    """Under the very next counter, which raises no doubt."""
    life, source = Peer(name, epoch), world.source(name)
    used = world.brokers[to].neighbors._table[name].counter if epoch == 1 else 0  # by his earlier forgeries
    world.counters[life] = counter = max(world.counters[life], used) + 1
    seal = world.keys and wire.Seal(world.keys.sender, source, to)
    world.brokers[to].datagram_received(wire.encode(life, counter, messages, seal), None, source)


def publish_at_both_ends(world: Overheard, seconds: int) -> None:
    for _ in range(seconds):
        for node in min(world.brokers), max(world.brokers):
            world.brokers[node].publish("c", {"x": 1})
        world.run(1)


@keyed
@pytest.mark.parametrize("seed", [1, 2])
def test_a_device_does_not_stay_a_neighbor(secret, seed):
    world = Overheard(0, 1, DEVICE, secret=secret, seed=seed)
    forge(world, DEVICE, 1, wire.MoveOut(world.latest[DEVICE, wire.Attach].nonce, False))
    for number in 1, 17, 18, 19:  # the gap and the long interval make the broker patient
        forge(world, DEVICE, 1, wire.Hello(number, 2000, ((1, 1),), 1, 0, 5, False, ()))
    assert DEVICE in world.brokers[1].neighbors.two_way
    publish_at_both_ends(world, 45)
    assert world.got == {0: 90, 1: 90, DEVICE: 90}


@keyed
@pytest.mark.parametrize("seed", [1, 2])
def test_a_broker_does_not_stay_a_device(secret, seed):
    """2 holds a session for 1, and 1 a link to its child 2, under one nonce. So each acknowledges the other."""
    world = Overheard(0, 1, 2, 3, secret=secret, seed=seed)

    def attach(nonce: int, turn: int, *holders: tuple[int, int, int]) -> None:
        forge(world, 1, 2, wire.Knock(nonce))
        world.run(0.01)
        plain = wire.Attach(nonce, turn, holders, ((),) * len(holders), *[b""] * 5)
        secrets = Secrets(bytes(16), (bytes(16),) * len(holders))
        forge(world, 1, 2, Sealer(Peer(1, 1), b"").seal(secrets, Peer(2, 1), world.latest[2, wire.Invite], plain))

    if not secret:
        forge(world, 1, 2, wire.Missed(()), epoch=2)
        world.run(0.26)
    for number in 100, 101, 102:
        forge(world, 1, 2, world.latest[1, wire.Hello]._replace(sequence=number, heard=(), hearing=0))
    attach(7, 1, (777, 1, 0))
    forge(world, 1, 2, wire.Data(((2, 7, 0),), wire.Want((parse("*"),))), wire.Data(((2, 7, 1),), wire.MoveIn(1)))
    forge(world, 2, 1, wire.Relay(4_000_000, wire.Join(5, None, (), (2, 1), ())))
    world.run(0.15)
    attach(world.latest[1, wire.Grant].nonce, 2)
    publish_at_both_ends(world, 25)
    assert len(world.of_kind("session_opened")) == 2 and world.is_whole()


def test_a_signed_event_in_the_next_brokers_name_still_reaches_that_broker():
    """ONCE has no number in the channel, so nothing would expose it."""
    world = Overheard(0, 1, 2, 3, secret="emulated", signatures=True)
    world.brokers[0].attach("overheard", (events := []).append)
    world.brokers[0].subscribe("overheard", "x exists")
    world.brokers[0].publish("c", {"x": 1})
    world.run(0.0)
    forge(world, 3, 2, wire.Once(((2, world.brokers[2].tree.links[3].nonce),), events[0]))
    world.run(1)
    assert world.got[3] == 1
    assert [one["setting"] for one in world.of_kind("settings_differ")] == ["retransmission"]
