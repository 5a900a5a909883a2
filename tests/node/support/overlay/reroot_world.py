"""Brokers with planned exchanges on a radio that loses and reorders datagrams. Each new link is checked for a cycle."""

import random
from collections import Counter

from roamcast.extensions.papers.exchange.coordinator import Exchange
from roamcast.extensions.papers.exchange.reroot import Reroot
from roamcast.node.filters import parse
from roamcast.node.types import tree_path
from tests.node.support.components import component
from tests.node.support.radio_world import RadioWorld

FILTERS = [parse(text) for text in ("x > 1", "x > 3", "x > 5", "x = 4", "x < 3", "*")]


class Records(list):
    def __init__(self, opened):
        self.opened = opened

    def append(self, record):
        super().append(record)
        if record["kind"] == "link_gained":
            self.opened()


class World(RadioWorld):
    """A datagram takes up to `delay` (s), mostly much less."""

    def __init__(self, nodes, seed=1, delay=0.003, **config):
        self.delay = delay
        super().__init__(nodes, seed, **{"make_before_break": "on", "digest": False} | config)
        self.records = Records(self.check_acyclic)
        self.rng = random.Random(f"history {seed}")
        self.outcomes = Counter()

    def boot(self, node):
        broker = super().boot(node)
        broker.attach("c", lambda event: None)
        self.subscribed = getattr(self, "subscribed", {}) | {node: set()}
        return broker

    def transmit(self, sender, receiver, datagram):
        if self.radio.random() < self.loss:
            return False
        delay = 0.001 + self.delay * self.radio.random() ** 3
        self.at(self.time + delay, lambda: self.arrive(sender, receiver, datagram))
        return True

    def reroot(self, node):
        return component(self.brokers[node], Reroot)

    def tree(self, node):
        return self.brokers[node].tree

    def edges(self):
        """The tree links that both ends hold."""
        held = Counter(link for broker in self.brokers.values() for link in broker.tree.links.values())
        return sorted(link for link, ends in held.items() if ends == 2)

    def check_acyclic(self):
        partition = {node: {node} for node in self.brokers}
        for link in self.edges():
            assert partition[link.low] is not partition[link.high], (
                f"seed {self.seed}: {link} closes a cycle at {self.time}"
            )
            both = partition[link.low] | partition[link.high]
            partition |= dict.fromkeys(both, both)

    def exchange(self, cycle, old):
        component(self.brokers[cycle[0]], Exchange).exchange(
            cycle, old, lambda outcome: self.outcomes.update([outcome])
        )

    def exchange_any(self):
        """Start a random exchange, based on two neighbors' possibly stale root paths."""
        near = self.rng.choice(sorted(self.brokers))
        far = self.rng.choice(sorted(self.hears[near] & set(self.brokers)) or [near])
        cycle = tree_path(self.tree(near).root_path, self.tree(far).root_path)
        if len(cycle) > 2:
            self.exchange(cycle, self.rng.randrange(len(cycle) - 1))

    def toggle_any(self):
        node = self.rng.choice(sorted(self.brokers))
        subscription = self.rng.choice(FILTERS)
        (self.brokers[node].unsubscribe if subscription in self.subscribed[node] else self.brokers[node].subscribe)(
            "c", subscription
        )
        self.subscribed[node] ^= {subscription}

    def publish_any(self):
        return self.brokers[self.rng.choice(sorted(self.brokers))].publish("c", {"x": self.rng.randrange(8)})

    def filters_behind(self, node, to):
        filters = {one.hash: one for one in self.subscribed[node]}
        for far in self.tree(node).links.keys() - {to}:
            filters |= self.filters_behind(far, node)
        return filters

    def check_at_rest(self):
        """Assert one consistent tree, correct tables, no duplicate deliveries and no leftover exchange state."""
        assert len(self.edges()) == len(self.brokers) - 1
        assert len(self.leaders()) == 1
        for node, broker in self.brokers.items():
            tree = broker.tree
            above = () if tree.parent is None else self.tree(tree.parent).root_path
            assert tree.has_leader
            assert tree.root_path == (node, *above)
            assert set(tree.links.values()) == set(broker.routing.links) == set(broker.links._links)
            for far, link in tree.links.items():
                assert self.tree(far).links[node] == link
                assert (far == tree.parent) != (node == self.tree(far).parent)
                assert broker.routing.table.filters_of(link) == self.filters_behind(far, node)
                assert not broker.links._links[link].queue
            assert not component(broker, Exchange).busy
            assert not tree.join._blocked
            assert component(broker, Reroot)._plan is None
        assert max(self.deliveries().values(), default=1) == 1

    def deliveries(self):
        incarnations = Counter()
        found = Counter()
        for record in self.records:
            incarnations[record["node"]] += record["kind"] == "node_started"
            if record["kind"] == "delivered":
                found[record["node"], incarnations[record["node"]], record["event"]] += 1
        return found
