"""Single nodes with a recovery budget, for tests that drive it or its users by hand."""

from roamcast.node import wire
from roamcast.node.core.link.channel_load import RETRY_FACTOR, UNIT, ChannelLoad
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.discovery.neighbors import Neighbors
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.types import Peer
from tests.node.support.lone_node import LoneNode
from tests.node.support.lossy_air import LoneHost

BEACON_INTERVAL = 0.5  # s


def report(fresh=0.0, recovery=0.0):
    """Return the LOAD message for these shares of the time."""
    return wire.Load(round(fresh / UNIT), round(recovery / UNIT))


def saturate(load):
    """Give a `ChannelLoad` two reports of fresh traffic that fill the channel until they expire."""
    for node in (1000, 1001):
        load.hop_handlers[wire.Load](Peer(node, 1), report(fresh=0.5))


def cause_retries(monitor, now):
    """Give a `CongestionMonitor` unicasts that have taken far longer than their nominal airtime."""
    for _ in range(100):
        monitor.sample_unicast(0.01, 0.2, now)


class Charges:
    """Notes the airtime (s) that a budget is charged from now on. The budget works as before."""

    def __init__(self, budget):
        self.recovery = self.speculation = 0.0
        self._budget = budget
        budget.charge = self._charge
        budget.charge_speculative = self._charge_speculative

    def _charge(self, airtime):
        self.recovery += airtime
        RecoveryBudget.charge(self._budget, airtime)

    def _charge_speculative(self, airtime):
        self.speculation += airtime
        RecoveryBudget.charge_speculative(self._budget, airtime)


class BudgetNode(LoneNode):
    """A node without neighbors, whose own broadcasts do not count as fresh load."""

    broadcast_time = unicast_time = 0.0

    def __init__(self, **config):
        super().__init__(**config)
        monitor = self.monitor = CongestionMonitor(self.config.data_rate)
        self.budget = RecoveryBudget(self, ChannelLoad(self, Neighbors(self, self, monitor), monitor))


class BudgetHost(LoneHost):
    """A host whose neighbors are played by the test.

    Attributes:
        beacons: The further messages in each beacon of the neighbors that are heard.
        reports: This host's own reports.
    """

    def __init__(self, **config):
        super().__init__(**config)
        self.broadcast_time = self.unicast_time = 0.0
        self.load = ChannelLoad(self, self.neighbors, self.monitor)
        self.budget = RecoveryBudget(self, self.load)
        self.handlers |= self.load.hop_handlers
        self.beacons = {}
        self.reports = []
        self._sequence = 3

    def add_neighbors(self, count, *messages):
        """Bring up further neighbors, whose beacons carry these messages, and return their ids."""
        nodes = range(2 + len(self.beacons), 2 + len(self.beacons) + count)
        for node in nodes:
            self.beacons[node] = messages
            self.hello(node, *range(self._sequence - 2, self._sequence + 1))
            self.receive(node, *messages)
        return nodes

    def need_retries(self):
        """Let this host's unicasts need many retries from now on."""
        self.monitor.unicast_factor = lambda now: 2 * RETRY_FACTOR

    def run(self, seconds, broadcasts=0.0, unicasts=0.0):
        """Exchange beacons while this host's transmissions take these shares of the time at the nominal rates."""
        for _ in range(round(seconds / BEACON_INTERVAL)):
            for _ in range(10):
                self.broadcast_time += broadcasts * BEACON_INTERVAL / 10
                self.unicast_time += unicasts * BEACON_INTERVAL / 10
                self.wait(BEACON_INTERVAL / 10)
            self._sequence += 1
            for node, messages in self.beacons.items():
                self.hello(node, self._sequence)
                self.receive(node, *messages)
            self.reports += self.load.for_beacon()
