"""Made-up children of a broker in the colored tree can neither keep a newcomer out nor start an exchange."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from roamcast.node.neighbors import PEERS
from tests.node.attacked_chain import Field
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld

COLORED = {"tree": "colored", "strategy": "colored", "diameter": 12, "lease": 10.0, "refresh": 3.0}


def children(field: Field, node: int, many: int) -> tuple[Intruder, list]:
    """They stay for 30 s, and answer what keeps them in the tree."""
    intruder, names = Intruder(field, node), range(100, 100 + many)
    for name in names:
        intruder.meet(name)
    links = [intruder.join(name) for name in names]

    def stay(i: int) -> None:
        for name, link in zip(names, links):
            if i % 10 == 0:
                intruder.beacon(name)
            intruder.acknowledge(link)
            if link in intruder.broker.tree.silent:
                intruder.tell(link, wire.Recolored())

    field.every(0.05, 30.0, stay)
    return intruder, links


def without_the_last() -> Field:
    field = Field(**COLORED)
    field.unlink(1, 2)
    field.run(6.0)
    return field


def test_a_newcomer_gets_a_place_although_all_are_taken():
    field = without_the_last()
    _, links = children(field, 1, field.config.max_children)
    field.link(1, 2)
    field.run(6.0)
    assert field.stream(2.0) == 1 and set(links) < field.brokers[1].tree.new.children


@pytest.mark.parametrize("ids", [1, 6])
def test_a_newcomer_gets_a_place_although_others_ask_all_the_time(ids):
    field = without_the_last()
    intruder, _ = children(field, 1, ids)
    field.every(0.001, 5.0, lambda i: intruder.join(100 + i % ids))
    field.link(1, 2)
    field.run(5.0)
    assert field.brokers[2].tree_status().parent == 1


def test_brokers_that_hear_each_other_keep_the_degree():
    field = RadioWorld(8, max_children=2, **COLORED)
    for node in range(8):
        for other in range(node):
            field.link(other, node)
    field.run(12.0)
    assert field.leaders() == {0} and max(len(one.tree.new.children) for one in field.brokers.values()) == 2


def test_a_forged_confirmation_holds_no_events():
    field = Field(order="causal", **COLORED)
    intruder, (link,) = children(field, 1, 1)
    intruder.tell(link, wire.Proposed(intruder.broker.tree.color, 7, True, 0))
    assert field.stream(25.0) == 1 and field.longest_gap() < 0.2


def test_a_forged_exchange_cuts_no_link():
    field = Field(**COLORED)
    intruder, (link, _) = children(field, 1, 2)
    color = intruder.broker.tree.color
    intruder.tell(link, wire.Propose(color, (100, 1, 2, 101), 1, 7, False), wire.Proposed(color, 7, False, 0))
    assert field.stream(28.0) == 1 and not field.of_kind("link_lost")


def test_a_seeker_does_not_remember_ever_new_ids_for_good():
    """While each try finds a new one, the round never ends."""
    field = without_the_last()
    intruder, seeker = Intruder(field, 2), field.brokers[2]
    for name in range(100, 100 + 2 * PEERS):
        for number in range(1, 4):
            intruder.say(name, wire.Hello(number, 100, (tuple(seeker.me),), 1, field.config.root, 1, False, ()))
        if name == 100:
            field.run(field.config.hop_delay_max)
        else:
            intruder.relay(name - 1, wire.Pointer(seeker.tree.places.asked.nonce, None))
        field.run(0.02)
        assert name in seeker.tree.places._started_at
    assert len(seeker.tree.places._started_at) <= PEERS
