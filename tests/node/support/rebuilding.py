"""The oracle of healing.py, for the two-table wrapper.

    python -m tests.node.support.rebuilding [HISTORIES]     # of each inner forwarding; 10,000 by default

A third of the histories each are peer-to-peer, hierarchical, and with advertisements. Any broker may be the root.
"""

from __future__ import annotations

import sys
import time
from functools import cache

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.schema import stabilization
from roamcast.node.util.timers import PeriodicTimer
from tests.node.support import healing
from tests.node.support.healing import EPSILON, REFRESH, VALUES

FORWARDINGS = ("simple", "identity", "covering", "merging")
SHAPES = ({}, {"hierarchical": True}, {"advertisements": "on"})
OFFERS = [parse(text) for text in ("x = 1", "x in [0, 2]", "x in [3, 4]", "x in [1, 2, 3]")]


@cache
def matched(one):
    return frozenset(x for x in VALUES if one.matches({"x": x}))


def values(filters):
    return set().union(*map(matched, filters))


class World(healing.World):
    strategy = "wrapped"

    def __init__(self, parents, chance, root=None, **config):
        super().__init__(parents, chance, **config)
        self.advertised = self.config.advertisements == "on"
        self.offers = {}  # node -> hash -> filter
        # Both layers are rebuilt together, so advertisements are held to (3.10) as well, which is half of (3.11).
        self.bound /= 2 if self.advertised else 1
        self.set_root(chance.randrange(len(self.cores)) if root is None else root)

    def lease(self, values, brokers):
        times = stabilization.timing(values, brokers)
        return stabilization.rebuild_time(times, values["advertisements"] == "on").seconds + EPSILON

    def set_root(self, root):
        self.say("root", root)
        for above, node in self.walk(None, root):
            self.cores[node].parent = above
            self.cores[node].routing.tree_changed()

    def advertise(self, core, offered, phase=None):
        if core.node not in self.offers:
            own = self.offers[core.node] = {}
            renew = PeriodicTimer(core, REFRESH, lambda: [core.routing.advertise(one) for one in own.values()])
            renew.set(self.chance.random() if phase is None else phase)
        self.offers[core.node][offered.hash] = offered
        core.routing.advertise(offered)

    def offered(self, nodes):
        """The values that these brokers may publish."""
        if not self.advertised:
            return set(VALUES)
        return values(one for node in nodes for one in self.offers.get(node, {}).values())

    def publish(self, node, x):
        allowed = [other for other in (node, *self.offers) if x in self.offered([other])]
        return super().publish(allowed[0], x) if allowed else set()

    # ---- operations
    def toggle_subscription(self, core):
        super().toggle_subscription(core)
        if self.advertised:
            publisher, offered = self.chance.choice(self.cores), self.chance.choice(OFFERS)
            self.say("toggle the advertisement", offered, "at", publisher.node)
            if self.offers.get(publisher.node, {}).pop(offered.hash, None):
                publisher.routing.unadvertise(offered.hash)
            else:
                self.advertise(publisher, offered)

    def exchange_link(self, core):
        self.set_root(0)
        super().exchange_link(core)
        self.set_root(self.chance.randrange(len(self.cores)))

    def garble(self, core):
        """The broker's memory of what it has sent, and of what its clients asked for."""
        for table in core.routing.tables:
            wanted = self.chance.choice(healing.FILTERS)
            table.subscriptions = {("ghost", wanted.hash): wanted}
            table.advertisements = {wanted.hash: wanted}
            for told in table.inner.links.values():
                filters = [*told.filters.values(), self.any_filter()]
                told.filters = {one.hash: one for one in filters if self.chance.random() < 0.6}

    def forged(self):
        tags = [tag for table in self.chance.choice(self.cores).routing.tables for tag in table.tags.values()]
        tag, offered = self.chance.choice([*tags, 7]), self.chance.choice(OFFERS)
        if self.chance.random() < 0.3:
            return wire.Switch(tag)
        about_offers = [wire.Adv((offered,)), wire.Unadv((offered.hash,))] if self.advertised else []
        return wire.ForTable(tag, self.chance.choice([super().forged(), *about_offers]))

    # ---- tables from scratch
    def told(self, core, to):
        """What the broker must have told this neighbor, by hash."""
        if not self.advertised:
            return self.forwarded(core, to)[0]
        filters = [core.entry(client, one) for client, own in core.wants.items() for one in own.values()]
        for other in core.neighbors.keys() - {to}:
            filters += self.told(self.cores[other], core.node).values()
        offered = self.offered(node for _, node in self.walk(core.node, to))
        filters = [one for one in filters if matched(one) & offered]
        if self.config.forwarding in ("covering", "merging"):
            return healing.summarized(frozenset(filters), self.config.forwarding)
        return {one.hash: one for one in filters}

    def from_scratch(self, core):
        table = {link: self.told(self.cores[other], core.node) for other, link in core.neighbors.items()}
        for client, own in core.wants.items():
            table[client] = {core.entry(client, one).hash: one for one in own.values()}
        return {hop: filters for hop, filters in table.items() if filters}

    def stays_right(self, seconds):
        """At every moment, the older table is the one from scratch, and the newer one routes no additional event."""
        tables = [self.from_scratch(core) for core in self.cores]
        # the values that can arrive at each broker, for each of its hops
        passing = [
            {
                link: self.offered(node for _, node in self.walk(other, core.node))
                for other, link in core.neighbors.items()
            }
            for core in self.cores
        ]

        def check(core):
            right = tables[core.node]
            older, newer = (table.inner.snapshot() for table in core.routing.tables)
            assert older == right, f"at {self.time:.3f} s, {core.node} has {older} instead of {right}"
            for hop, filters in newer.items():
                if not filters.keys() <= right[hop].keys():  # covered or merged later in the rebuild
                    extra = values(filters.values()) - values(right[hop].values())
                    assert not extra & passing[core.node][hop], f"at {self.time:.3f} s, {core.node} has {newer}"

        for core in self.cores:
            check(core)
        self.run(seconds, check)


def history(seed, forwarding):
    healing.history(seed, World, forwarding=forwarding, **SHAPES[seed % len(SHAPES)])


if __name__ == "__main__":
    histories = int(sys.argv[1]) if sys.argv[1:] else 10_000
    for forwarding in FORWARDINGS:
        began = time.process_time()
        for number in range(histories):
            history(number, forwarding)
        spent = time.process_time() - began
        print(f"wrapped {forwarding}: {histories} histories, none wrong, {spent:.1f} s of processor time")
