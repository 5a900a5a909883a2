"""`max_links` and `max_devices` bound a crowd, and events do not wait behind what a crowded broker is told."""

from __future__ import annotations

from functools import partial
from itertools import combinations

import pytest

from roamcast.node import wire
from roamcast.node.clients import ClientError
from roamcast.node.ids import LinkId, Peer
from tests.node.intruder import Intruder
from tests.node.radio_world import RadioWorld
from tests.node.test_aimed import grown, say
from tests.node.test_aimed_changes import toggle

COLORED = {"tree": "colored", "strategy": "colored", "diameter": 4}
NAMES = range(100, 120)


def refusals(world: RadioWorld) -> list[tuple[str, int]]:
    return [(one["what"], one["limit"]) for one in world.of_kind("refused")]


def met(world: RadioWorld, node: int, names: range = NAMES) -> Intruder:
    intruder = Intruder(world, node)
    for name in names:
        intruder.meet(name)
    return intruder


@pytest.mark.parametrize("seed", range(4))
def test_a_cell_with_more_hosts_than_links_becomes_one_tree(seed):
    world = RadioWorld(14, seed, max_links=3)
    for ends in combinations(world.brokers, 2):
        world.link(*ends)
    for _ in range(2):
        world.run(15)
        ends = sum(len(links) for links in world.tree_links().values())
        assert len(world.leaders()) == 1 and ends == 2 * (len(world.brokers) - 1)
        assert max(len(broker.tree.children()) for broker in world.brokers.values()) <= 3
        world.crash(min(world.brokers))


def test_no_more_links_open_than_fit_however_many_were_granted():
    world = RadioWorld(1, max_links=4)
    intruder = met(world, 0)
    for link in [intruder.ask(name) for name in NAMES]:
        intruder.activate(link)
    assert list(world.brokers[0].tree.links) == list(NAMES[:4])
    assert refusals(world) == [("tree links (max_links)", 4)]


def test_a_full_broker_grants_nothing_but_a_new_link_to_a_child():
    world = RadioWorld(1, max_links=2)
    intruder = met(world, 0)
    old, _ = intruder.join(100), intruder.join(101)
    intruder.relay(102, wire.Join(1, None, (), (102, 0), ()))
    assert 102 not in world.brokers[0].tree.join._crossings
    assert intruder.join(100) == world.brokers[0].tree.links[100] != old


def stay(world: RadioWorld, intruder: Intruder, seconds: int) -> None:
    """The crowd keeps its links to 0, and its other names ask for one four times a second."""
    for _ in range(4 * seconds):
        for name in NAMES[:8]:
            intruder.beacon(name)
            if link := world.brokers[0].tree.links.get(name):
                intruder.acknowledge(link)
            else:
                intruder.relay(name, wire.Join(int(world.time * 100), None, (), (name, 0), ()))
                crossings = world.brokers[0].tree.join._crossings_from(name).values()
                for nonce in [crossing.nonce for crossing in crossings][-1:]:
                    intruder.activate(LinkId.between(0, name, nonce))
        world.run(0.25)


def replaced(intruder: Intruder, link: LinkId) -> None:
    intruder.relay(100, wire.Replaced(link, LinkId.between(1, 100, 5), (1, 100, 0)))


def left(intruder: Intruder, link: LinkId) -> None:
    intruder.relay(1, wire.Leave(link.nonce))


def restarted(intruder: Intruder, link: LinkId) -> None:
    intruder.broker.datagram_received(wire.encode(Peer(1, 9), 1, [wire.Reset(1)]), None, intruder.world.source(1))


@pytest.mark.parametrize("lies", [(replaced,), (left,), (restarted,), (replaced, restarted)])
def test_a_crowd_does_not_get_the_place_of_a_link_that_it_ended(lies):
    world = grown((0, 1), max_links=4)
    tree, intruder = world.brokers[0].tree, met(world, 0)
    stay(world, intruder, 2)
    old = tree.links[1]
    assert len(tree.links) == 4
    for lie in lies:
        lie(intruder, old)
    assert 1 not in tree.links
    stay(world, intruder, 25)
    assert tree.links.get(1) not in (None, old) and len(tree.links) == 4


@pytest.mark.parametrize(("gone", "seconds"), [(False, 20), (True, 1)])
def test_a_kept_place_is_given_away_when_its_time_is_up_or_its_neighbor_is_gone(gone, seconds):
    world = RadioWorld(1, max_links=1)
    tree, intruder = world.brokers[0].tree, met(world, 0)
    intruder.relay(119, wire.Leave(intruder.join(119).nonce))
    for _ in range(seconds):
        intruder.beacon(119)
        stay(world, intruder, 1)
    assert not tree.links
    while gone and 119 in world.brokers[0].neighbors.two_way:
        stay(world, intruder, 1)
    assert world.time < 19 or not gone
    stay(world, intruder, 1)
    assert list(tree.links) == [100]


def test_the_extra_place_of_a_lost_parent_is_not_kept():
    world = grown((0, 1), max_links=2)
    tree, intruder = world.brokers[1].tree, met(world, 1)
    intruder.join(100)
    tree.gain(101, 7, parent=True)
    intruder.relay(101, wire.Leave(7))
    assert len(tree.links) == 2 and not len(tree.join.vacancies)


def test_children_do_not_keep_a_parent_out():
    world = RadioWorld(4, max_links=2)
    world.link(2, 1, 3)
    world.run(8)
    world.link(0, 1)
    world.run(8)
    assert world.brokers[1].tree.parent == 0 and len(world.brokers[1].tree.links) == 3


def test_a_parent_cannot_add_links_by_turning_the_pointer_again_and_again():
    world = grown((0, 1), max_links=4)
    tree, intruder, links = world.brokers[1].tree, met(world, 1), []
    for name in NAMES:
        if (parent := tree.parent) is not None:
            intruder.relay(parent, wire.Activate(None, (), (parent, 1, name), name, tree.links[parent].nonce))
            links.append(len(tree.links))
    assert links == [2, 3, 4, 5, 4] and tree.parent is None  # the extra link goes with the parent


def test_an_orphan_is_not_offered_a_full_broker():
    world = grown((0, 1), (0, 2), (1, 3), max_links=2)
    world.link(0, 3, 2)
    world.run(4)
    world.unlink(1, 3)
    world.run(8)
    assert world.brokers[3].tree.parent == 2


def test_the_colored_tree_keeps_the_limit():
    world = RadioWorld(1, max_links=4, max_children=20, **COLORED)
    intruder = met(world, 0)
    for name in NAMES:
        intruder.join(name)
    assert len(world.of_kind("link_gained")) == 4 and refusals(world) == [("tree links (max_links)", 4)]


def test_devices_beyond_the_limit_are_refused():
    world = RadioWorld(1, max_devices=3)
    intruder = Intruder(world, 0)
    for name in NAMES[:5]:
        intruder.attach(name, 1)
        world.run(0.1)
    assert list(world.brokers[0].sessions.of) == list(NAMES[:3])
    assert refusals(world) == [("devices (max_devices)", 3)]


@pytest.mark.parametrize("config", [{}, {"forwarding": "simple"}, {"strategy": "leased"}], ids=str)
def test_events_do_not_wait_behind_a_burst_of_changes_for_a_broker_with_a_crowd(config):
    """0 takes about 300 changes a second, and 1 all at once."""
    world, got, names = grown((0, 1), (1, 2), max_links=256, **config), [], range(100, 300)
    intruder = met(world, 0, names)
    crowd: list[LinkId] = [intruder.join(name) for name in names]
    world.brokers[0].attach("c", got.append)
    world.brokers[1].attach("c", got.append)
    world.brokers[0].subscribe("c", "x exists")
    for turn in range(2000):
        world.at(world.time + turn / 5000, partial(say, world, 2, 1, *toggle(2, turn)))
    for step in range(25):
        if step == 10:
            world.brokers[1].publish("c", {"x": 1})
        world.run(0.1)
        for link in crowd:
            intruder.acknowledge(link)
            intruder.beacon(link.high)
    assert len(got) == 1 and not world.of_kind("link_lost")


def test_a_life_that_has_used_up_its_event_numbers_refuses_to_publish():
    world, got = grown((0, 1)), []
    for broker in world.brokers.values():
        broker.attach("c", got.append)
    world.brokers[1].subscribe("c", "x exists")
    world.run(1)
    world.brokers[0].clients._sequence = 2**32 - 2
    world.brokers[0].publish("c", {"x": 1})
    with pytest.raises(ClientError, match="restart it"):
        world.brokers[0].publish("c", {"x": 2})
    world.run(1)
    assert len(got) == 1
