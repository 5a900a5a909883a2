"""Made-up neighbors that claim a tree, and never let anyone join it, must not keep honest trees apart."""

from __future__ import annotations

import pytest

from roamcast.node import wire
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld

FIRST = 100  # of the liar's ids
PAUSE = 0.1001  # s between his beacons, so he is first whenever an offer may pass


class Liar(Intruder):
    """Next to one broker of the tree of 1 and 2, which should join that of 0."""

    def __init__(self, node: int) -> None:
        world = RadioWorld(3)
        world.link(1, 2)
        world.run(4)
        super().__init__(world, node)
        self.names, self.depth = range(FIRST, FIRST + 1), 0
        self.refusal: str | None = None  # without one, he lets a JOIN time out
        unicast = world.envs[node].unicast
        world.envs[node].unicast = lambda to, data: unicast(to, data) if to < FIRST else self._hear(to, data)

    def _hear(self, name: int, datagram: bytes) -> None:
        for one in wire.decode(datagram).messages:
            if type(one) is wire.Relay:
                self.world.at(self.world.time + 0.001, lambda one=one: self._answer(name, one))

    def _answer(self, name: int, relayed: wire.Relay) -> None:
        self.say(name, wire.RelayAck(relayed.number))
        if type(join := relayed.message) is wire.Join and self.refusal:
            refuse = wire.Refuse(join.request, join.route, (), self.refusal)
            self.world.at(self.world.time + (0.4 + 0.04 * self.depth), lambda: self.relay(name, refuse))

    def claim(self) -> None:
        """From now on."""
        for name in self.names:
            self._beacons[name] += 1
            self.say(name, wire.Hello(self._beacons[name], 500, (tuple(self.broker.me),), 1, 0, self.depth, False, ()))
        self.world.at(self.world.time + PAUSE, self.claim)

    def offer(self, far: int = 1000) -> None:
        """From now on as a child, with ever new ends."""
        for more in range(4):
            self.relay(FIRST, wire.Offer(0, 0, far + more, (FIRST,)))
        self.beacon(FIRST)
        for link in list(self.broker.tree.links.values()):
            if link.far_end(self.node) == FIRST:
                self.acknowledge(link)
        self.world.at(self.world.time + PAUSE, lambda: self.offer(far + 4))

    def merged_within(self, seconds: float) -> bool:
        until = self.world.time + seconds
        while self.world.time < until and self.world.leaders() != {0}:
            self.world.run(0.5)
        return self.world.leaders() == {0}


AT_EITHER = pytest.mark.parametrize("node", [1, 2], ids=["at the leader", "at a member"])


@AT_EITHER
@pytest.mark.parametrize("refusal", [None, "gone", "busy"])
def test_one_id_does_not_take_every_try(node, refusal):
    attacker = Liar(node)
    attacker.refusal = refusal
    attacker.claim()
    attacker.world.run(1)
    attacker.world.link(0, node)
    assert attacker.merged_within(12)


@AT_EITHER
def test_a_newcomer_does_not_wait_for_a_crowd_that_has_had_its_turns(node):
    attacker = Liar(node)
    attacker.names = range(FIRST, FIRST + 10)
    attacker.claim()
    attacker.world.run(20)
    attacker.world.link(0, node)
    assert attacker.merged_within(5)


@AT_EITHER
def test_a_neighbor_of_long_standing_goes_before_any_number_of_new_ids(node):
    attacker = Liar(node)
    attacker.world.link(0, node)
    root = attacker.world.brokers[0].tree.join
    root.close_way()  # it is busy for the first tries
    while 0 not in attacker.broker.neighbors.two_way:
        attacker.world.run(0.01)
    attacker.names = range(FIRST, FIRST + 30)
    attacker.claim()
    attacker.world.records.clear()
    while not attacker.world.of_kind("repair_ended"):
        attacker.world.run(0.01)
    root.open_way()
    assert attacker.merged_within(5)


@AT_EITHER
def test_ever_new_ids_do_not_keep_a_second_turn_from_a_neighbor(node):
    attacker = Liar(node)
    attacker.world.link(0, node)
    root = attacker.world.brokers[0].tree.join
    root.close_way()
    attacker.claim()
    for second in range(60):
        attacker.names = range(FIRST + second, FIRST + second + 3)
        attacker.world.run(1)
        if second == 12:
            root.open_way()
        if attacker.world.leaders() == {0}:
            break
    assert 12 < second < 25


@pytest.mark.parametrize(("liar", "honest"), [(1, 1), (2, 2), (1, 2), (2, 1)])
def test_a_child_that_makes_up_offers_gets_one_turn_like_any_neighbor(liar, honest):
    attacker = Liar(liar)
    attacker.meet(FIRST)
    attacker.join(FIRST)
    attacker.offer()
    attacker.world.run(1)
    attacker.world.link(0, honest)
    assert attacker.merged_within(10) and FIRST in attacker.broker.tree.links


def test_slow_refusals_do_not_stretch_a_turn():
    """The claimed depth lets him answer "busy" after 4 s, which would earn him six more tries."""
    attacker = Liar(1)
    attacker.depth, attacker.refusal = 90, "busy"
    attacker.claim()
    attacker.world.run(1)
    attacker.world.link(0, 1)
    assert attacker.merged_within(12)


@AT_EITHER
def test_a_claimed_depth_does_not_hold_up_a_shorter_way(node):
    """The leader would wait 13 s for each of his JOINs."""
    attacker = Liar(node)
    attacker.depth = 255
    attacker.claim()
    attacker.world.run(1)
    attacker.world.link(0, node)
    assert attacker.merged_within(8)
