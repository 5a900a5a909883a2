"""Made-up neighbors against the JOINs of others, a liar who grants them, and lost LEAVEs (docs/security.md)."""

from __future__ import annotations

from itertools import count

import pytest

from roamcast.node import wire
from roamcast.node.relay import IN_FLIGHT
from roamcast.node.trees.search import CANDIDATES
from tests.node.attacked_chain import Field
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld

FIRST = 100  # of the made-up ids


def on_relayed(world: RadioWorld, node: int, action) -> None:
    """Call `action(to, relay)` right after each relayed message that this broker sends."""
    unicast = world.envs[node].unicast

    def overheard(to: int, datagram: bytes) -> None:
        unicast(to, datagram)
        for one in wire.decode(datagram).messages:
            if type(one) is wire.Relay:
                world.at(world.time + 0.0005, lambda one=one: action(to, one))

    world.envs[node].unicast = overheard


def crowd_at(world: RadioWorld, node: int, ids: int) -> tuple[Intruder, range]:
    intruder, names = Intruder(world, node), range(FIRST, FIRST + ids)
    for name in names:
        intruder.meet(name)
    return intruder, names


def ask_often(intruder: Intruder, names: range, times: int) -> None:
    for number in range(times):
        name = names[number % len(names)]
        intruder.relay(name, wire.Join(number, None, (), (name, intruder.node), ()))


@pytest.mark.parametrize("ids", [1, IN_FLIGHT + 2])
def test_a_burst_of_joins_does_not_cost_the_link_to_the_parent(ids):
    world = RadioWorld(2)
    world.link(0, 1)
    world.run(4)
    ask_often(*crowd_at(world, 1, ids), IN_FLIGHT + 2)
    world.run(1)
    assert not world.of_kind("link_lost")


def refusing(*walk: int):
    return lambda one, names, join: one.relay(FIRST, wire.Refuse(join.request, join.route, walk, "met"))


SPOILERS = {
    "one id asks often": lambda one, names, join: ask_often(one, names[:1], 40),
    "many ids ask once": lambda one, names, join: ask_often(one, names, 40),
    "he asks for the same root": lambda one, names, join: one.relay(FIRST, join._replace(route=(2, FIRST, 1), walk=())),
    "he refuses on the route": refusing(),
    "he refuses as the next of the walk": refusing(1),
    "he refuses as the end of the walk": refusing(1, FIRST),
}


@pytest.mark.parametrize("spoiler", SPOILERS)
def test_a_bystander_does_not_spoil_a_join_that_he_overhears(spoiler):
    world = RadioWorld(3)
    world.link(0, 1)
    world.run(4)
    intruder, names = crowd_at(world, 1, 40)
    spoiled = []

    def spoil(to: int, relayed: wire.Relay) -> None:
        if type(join := relayed.message) is wire.Join and join.route == (2, 1):
            spoiled.append(join)
            SPOILERS[spoiler](intruder, names, join)

    on_relayed(world, 1, spoil)
    world.link(1, 2)
    for _ in range(4):
        world.run(1)
        for name in names:
            intruder.beacon(name)
    assert len(spoiled) == 1 and world.leaders() == {0}


class FalseParent(Intruder):
    """He claims to stand next to the leader 0, answers every orphan and grants every JOIN. He passes nothing on."""

    def __init__(self, world: RadioWorld, node: int) -> None:
        super().__init__(world, node)
        self.present, self._told = True, count(2**31)  # far ahead of the true leader's beacons
        on_relayed(world, node, self._answer)
        broadcast = world.envs[node].broadcast
        world.envs[node].broadcast = lambda datagram: (broadcast(datagram), self._reply(datagram))
        self._claim()

    def say(self, name: int, *messages: wire.Message) -> None:
        if self.present:
            super().say(name, *messages)

    def _claim(self) -> None:
        self._beacons[FIRST] += 1
        self.say(FIRST, wire.Hello(self._beacons[FIRST], 500, (tuple(self.broker.me),), 1, 0, 1, False, ()))
        if (link := self.broker.tree.links.get(FIRST)) is not None:
            self.acknowledge(link)
            self.tell(link, wire.Leader(0, 1, next(self._told), 1, False, (FIRST, 0)))
        self.world.at(self.world.time + 0.5, self._claim)

    def _reply(self, datagram: bytes) -> None:
        for one in wire.decode(datagram).messages:
            if type(one) is wire.Rreq:
                reply = wire.Rrep(one.request, (*one.hops, FIRST), len(one.hops), 0, (FIRST, 0), False)
                for _ in range(CANDIDATES):  # no room is left for true ones
                    self.world.at(self.world.time + 0.001, lambda reply=reply: self.relay(FIRST, reply))

    def _answer(self, to: int, relayed: wire.Relay) -> None:
        if to == FIRST:
            self.say(FIRST, wire.RelayAck(relayed.number))
            if type(join := relayed.message) is wire.Join:
                self.relay(FIRST, wire.Grant(join.request, join.route, join.walk or (FIRST,), next(self._numbers)))
            if (link := self.broker.tree.links.get(FIRST)) is not None:
                self.acknowledge(link)


def test_a_false_parent_splits_a_tree_only_while_he_stays():
    world = Field()
    liar = FalseParent(world, 1)
    world.run(2)
    liar.relay(FIRST, wire.Replaced(world.brokers[1].tree.links[0], (1, FIRST, 5), (0, FIRST, 1)))
    world.run(1)
    assert world.stream(5) == 0 and world.leaders() == {0}, "if this is mended, say so in docs/security.md"
    liar.present = False
    world.stream(3)
    assert world.longest_gap() < 1


class DeepLiar(FalseParent):
    """His replies, and his beacons if `offering`, claim the greatest depth. He answers no JOIN."""

    offering = False

    def _claim(self) -> None:
        self._beacons[FIRST] += 1
        heard = (tuple(self.broker.me),)
        self.say(FIRST, wire.Hello(self._beacons[FIRST], 500, heard, 1, 0, 255, not self.offering, ()))
        self.world.at(self.world.time + 0.1001, self._claim)

    def relay(self, name: int, message: wire.Message) -> None:
        if type(message) is not wire.Grant:
            super().relay(name, message._replace(depth=255) if type(message) is wire.Rrep else message)


@pytest.mark.parametrize("offering", [False, True], ids=["replies", "replies and beacons"])
def test_claimed_depths_do_not_prolong_a_repair(offering):
    world = Field()
    liar = DeepLiar(world, 1)
    world.run(2)
    liar.offering = offering
    liar.relay(FIRST, wire.Replaced(world.brokers[1].tree.links[0], (1, FIRST, 5), (0, FIRST, 1)))
    world.stream(15)
    assert 5 < world.longest_gap() < 10


@pytest.mark.parametrize(("loser", "far"), [(0, 1), (1, 0), (1, 2), (2, 1)])
def test_a_lost_leave_in_the_colored_tree_heals_without_any_answer(loser, far):
    world = Field(tree="colored", strategy="colored", diameter=3, refresh=1, lease=3)
    for broker in world.brokers.values():
        broker.relay._handlers[wire.Leave] = broker._hop[wire.Reset] = lambda *_: None
    tree = world.brokers[loser].tree
    tree.link_failed(lost := tree._links_to(far)[0], "unanswered")
    world.run(tree.patience + 0.5)
    links = world.tree_links()
    assert len(links[1]) == 2 and links[1] == links[0] | links[2] and lost not in links[1]
    assert world.stream(1) == 1
