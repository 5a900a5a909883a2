"""The setting `max_links` bounds the degree of a broker without partitioning the tree."""

from itertools import combinations

import pytest

from roamcast.node import wire
from tests.node.support.intruder import Intruder
from tests.node.support.radio_world import RadioWorld, tree_of

COLORED = {"tree": "colored", "strategy": "colored", "diameter": 4}


NEIGHBORS = range(100, 120)


def with_neighbors(world: RadioWorld, node: int, names: range = NEIGHBORS) -> Intruder:
    intruder = Intruder(world, node)
    for name in names:
        intruder.meet(name)
    return intruder


@pytest.mark.parametrize("seed", range(4))
@pytest.mark.extended_after(1)
def test_a_cell_with_more_hosts_than_links_becomes_one_tree(seed):
    world = RadioWorld(14, seed, max_links=3)
    for ends in combinations(world.brokers, 2):
        world.link(*ends)
    for _ in range(2):
        world.run(15)
        ends = sum(len(links) for links in world.tree_links().values())
        assert len(world.leaders()) == 1
        assert ends == 2 * (len(world.brokers) - 1)
        assert max(len(broker.tree.children()) for broker in world.brokers.values()) <= 3
        world.crash(min(world.brokers))


def test_grants_cannot_exceed_the_limit():
    world = RadioWorld(1, max_links=4)
    intruder = with_neighbors(world, 0)
    for link in [intruder.ask(name) for name in NEIGHBORS]:
        intruder.activate(link)
    assert list(world.brokers[0].tree.links) == list(NEIGHBORS[:4])
    assert [record["limit"] for record in world.of_kind("limit_reached")] == [4]


def test_one_link_is_reserved_for_the_parent():
    world = RadioWorld(4, max_links=2)
    world.link(2, 1, 3)
    world.run(8)
    world.link(0, 1)
    world.run(8)
    assert world.brokers[1].tree.parent == 0
    assert len(world.brokers[1].tree.links) == 3


def test_repeated_pointer_reversals_cannot_exceed_the_limit():
    world = tree_of((0, 1), max_links=4)
    tree = world.brokers[1].tree
    intruder = with_neighbors(world, 1)
    links = []
    for name in NEIGHBORS:
        if (parent := tree.parent) is not None:
            intruder.relay(
                parent,
                wire.Activate(None, (), (parent, 1, name), name, tree.links[parent].link_token, tree.height.value),
            )
            links.append(len(tree.links))
    assert links == [2, 3, 4, 5, 4]
    assert tree.parent is None  # the extra link is dropped with the parent


def test_an_orphan_is_not_offered_a_full_broker():
    world = tree_of((0, 1), (0, 2), (1, 3), max_links=2)
    world.link(0, 3, 2)
    world.run(4)
    world.unlink(1, 3)
    world.run(8)
    assert world.brokers[3].tree.parent == 2


def test_the_colored_tree_keeps_the_limit():
    world = RadioWorld(1, max_links=4, max_children=20, **COLORED)
    intruder = with_neighbors(world, 0)
    for name in NEIGHBORS:
        intruder.join(name)
    assert len(world.of_kind("link_gained")) == 4
    assert [record["limit"] for record in world.of_kind("limit_reached")] == [4]
