"""A node without neighbors, for tests that drive one component by hand."""

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.layer import Layers
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.types import Peer
from tests.node.support.clocked_world import ClockedWorld
from tests.node.support.radio_world import Env

START = 100.0  # s


class LoneNode(ClockedWorld):
    """Implements `Broadcaster`. Every random delay is half of its range.

    Attributes:
        broadcasts: The time since the start (s, rounded) and the messages of each datagram.
        limits: The names of the limits that were reached.
    """

    seed = 1
    shift = 0.0

    def __init__(self, **config):
        super().__init__()
        self.local = Peer(0, 1)
        self.config = NodeConfig(**config)
        self.env = Env(self, 0, 1)
        self.env.random.random = lambda: 0.5
        self.limiter = self
        self.layers = Layers()
        self.records = []
        self.broadcasts = []
        self.limits = []
        self.run_until(START)

    def run(self, seconds):
        self.run_until(self.time + seconds)

    def broadcast(self, *messages):
        self.broadcasts.append((round(self.time - START, 4), *messages))

    def limit_reached(self, name, limit, detail=None):
        self.limits.append(name)

    def event(self, sequence, size=0, age=0.0):
        """Return an event of host 7 with `size` bytes of payload, which was published `age` seconds ago."""
        return Event(wire.Event(7, 1, sequence, 0.0, 1, {}, bytes(size)), self.time - age)
