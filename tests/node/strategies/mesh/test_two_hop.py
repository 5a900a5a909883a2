"""Pruned floods, with the strategy mpl on whole brokers."""

import pytest

from roamcast.node import wire
from roamcast.node.strategies.mesh import node_set
from roamcast.node.strategies.mesh.two_hop import MAX_SILENCE
from tests.node.support.recovery.budget_nodes import saturate
from tests.node.support.strategies.mesh_world import MeshWorld, clique


def network(hosts, *chains, **options):
    return MeshWorld(hosts, *chains, strategy="mpl", subscribers=dict.fromkeys(range(hosts), "n exists"), **options)


def test_nobody_relays_in_a_cell():
    world = network(6, *clique(range(6)))
    world.publish(0)
    assert world.broadcasters() == [0]


def test_the_last_host_of_a_chain_does_not_relay():
    world = network(4, range(4))
    world.publish(0)
    assert world.broadcasters() == [0, 1, 2]


def test_the_relay_that_reaches_more_hosts_goes_first_and_cancels_the_other():
    world = network(8, *clique([0, 1, 2, 3]), (1, 4, 2), (2, 5), (2, 6), (2, 7), *clique([4, 5, 6, 7]))
    for _ in range(10):
        world.publish(0)
    assert world.broadcasters() == [0, 2] * 10


def test_copies_cancel_a_relay_even_if_a_neighbor_seems_to_lack_the_event():
    world = network(13, *clique(range(7)), *[(host, host + 6) for host in range(1, 7)])
    world.publish(0, size=500, wait=0.1)
    assert 3 <= len(world.broadcasters()) < 6


def test_a_neighbor_that_has_left_needs_no_copy():
    world = network(3, range(3), settle=5.0)
    world.unlink(1, 2)
    world.run(1.5)
    world.publish(0)
    assert world.broadcasters() == [0]


@pytest.mark.parametrize(
    ("is_loaded", "signal", "is_listed"), [(False, -60, False), (True, -60, True), (True, -90, False)]
)
def test_on_a_loaded_channel_a_strong_neighbor_may_lose_a_beacon(is_loaded, signal, is_listed):
    world = network(2, (0, 1), signals={(0, 1): signal})
    routing = world.brokers[0].routing
    world.unlink(0, 1)
    while routing._neighbors.heard_within(MAX_SILENCE):
        world.run(0.05)
    if is_loaded:
        saturate(routing._budget.load)
    assert node_set.decode(routing._two_hop.for_beacon().nodes, 10) == (1,) * is_listed


def test_only_a_host_with_a_second_hop_needs_a_relay():
    world = network(3, range(3))
    assert [broker.routing._two_hop.needs_relay for broker in world.brokers.values()] == [True, False, True]


def test_a_host_that_cannot_hear_the_sender_does_not_count_as_reached():
    world = network(3, range(3), settle=0.0)
    world.hears[2].add(0)
    world.run(25)
    world.publish(0, wait=0.1)
    assert world.delivered[2] == [0]


@pytest.mark.parametrize(("signal", "broadcasters"), [(-85, [0]), (-87, [0, 1])])
def test_a_host_behind_a_weak_link_gets_a_copy_from_a_better_neighbor(signal, broadcasters):
    world = network(3, *clique(range(3)), signals={(0, 2): signal})
    world.publish(0)
    assert world.broadcasters() == broadcasters


def test_a_weak_link_is_used_if_the_host_has_no_better_one():
    world = network(3, range(3), signals={(1, 2): -90})
    world.publish(0, wait=0.1)
    assert world.delivered[2] == [0]


def test_a_weak_link_is_left_to_a_neighbor_with_a_better_one():
    world = network(4, *clique(range(3)), (1, 3, 2), signals={(1, 3): -90})
    for _ in range(5):
        world.publish(0)
    assert world.broadcasters() == [0, 2] * 5


def test_the_mean_degree_follows_the_neighbors_that_leave():
    world = network(5, *clique(range(5)), settle=5.0)
    two_hop = world.brokers[0].routing._two_hop
    assert two_hop.mean_degree() == 4
    world.crash(4)
    world.run(4)
    assert two_hop.mean_degree() == 3


def test_summaries_and_neighbors_travel_only_with_beacons():
    world = network(2, (0, 1))
    for _ in range(16):
        world.publish(0)
    for datagram in world.datagrams:
        first, *others = map(type, world.decode(datagram, False).messages)
        assert first is wire.StrategyEvent or (first in (wire.Hello, wire.News, wire.Beat) and wire.Neighbors in others)
    assert len(world.sent(wire.MplSummary)) >= 6
