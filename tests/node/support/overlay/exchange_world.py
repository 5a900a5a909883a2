"""Brokers with routing, a reconciler and the planned exchange, on a scripted tree with simulated time.

Channels are FIFO with random delays, so messages on different links overtake each other. A cut link loses its messages
in flight, and its ends detect the cut at different times. To add a component, subclass `Core`.
"""

import random
from collections import Counter, deque
from functools import cached_property, partial

from roamcast.extensions.papers.exchange.coordinator import add_exchange
from roamcast.extensions.papers.experiments.overlay.scripted_tree import Script, Scripted
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.layer import Layers
from roamcast.node.core.routing.local_clients import LocalClients
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.layers.backfill.layer import create_backfill
from roamcast.node.types import Peer
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import WorkQueue
from tests.node.support.clocked_world import ClockedWorld
from tests.node.support.radio_world import Env
from tests.node.support.reconcile.tree_world import SourceRouter

PACES = (0.001, 0.001, 0.003, 0.01, 0.03)  # s, the mean delay of one direction of a link
DETECTION_DELAY = 0.05  # s until an end notices that a link is gone, at most
MAX_MESSAGES = 1_000_000


class Core(RoutingCore):
    """The node's routing core and local clients, with an endpoint and channels."""

    def __init__(self, world, node):
        self.world = world
        self.local = Peer(node, 1)
        self.config = world.config
        self.env = Env(world, node, 1)
        self.channels = {}  # open link -> [sent, received]
        self.notifications = deque()  # undelivered notifications of the tree
        self.layers = Layers()
        super().__init__(
            endpoint=self,
            channels=self,
            source_router=SourceRouter(world.relay),
            delivery=self,
            create_tree=partial(Scripted, node, world.script),
            announcements_may_wait=False,
        )
        self.exchange = add_exchange(self, self.tree, self.config.order)
        self.add(create_backfill(self))
        self.clients = LocalClients(self, self.routing, None)
        self.start()

    # services
    def accepts_control(self, link):
        return True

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
        return self.clients.deliver(client, event, published_at)

    # inputs
    def reset_received(self, link):
        if self.env.alive and link in self.channels:
            self.link_failed(link, "reset")

    def deliver_notifications(self):
        while self.notifications and self.env.alive:
            name, arguments = self.notifications.popleft()
            self.tree.notice(name, arguments)
            if name == "lost" and (participant := self.exchange.participant):
                cycle_links = {participant.links.outward}
                if not participant.committed:  # afterwards, the inward link belongs to the tree again
                    cycle_links.add(participant.links.inward)
                assert arguments[0] not in cycle_links, f"{self.local.node} stays locked although its cycle broke"


class ExchangeWorld(ClockedWorld):
    """`sent` lists (sender, receiver, message) of everything; `drops` counts what brokers rejected, by reason."""

    shift = 3600.0  # s between the clocks of two brokers

    def __init__(self, nodes, edges=(), seed=1, core=Core, paces=PACES, **config):
        super().__init__()
        self.seed = seed
        self.rng = random.Random(f"{seed} links")
        self.paces = paces
        self.config = NodeConfig(**{"strategy": "subscription", "digest": False, "backfill_window": 0, **config})
        self.records = []
        self.sent = []
        self.drops = Counter()
        self.directions = {}  # (link, sender) -> [pace, when its last message arrives]
        self.severed = set()
        self.discards = None  # (sender, receiver, message) -> whether to discard it
        self.script = Script(nodes, self._notify)
        self.cores = [core(self, node) for node in range(nodes)]
        for a, b in edges:
            self.script.join(a, b)
        self.settle()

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
        assert len(self.sent) < MAX_MESSAGES, "the messages never stop"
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
            core.env.call_later(0.001 * len(route), lambda: core.routed_message(tuple(route), message))

    def _arrive(self, sender, core, link, message):
        if link in self.severed or not core.env.alive or link not in core.channels:
            self.at(self.time + DETECTION_DELAY, lambda: self.cores[sender].reset_received(link))
        else:
            core.channels[link][1] += 1
            core.link_message(link, message)

    def run(self, seconds):
        self.run_until(self.time + seconds)

    def settle(self):
        """Run until nothing is left to do, or for a fixed time if recovery gossips for ever."""
        if self.config.recovery != "none":
            self.run(3 * self.config.exchange_wait)
            return
        self.run(0)
        while self.clock.due() is not None:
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
        """Without `noticed`, its neighbors notice the crash only when they send to the node."""
        self.cores[node].env.alive = False
        for other in list(self.script.neighbors[node]) if noticed else ():
            self.cut(node, other)

    def repair(self, lost):
        """Replace a lost link by a random one, and tell the reconcilers the reconfiguration path."""
        sides = [self.script.component(end) for end in lost[:2]]
        if lost.high not in sides[0] and set(sides[0] + sides[1]) <= set(self.living()):
            self.script.replace(lost, *[(side[0], self.rng.choice(side)) for side in sides])

    def reconnect(self):
        """Join the running brokers into one tree again, by random links."""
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
