"""A lone node with the transmitter of floods."""

from roamcast.node.core.link.channel_load import Load
from roamcast.node.strategies.mesh.mpl.transmitter import Transmitter
from tests.node.support.lone_node import LoneNode


class Node(LoneNode):
    """Has the neighbors 1 to 10. `reach` holds the nodes that each sender's broadcast reaches."""

    def __init__(self, **config):
        super().__init__(**config)
        self.reach = {}
        self.nearby = frozenset()
        self.fresh_load = 0.0
        self.is_loaded = self.needs_relay = False
        self.transmitter = Transmitter(self, self, self, self._send)

    def neighborhood(self):
        return Load(self.fresh_load, 0.0)

    def dependents(self):
        return frozenset(range(1, 11))

    def not_reached(self, nodes, sender):
        return nodes.difference(self.reach.get(sender, ()), [sender])

    def _send(self, events, is_repair):
        self.broadcast([event.id.sequence for event in events], is_repair)

    def originate(self, number, size=100):
        self.transmitter.originate(b"%d" % number, self.event(number), size)

    def relay(self, number, size=100, sender=1):
        self.transmitter.relay(b"%d" % number, self.event(number), size, sender)

    def repair(self, number, size=100, age=0.0):
        self.transmitter.repair(b"%d" % number, self.event(number, age=age), size)

    def batches(self):
        self.run(5)
        return [numbers for _, numbers, _ in self.broadcasts]
