"""Whole brokers in a small deterministic world: virtual time, and who hears whom.

Much simpler than the emulation's medium, so that a failing test of the node points at the node: a
datagram takes 1 to 3 ms, is lost with a fixed probability, and frames never queue or collide.
"""

import random
from collections import defaultdict
from functools import lru_cache
from itertools import pairwise

from roamcast.node import wire
from roamcast.node.broker.broker import Broker
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Environment
from roamcast.node.storage.memory import Disk, MemoryStorage
from tests.node.support.clocked_world import ClockedWorld


class Env(Environment):
    def __init__(self, world, node, epoch, disk=None):
        self.world = world
        self.node = node
        self.alive = True
        storage = MemoryStorage(disk or Disk(), self.now, self.call_later)
        super().__init__(random.Random(f"{world.seed} node {node} {epoch}"), storage)

    def now(self):
        """Return the host's local time. The clocks of consecutive hosts are an hour apart."""
        return self.world.clock.time + self.world.shift * self.node

    def broadcast(self, datagram):
        for other in sorted(self.world.hears[self.node]):
            self.world.transmit(self.node, other, datagram)

    def unicast(self, to, datagram):
        if to in self.world.hears[self.node]:
            for _ in range(self.world.tries):
                if self.world.transmit(self.node, to, datagram):
                    break

    def source(self):
        return self.world.source(self.node)

    def call_later(self, delay, action):
        return self.world.clock.timer(self, delay, action)

    def record(self, kind, **fields):
        self.world.records.append({"t": round(self.world.clock.time, 6), "node": self.node, "kind": kind, **fields})


class RadioWorld(ClockedWorld):
    def __init__(self, nodes, seed=1, loss=0.0, make=Broker, tries=4, shift=3600.0, **config):
        super().__init__()
        self.seed = seed
        self.loss = loss
        self.make = make
        self.shift = shift  # s between the clocks of two hosts
        self.tries = tries  # of a unicast, by the MAC
        self.config = NodeConfig(**{"max_links": 256, "max_devices": 256} | config)  # attacks get the largest crowd
        self.radio = random.Random(f"{seed} radio")
        self.hears = {node: set() for node in range(nodes)}
        self.disks = defaultdict(Disk)
        self.envs = {}
        self.brokers = {}
        self.epochs = {}
        self.addresses = {}
        self.records = []
        self.decode = lru_cache(4096)(wire.decode)
        for node in range(nodes):
            self.boot(node)

    def now(self):
        return self.time

    def boot(self, node):
        epoch = self.epochs[node] = self.epochs.get(node, 0) + 1
        self.envs[node] = Env(self, node, epoch, self.disks[node])
        self.brokers[node] = self.make(node, epoch, self.config, self.envs[node], self.decode)
        self.brokers[node].start()
        return self.brokers[node]

    def stop(self, node):
        self.brokers[node].stop()
        self.crash(node)

    def crash(self, node):
        self.envs[node].alive = False
        del self.brokers[node]

    def link(self, *chain):
        """Put each of these in range of the next."""
        for a, b in pairwise(chain):
            self.hears[a].add(b)
            self.hears[b].add(a)

    def unlink(self, a, b):
        self.hears[a].discard(b)
        self.hears[b].discard(a)

    def transmit(self, sender, receiver, datagram):
        if self.radio.random() < self.loss:
            return False
        self.at(self.time + self.radio.uniform(0.001, 0.003), lambda: self.arrive(sender, receiver, datagram))
        return True

    def source(self, node):
        """Return a host's address. Without a key there is none, unless a test sets one."""
        return self.addresses.get(node, b"host %d" % node if self.config.secret else b"")

    def arrive(self, sender, receiver, datagram):
        if receiver in self.brokers and receiver in self.hears[sender]:
            more = (None, source) if (source := self.source(sender)) else ()
            self.brokers[receiver].datagram_received(datagram, *more)

    def run(self, seconds):
        self.run_until(self.time + seconds)

    def of_kind(self, kind, node=None):
        return [record for record in self.records if record["kind"] == kind and node in (None, record["node"])]

    def tree_links(self):
        """node -> its open tree links."""
        return {node: set(broker.routing.links) for node, broker in self.brokers.items()}

    def leaders(self):
        return {broker.tree_status().leader for broker in self.brokers.values()}


def tree_of(*edges, **config) -> RadioWorld:
    """Return a world whose tree has exactly these links."""
    world = RadioWorld(len(edges) + 1, **config)
    for ends in edges:
        world.link(*ends)
        world.run(8)
    assert len(world.leaders()) == 1
    return world


def send_on_link(world: RadioWorld, sender: int, receiver: int, *messages: wire.Message) -> None:
    """Make a broker send arbitrary messages in the channel of a tree link."""
    broker = world.brokers[sender]
    for message in messages:
        broker.links.send([link for link in broker.routing.links if link.other_end(sender) == receiver][:1], message)


def chain(nodes, world_class=RadioWorld, settle=0.0, **options):
    """Return a world of hosts in a row, after `settle` seconds."""
    world = world_class(nodes, **options)
    world.link(*range(nodes))
    if settle:
        world.run(settle)
    return world
