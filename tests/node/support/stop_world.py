"""Brokers on the simulated radio that all publish and subscribe, while some of them stop."""

import math
import random
from collections import defaultdict
from functools import partial

import numpy as np

from roamcast import mobility
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.worlds.sim.simulation import Simulation
from roamcast.node.config import NodeConfig
from roamcast.node.layers.planned_stop.steps import DEADLINE
from roamcast.topologies.scenario.schema.radio import UnitDiskRadio


def grid(side, spacing=90.0):
    """Return the positions (m) of a square grid. By default, a host hears four neighbors."""
    return [(spacing * (host % side), spacing * (host // side)) for host in range(side * side)]


def ring(hosts):
    radius = 45.0 / math.sin(math.pi / hosts)
    angles = np.linspace(0, math.tau, hosts, endpoint=False)
    return [(radius * math.cos(angle), radius * math.sin(angle)) for angle in angles]


class StopWorld:
    """The range is 100 m, and backfill is off. Each event is for one host, so a wrong route loses it."""

    def __init__(self, positions, seed=1, loss=0.0, **config):
        self.hosts = range(len(positions))
        self.records = defaultdict(list)  # by kind
        self.expected = defaultdict(list)  # the events' numbers, by publisher and subscriber
        self.received = defaultdict(list)
        self.random = random.Random(seed)
        self.clock = Clock()
        places = [mobility.Trajectory(np.zeros(1), np.array([position], float)) for position in positions]
        self.sim = Simulation(
            mobility.Movement([str(host) for host in self.hosts], places, 600.0),
            UnitDiskRadio(range=100.0, loss=loss),
            NodeConfig(**{"backfill_window": 0.0} | config),
            seed,
            600.0,
            [partial(self._record, host) for host in self.hosts],
            partial(self._record, None),
            clock=self.clock,
        )
        for host in self.hosts:
            self.sim.start(host)
            self.sim.brokers[host].attach("app", partial(self._deliver, host))
            self.sim.brokers[host].subscribe("app", f"to = {host}")
        self.run(12)

    def _record(self, node, kind, **fields):
        self.records[kind].append({"node": node, "t": self.clock.time, **fields})
        if kind == "exchange_ended" and "exchanges" not in self.sim.config.features():
            self.check_heights()

    def _deliver(self, host, event):
        self.received[event.source, host].append(event.sequence)

    def run(self, seconds):
        self.clock.run(self.clock.time + seconds)

    def trees(self):
        brokers = dict(enumerate(self.sim.brokers)) | self.sim.stopping
        return {host: broker.tree for host, broker in brokers.items() if broker is not None}

    def check_heights(self):
        """Assert the invariant of docs/development/loop-freedom.md."""
        trees = self.trees()
        for host, tree in trees.items():
            parent = trees.get(tree.parent)
            if parent is not None and parent.links.get(host) == tree.links[tree.parent] and parent.parent != host:
                assert not tree.height.reaches(parent.height.value), f"{host} is as high as its parent"

    def inner_hosts(self):
        return [host for host, tree in self.trees().items() if len(tree.links) > 1]

    def publish(self, source, to):
        self.expected[source, to].append(self.sim.brokers[source].publish("app", {"to": to}).sequence)

    def stop_under_traffic(self, *stopping, rate=100):
        """Stop these hosts while the others publish `rate` events per second in all."""
        others = [host for host in self.trees() if host not in stopping]
        for host in stopping:
            self.clock.call_at(self.clock.time + 0.5, partial(self.sim.stop, host))
        for _ in range(round(rate * (DEADLINE + 1))):
            self.publish(*self.random.sample(others, 2))
            self.run(1 / rate)
        self.run(3)

    def lost(self):
        return sum(len(set(numbers) - set(self.received[pair])) for pair, numbers in self.expected.items())
