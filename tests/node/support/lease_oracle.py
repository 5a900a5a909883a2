"""The oracle with corruption: from the stabilization time on, every table equals the one computed from scratch.

Unlike histories.py, this world has a clock, because the promise is a time. Each message takes between the least and
the greatest hop delay, usually one of the two extremes, and the lease is barely long enough. A history is a function of
its seed, and one that fails prints what happened in it.

For another strategy, subclass `World` and override `lease`, `garble` and `forged`.
"""

from __future__ import annotations

import random
from collections import Counter, deque
from functools import cache, cached_property, partial
from heapq import heappop, heappush
from itertools import count

from roamcast.node import wire
from roamcast.node.broker import STRATEGIES
from roamcast.node.config import NodeConfig
from roamcast.node.filters import Filter, covers, mergers, parse
from roamcast.node.interfaces import TreeStatus
from roamcast.node.routing.announcements.simple import OwnerAdapter, Subscription
from roamcast.node.routing.damage import Damage
from roamcast.node.routing.duplicates import SeenEvents
from roamcast.node.routing.strategy import Context
from roamcast.node.routing.table import SubscriptionTable
from roamcast.node.schema import config as schema
from roamcast.node.schema import stabilization
from roamcast.node.types import LinkId, Peer
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.timers import PeriodicTimer
from roamcast.node.util.workqueue import WorkQueue
from tests.node.support.timed_world import Timer

ALGORITHMS = [
    ("flooding", 1),
    ("simple", 1),
    ("identity", 1),
    ("covering", 1),
    ("covering", 2),
    ("merging", 1),
    ("merging", 2),
]
FILTERS = [parse(text) for text in ("x = 1", "x = 2", "x = 3", "x in [1, 2]", "x > 3", "x > 1", "x < 3", "x > 0")]
VALUES = range(5)  # of x; enough to tell these filters apart
CLIENTS = ("a", "b")
REFRESH, FAST, SLOW = 1.0, 0.01, 0.06  # s
EPSILON = 1e-6  # s


class Core:
    """One broker's strategy and its context. Each client renews on its own clock."""

    def __init__(self, world, node):
        self.world, self.node, self.local = world, node, Peer(node, 1)
        self.config, self.env, self.random = world.config, self, world.rng
        self.parent, self.depth = None, 0
        self.neighbors = {}  # node -> link
        self.subscriptions = {}  # client -> hash -> filter
        self.drops, self.records = [], []
        ctx = Context(self, self, self, self, SubscriptionTable(), SeenEvents(), None, quiet=True)
        self.routing = STRATEGIES[self.config.strategy](ctx)

    def now(self):
        return self.world.time

    def call_later(self, delay, action):
        timer = Timer(action)
        self.world.at(self.world.time + delay, self, timer.run)
        return timer

    def record(self, kind, **fields):
        self.records.append((kind, fields))

    @cached_property
    def limiter(self):
        return RateLimiter(self.env)

    @cached_property
    def work(self) -> WorkQueue:
        return WorkQueue(self.env, self.limiter)

    def dropped(self, reason):
        self.drops.append(reason)

    def status(self):
        return TreeStatus(0, self.depth, self.parent, False)

    def send(self, links, message):
        for link in links:
            self.world.transmit(link, link.other_end(self.node), message)

    def sent_position(self, link):
        return 0

    received_position = acknowledged_position = sent_position

    def deliver(self, client, event, published_at=None):
        self.world.delivered[event.sequence, self.node, client] += 1

    def receive(self, link, message):
        handler = self.routing.link_handlers.get(type(message))
        if handler is not None:
            handler(link, message)

    def subscribe(self, client, subscription, phase=None):
        if client not in self.subscriptions:
            own = self.subscriptions[client] = {}
            renew = PeriodicTimer(self, REFRESH, lambda: self.routing.refresh([(client, one) for one in own.values()]))
            renew.set(self.random.random() if phase is None else phase)
        self.subscriptions[client][subscription.hash] = subscription
        self.routing.subscribe(client, subscription)

    def unsubscribe(self, client, subscription):
        del self.subscriptions[client][subscription.hash]
        self.routing.unsubscribe(client, subscription.hash)

    def entry(self, client, subscription):
        """A subscription as tables hold it."""
        return (
            OwnerAdapter(self, self, {}).subscription(client, subscription)
            if self.config.forwarding == "simple"
            else subscription
        )

    def inject(self, hop, subscription):
        """Add an entry behind the strategy's back."""
        self.routing.restore(hop, {**self.routing.snapshot().get(hop, {}), subscription.hash: subscription})


class World:
    """Brokers on a tree that is rooted at node 0; `parents[i]` is the parent of node i + 1."""

    strategy = "leased"

    def __init__(self, parents, rng, **config):
        self.rng, self.time, self.heap, self.order = rng, 0.0, [], count(1)
        brokers = len(parents) + 1
        timing = {"refresh": REFRESH, "hop_delay_min": FAST, "hop_delay_max": SLOW}
        values = schema.defaults() | {"strategy": self.strategy, "replay_window": 0.0, **timing, **config}
        values["lease"] = config.get("lease") or self.lease(values, brokers)
        self.config = NodeConfig(**values)
        self.bound = stabilization.bound(values, brokers).seconds
        self.crossing = len(parents) * SLOW
        self.queues, self.last = {}, {}  # by (link, receiver): the messages in transit; when the last one arrives
        self.delivered = Counter()  # (event, node, client)
        self.sent, self.log = [], []  # (time, receiver, message); (time, words)
        self.cores = [Core(self, node) for node in range(brokers)]
        for core in self.cores:
            core.routing.start()
        for node, parent in enumerate(parents, 1):
            self.join(parent, node)

    def lease(self, values, brokers):
        """The shortest that the thesis allows."""
        if values["forwarding"] == "flooding":
            return REFRESH
        return stabilization.renewal_gap(stabilization.timing(values, brokers)).seconds + EPSILON

    # ---- time and messages
    def at(self, when, core, action):
        heappush(self.heap, (when, next(self.order), core, action))

    def run(self, seconds, check=None):
        """`check(core)` is called whenever a broker has handled anything."""
        until = self.time + seconds
        while self.heap and self.heap[0][0] <= until:
            self.time, _, core, action = heappop(self.heap)
            action()
            if check is not None:
                check(core)
        self.time = until

    def delay(self):
        return min(max(self.rng.uniform(2 * FAST - SLOW, 2 * SLOW - FAST), FAST), SLOW)

    def transmit(self, link, receiver, message):
        end = link, receiver
        self.sent.append((self.time, receiver, message))
        self.queues[end].append(message)
        self.last[end] = max(self.last.get(end, 0.0), self.time + self.delay())
        self.at(self.last[end], self.cores[receiver], partial(self._arrive, end))

    def _arrive(self, end):
        if end in self.queues:
            self.cores[end[1]].receive(end[0], self.queues[end].popleft())

    def publish(self, node, x):
        """Returns the deliveries that are due, as keys of `delivered`."""
        event = wire.Event(node, 1, next(self.order), self.time, 0, {"x": x}, b"")
        self.cores[node].routing.publish(event)
        return {
            (event.sequence, core.node, client)
            for core in self.cores
            for client, own in core.subscriptions.items()
            if any(subscription.matches(event.attributes) for subscription in own.values())
        }

    def note(self, *words):
        self.log.append((self.time, words))

    # ---- the tree
    def join(self, parent, child):
        """Hang the fragment that contains `child` below `parent`."""
        self.note("link", parent, child)
        link = LinkId.between(parent, child, next(self.order))
        for node in (parent, child):
            self.queues[link, node] = deque()
            self.cores[node].neighbors[link.other_end(node)] = link
        for node in (parent, child):
            self.cores[node].routing.add_link(link)
        for above, node in self.walk(parent, child):
            self.cores[node].parent, self.cores[node].depth = above, self.cores[above].depth + 1
            self.cores[node].routing.tree_changed()

    def cut(self, child):
        parent = self.cores[child].parent
        self.note("cut", parent, child)
        for node, other in ((parent, child), (child, parent)):
            link = self.cores[node].neighbors.pop(other)
            self.cores[node].routing.remove_link(link)
        del self.queues[link, parent], self.queues[link, child]

    def walk(self, above, node):
        """(predecessor, node) for `node` and everything behind it, seen from `above`."""
        yield above, node
        for other in self.cores[node].neighbors:
            if other != above:
                yield from self.walk(node, other)

    # ---- the operations of a history, each at a broker
    def toggle_subscription(self, core):
        client, subscription = self.rng.choice(CLIENTS), self.rng.choice(FILTERS)
        if core.subscriptions.get(client) and self.rng.random() < 0.4:
            subscription = self.rng.choice(list(core.subscriptions[client].values()))
        action = core.unsubscribe if subscription.hash in core.subscriptions.get(client, ()) else core.subscribe
        self.note(action.__name__, client, subscription)
        action(client, subscription)

    def exchange_link(self, core):
        if core.parent is not None:
            fragment = [node for _, node in self.walk(core.parent, core.node)]
            self.cut(core.node)
            self.join(self.rng.choice([node for _, node in self.walk(None, 0)]), self.rng.choice(fragment))

    def corrupt(self, core):
        """Add, delete, move and copy entries, toggle flags, set clocks."""
        for what in self.rng.sample(("tables", "clients", "flags", "clocks"), self.rng.randint(1, 4)):
            self.note(what, core.routing.corrupt(Damage(what, self.rng, self.rng.choice((0.3, 1.0)))))

    def add_entry(self, core):
        """One that may equal, cover or merge with real ones."""
        hop, subscription = self.rng.choice([*core.neighbors.values(), "ghost"]), self.any_filter()
        self.note(hop, subscription)
        core.inject(hop, subscription)

    def garble(self, core):
        """The broker's memory of what it has sent."""
        for link, renewals in core.routing.renewals.items():
            announced = core.routing.links[link]
            filters = [*announced.filters.values(), self.any_filter()]
            announced.filters = {one.hash: one for one in filters if self.rng.random() < 0.6}
            renewals.sent = {one.hash: self.rng.random() < 0.5 for one in filters if self.rng.random() < 0.6}

    def tamper(self, core):
        """Lose, replace and reorder the messages on their way to the broker, and add a forged or an old one."""
        for link in core.neighbors.values():
            queue = self.queues[link, core.node]
            for place in range(len(queue)):
                queue[place] = self.rng.choice((queue[place], None, self.forged()))
            old = self.rng.choice(self.sent)[2] if self.sent else None
            self.transmit(link, core.node, self.rng.choice((old, self.forged())))
            self.rng.shuffle(queue)

    def any_filter(self):
        """In simple routing its id is garbled: that of any client anywhere."""
        return self.rng.choice(self.cores).entry(self.rng.choice(CLIENTS), self.rng.choice(FILTERS))

    def forged(self):
        subscription = self.any_filter()
        if self.rng.random() < 0.4:
            return wire.Unsub((subscription.hash,))
        if isinstance(subscription, Subscription):
            return wire.Owned((subscription.owner,), wire.Sub((Filter(subscription.constraints),), None))
        return wire.Sub((subscription,), None)

    def happen(self, operations):
        operation, core = self.rng.choice(operations), self.rng.choice(self.cores)
        self.note(operation.__name__, "at", core.node)
        operation(core)

    # ---- tables from scratch
    def forwarded(self, core, to):
        """Return the filters that this neighbor must hold, by hash, and the hashes of all that they represent."""
        forwarding = self.config.forwarding
        if forwarding == "flooding" or self.config.hierarchical and to != core.parent:
            return {}, set()
        own = [core.entry(client, one) for client, filters in core.subscriptions.items() for one in filters.values()]
        filters = {one.hash: one for one in own}
        behind = set(filters)
        for other in core.neighbors.keys() - {to}:
            theirs, further = self.forwarded(self.cores[other], core.node)
            filters |= theirs
            behind |= further
        if forwarding in ("covering", "merging"):
            filters = summarized(frozenset(filters.values()), forwarding)
        return filters, behind | filters.keys()

    def from_scratch(self, core):
        """hop -> (the hashes that it must have, those that it may have). They differ only in variant 1 of leased
        covering and merging, which also forwards covered subscriptions from time to time."""
        table = {}
        for client, filters in core.subscriptions.items():
            keys = {core.entry(client, one).hash for one in filters.values()}
            table[client] = keys, keys
        for other, link in core.neighbors.items():
            filters, behind = self.forwarded(self.cores[other], core.node)
            redundant = self.strategy == "leased" and self.config.variant == 1
            table[link] = set(filters), behind if redundant else set(filters)
        return {hop: limits for hop, limits in table.items() if limits[1]}

    def assert_correct_for(self, seconds):
        """Assert that every table is right now, and at every moment of the next `seconds`."""
        tables = [self.from_scratch(core) for core in self.cores]

        def check(core):
            table, found = tables[core.node], core.routing.snapshot()
            assert found.keys() == table.keys() and all(
                least <= found[hop].keys() <= most for hop, (least, most) in table.items()
            ), f"at {self.time:.3f} s, {core.node} has {[(hop, *found[hop].values()) for hop in found]}"

        for core in self.cores:
            check(core)
        self.run(seconds, check)


@cache
def summarized(filters, forwarding):
    """No two of FILTERS and their mergers cover each other, so there are no ties to break."""
    widest = [one for one in filters if not any(other != one and covers(other, one) for other in filters)]
    return {one.hash: one for one in (mergers(widest) if forwarding == "merging" else widest)}


def drawn(seed, make=World, **config):
    """Two to six brokers, often in a chain, with a few subscriptions."""
    rng = random.Random(seed)
    parents = [rng.choice((node, rng.randint(0, node))) for node in range(rng.choice((1, 2, 2, 3, 3, 5)))]
    if make.strategy == "leased":
        config.setdefault("hierarchical", rng.random() < 0.25)
    world = make(parents, rng, **config)
    for _ in range(rng.randint(1, 6)):
        world.happen([world.toggle_subscription])
    return world


def history(seed, make=World, **config):
    """Run one random history. Raises AssertionError unless, from the bound on, the tables are right and events reach
    exactly their subscribers, once (definitions 5 and 6)."""
    world = drawn(seed, make, **config)
    faults = [world.corrupt, world.corrupt, world.add_entry, world.garble, world.tamper]
    try:
        for _ in range(world.rng.randint(1, 10)):
            world.run(world.rng.choice((0, SLOW, REFRESH)) * world.rng.random())
            world.happen([*faults, world.toggle_subscription, world.exchange_link])
        world.run(world.bound + EPSILON)
        due = [one for x in VALUES for one in world.publish(world.rng.randrange(len(world.cores)), x)]
        world.assert_correct_for(2 * world.config.lease)
        assert world.delivered == Counter(due)
    except Exception as error:
        lines = (f"{when:.3f} {' '.join(map(str, words))}" for when, words in world.log)
        error.add_note("\n".join([f"history({seed!r}, **{config})", *lines]))
        raise
