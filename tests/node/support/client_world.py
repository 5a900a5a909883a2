"""Brokers on a radio, each with one client. Their clocks are an hour apart."""

from collections import defaultdict
from types import SimpleNamespace

from roamcast.node.config import NodeConfig
from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.wire.options import EventOptions
from tests.node.support.radio_world import RadioWorld


class ClientWorld(RadioWorld):
    def __init__(self, nodes, *chains, **config):
        self.received = defaultdict(list)  # events by host
        super().__init__(nodes, **config)
        for chain in chains:
            self.link(*chain)

    def boot(self, node):
        super().boot(node)
        self.brokers[node].attach("c", self.received[node].append)

    def subscribe(self, *nodes, text="n >= 0"):
        for node in nodes:
            self.brokers[node].subscribe("c", text)

    def publish(self, node, n, payload=b"", **options):
        self.brokers[node].publish("c", {"n": n}, payload, EventOptions(**options))

    def numbers(self, node):
        return [event.attributes["n"] for event in self.received[node]]

    def meet(self, a, b, seconds=5.0):
        """Bring two hosts into range, and wait until they have noticed the end of the contact."""
        self.link(a, b)
        self.run(seconds)
        self.unlink(a, b)
        self.run(8.0)

    def sent(self, name):
        """Return the number of messages of a type that all hosts have reported."""
        rows = (row for record in self.of_kind("traffic") for row in record["sent"])
        return sum(row["messages"] for row in rows if row["type"] == name)


def event_store(env, **config):
    """Return a store without a broker."""
    return EventCache(SimpleNamespace(env=env, config=NodeConfig(**config), limiter=RateLimiter(env)))


def subscriber(**config):
    """Return a world at 4 s and its only broker, whose client has subscribed at 2 s."""
    world = ClientWorld(1, **config)
    world.run(2)
    world.subscribe(0)
    world.run(2)
    return world, world.brokers[0]
