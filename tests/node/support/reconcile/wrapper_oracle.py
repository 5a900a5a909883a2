"""The oracle of lease_oracle.py, for the two-table wrapper.

A third of the histories each are peer-to-peer, hierarchical, and with advertisements. Any broker may be the root.
"""

from functools import cache

from roamcast.extensions.papers import wire
from roamcast.node.filters import parse
from roamcast.node.schema import stabilization
from roamcast.node.util.timers import PeriodicTimer
from tests.node.support.reconcile import lease_oracle
from tests.node.support.reconcile.lease_oracle import EPSILON, REFRESH, VALUES

FORWARDINGS = ("simple", "identity", "covering", "merging")
SHAPES = ({}, {"hierarchical": True}, {"advertisements": "on"})
ADVERTISEMENTS = [parse(text) for text in ("x = 1", "x in [0, 2]", "x in [3, 4]", "x in [1, 2, 3]")]


@cache
def matched(one):
    return frozenset(x for x in VALUES if one.matches({"x": x}))


def values(filters):
    return set().union(*map(matched, filters))


class World(lease_oracle.World):
    strategy = "wrapped"

    def __init__(self, parents, rng, root=None, **config):
        super().__init__(parents, rng, **config)
        self.advertised = self.config.advertisements == "on"
        self.advertisements = {}  # node -> hash -> filter
        # Both layers are rebuilt together, so advertisements are held to (3.10) as well, which is half of (3.11).
        self.bound /= 2 if self.advertised else 1
        self.set_root(rng.randrange(len(self.brokers)) if root is None else root)

    def lease(self, values, brokers):
        times = stabilization.timing(values, brokers)
        return stabilization.rebuild_time(times, values["advertisements"] == "on").seconds + EPSILON

    def set_root(self, root):
        self.note("root", root)
        for above, node in self.walk(None, root):
            self.brokers[node].tree.parent = above
            self.brokers[node].core.tree_changed()

    def advertise(self, broker, advertisement, phase=None):
        if broker.node not in self.advertisements:
            own = self.advertisements[broker.node] = {}
            renew = PeriodicTimer(broker, REFRESH, lambda: [broker.routing.advertise(one) for one in own.values()])
            renew.set(self.rng.random() if phase is None else phase)
        self.advertisements[broker.node][advertisement.hash] = advertisement
        broker.routing.advertise(advertisement)

    def publishable(self, nodes):
        """The values that these brokers may publish."""
        if not self.advertised:
            return set(VALUES)
        return values(one for node in nodes for one in self.advertisements.get(node, {}).values())

    def publish(self, node, x):
        allowed = [other for other in (node, *self.advertisements) if x in self.publishable([other])]
        return super().publish(allowed[0], x) if allowed else set()

    # ---- operations
    def toggle_subscription(self, broker):
        super().toggle_subscription(broker)
        if self.advertised:
            publisher = self.rng.choice(self.brokers)
            advertisement = self.rng.choice(ADVERTISEMENTS)
            self.note("toggle the advertisement", advertisement, "at", publisher.node)
            if self.advertisements.get(publisher.node, {}).pop(advertisement.hash, None):
                publisher.routing.unadvertise(advertisement.hash)
            else:
                self.advertise(publisher, advertisement)

    def exchange_link(self, broker):
        self.set_root(0)
        super().exchange_link(broker)
        self.set_root(self.rng.randrange(len(self.brokers)))

    def garble(self, broker):
        """Corrupt the broker's record of the filters that it has sent, and of its clients' requests."""
        for table in broker.routing.tables:
            subscription = self.rng.choice(lease_oracle.FILTERS)
            table.subscriptions = {("ghost", subscription.hash): subscription}
            table.advertisements = {subscription.hash: subscription}
            for announced in table.inner.links.values():
                filters = [*announced.filters.values(), self.any_filter()]
                announced.filters = {one.hash: one for one in filters if self.rng.random() < 0.6}

    def forged(self):
        tags = [tag for table in self.rng.choice(self.brokers).routing.tables for tag in table.tags.values()]
        tag = self.rng.choice([*tags, 7])
        advertisement = self.rng.choice(ADVERTISEMENTS)
        if self.rng.random() < 0.3:
            return wire.Switch(tag)
        advertisement_messages = (
            [wire.Adv((advertisement,)), wire.Unadv((advertisement.hash,))] if self.advertised else []
        )
        return wire.ForTable(tag, self.rng.choice([super().forged(), *advertisement_messages]))

    # ---- tables from scratch
    def announced(self, broker, to):
        """Return the filters that this neighbor must hold, by hash."""
        if not self.advertised:
            return self.forwarded(broker, to)[0]
        filters = [broker.entry(client, one) for client, own in broker.subscriptions.items() for one in own.values()]
        for other in broker.neighbors.keys() - {to}:
            filters += self.announced(self.brokers[other], broker.node).values()
        publishable = self.publishable(node for _, node in self.walk(broker.node, to))
        filters = [one for one in filters if matched(one) & publishable]
        if self.config.forwarding in ("covering", "merging"):
            return lease_oracle.summarized(frozenset(filters), self.config.forwarding)
        return {one.hash: one for one in filters}

    def from_scratch(self, broker):
        table = {link: self.announced(self.brokers[other], broker.node) for other, link in broker.neighbors.items()}
        for client, own in broker.subscriptions.items():
            table[client] = {broker.entry(client, one).hash: one for one in own.values()}
        return {hop: filters for hop, filters in table.items() if filters}

    def assert_correct_for(self, seconds):
        """At every moment, the older table is the one from scratch, and the newer one routes no additional event."""
        tables = [self.from_scratch(broker) for broker in self.brokers]
        # the values that can arrive at each broker, for each of its hops
        passing = [
            {
                link: self.publishable(node for _, node in self.walk(other, broker.node))
                for other, link in broker.neighbors.items()
            }
            for broker in self.brokers
        ]

        def check(broker):
            expected = tables[broker.node]
            older, newer = (table.inner.snapshot() for table in broker.routing.tables)
            assert older == expected, f"at {self.time:.3f} s, {broker.node} has {older} instead of {expected}"
            for hop, filters in newer.items():
                if not filters.keys() <= expected[hop].keys():  # covered or merged later in the rebuild
                    extra = values(filters.values()) - values(expected[hop].values())
                    assert not extra & passing[broker.node][hop], f"at {self.time:.3f} s, {broker.node} has {newer}"

        for broker in self.brokers:
            check(broker)
        self.run(seconds, check)


def history(seed, forwarding):
    lease_oracle.history(seed, World, forwarding=forwarding, **SHAPES[seed % len(SHAPES)])
