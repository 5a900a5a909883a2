"""Whole brokers with the fixed tree on a routed network. The tree's safety is checked at every new link."""

from collections import Counter
from functools import partial

from roamcast.node import wire
from roamcast.node.broker.broker import Broker
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.schema import seeds
from roamcast.node.types import LinkId, Peer
from tests.node.support.radio_world import RadioWorld


def address(node: int) -> bytes:
    return b"\n\0\0" + bytes([(node + 1) % 256]) + wire.PORT.to_bytes(2, "big")


def components(nodes, edges) -> int:
    """Return the number of connected components."""
    group = {node: {node} for node in nodes}
    for a, b in edges:
        merged = group[a] | group[b]
        group |= dict.fromkeys(merged, merged)
    return len({min(members) for members in group.values()})


class CheckedCore(RoutingCore):
    def gained(self, link):
        super().gained(link)
        self._endpoint.env.world.check_safety()


class CheckedBroker(Broker):
    core_class = CheckedCore


class FixedWorld(RadioWorld):
    def __init__(self, nodes, seed=1, loss=0.0, delay=0.002, seed_nodes=(0,), **config):
        self.delay = delay
        self.seed_nodes = seed_nodes
        self.isolated = set()  # these reach only each other
        self.deliveries = Counter()
        config = {"tree": "fixed", "seeds": seeds.join(seeds.FIRST_HOST + node for node in seed_nodes)} | config
        super().__init__(nodes, seed, loss, self._make, traffic_interval=3600.0, **config)

    def source(self, node):
        return address(node)

    def boot(self, node):
        broker = super().boot(node)
        broker.attach("app", lambda event: self.deliveries.update([(node, event.source)]))
        broker.subscribe("app", f"group = {node % 2}")
        return broker

    def _make(self, node, epoch, config, env, decode):
        env.broadcast = None
        env.unicast = partial(self._send, node)
        return CheckedBroker(node, epoch, config, env)

    def _send(self, sender, destination, datagram):
        receiver = destination[3] - 1
        if (sender in self.isolated) == (receiver in self.isolated) and self.radio.random() >= self.loss:
            delay = self.delay * (0.5 + self.radio.random())
            self.at(self.time + delay, partial(self._receive, sender, receiver, datagram))

    def _receive(self, sender, receiver, datagram):
        if receiver in self.brokers:
            self.brokers[receiver].datagram_received(datagram, None, address(sender))

    def parents(self):
        return {node: broker.tree.parent for node, broker in self.brokers.items()}

    def root(self):
        (root,) = (node for node, parent in self.parents().items() if parent is None)
        return root

    def link_ends(self):
        return Counter(link for broker in self.brokers.values() for link in broker.routing.links)

    def check_safety(self):
        edges = [link[:2] for link, ends in self.link_ends().items() if ends == 2]
        assert len(edges) == len(self.brokers) - components(self.brokers, edges), "cycle"
        assert all(len(broker.routing.links) <= self.config.max_degree for broker in self.brokers.values()), "degree"

    def is_one_tree(self):
        ends = self.link_ends()
        trees = [broker.tree for broker in self.brokers.values()]
        return (
            list(ends.values()) == [2] * (len(trees) - 1)  # without a cycle, this many links connect all brokers
            and len({tree.leader for tree in trees}) == 1
            and all(tree.has_leader for tree in trees)
        )

    def converge(self, limit=60.0):
        """Run until the brokers form one tree. Return the seconds that this took."""
        start = self.time
        while not self.is_one_tree():
            assert self.time - start < limit, f"not one tree: {self.parents()}"
            self.run(0.25)
        return self.time - start

    def check_delivery(self, wait=1.0):
        """Check that an event from each broker reaches exactly its subscribers, once."""
        self.deliveries.clear()
        for node, broker in self.brokers.items():
            broker.publish("app", {"group": node // 2 % 2})
        self.run(wait)
        nodes = self.brokers
        assert self.deliveries == {
            (node, source): 1 for node in nodes for source in nodes if node % 2 == source // 2 % 2
        }


def contacts(*nodes):
    return tuple((node, address(node)) for node in nodes)


class LoneBroker(FixedWorld):
    """Broker 5, whose peers are played by the test. Every jitter takes its mean value."""

    def __init__(self, parent=None, children=(), **config):
        super().__init__(0, **{"seed_nodes": (5,)} | config)
        self.sent = []  # time, node, message
        self._counter = 0
        self.broker = self.boot(5)
        self.tree = self.broker.tree
        self.neighbors = self.broker.neighbors
        if parent is not None:
            self.open_link(parent, is_parent=True)
            self.on_link(parent, wire.Leader(2, 1, 1, 1, False, (parent, 2), 0))  # the leader is the grandparent
        for child in children:
            self.open_link(child)

    def _make(self, node, epoch, config, env, decode):
        env.random.random = lambda: 0.5
        return super()._make(node, epoch, config, env, decode)

    def _send(self, sender, destination, datagram):
        for message in wire.decode(datagram).messages:
            self.sent.append((round(self.time, 6), destination[3] - 1, getattr(message, "message", message)))

    def open_link(self, node, is_parent=False):
        self.receive(node)
        self.neighbors.connect(node)
        self.tree.open_link(LinkId.between(5, node, 7), is_parent)

    def receive(self, node, message=wire.RelayAck(0)):
        """Handle a datagram of a peer. The default message is only a sign of life."""
        self._counter += 1
        self._receive(node, 5, wire.encode(Peer(node, 1), self._counter, (message,)))

    def on_link(self, node, message):
        self.broker.link_message(self.tree.links[node], message)

    def take(self, kind):
        """Return the (node, message) pairs of one type that were sent since the last call, without envelopes."""
        self.run(0)
        found = [(node, message) for _, node, message in self.sent if type(message) is kind]
        self.sent.clear()
        return found

    def drops(self):
        return self.broker.endpoint.traffic.unreported()[2]
