"""Whoever acknowledges no unicast must not block a node's radio with the answers to him."""

from __future__ import annotations

import pytest

from roamcast.node import relay, station, wire
from tests.node.deaf import FIRST, QUESTIONS, VICTIM, Chain
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld
from tests.node.roaming_world import World, broker_of

KEY = {"secret": "emulated"}
RELAYED = ("join", "routed")  # their answers cannot be broadcast


@pytest.mark.parametrize(
    ("question", "ids", "config"), [*((one, 1, {}) for one in QUESTIONS), ("relay", 20, KEY), ("join", 20, {})], ids=str
)
def test_questions_of_a_deaf_neighbor_leave_the_radio_most_of_its_time(question, ids, config):
    world = Chain(**config)
    world.ask(question, ids, 0.005)
    world.run(3.0 if question in RELAYED else 0.5)  # until it seems deaf, which may cost the links
    while question in RELAYED and len(world.victim.routing.links) < 2 and world.clock.time < 40.0:
        world.run(1.0)
    world.records.clear()
    before = world.sim.medium.counts["gave_up"]
    assert world.stream(1) == (10, 0)
    assert (
        0 < world.sim.medium.counts["gave_up"] - before <= 2 * (station.UNICAST_ANSWERS[1] + relay.TO_THE_DEAF[1]) + 4
    )


def test_bursts_of_recordings_break_no_link():
    world = Chain(**KEY)
    world.play(4.0, 64)
    assert world.stream(13) == (130, 0)


def acknowledged(messages: int) -> tuple[int, int]:
    """How many unicasts and broadcasts acknowledge so many messages of a child, 100 a second."""
    world = RadioWorld(1)
    intruder, sent = Intruder(world, 0), ([], [])
    intruder.meet(9)
    link = intruder.join(9)
    world.envs[0].unicast, world.envs[0].broadcast = lambda _, datagram: sent[0].append(datagram), sent[1].append
    for _ in range(messages):
        intruder.say(9, wire.Data(((0, link.nonce, 5),), wire.Resync(0)))
        world.run(0.01)
    unicasts, broadcasts = (sum(type(wire.decode(one).messages[-1]) is wire.Ack for one in way) for way in sent)
    return unicasts, broadcasts


def test_acknowledgements_beyond_the_rate_are_broadcast_twice_and_none_is_left_out():
    unicasts, broadcasts = acknowledged(100)
    assert unicasts <= sum(station.UNICAST_ANSWERS) + station.SELDOM[0] and unicasts + broadcasts / 2 == 100


@pytest.mark.parametrize("config", [{}, KEY], ids=["no key", "key"])
def test_brokers_and_devices_meet_and_deliver_if_every_answer_is_broadcast(config, monkeypatch):
    monkeypatch.setattr(station, "UNICAST_ANSWERS", (0, 1))
    monkeypatch.setattr(station, "SELDOM", (0, 1))
    world = World(3, devices=2, delay=0.002, **config)
    for device in world.devices:
        world.subscribe(device, "*")
        world.hear(device, [VICTIM])
    world.run(8.0)
    events = [world.publish(0) for _ in range(50)]
    world.run(1.0)
    assert all(broker_of(world, device) == VICTIM and world.got(device) == events for device in world.devices)
    assert not world.kinds("link_lost", "moved_out", "refused") and not world.drops()["misplaced"]


def test_a_neighbor_that_seemed_deaf_gets_every_try_again_once_it_acknowledges():
    world = RadioWorld(1)
    intruder, sent = Intruder(world, 0), []
    intruder.meet(FIRST)
    world.envs[0].unicast = lambda _, datagram: sent.extend(wire.decode(datagram).messages)

    def first_tries() -> int:
        sent.clear()
        for _ in range(20):
            world.brokers[0].relay.send(FIRST, wire.Leave(7))
        return len(sent)

    assert first_tries() == 20
    world.run(1.0)
    assert 0 < first_tries() <= relay.TO_THE_DEAF[0]
    intruder.say(FIRST, wire.RelayAck(sent[0].number))
    assert first_tries() == 20
