"""A crowd of children makes a broker check all their links for forged acknowledgements, which takes broadcasts."""

from __future__ import annotations

import pytest

from roamcast.node import forgery, wire
from roamcast.node.ids import LinkId
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld
from tests.node.test_aimed import grown

CROWD, SECONDS = range(100, 200), 1.0


def crowded() -> tuple[RadioWorld, Intruder, list[LinkId], list[tuple[wire.Message, ...]]]:
    """The last is filled with the messages of each broadcast."""
    world = RadioWorld(1)
    world.run(1.0)
    intruder, links, sent = Intruder(world, 0), [], []
    for name in CROWD:
        intruder.meet(name)
        links.append(intruder.join(name))
    world.envs[0].broadcast = lambda datagram: sent.append(wire.decode(datagram).messages)
    return world, intruder, links, sent


@pytest.mark.parametrize("kind", [wire.Claim, wire.Lack])
def test_checks_take_few_datagrams_and_every_link_gets_its_own(kind):
    world, intruder, links, sent = crowded()
    for name, link in zip(CROWD, links, strict=True):
        if kind is wire.Claim:
            intruder.broker.links.doubt(name)
        else:
            intruder.say(name, wire.Claim(0, link.nonce, 1000))
    world.run(SECONDS)
    checks = [messages for messages in sent if type(messages[0]) is kind]
    assert len(checks) <= forgery.CHECKS[0] + forgery.CHECKS[1] * SECONDS
    assert {check.to for messages in checks for check in messages} == set(CROWD)


def test_a_lack_that_has_waited_does_not_name_what_has_come_meanwhile():
    world, intruder, links, sent = crowded()
    for name, link in zip(CROWD, links, strict=True):
        intruder.say(name, wire.Claim(0, link.nonce, 1))
    intruder.tell(links[-1], wire.Event(7, 1, 1, 0.0, 0, {}, b""))
    world.run(SECONDS)
    lacks = [one for messages in sent for one in messages if type(one) is wire.Lack and one.to == CROWD[-1]]
    assert [lack.expected for lack in lacks] == [1]


@pytest.mark.parametrize("kind", [wire.Claim, wire.Lack])
def test_a_check_counts_among_those_for_others(kind):
    world = grown((0, 1))
    (link,) = world.brokers[1].routing.links
    world.brokers[1].attach("c", lambda event: None)
    world.brokers[1].subscribe("c", "*")  # so that something has been acknowledged
    world.run(SECONDS)
    others = [kind(name, 1, 1) for name in CROWD[: forgery.TOGETHER - 1]]
    world.brokers[0].station.broadcast(*others, kind(1, link.nonce, 1000 if kind is wire.Claim else 0))
    world.run(SECONDS)
    assert [record["link"] for record in world.of_kind("acknowledgement_forged", 1)] == [str(link)]


def test_with_a_key_one_datagram_cannot_draw_an_answer_from_each_who_hears_it():
    world = grown((0, 1), (0, 2), secret="emulated")
    member = world.brokers[0]
    member.station.broadcast(*[wire.Claim(link.far_end(0), link.nonce, 0) for link in member.routing.links])
    world.run(SECONDS)
    for node in (1, 2):
        world.brokers[node].flush_records()
        assert "misplaced" in {row["reason"] for one in world.of_kind("traffic", node) for row in one["dropped"]}
