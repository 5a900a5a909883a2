"""Optimizers in isolation, on a tree that changes in one step, under a constant load.

This world has no routing and no planned exchange, so a failing test points at a decision. The oracles use global
knowledge and exact sets.
"""

import random
from collections import Counter, defaultdict
from functools import cached_property
from itertools import combinations, count, pairwise
from typing import NamedTuple

from roamcast.extensions.papers.optimize import Context
from roamcast.node.config import NodeConfig, implementations
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.types import EventId, LinkId, Peer
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import WorkQueue
from tests.node.support.clocked_world import ClockedWorld
from tests.node.support.radio_world import Env

HOP = 0.001  # s; a period is 1 s
SETTINGS = {"optimize_interval": 1.0, "optimize_lifetime": 1.1, "optimize_history": 3, "optimize_filter": 8192}


def edge(a, b):
    return (a, b) if a < b else (b, a)


def paths_from(tree, start):
    """broker -> the path from `start` to it."""
    neighbors = defaultdict(list)
    for a, b in tree:
        neighbors[a].append(b)
        neighbors[b].append(a)
    paths = {start: (start,)}
    queue = [start]
    for near in queue:
        for far in neighbors[near]:
            if far not in paths:
                paths[far] = (*paths[near], far)
                queue.append(far)
    return paths


def is_tree(tree, brokers):
    return len(tree) == brokers - 1 and len(paths_from(tree, 0)) == brokers


class Problem(NamedTuple):
    processing: list[float]
    links: dict[tuple[int, int], float]  # of the links that can exist
    jobs: list[tuple[int, tuple[int, ...]]]  # events per period, and the brokers that consume them, publisher first

    def shared(self, *brokers):
        return sum(events for events, group in self.jobs if set(brokers) <= set(group))

    def true_cost(self, tree):
        """Equation 5.2, for the events of one period."""
        total = 0
        paths = paths_from(tree, 0)
        for events, group in self.jobs:
            ways = [set(paths[member]) for member in group]
            lower_ends = set.union(*ways) - set.intersection(*ways)
            links = [edge(*paths[node][-2:]) for node in lower_ends]
            brokers = {group[0], *(end for link in links for end in link)}
            total += events * (sum(self.processing[node] for node in brokers) + sum(map(self.links.get, links)))
        return total

    def indirect(self, path):
        """Equation 5.11, as printed."""
        i, k, j = path[0], path[-2], path[-1]
        if i == k:
            return self.links[edge(i, j)]
        share = (self.shared(i, j) - self.shared(i, k, j)) / self.shared(i, j) if self.shared(i, j) else 1
        return share * (self.indirect(path[:-1]) + self.processing[k]) + self.links[edge(k, j)]

    def own_cost(self, heuristic, tree, cycle):
        """Return the cost that the heuristic minimizes. For ci, that is equation 5.13 on the brokers of the cycle."""
        if heuristic == "mst":
            return sum(map(self.links.get, tree))
        if heuristic == "mit":
            return -sum(self.shared(*link) for link in tree)
        paths = {i: paths_from(tree, i) for i in cycle}
        return sum(self.shared(i, j) * self.indirect(paths[i][j]) for i in cycle for j in cycle if i != j)


def random_problem(seed, brokers=12, jobs=6, group=4):
    """A problem and a tree to start from."""
    rng = random.Random(seed)
    problem = Problem(
        [rng.uniform(0, 10) for _ in range(brokers)],
        {pair: rng.uniform(0, 10) for pair in combinations(range(brokers), 2)},
        [(rng.randint(1, 5), tuple(rng.sample(range(brokers), group))) for _ in range(jobs)],
    )
    return problem, {(rng.randrange(node), node) for node in range(1, brokers)}


class Step(NamedTuple):
    cycle: tuple[int, ...]
    before: frozenset
    after: frozenset


class Member:
    """A broker's endpoint, channels, exchanger and costs."""

    def __init__(self, world, node):
        self.world = world
        self.local = Peer(node, 1)
        self.config = world.config
        self.env = Env(world, node, 1)
        self.links = {}
        self.table = SubscriptionTable()
        ctx = Context(endpoint=self, channels=self, links=self.links, exchanger=self, costs=self, table=self.table)
        self.optimizer = implementations("optimize")[world.config.optimize](ctx)

    @cached_property
    def limiter(self):
        return RateLimiter(self.env)

    @cached_property
    def work(self) -> WorkQueue:
        return WorkQueue(self.env, self.limiter)

    def dropped(self, reason):
        self.world.dropped[reason] += 1

    def send(self, links, message):
        for link in links:
            self.world.sent[message.name] += 1
            far = self.world.members[link.other_end(self.local.node)]
            self.world.at(self.world.time + HOP, lambda far=far, link=link: far.receive(link, message))

    def receive(self, link, message):
        if link in self.links:
            self.optimizer.link_handlers[type(message)](link, message)

    def exchange(self, cycle, old, done=None):
        assert cycle[0] == self.local.node
        assert 0 <= old < len(cycle) - 1
        before = self.world.tree
        if all(edge(*pair) in before for pair in pairwise(cycle)):
            self.world.change(before - {edge(*cycle[old : old + 2])} | {edge(cycle[0], cycle[-1])})
            self.world.steps.append(Step(cycle, before, self.world.tree))

    def link_cost(self, other):
        return self.world.problem.links.get(edge(self.local.node, other))

    def processing_cost(self):
        return self.world.problem.processing[self.local.node]


class World(ClockedWorld):
    shift = 3600.0  # s between the clocks of two brokers

    def __init__(self, heuristic, problem, tree, seed=1, **settings):
        super().__init__()
        self.problem = problem
        self.seed = seed
        self.config = NodeConfig(optimize=heuristic, **SETTINGS | settings)
        self.order = count(1)  # of events and links
        self.records = []
        self.steps = []
        self.dropped = Counter()
        self.sent = Counter()
        self.members = [Member(self, node) for node in range(len(problem.processing))]
        self.change(tree)
        for member in self.members:
            member.optimizer.start()

    def change(self, tree):
        self.tree = frozenset(tree)
        for member in self.members:
            member.links.clear()
        for link in sorted(tree):
            for end in link:
                self.members[end].links[LinkId(*link, 0)] = None

    def run(self, periods):
        for _ in range(periods):
            for events, group in self.problem.jobs:
                for _ in range(events):
                    event = EventId(group[0], 1, next(self.order))
                    for node in group:
                        self.members[node].optimizer.consumed(event)
            self.wait(1.0)
        return self

    def wait(self, seconds):
        self.run_until(self.time + seconds)
