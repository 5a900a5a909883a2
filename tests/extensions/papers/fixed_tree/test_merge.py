"""Pings, and the reports of other trees."""

from collections import Counter

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.core.overlay import MAX_DEPTH
from tests.node.support.overlay.fixed_world import LoneBroker, address, contacts


@pytest.mark.parametrize(("parent", "to_seed", "to_others"), [(None, 72, 4 * 72), (3, 9, 72)])
def test_a_root_pings_more_often_than_a_member(parent, to_seed, to_others):
    world = LoneBroker(seed_nodes=(0, 5), leader_interval=0.25)
    world.neighbors.cache.learn(contacts(*range(10, 20)))
    pings = []
    world.neighbors.request = lambda address, *_: pings.append(address)
    if parent:
        world.open_link(parent, is_parent=True)
        world.tree.close_link = lambda *_, **__: None  # although the parent is silent
    world.run(71.2 * 0.25)
    assert Counter(one == address(0) for one in pings) == {True: to_seed, False: to_others}


@pytest.mark.parametrize(("heard", "shared"), [(2, 2), (9, 8)])
def test_a_pong_shares_up_to_eight_brokers_that_were_heard(heard, shared):
    world = LoneBroker()
    world.neighbors.cache.learn(contacts(30))
    for node in range(10, 10 + heard):
        world.receive(node)
    world.receive(6, wire.Ping(1, None))
    ((_, pong),) = world.take(wire.Pong)
    assert (pong.leader, len(pong.contacts)) == (5, shared)


@pytest.mark.parametrize(("leader", "asked"), [(4, [6]), (5, []), (None, [])])
def test_a_leader_joins_one_tree_with_a_lower_id(leader, asked):
    world = LoneBroker()
    for node in (6, 7):
        world.receive(node, wire.Ping(1, leader))
    assert [node for node, _ in world.take(wire.AdoptRequest)] == asked


def test_a_member_passes_its_own_and_its_childrens_reports_to_the_parent():
    world = LoneBroker(3, [6])
    world.receive(9, wire.Ping(1, 0))
    for node, hops in [(6, 4), (6, MAX_DEPTH), (3, 8)]:
        world.on_link(node, wire.OtherTree(0, *contacts(9), hops))
    assert world.take(wire.OtherTree) == [(3, wire.OtherTree(0, *contacts(9), hops)) for hops in (0, 5)]


def test_a_seeds_pong_fills_the_cache_and_resets_its_failures():
    world = LoneBroker(seed_nodes=(0,))
    world.run(0.25)
    ((_, ping),) = world.take(wire.Ping)
    world.receive(0, wire.Pong(ping.request, None, contacts(9)))
    world.run(3)
    assert world.neighbors.cache.address(9) == address(9)
    assert [record["attempts"] for record in world.of_kind("seed_unreachable")] == [1]
