"""Brokers with routing, a reconciler and the planned exchange, on a scripted tree with simulated time.

Channels are FIFO with random delays, so messages on different links overtake each other. A cut link loses its messages
in flight, and its ends detect the cut at different times. To add a component, subclass `Core`.
"""

from __future__ import annotations

import heapq
import random
from collections import Counter, deque
from functools import cached_property
from itertools import count

from roamcast.emulation.reproduction.overlay.scripted_tree import Script, Scripted
from roamcast.node import exchange, reconcile, recovery
from roamcast.node.broker import RECONCILERS, RECOVERIES
from roamcast.node.config import NodeConfig
from roamcast.node.exchange.coordinator import Exchange
from roamcast.node.exchange.interceptor import Interceptor
from roamcast.node.local_clients import LocalClients
from roamcast.node.routing.duplicates import SeenEvents
from roamcast.node.routing.strategy import Context
from roamcast.node.routing.subscription import SubscriptionForwarding
from roamcast.node.routing.table import SubscriptionTable
from roamcast.node.types import Peer
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import WorkQueue
from tests.node.support.radio_world import Env
from tests.node.support.tree_world import SourceRouter

PACES = (0.001, 0.001, 0.003, 0.01, 0.03)  # s, the mean delay of one direction of a link
DETECTION_DELAY = 0.05  # s until an end notices that a link is gone, at most
MAX_ACTIONS = 1_000_000  # actions in one `run`


class Core:
    """The components of one broker, wired as in node/broker.py."""

    def __init__(self, world, node):
        self.world, self.local, self.config = world, Peer(node, 1), world.config
        self.env = Env(world, node, 1)
        self.channels = {}  # open link -> [sent, received]
        self.notifications = deque()  # undelivered notifications of the tree
        self.tree = Scripted(node, world.script, self)
        self.table, interceptor = SubscriptionTable(), Interceptor(self)
        source_router, seen, self.recovery = SourceRouter(world.relay), SeenEvents(), None
        if self.config.recovery != "none":
            self.recovery = RECOVERIES[self.config.recovery](
                recovery.Context(self, self, source_router, self.table, seen, self, lambda: self.routing.links)
            )
        self.routing = SubscriptionForwarding(
            Context(self, interceptor, self.tree, self, self.table, seen, self.recovery)
        )
        self.reconciler = RECONCILERS[self.config.reconcile](
            reconcile.Context(self, self, source_router, self.routing, self.table)
        )
        self.exchange = Exchange(exchange.Context(self, self, interceptor, self.tree, self.routing, self.table, self))
        self.clients = LocalClients(self, self.routing, None)
        self.handlers = self.routing.link_handlers | self.reconciler.link_handlers
        self.routed_handlers = dict(self.reconciler.routed_handlers)
        if self.recovery is not None:
            self.handlers |= self.recovery.link_handlers
            self.routed_handlers |= self.recovery.routed_handlers
            self.recovery.start()

    # services
    def open(self, link):
        self.channels.setdefault(link, [0, 0])

    def close(self, link):
        self.channels.pop(link, None)

    def send(self, links, message):
        for link in links:
            if link in self.channels:
                self.channels[link][0] += 1
                self.world.transmit(self.local.node, link, message)

    def sent_position(self, link):
        return self.channels.get(link, (0, 0))[0]

    def received_position(self, link):
        return self.channels.get(link, (0, 0))[1]

    def acknowledged_position(self, link):
        return self.world.cores[link.other_end(self.local.node)].received_position(link)

    @cached_property
    def limiter(self):
        return RateLimiter(self.env)

    @cached_property
    def work(self) -> WorkQueue:
        return WorkQueue(self.env, self.limiter)

    def dropped(self, reason):
        self.world.drops[reason] += 1

    def deliver(self, client, event, published_at=None):
        if published_at is None or self.clients.was_subscribed(client, event.attributes, published_at):
            self.clients.deliver(client, event, recovered=published_at is not None)

    def deliver_recovered(self, event, published_at):
        for client in self.table.match(event.attributes)[1]:
            self.deliver(client, event, published_at)

    # listeners
    def replaced(self, *arguments):
        self.reconciler.replaced(*arguments)

    def link_message(self, link, message):
        if not self.exchange.received(link, message):
            self.handlers[type(message)](link, message)

    def link_failed(self, link):
        if self.env.alive and link in self.channels and not self.exchange.link_failed(link):
            self.tree.link_failed(link, "reset")

    def gained(self, link):
        self.open(link)
        self.reconciler.gained(link)

    def lost(self, link, reason):
        self.close(link)
        self.reconciler.lost(link)
        self.exchange.lost(link)

    def adopted(self, link):
        pass

    def retired(self, link):
        pass

    def deliver_notifications(self):
        while self.notifications and self.env.alive:
            self.tree.notice(*self.notifications.popleft())


class ExchangeWorld:
    """`sent` lists (sender, receiver, message) of everything; `drops` counts what brokers rejected, by reason."""

    shift = 3600.0  # s between the clocks of two brokers

    def __init__(self, nodes, edges=(), seed=1, core=Core, paces=PACES, **config):
        self.seed, self.rng, self.paces = seed, random.Random(f"{seed} links"), paces
        self.config = NodeConfig(**{"digest": False, "replay_window": 0, **config})
        self.time, self.heap, self.order = 0.0, [], count()
        self.records, self.sent, self.drops = [], [], Counter()
        self.directions = {}  # (link, sender) -> [pace, when its last message arrives]
        self.severed = set()
        self.discards = None  # (sender, receiver, message) -> whether to discard it
        self.script = Script(nodes, self._notify)
        self.cores = [core(self, node) for node in range(nodes)]
        for a, b in edges:
            self.script.join(a, b)
        self.settle()

    def at(self, time, action):
        heapq.heappush(self.heap, (time, next(self.order), action))

    def _notify(self, node, name, arguments):
        self.cores[node].notifications.append((name, arguments))
        if name == "lost":
            self.severed.add(arguments[0])
        self.at(
            self.time + (self.rng.uniform(0, DETECTION_DELAY) if name == "lost" else 0),
            self.cores[node].deliver_notifications,
        )

    def transmit(self, sender, link, message):
        receiver = link.other_end(sender)
        self.sent.append((sender, receiver, message))
        if self.discards is not None and self.discards(sender, receiver, message):
            return
        direction = self.directions.get((link, sender)) or self.directions.setdefault(
            (link, sender), [self.rng.choice(self.paces), 0]
        )
        direction[1] = max(direction[1], self.time + direction[0] * (0.1 + self.rng.expovariate(1)))
        self.at(direction[1], lambda: self._arrive(sender, self.cores[receiver], link, message))

    def relay(self, route, message):
        """Deliver a source-routed message, which can overtake any channel."""
        core = self.cores[route[-1]]
        if all(self.cores[node].env.alive for node in route):
            core.env.call_later(0.001 * len(route), lambda: core.routed_handlers[type(message)](tuple(route), message))

    def _arrive(self, sender, core, link, message):
        if link in self.severed or not core.env.alive or link not in core.channels:
            self.at(self.time + DETECTION_DELAY, lambda: self.cores[sender].link_failed(link))
        else:
            core.channels[link][1] += 1
            core.link_message(link, message)

    def run(self, seconds):
        until = self.time + seconds
        for _ in range(MAX_ACTIONS):
            if not self.heap or self.heap[0][0] > until:
                self.time = until
                return
            self.time, _, action = heapq.heappop(self.heap)
            action()
        raise AssertionError("the messages never stop")

    def settle(self):
        """Run until nothing is left to do, or for a fixed time if recovery gossips for ever."""
        if self.config.recovery != "none":
            self.run(3 * self.config.exchange_wait)
            return
        self.run(0)
        while self.heap:
            self.run(100)

    # actions
    def exchange(self, cycle, old):
        """Start an exchange, and return a list that receives its outcome."""
        outcome = []
        self.cores[cycle[0]].exchange.exchange(tuple(cycle), old, outcome.append)
        return outcome

    def cut(self, a, b):
        self.script.cut(self.script.neighbors[a][b])

    def kill(self, node, noticed=True):
        """Without `noticed`, its neighbors deliver_notifications nothing until they send it something."""
        self.cores[node].env.alive = False
        for other in list(self.script.neighbors[node]) if noticed else ():
            self.cut(node, other)

    def repair(self, lost):
        """Replace a lost link by a random one, and tell the reconcilers the reconfiguration path."""
        sides = [self.script.component(end) for end in lost[:2]]
        if lost.high not in sides[0] and set(sides[0] + sides[1]) <= set(self.living()):
            self.script.replace(lost, *[(side[0], self.rng.choice(side)) for side in sides])

    def reconnect(self):
        """Join the living brokers into one tree again, by random links."""
        living = self.living()
        while apart := sorted(set(living) - set(part := self.script.component(living[0]))):
            self.script.join(self.rng.choice([node for node in part if node in living]), self.rng.choice(apart))

    # queries
    def living(self):
        return [core.local.node for core in self.cores if core.env.alive]

    def edges(self):
        return sorted(link[:2] for link in self.script.links)

    def of_kind(self, kind, node=None):
        return [record for record in self.records if record["kind"] == kind and node in (None, record["node"])]
