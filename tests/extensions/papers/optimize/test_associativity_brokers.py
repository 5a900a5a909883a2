"""Associativity with real routing and the real exchange, while events flow: on the scripted tree, and over radio."""

import random
from collections import Counter
from itertools import combinations

import pytest

from roamcast.extensions.papers.optimize import context_of
from roamcast.extensions.papers.optimize.associativity import Associativity
from roamcast.extensions.papers.optimize.optimizer import Optimizer
from tests.node.support.components import component
from tests.node.support.overlay.exchange_world import Core, ExchangeWorld
from tests.node.support.overlay.optimize_world import is_tree, paths_from
from tests.node.support.radio_world import RadioWorld

BROKERS = 12
GROUPS = 3
SETTINGS = {"optimize": "associativity", "optimize_interval": 1.0}


class OptimizedCore(Core):
    def __init__(self, world, node):
        super().__init__(world, node)
        self.optimizer = Associativity(context_of(self, self.exchange, self))
        self.add(self.optimizer)

    def link_cost(self, other):
        return 1.0


def links_within_groups(edges):
    return sum(a % GROUPS == b % GROUPS for a, b in edges)


def subscribe(clients):
    """Subscribe each broker to its group. Return the delivery counts by (node, event number)."""
    received = Counter()
    for node, client in enumerate(clients):
        client.attach("app", lambda event, node=node: received.update([(node, event.attributes["n"])]))
        client.subscribe("app", f"group = {node % GROUPS}")
    return received


def publish(world, clients, rng, check=lambda: None):
    """Publish for a minute, and return the expected deliveries."""
    expected = Counter()
    for number in range(300):
        group = rng.randrange(GROUPS)
        rng.choice(clients).publish("app", {"group": group, "n": number})
        expected.update((node, number) for node in range(group, BROKERS, GROUPS))
        world.run(0.2)
        check()
    world.run(3)
    return expected


@pytest.mark.seeds(3)
def test_on_the_scripted_tree_each_group_ends_up_connected_and_no_event_is_lost(seed):
    rng = random.Random(seed)
    edges = [(rng.randrange(node), node) for node in range(1, BROKERS)]
    world = ExchangeWorld(BROKERS, edges, seed, OptimizedCore, **SETTINGS)
    clients = [core.clients for core in world.cores]
    received = subscribe(clients)
    world.settle()
    for core in world.cores:
        core.optimizer.start()

    def check():
        assert is_tree(world.edges(), BROKERS)

    assert publish(world, clients, rng, check) == received
    assert links_within_groups(edges) < links_within_groups(world.edges()) == BROKERS - GROUPS
    assert world.drops.keys() <= {"exchanged", "late"}  # in flight on a link that an exchange removed


@pytest.mark.seeds(3)
@pytest.mark.expensive
def test_over_radio_similar_neighbors_link_up_and_no_event_is_lost(seed):
    rng = random.Random(seed)
    world = RadioWorld(BROKERS, seed, **SETTINGS)
    world.link(*range(BROKERS))
    for pair in combinations(range(BROKERS), 2):
        if rng.random() < 0.3:
            world.link(*pair)
    world.run(10)

    def edges():
        return {link[:2] for links in world.tree_links().values() for link in links}

    before = edges()
    clients = list(world.brokers.values())
    received = subscribe(clients)
    world.run(0.3)
    assert publish(world, clients, rng) == received
    assert is_tree(edges(), BROKERS)
    assert len(world.leaders()) == 1
    assert all(b in world.hears[a] for a, b in edges())
    # A broker searches only behind a neighbor of another group.
    can_improve = any(
        a % GROUPS == b % GROUPS != paths_from(before, a)[b][1] % GROUPS for a in world.hears for b in world.hears[a]
    )
    # A request breaks ties at random, so all tries of a search can miss the only similar broker in range.
    if can_improve and edges() == before:
        for broker in clients:
            component(broker, Optimizer)._restart_searches()
        world.run(60)
    done = [one for one in world.of_kind("exchange_ended") if one["initiator"] and one["outcome"] == "done"]
    assert links_within_groups(edges()) - links_within_groups(before) == len(done)
    assert bool(done) == can_improve
