"""Routing, reconciliation and clients of several nodes over the scripted tree: no radio, and a clock that counts steps.

A link is a pair of FIFO queues. Its two ends are notified of changes separately, when the history decides; a message
waits until its receiver has opened the link, and is lost with the link. Messages off the tree are delivered in any
order, or get lost. The history also decides when timers expire, so messages and timers can interleave in any order.
"""

from collections import deque
from functools import cached_property, partial

from roamcast.extensions.papers.experiments.overlay.scripted_tree import Script, Scripted
from roamcast.extensions.papers.routing.hierarchical import HierarchicalForwarding
from roamcast.node.config import NodeConfig, implementations
from roamcast.node.core.base.layer import Layers
from roamcast.node.core.routing.local_clients import LocalClients
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.layers.backfill.layer import create_backfill
from roamcast.node.reconcile.strawman import Strawman
from roamcast.node.types import LinkId, Peer
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import WorkQueue

# The protocols. With "none", the tables are wrong until a refresh, and the network never falls quiet.
RECONCILERS = {name: cls for name, cls in implementations("reconcile").items() if name != "none"}

TICK = 0.01  # s that a step takes


class Timer:
    def __init__(self, timers, action):
        self.timers = timers
        self.action = action
        timers.append(self)

    def cancel(self):
        if self in self.timers:
            self.timers.remove(self)

    def run(self):
        self.timers.remove(self)
        self.action()


class Env:
    def __init__(self, timers):
        self.time = 0.0
        self.timers = timers
        self.records = []

    def now(self):
        return self.time

    def call_later(self, delay, action):
        assert delay >= 0
        return Timer(self.timers, action)

    def record(self, kind, **fields):
        self.records.append((kind, fields))

    def of_kind(self, kind):
        return [fields for found, fields in self.records if found == kind]


class SourceRouter:
    last_fragment_at = float("-inf")

    def __init__(self, send):
        self.send = send  # send(route, message)


class Core(RoutingCore):
    """The node's routing core and local clients, with an endpoint and channels that log their use."""

    def __init__(self, world, node, config, reconciler, strategy):
        self.world = world
        self.local = Peer(node, 1)
        self.config = config
        self.timers = []
        self.env = Env(self.timers)
        self.sent = []  # (links, message), all of them
        self.counts = {}  # link -> [sent, received]
        self.drops = []
        self.delivered = []  # (client, event)
        self.layers = Layers()
        super().__init__(
            endpoint=self,
            channels=self,
            source_router=SourceRouter(self.relay),
            delivery=self,
            create_tree=partial(Scripted, node, world.script),
            strategy=strategy,
            reconciler=reconciler,
        )
        self.add(create_backfill(self))
        self.clients = LocalClients(self, self.routing, self.routing if config.advertisements == "on" else None)

    # services
    def open(self, link):
        self.world.open.add((link, self.local.node))

    def close(self, link):
        self.world.open.discard((link, self.local.node))

    def accepts_control(self, link):
        return True

    def send(self, links, message):
        self.sent.append((tuple(links), message))
        for link in links:
            self.counts.setdefault(link, [0, 0])[0] += 1
            self.world.sent(self.local.node, link, message)

    def relay(self, route, message):
        assert route[0] == self.local.node
        assert len(route) > 1
        self.world.relay(tuple(route), message)

    @cached_property
    def limiter(self):
        return RateLimiter(self.env)

    @cached_property
    def work(self) -> WorkQueue:
        return WorkQueue(self.env, self.limiter)

    def dropped(self, reason):
        self.drops.append(reason)

    def sent_position(self, link):
        return self.counts.get(link, [0, 0])[0]

    def acknowledged_position(self, link):
        return sum(
            core.counts.get(link, [0, 0])[1]
            for core in self.world.cores
            if core.local.node == link.other_end(self.local.node)
        )

    def received_position(self, link):
        return self.counts.get(link, [0, 0])[1]

    def deliver(self, client, event, published_at=None):
        self.clients.deliver(client, event, published_at)

    # inputs
    def receive(self, link, message):
        self.counts.setdefault(link, [0, 0])[1] += 1
        assert type(message) in self.link_handlers
        self.link_message(link, message)

    def attach(self, client):
        self.clients.attach(client, lambda event: self.delivered.append((client, event)))

    def take_sent(self):
        """The messages sent since the last call, as (far end, type name, message)."""
        sent, self.sent = self.sent, []
        return [
            (link.other_end(self.local.node), type(message).__name__, message)
            for links, message in sent
            for link in links
        ]


class TreeWorld:
    def __init__(
        self, nodes, forwarding="identity", reconciler=Strawman, edges=(), strategy=SubscriptionForwarding, **config
    ):
        config.setdefault("reconcile", next((name for name in RECONCILERS if RECONCILERS[name] is reconciler), "timed"))
        config = NodeConfig(forwarding=forwarding, digest=False, **{"backfill_window": 0, **config})
        self.script = Script(nodes, self._notify, rooted=strategy is HierarchicalForwarding)
        self.queues = {}  # (link, receiver) -> deque of messages
        self.open = set()  # (link, node): this end knows the link and has not heard of its loss
        self.listener = [deque() for _ in range(nodes)]  # pending (notification, arguments) of each node
        self.relayed = []  # (route, message)
        self.cores = [Core(self, node, config, reconciler, strategy) for node in range(nodes)]
        for a, b in edges:
            self.join(a, b)
        self.settle()

    def _notify(self, node, name, arguments):
        self.listener[node].append((name, arguments))

    @property
    def links(self):
        """Return the existing links, by the frozenset of their two nodes."""
        return {frozenset(link[:2]): link for link in self.script.links}

    def join(self, a, b):
        link = self.script.join(a, b)
        self._connect(link)
        return link

    def replace(self, reconfiguration_id, near, far, name_path=True):
        link = self.script.replace(reconfiguration_id, near, far, name_path)
        self._connect(link)
        return link

    def _connect(self, link):
        for node in link[:2]:
            self.queues[link, node] = deque()

    def cut(self, a, b):
        link = self.links[frozenset((a, b))]
        self.script.cut(link)
        for node in (a, b):
            del self.queues[link, node]
        return link

    def sent(self, node, link, message):
        queue = self.queues.get((link, link.other_end(node)))
        if queue is not None:
            queue.append(message)

    def relay(self, route, message):
        self.relayed.append((route, message))

    def steps(self):
        """Return the possible next steps in a fixed order, timers last."""
        return [
            *(("notice", node) for node, listener in enumerate(self.listener) if listener),
            *(("message", end) for end, queue in self.queues.items() if queue and end in self.open),
            *(("relayed", number) for number in range(len(self.relayed))),
            *(("timer", (node, number)) for node, core in enumerate(self.cores) for number in range(len(core.timers))),
        ]

    def step(self, choice=0):
        """Run one of the possible steps, and return its description, or "" if there is none.

        A timer expires only if nothing else can happen, or at every eighth choice.
        """
        steps = self.steps()
        if not steps:
            return ""
        prompt = [step for step in steps if step[0] != "timer"] if choice % 8 != 7 else []
        steps = prompt or steps
        for core in self.cores:
            core.env.time += TICK
        return self.happen(*steps[choice % len(steps)])

    def happen(self, what, where):
        if what == "notice":
            name, arguments = self.listener[where].popleft()
            self.cores[where].tree.notice(name, arguments)
            return f"{where} hears {name} {' '.join(map(in_words, arguments))}"
        if what == "message":
            link, node = where
            message = self.queues[where].popleft()
            self.cores[node].receive(link, message)
            return f"{in_words(message)} over {link} reaches {node}"
        if what == "relayed":
            route, message = self.relayed.pop(where)
            self.cores[route[-1]].routed_message(route, message)
            return f"{in_words(message)} relayed from {route[0]} reaches {route[-1]}"
        node, number = where
        self.cores[node].timers[number].run()
        return f"a timer of {node} runs out"

    def settle(self):
        while self.step():
            pass

    def neighbors(self, node):
        return sorted(self.script.neighbors[node])

    def side(self, node, without):
        """The nodes that `node` reaches on the tree when its neighbor `without` is removed."""
        seen = {node, without}
        todo = [node]
        while todo:
            for other in self.neighbors(todo.pop()):
                if other not in seen:
                    seen.add(other)
                    todo.append(other)
        return seen - {without}


def in_words(value):
    if isinstance(value, LinkId):
        return str(value)
    if hasattr(value, "_fields"):
        inside = [
            f"{in_words(part)}" for name, part in zip(value._fields, value) if name not in ("payload", "published")
        ]
        return f"{value.name} {' '.join(inside)}" if hasattr(value, "code") else str(tuple(value))
    if isinstance(value, tuple):
        return f"[{', '.join(map(in_words, value))}]"
    return value.hex() if isinstance(value, bytes) else str(value)
