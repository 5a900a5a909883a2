"""Brokers that run a strategy without beacons."""

from collections import Counter

from roamcast.node import wire
from roamcast.node.core.parts import message_codec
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
