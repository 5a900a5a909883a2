"""The oracle with corruption: from the stabilization time on, every table equals the one computed from scratch.

Unlike histories.py, this world has a clock, because the guarantee is a time bound. Each message takes between the
minimum and the maximum hop delay, usually one of the two extremes, and the lease is barely long enough. A history is a
function of its seed, and one that fails prints what happened in it.

For another strategy, subclass `World` and override `lease`, `garble` and `forged`.
"""

import random
from collections import Counter, deque
from functools import cache, partial
from itertools import count

from roamcast.extensions.papers.experiments.overlay.endpoint import NoSourceRouting, OverlayEndpoint
from roamcast.extensions.papers.experiments.overlay.scripted_tree import StaticTree
from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.routing.announcements.simple import OwnerAdapter, Subscription
from roamcast.node.core.routing.damage import Damage
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.filters import Filter, covers, parse
from roamcast.node.layers.backfill.layer import create_backfill
from roamcast.node.schema import config as schema
from roamcast.node.schema import stabilization
from roamcast.node.types import LinkId
from roamcast.node.util.timers import PeriodicTimer
from tests.node.support.clocked_world import ClockedWorld
from tests.node.support.mergers import mergers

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
REFRESH = 1.0  # s
FAST = 0.01  # s
SLOW = 0.06  # s
EPSILON = 1e-6  # s


class Broker(OverlayEndpoint):
    """A routing core with its environment, channels and clients. Each client renews on its own clock."""

    def __init__(self, world, node):
        self.world = world
        self.node = node
        self.random = world.rng
        super().__init__(node, world.config, self)
        self.tree = StaticTree()
        self.neighbors = {}  # node -> link
        self.subscriptions = {}  # client -> hash -> filter
        self.drops = []
        self.records = []
        self.core = RoutingCore(
            endpoint=self,
            channels=self,
            source_router=NoSourceRouting(),
            delivery=self,
            create_tree=lambda listener: self.tree,
            record_events=False,
        )
        self.core.add(create_backfill(self.core))
        self.routing = self.core.routing

    def now(self):
        return self.world.time

    def call_later(self, delay, action):
        return self.world.call_later(delay, partial(self.world.handle, self, action))

    def record(self, kind, **fields):
        self.records.append((kind, fields))

    def dropped(self, reason):
        self.drops.append(reason)

    def send(self, links, message):
        for link in links:
            self.world.transmit(link, link.other_end(self.node), message)

    def deliver(self, client, event, published_at=None):
        self.world.delivered[event.sequence, self.node, client] += 1

    def receive(self, link, message):
        if message is not None:  # None stands for a lost message
            self.core.link_message(link, message)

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
        """Add an entry without notifying the strategy."""
        self.routing.restore(hop, {**self.routing.snapshot().get(hop, {}), subscription.hash: subscription})


class World(ClockedWorld):
    """Brokers on a tree that is rooted at node 0; `parents[i]` is the parent of node i + 1."""

    strategy = "leased"

    def __init__(self, parents, rng, **config):
        super().__init__()
        self.rng = rng
        self.order = count(1)  # of events and links
        self._check = None
        brokers = len(parents) + 1
        timing = {"refresh": REFRESH, "hop_delay_min": FAST, "hop_delay_max": SLOW}
        values = schema.defaults() | {"strategy": self.strategy, "backfill_window": 0.0, **timing, **config}
        values["lease"] = config.get("lease") or self.lease(values, brokers)
        self.config = NodeConfig(**values)
        self.bound = stabilization.bound(values, brokers).seconds
        self.crossing = len(parents) * SLOW
        self.queues = {}  # by (link, receiver): the messages in transit
        self.last = {}  # when the last one arrives
        self.delivered = Counter()  # (event, node, client)
        self.sent = []  # (time, receiver, message)
        self.log = []  # (time, words)
        self.brokers = [Broker(self, node) for node in range(brokers)]
        for broker in self.brokers:
            broker.core.start()
        for node, parent in enumerate(parents, 1):
            self.join(parent, node)

    def lease(self, values, brokers):
        """Return the shortest lease that the thesis allows."""
        if values["forwarding"] == "flooding":
            return REFRESH
        return stabilization.renewal_gap(stabilization.timing(values, brokers)).seconds + EPSILON

    # ---- time and messages
    def run(self, seconds, check=None):
        """`check(broker)` is called whenever a broker has handled anything."""
        self._check = check
        self.run_until(self.time + seconds)

    def handle(self, broker, action):
        action()
        if self._check is not None:
            self._check(broker)

    def delay(self):
        return min(max(self.rng.uniform(2 * FAST - SLOW, 2 * SLOW - FAST), FAST), SLOW)

    def transmit(self, link, receiver, message):
        end = link, receiver
        self.sent.append((self.time, receiver, message))
        self.queues[end].append(message)
        self.last[end] = max(self.last.get(end, 0.0), self.time + self.delay())
        self.at(self.last[end], partial(self.handle, self.brokers[receiver], partial(self._arrive, end)))

    def _arrive(self, end):
        if end in self.queues:
            self.brokers[end[1]].receive(end[0], self.queues[end].popleft())

    def publish(self, node, x):
        """Returns the deliveries that are due, as keys of `delivered`."""
        event = wire.Event(node, 1, next(self.order), self.time, 0, {"x": x}, b"")
        self.brokers[node].routing.publish(event)
        return {
            (event.sequence, broker.node, client)
            for broker in self.brokers
            for client, own in broker.subscriptions.items()
            if any(subscription.matches(event.attributes) for subscription in own.values())
        }

    def note(self, *words):
        self.log.append((self.time, words))

    # ---- the tree
    def join(self, parent, child):
        """Attach the fragment that contains `child` below `parent`."""
        self.note("link", parent, child)
        link = LinkId.between(parent, child, next(self.order))
        for node in (parent, child):
            self.queues[link, node] = deque()
            self.brokers[node].neighbors[link.other_end(node)] = link
        for node in (parent, child):
            self.brokers[node].core.gained(link)
        for above, node in self.walk(parent, child):
            self.brokers[node].tree.parent = above
            self.brokers[node].tree.depth = self.brokers[above].tree.depth + 1
            self.brokers[node].core.tree_changed()

    def cut(self, child):
        parent = self.brokers[child].tree.parent
        self.note("cut", parent, child)
        for node, other in ((parent, child), (child, parent)):
            link = self.brokers[node].neighbors.pop(other)
            self.brokers[node].core.lost(link, "scripted")
        del self.queues[link, parent], self.queues[link, child]

    def walk(self, above, node):
        """(predecessor, node) for `node` and everything behind it, seen from `above`."""
        yield above, node
        for other in self.brokers[node].neighbors:
            if other != above:
                yield from self.walk(node, other)

    # ---- the operations of a history, each at a broker
    def toggle_subscription(self, broker):
        client = self.rng.choice(CLIENTS)
        subscription = self.rng.choice(FILTERS)
        if broker.subscriptions.get(client) and self.rng.random() < 0.4:
            subscription = self.rng.choice(list(broker.subscriptions[client].values()))
        action = broker.unsubscribe if subscription.hash in broker.subscriptions.get(client, ()) else broker.subscribe
        self.note(action.__name__, client, subscription)
        action(client, subscription)

    def exchange_link(self, broker):
        if broker.tree.parent is not None:
            fragment = [node for _, node in self.walk(broker.tree.parent, broker.node)]
            self.cut(broker.node)
            self.join(self.rng.choice([node for _, node in self.walk(None, 0)]), self.rng.choice(fragment))

    def corrupt(self, broker):
        """Add, delete, move and copy entries, toggle flags, set clocks."""
        for what in self.rng.sample(("tables", "clients", "flags", "clocks"), self.rng.randint(1, 4)):
            self.note(what, broker.routing.corrupt(Damage(what, self.rng, self.rng.choice((0.3, 1.0)))))

    def add_entry(self, broker):
        """Add an entry that may equal, cover or merge with real ones."""
        hop = self.rng.choice([*broker.neighbors.values(), "ghost"])
        subscription = self.any_filter()
        self.note(hop, subscription)
        broker.inject(hop, subscription)

    def garble(self, broker):
        """Corrupt the broker's record of the filters that it has sent."""
        for link, renewals in broker.routing.renewals.items():
            announced = broker.routing.links[link]
            filters = [*announced.filters.values(), self.any_filter()]
            announced.filters = {one.hash: one for one in filters if self.rng.random() < 0.6}
            renewals.sent = {one.hash: self.rng.random() < 0.5 for one in filters if self.rng.random() < 0.6}

    def tamper(self, broker):
        """Lose, replace and reorder the messages on their way to the broker, and add a forged or an old one."""
        for link in broker.neighbors.values():
            queue = self.queues[link, broker.node]
            for place in range(len(queue)):
                queue[place] = self.rng.choice((queue[place], None, self.forged()))
            old = self.rng.choice(self.sent)[2] if self.sent else None
            self.transmit(link, broker.node, self.rng.choice((old, self.forged())))
            self.rng.shuffle(queue)

    def any_filter(self):
        """Return a random filter. In simple routing, it gets the id of a random client."""
        return self.rng.choice(self.brokers).entry(self.rng.choice(CLIENTS), self.rng.choice(FILTERS))

    def forged(self):
        subscription = self.any_filter()
        if self.rng.random() < 0.4:
            return wire.Unsub((subscription.hash,))
        if isinstance(subscription, Subscription):
            return wire.Owned((subscription.owner,), wire.Sub((Filter(subscription.constraints),), None))
        return wire.Sub((subscription,), None)

    def happen(self, operations):
        operation = self.rng.choice(operations)
        broker = self.rng.choice(self.brokers)
        self.note(operation.__name__, "at", broker.node)
        operation(broker)

    # ---- tables from scratch
    def forwarded(self, broker, to):
        """Return the filters that this neighbor must hold, by hash, and the hashes of all that they represent."""
        forwarding = self.config.forwarding
        if forwarding == "flooding" or (self.config.hierarchical and to != broker.tree.parent):
            return {}, set()
        own = [
            broker.entry(client, one) for client, filters in broker.subscriptions.items() for one in filters.values()
        ]
        filters = {one.hash: one for one in own}
        behind = set(filters)
        for other in broker.neighbors.keys() - {to}:
            theirs, further = self.forwarded(self.brokers[other], broker.node)
            filters |= theirs
            behind |= further
        if forwarding in ("covering", "merging"):
            filters = summarized(frozenset(filters.values()), forwarding)
        return filters, behind | filters.keys()

    def from_scratch(self, broker):
        """hop -> (the hashes that it must have, those that it may have). They differ only in variant 1 of leased
        covering and merging, which also forwards covered subscriptions from time to time."""
        table = {}
        for client, filters in broker.subscriptions.items():
            keys = {broker.entry(client, one).hash for one in filters.values()}
            table[client] = keys, keys
        for other, link in broker.neighbors.items():
            filters, behind = self.forwarded(self.brokers[other], broker.node)
            redundant = self.strategy == "leased" and self.config.variant == 1
            table[link] = set(filters), behind if redundant else set(filters)
        return {hop: limits for hop, limits in table.items() if limits[1]}

    def assert_correct_for(self, seconds):
        """Assert that every table is right now, and at every moment of the next `seconds`."""
        tables = [self.from_scratch(broker) for broker in self.brokers]

        def check(broker):
            table = tables[broker.node]
            found = broker.routing.snapshot()
            assert found.keys() == table.keys(), (
                f"at {self.time:.3f} s, {broker.node} has {[(hop, *found[hop].values()) for hop in found]}"
            )
            assert all(least <= found[hop].keys() <= most for hop, (least, most) in table.items()), (
                f"at {self.time:.3f} s, {broker.node} has {[(hop, *found[hop].values()) for hop in found]}"
            )

        for broker in self.brokers:
            check(broker)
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
        due = [one for x in VALUES for one in world.publish(world.rng.randrange(len(world.brokers)), x)]
        world.assert_correct_for(2 * world.config.lease)
        assert world.delivered == Counter(due)
    except Exception as error:
        lines = (f"{when:.3f} {' '.join(map(str, words))}" for when, words in world.log)
        error.add_note("\n".join([f"history({seed!r}, **{config})", *lines]))
        raise
