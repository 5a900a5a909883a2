"""One broker without a tree, whose peers are played by the test."""

from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.types import Peer
from tests.node.support.lossy_air import event
from tests.node.support.radio_world import RadioWorld


class MeshNode(RadioWorld):
    """Node 0, with the client "app". Its beacons stay off, and every jitter takes its mean value."""

    def __init__(self, strategy, neighbors=(), **config):
        super().__init__(1, strategy=strategy, traffic_interval=3600, **config)
        self.broker = self.brokers[0]
        self.strategy = self.broker.routing
        self.broker.attach("app", lambda event: None)
        self.broker.neighbors.stop()
        self.broker.neighbors.two_way |= {node: Peer(node, 1) for node in neighbors}
        self.sent = []  # time and message
        self._counter = 0
        getattr(self.strategy, "random", self.envs[0].random).random = lambda: 0.5
        self.envs[0].broadcast = lambda datagram: self.sent.append((self.time, wire.decode(datagram).messages[0]))

    def receive(self, node, message=wire.RelayAck(0)):
        """Handle a datagram of a peer. The default message is only a sign of life."""
        self._counter += 1
        self.broker.datagram_received(wire.encode(Peer(node, 1), self._counter, (message,)))

    def receive_event(self, node, number=1, header=None, age=0, **fields):
        """Handle a copy of an event that node 1 has published `age` ms ago."""
        data = b"" if header is None else message_codec.encode(header)
        self.receive(node, wire.StrategyEvent(data, age, event(number)._replace(**fields)))

    def drops(self):
        return self.broker.endpoint.traffic.unreported()[2]

    def limits(self):
        return [record["name"] for record in self.of_kind("limit_reached")]
