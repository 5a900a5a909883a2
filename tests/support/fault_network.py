"""A small simulated network whose hosts reboot, sleep and meet briefly, and the programs that watch its guarantees."""

import random
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from itertools import combinations
from typing import NamedTuple

import numpy as np

from roamcast import mobility
from roamcast.emulation.roaming_clients import node_factory
from roamcast.emulation.scheduler import Clock
from roamcast.emulation.workload.checkpoint import EmulatedCheckpoint
from roamcast.emulation.workload.driver import UNLIMITED_CREDIT
from roamcast.emulation.worlds.sim.simulation import Simulation
from roamcast.node.config import NodeConfig
from roamcast.node.core.routing.local_clients import StorageUnavailableError
from roamcast.node.wire.events import id_text
from roamcast.node.wire.options import EventOptions, options_of
from roamcast.topologies.scenario.schema.radio import UnitDiskRadio

END = 1e4  # s, which no history reaches
WANTED = "wanted = true"


@dataclass
class Publication:
    id: str
    host: int
    time: float
    is_wanted: bool
    key: str | None
    replaced: str | None  # the id of the value that its host held
    is_confirmed: bool = False


class Delivery(NamedTuple):
    id: str
    is_late: bool
    power_cuts: int  # of its host, so far


class Watcher:
    """An ordinary subscriber, which ends with its node. `values` has the id of each key's last event."""

    def __init__(self, node, name):
        self.values = {}
        self.received = []
        node.attach(name, self._on_event)
        node.subscribe(name, WANTED)

    def _on_event(self, event):
        self.received.append(id_text(event))
        if key := options_of(event).key:
            self.values[key] = id_text(event)


class Reader:
    """A durable subscriber, which starts with each node of its host."""

    def __init__(self, now, max_wait):
        self.checkpoint = EmulatedCheckpoint(now)
        self.since = now()
        self.deliveries = []
        self.stored = set()  # the ids of retained values that came outside the order
        self.gaps = []
        self.values = {}
        self.power_cuts = 0
        self._max_wait = max_wait

    def start(self, node):
        node.attach("reader", self._on_stored)
        node.resume("reader", self._on_update, self._max_wait)
        for cursor in self.checkpoint.cursors.values():
            node.seek("reader", cursor)
        node.grant("reader", UNLIMITED_CREDIT)
        subscription = node.subscribe("reader", WANTED, next(iter(self.checkpoint.subscriptions.values()), None))
        self.checkpoint.subscribed(str(subscription), node.durable.subscriber("reader").start_of(subscription))

    def _on_stored(self, event):
        self.stored.add(id_text(event))
        self.values[options_of(event).key] = id_text(event)

    def _on_update(self, update):
        if update.event is not None:
            self.deliveries.append(Delivery(id_text(update.event), update.late, self.power_cuts))
            if key := options_of(update.event).key:
                self.values[key] = id_text(update.event)
        if update.gap is not None:
            self.gaps.append(update.gap)
        self.checkpoint.confirm(update.publisher, update.cursor)


class FaultNetwork:
    """Hosts begin off and out of each other's range. Each node has a random epoch and a clock of its own.

    The hosts in `synchronized` know the date. `rate` (bit/s) is that of slow links. Without `collides`, they are
    shaped as by `tc`.
    """

    def __init__(self, hosts, seed=0, roaming=(), synchronized=(), rate=None, collides=True, loss=0.0, **config):
        self.hosts = range(hosts)
        self.roaming = frozenset(roaming)
        self.synchronized = synchronized
        self.publications = {}  # by id, in the order of time
        self.readers = {}
        self.watchers = {}
        self.boots = []  # s, of the starts after a reboot
        self.records = []
        self._starts = {}  # their number, by host and epoch
        self._off = set()
        self._random = random.Random(f"{seed} nodes")
        self._make = node_factory(seed, self.roaming)
        rates = {} if rate is None else {"base_rate": rate, "data_rate": rate}
        places = [mobility.Trajectory(np.zeros(1), np.zeros((1, 2))) for _ in self.hosts]
        self.clock = Clock()
        self.sim = Simulation(
            mobility.Movement(list(map(str, self.hosts)), places, END),
            UnitDiskRadio(loss=loss, carrier_sense=collides, **rates),
            NodeConfig(**rates, **config),
            seed,
            END,
            [partial(self._record, host) for host in self.hosts],
            partial(self._record, None),
            clock=self.clock,
            make_broker=self._make_node,
        )
        self.nodes = self.sim.brokers
        self.sim.started.append(self._started)
        self.links = set(combinations(self.hosts, 2))
        self.set_links(())

    def _record(self, host, kind, /, **fields):
        self.records.append((self.clock.time, host, kind, fields))

    def _make_node(self, host, count, config, env, decode):
        epoch = self._random.randrange(1, 2**32)
        self._starts[host, epoch] = count
        shift = self._random.uniform(0, 1e5) - self.clock.time
        env.now = lambda: self.clock.time + shift
        if host in self.synchronized:
            env.storage.date = lambda: 1.8e9 + self.clock.time + 0.05 * host
        return self._make(host, epoch, config, env, decode)

    def _started(self, host, node):
        if host in self._off:
            self._off.remove(host)
            self.boots.append(self.clock.time)
        node.attach("writer", print)
        if host in self.watchers:
            self.watch(host)
        if host in self.readers:
            self.readers[host].start(node)

    def run(self, seconds):
        self.clock.run(self.clock.time + seconds)

    def run_until(self, condition, seconds, step=1.0):
        """Run until a condition holds, for at most this time."""
        end = self.clock.time + seconds
        while not condition() and self.clock.time < end:
            self.run(step)

    def set_links(self, links):
        """Put exactly these pairs in range of each other."""
        links = {tuple(sorted(link)) for link in links}
        for link in sorted(self.links - links):
            self.sim.medium.neighborhood.cut(*link)
        for link in sorted(links - self.links):
            self.sim.medium.neighborhood.restore(*link)
        self.links = links

    def start(self, *hosts):
        for host in hosts or self.hosts:
            self.sim.start(host)

    def end(self, host, action, reboot):
        """Apply "stop" or "crash" to a running host."""
        getattr(self.sim, action)(host)
        if reboot:
            self._off.add(host)
            self.sim.disks[host].power_off(self.clock.time)
            if reader := self.readers.get(host):
                reader.checkpoint.power_off(is_clean=action == "stop")
                reader.power_cuts += action == "crash"

    def watch(self, host):
        self.watchers[host] = Watcher(self.nodes[host], "watcher")

    def subscribe(self, host, max_wait=None):
        reader = self.readers[host] = Reader(self.clock.now, max_wait)
        reader.start(self.nodes[host])
        return reader

    def publish(self, host, key=None, size=0, is_wanted=True):
        """Return the publication, or None if the host's disk has failed."""
        node = self.nodes[host]
        replaced = key and self.value_at(host, key)
        with suppress(StorageUnavailableError):
            event = node.publish("writer", {"wanted": is_wanted}, bytes(size), EventOptions(retain=key or False))
            new = Publication(str(event), host, self.clock.time, is_wanted, key, replaced)
            self.publications[new.id] = new
            node.when_committed(lambda error: setattr(new, "is_confirmed", error is None))
            return new
        return None

    def value_at(self, host, key):
        """Return the id of the value that a running node holds."""
        for layer in self.nodes[host].endpoint.layers:
            if (event := layer.retained_value(key)) is not None:
                return id_text(event)
        return None

    def rank(self, event):
        """Return the publisher, and the event's place among that publisher's events."""
        host, epoch, sequence = map(int, event.split("."))
        return host, self._starts[host, epoch], sequence
