"""Brokers that run a strategy without beacons."""

import math
from collections import Counter
from itertools import combinations

from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.filters.location.geometry import Position
from tests.node.support.strategies.mesh_world import MeshWorld


class BaselineWorld(MeshWorld):
    def __init__(self, strategy, hosts, *chains, settle=0.1, **config):
        super().__init__(hosts, *chains, strategy=strategy, settle=settle, force_beacons=False, **config)

    def send(self, host, wait=0.5, **attributes):
        self.brokers[host].publish("app", {"n": self.published, **attributes})
        self.published += 1
        self.run(wait)

    def control(self, cls):
        """Return the sender and the content of each transmitted message of this class."""
        acknowledged = [(sender, relay.message.message) for sender, relay in self.sent(wire.Relay)]
        return [
            (sender, message_codec.decode(cls, message.data))
            for sender, message in self.sent(wire.StrategyControl) + acknowledged
            if type(message) is wire.StrategyControl and message.kind == cls.__name__
        ]

    def traffic(self):
        """Return the number of sent messages by type, from the nodes' records."""
        for broker in self.brokers.values():
            broker.flush_records()
        sent = Counter()
        for record in self.of_kind("traffic"):
            sent.update({row["type"]: row["messages"] for row in record["sent"]})
        return sent


class PlacedWorld(BaselineWorld):
    """Hosts at these points (m), which hear each other within `reach`, and have the location service."""

    def __init__(self, strategy, points, reach, **config):
        self.points = list(points)
        pairs = combinations(range(len(points)), 2)
        links = [(one, other) for one, other in pairs if math.dist(points[one], points[other]) <= reach]
        super().__init__(strategy, len(points), *links, **config)

    def boot(self, node):
        broker = super().boot(node)
        self.envs[node].locate = lambda host: self.points[host] if host < len(self.points) else None
        broker.set_position(Position(*self.points[node]))
        return broker

    def component_of(self, host):
        """Return the hosts to which a path leads."""
        reached = frontier = {host}
        while frontier:
            frontier = {other for one in frontier for other in self.hears[one]} - reached
            reached = reached | frontier
        return reached
