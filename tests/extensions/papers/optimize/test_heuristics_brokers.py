"""ci, mst and mit with the real routing and planned exchange, on the scripted tree and over MAODV."""

import random
from collections import Counter
from itertools import combinations, pairwise

import numpy as np
import pytest

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.experiments.thesis.world import World
from roamcast.extensions.papers.optimize import context_of
from roamcast.extensions.papers.optimize.optimizer import OPTIMIZERS
from roamcast.node.config import NodeConfig
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.filters import parse
from roamcast.node.types import EventId
from tests.node.support.overlay.optimize_world import SETTINGS, edge, is_tree, paths_from, random_problem
from tests.node.support.radio_world import RadioWorld

HEURISTICS = "ci", "mst", "mit"
BROKERS = 12


def edges(links):
    return {link[:2] for link in links}


def has_cycle(links):
    rest = {link[:2] for link in links}
    return len(rest) < len(links) or any(b in paths_from(rest - {(a, b)}, a) for a, b in rest)


class FixedCosts:
    """One broker's costs in a problem."""

    def __init__(self, problem, local):
        self.link_cost = lambda other: problem.links[edge(local, other)]
        self.processing_cost = lambda: problem.processing[local]


@pytest.mark.parametrize("heuristic", HEURISTICS)
@pytest.mark.seeds(1)
def test_the_scripted_tree_stays_a_tree_and_delivers_every_event_once(heuristic, seed):
    (problem, tree) = random_problem(seed, BROKERS)
    rng = random.Random(seed)
    config = NodeConfig(optimize=heuristic, order=("none", "fifo", "causal")[seed % 3], **SETTINGS)
    world = World(config, np.full((BROKERS, BROKERS), 0.01), sorted(tree), seed, SubscriptionTable)
    optimizers = []
    trees = [tree]
    got = Counter()
    expected = Counter()
    for node, broker in enumerate(world.brokers):
        ctx = context_of(broker.core, broker.exchange, FixedCosts(problem, node))
        optimizers.append(OPTIMIZERS[heuristic](ctx))
        broker.core.add(optimizers[node])
        optimizers[node].start()

    def delivered(node, event):
        optimizers[node].consumed(EventId(*event[:3]))
        got[node, event.sequence] += 1

    def look(*_):
        if edges(world.tree.links) != trees[-1]:
            trees.append(edges(world.tree.links))

    world.on_delivered = delivered
    world.on_record = look
    world.on_sent = look
    for job, (_, group) in enumerate(problem.jobs):
        for node in group[1:]:
            world.brokers[node].routing.subscribe("c", parse(f"job = {job}"))
    for number in range(400):
        world.clock.run(1 + number * 0.03)
        job = rng.randrange(len(problem.jobs))
        source, *subscribers = problem.jobs[job][1]
        event = wire.Event(source, 1, number, 0.0, 0, {"job": job}, b"")
        world.brokers[source].routing.publish(event)
        expected.update((node, number) for node in subscribers)
    world.clock.run(25)
    assert len(trees) > 3
    assert all(is_tree(tree, BROKERS) for tree in trees)
    assert got == expected
    if heuristic == "mst":
        assert all(a > b for a, b in pairwise(problem.own_cost("mst", tree, ()) for tree in trees))


class DenseLine(RadioWorld):
    """Brokers whose tree is a line, although most of them have since come into range of each other."""

    def __init__(self, heuristic, seed, lossy=(), **more):
        self.lossy = lossy  # pairs that lose three datagrams in ten
        super().__init__(8, seed, optimize=heuristic, optimize_interval=1.0, optimize_lifetime=1.2, **more)
        self.rng = random.Random(seed)
        self.got = Counter()
        self.expected = Counter()
        # Broker 1 has no subscription, so at least the link 0-2 lowers the cost.
        self.groups = [[0, 2, 7], *(self.rng.sample([0, *range(2, 8)], 3) for _ in range(3))]
        for node, broker in self.brokers.items():
            broker.attach("c", lambda event, node=node: self.got.update([(node, EventId(*event[:3]))]))
            for job in (job for job, group in enumerate(self.groups) if node in group[1:]):
                broker.subscribe("c", f"job = {job}")
            broker.env.record = self.watching(broker.env.record)
        self.link(*range(8))
        self.run(15)
        assert is_tree(edges(self.links()), 8)
        self.records.clear()
        for pair in combinations(range(8), 2):
            if self.rng.random() < 0.7 or pair == (0, 2):
                self.link(*pair)

    def watching(self, record):
        def watched(kind, **fields):
            record(kind, **fields)
            assert not has_cycle(self.links()) if kind == "link_gained" else True

        return watched

    def links(self):
        """Return the tree links that are open at both ends."""
        ends = Counter(link for broker in self.brokers.values() for link in broker.tree.links.values())
        return {link for link, count in ends.items() if count == 2}

    def transmit(self, sender, receiver, datagram):
        lost = edge(sender, receiver) in self.lossy and self.radio.random() < 0.3
        return not lost and super().transmit(sender, receiver, datagram)

    def signal(self, sender, receiver):
        return None

    def arrive(self, sender, receiver, datagram):
        if receiver in self.hears[sender]:
            self.brokers[receiver].datagram_received(datagram, self.signal(sender, receiver))

    def load(self, seconds):
        for _ in range(10 * seconds):
            job = self.rng.randrange(len(self.groups))
            source, *subscribers = self.groups[job]
            event = self.brokers[source].publish("c", {"job": job})
            self.expected.update((node, event) for node in subscribers)
            self.run(0.1)


@pytest.mark.expensive_after(1)
@pytest.mark.seeds(extended=1)
@pytest.mark.parametrize("heuristic", HEURISTICS)
@pytest.mark.extended_after(1)
def test_the_maodv_tree_stays_a_tree_and_delivers_every_event_once(heuristic, seed):
    world = DenseLine(heuristic, seed, lossy={(1, 2), (4, 5)} if heuristic == "mst" else ())
    world.load(15)
    world.run(10)
    assert world.got == world.expected
    assert len(world.leaders()) == 1
    assert is_tree(edges(world.links()), 8)
    assert {record["reason"] for record in world.of_kind("link_lost")} == {"exchanged"}
    assert all(b in world.hears[a] for a, b in edges(world.links()))
    assert not world.lossy or world.lossy - edges(world.links())


@pytest.mark.parametrize("heuristic", ["ci", "mit"])
@pytest.mark.seeds(1)
@pytest.mark.extended
def test_the_maodv_tree_has_no_cycle_while_links_break_and_recovers_afterwards(heuristic, seed):
    world = DenseLine(heuristic, seed, loss=0.05)
    for _ in range(10):
        world.load(1)
        a, b = world.rng.choice(sorted(edges(world.links())))
        if b != a + 1:  # the line keeps the radio connected
            world.unlink(a, b)
    world.run(20)
    assert len(world.leaders()) == 1
    assert is_tree(edges(world.links()), 8)
    assert max(world.got.values()) == 1
    assert world.of_kind("optimize_agreed")


@pytest.mark.extended
def test_mst_leaves_lossless_links_alone():
    world = DenseLine("mst", 1)
    world.run(10)
    assert not world.of_kind("optimize_agreed")
    assert not world.of_kind("link_lost")


@pytest.mark.parametrize(("make_before_break", "linked"), [("off", True), ("on", False)])
@pytest.mark.extended
def test_no_link_is_made_that_make_before_break_would_remove_again(make_before_break, linked):
    world = DenseLine("ci", 1, make_before_break=make_before_break)
    world.signal = lambda a, b: -60 if abs(a - b) == 1 else round(world.config.weak_signal) - 1
    world.load(10)
    assert bool(world.of_kind("optimize_agreed")) == linked


def test_a_broadcast_with_the_default_filter_fits_one_datagram():
    config = NodeConfig()
    far = 2**32 - 1
    hops = config.optimize_hops
    message = wire.CostBroadcast((far,) * hops, (0.1,) * hops, (0.1,) * (hops - 1), bytes(config.optimize_filter))
    assert wire.encoded_size(wire.Data(((far, far, far),) * 16, message)) < wire.MAX_DATAGRAM - 64
