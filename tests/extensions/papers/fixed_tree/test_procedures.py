"""The procedures of the fixed tree, one at a time."""

import pytest

from tests.node.support.overlay.fixed_world import FixedWorld


def grown(count: int, **config) -> FixedWorld:
    """Return a tree whose brokers have joined through broker 0, one after the other."""
    world = FixedWorld(1, **config)
    for node in range(1, count):
        world.boot(node)
        world.converge()
    world.run(1)
    return world


def crash(world: FixedWorld, *nodes: int) -> dict[int, str]:
    """Return the procedure by which each orphan found its parent."""
    world.records.clear()
    for node in nodes:
        world.crash(node)
    world.converge(10)
    return {record["node"]: record["procedure"] for record in world.of_kind("adopted")}


def test_the_children_of_a_failed_broker_form_a_binary_tree_below_the_grandparent():
    world = FixedWorld(0, seed_nodes=(1,), max_degree=6)
    for nodes in (range(1, 7), [0]):
        for node in nodes:
            world.boot(node)
        world.converge()
    assert world.parents() == {0: None, 1: 0} | dict.fromkeys(range(2, 7), 1)
    assert crash(world, 1) == dict.fromkeys(range(2, 7), "local")
    assert world.parents() == {0: None, 2: 0, 3: 2, 4: 2, 5: 3, 6: 3}


def test_the_lowest_surviving_child_replaces_the_root():
    world = grown(5, max_degree=5)
    assert crash(world, 0, 1) == {3: "root", 4: "root"}
    assert world.root() == 2


def test_a_full_broker_refers_newcomers_evenly_downstream():
    world = grown(7, max_degree=3)
    assert [broker.tree.depth for broker in world.brokers.values()] == [0, 1, 1, 2, 2, 2, 2]


def test_an_orphan_without_relatives_asks_its_cache():
    world = grown(7, max_degree=2)
    assert crash(world, 2, 3, 4, 5) == {6: "global"}
    assert world.parents() == {0: None, 1: 0, 6: 1}


@pytest.mark.extended
def test_a_partition_heals_without_any_seed():
    world = grown(7, secret="emulated")
    crash(world, 0)
    world.isolated = {2, 4, 6}
    world.run(70)
    assert len({broker.tree.leader for broker in world.brokers.values()}) == 2
    world.isolated = set()
    world.converge(10)
    world.run(1)
    world.check_delivery()


def test_a_dead_seed_is_retried_and_logged_once_a_minute():
    world = FixedWorld(1, seed_nodes=(0, 1))
    world.run(70)
    first, second = world.of_kind("seed_unreachable")
    assert (first["address"], first["attempts"]) == ("10.0.0.2:4710", 1)
    assert second["attempts"] > 25
    world.boot(1)
    world.run(3)
    assert world.is_one_tree()
    assert [record["peer"] for record in world.of_kind("seed_reached")] == [1]


@pytest.mark.extended
def test_a_quiet_network_with_long_round_trips_keeps_its_links():
    world = FixedWorld(8, delay=0.05, secret="emulated", encryption=True)
    world.converge()
    world.records.clear()
    world.run(45)  # longer than a verification lasts
    assert not world.of_kind("link_lost")
    assert not world.of_kind("identity_conflict")
    assert all(broker.neighbors.two_way.keys() == broker.tree.links.keys() for broker in world.brokers.values())
    world.check_delivery()
