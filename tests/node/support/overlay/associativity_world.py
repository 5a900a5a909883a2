"""A tree of brokers that run the associativity optimizer."""

import random
from functools import cache
from itertools import combinations

import pytest

from roamcast.extensions.papers.optimize.associativity import MAX_TRIES
from roamcast.node.filters import parse
from roamcast.node.types import LinkId
from tests.node.support.overlay.optimize_world import Problem, World, paths_from

SETTLED = 2 * 2**MAX_TRIES + 10  # periods after which every search has ended
VARIANTS = [(metric, drop) for metric in ("intersection", "share") for drop in ("first", "weakest")]


@cache
def between(low, high):
    return parse(f"x >= {low} and x < {high}")


class Network(World):
    """`zones` maps a broker to (low, high). `possible` lists the links that can exist (default: all)."""

    def __init__(self, tree, zones, metric="intersection", drop="weakest", possible=None, seed=1, delay=0.01):
        self.brokers = len(tree) + 1
        self.zones = dict(zones)
        self.rng = random.Random(seed)
        self.delay = delay
        self.last = {}
        self.log = []
        self.mute = set()
        links = dict.fromkeys(possible or combinations(range(self.brokers), 2), 1.0)
        settings = {"associativity_metric": metric, "associativity_drop": drop}
        super().__init__("associativity", Problem([0] * self.brokers, links, []), tree, seed, **settings)
        for member in self.members:
            member.busy = False
            member.send = lambda links, message, near=member.local.node: self.send(near, links, message)

    def send(self, near, links, message):
        for link in links:
            far = link.other_end(near)
            self.log.append((near, far, message))
            if far not in self.mute:
                due = self.last[near, far] = max(
                    self.last.get((near, far), 0), self.time + self.rng.uniform(0, self.delay)
                )
                self.at(due, lambda far=far, link=link: self.members[far].receive(link, message))

    def change(self, tree):
        before = getattr(self, "tree", ())
        kept = {link[:2]: link for member in self.members for link in member.links}
        self.tree = frozenset(tree)
        for member in self.members:
            member.links.clear()
        for ends in sorted(tree):
            link = kept[ends] if ends in before else LinkId(*ends, next(self.order))
            for end in ends:
                self.members[end].links[link] = None
        for node, member in enumerate(self.members):
            for hop, filters in list(member.table.by_hop().items()):
                for key in list(filters):
                    member.table.remove(hop, key)
            for other, path in paths_from(tree, node).items():
                if other in self.zones:
                    member.table.add(self.link(*path[:2]) if path[1:] else "client", between(*self.zones[other]))

    def link(self, near, far):
        return next(link for link in self.members[near].links if link.other_end(near) == far)

    def subscribe(self, node, low, high):
        self.zones[node] = low, high
        self.change(self.tree)
        return self

    def settle(self):
        """Run until nothing has been sent for as long as a search can last."""
        for _ in range(10):
            sent = len(self.log)
            self.wait(SETTLED)
            if len(self.log) == sent:
                return self
        pytest.fail("the brokers do not come to rest")

    def of(self, kind):
        return [(near, far, message) for near, far, message in self.log if type(message) is kind]

    def hops(self, kind, initiator):
        return [(near, far) for near, far, message in self.of(kind) if message.route[0] == initiator]

    def forge(self, near, far, message):
        self.members[far].receive(self.link(near, far), message)

    # ---- the oracle
    def points(self, node):
        return set(range(*self.zones.get(node, (0, 0))))

    def shared(self, a, b):
        return len(self.points(a) & self.points(b))

    def associativity(self, tree, node):
        neighbors = [a + b - node for a, b in tree if node in (a, b)]
        if self.config.associativity_metric == "intersection":
            return sum(self.shared(node, other) for other in neighbors)
        return len(self.points(node) & set().union(*map(self.points, neighbors))) / len(neighbors)
