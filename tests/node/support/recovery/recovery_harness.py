"""A harness for one recovery algorithm, with a manual table and clock, that records the sent messages."""

import random
from functools import cached_property

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.core.routing.recovery import Context
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.filters import parse
from roamcast.node.types import EventId, LinkId, Peer
from roamcast.node.util.ratelimit import RateLimiter
from roamcast.node.util.workqueue import WorkQueue
from tests.node.support.reconcile.tree_world import SourceRouter

LOCAL = 5


def link(neighbor: int) -> LinkId:
    return LinkId.between(LOCAL, neighbor, 1)


def pattern(kind: str):
    return parse(f'kind = "{kind}"')


def hash_of(kind: str) -> bytes:
    return pattern(kind).hash


def event(sequence: int, kind: str = "a", source: int = 9) -> wire.Event:
    return wire.Event(source, 1, sequence, 0.0, 2, {"kind": kind}, b"")


def tagged(sequence: int, counters=(), kind: str = "a", source: int = 9, route=()) -> wire.TaggedEvent:
    """`counters`: pairs (kind, number)."""
    pairs = tuple((hash_of(one), number) for one, number in counters)
    return wire.TaggedEvent(source, 1, sequence, 0.0, 2, {"kind": kind}, b"", pairs, tuple(route))


class Timer:
    def __init__(self, at, action):
        self.at = at
        self.action = action

    def cancel(self):
        self.action = None


class RecoveryHarness:
    """Implements the context and the environment of an algorithm."""

    def __init__(self, recovery, seed=1, **config):
        self.local = Peer(LOCAL, 1)
        self.config = NodeConfig(**{"gossip_forward": 1.0, **config})
        self.env = self
        self.random = random.Random(seed)
        self.time = 0.0
        self.timers = []
        self.table = SubscriptionTable()
        self.links = {}
        self.seen = SeenEvents()
        self.sent = []
        self.relayed = []
        self.drops = []
        self.records = []
        self.delivered = []
        ctx = Context(
            endpoint=self,
            channels=self,
            source_router=SourceRouter(self.relay),
            table=self.table,
            seen=self.seen,
            delivery=self,
            tree_links=tuple,
            store=EventCache(self),
        )
        self.recovery = recovery(ctx)

    # the services
    def now(self):
        return self.time

    def call_later(self, delay, action):
        self.timers.append(Timer(self.time + delay, action))
        return self.timers[-1]

    def record(self, kind, **fields):
        self.records.append((kind, fields))

    def send(self, links, message):
        self.sent.append((tuple(one.other_end(LOCAL) for one in links), message))

    def relay(self, route, message):
        assert route[0] == LOCAL
        assert len(set(route)) == len(route) > 1
        self.relayed.append((tuple(route), message))

    def deliver_recovered(self, event, published_at):
        self.delivered.append(event)
        return 1

    @cached_property
    def limiter(self):
        return RateLimiter(self.env)

    @cached_property
    def work(self) -> WorkQueue:
        return WorkQueue(self.env, self.limiter)

    def dropped(self, reason):
        self.drops.append(reason)

    # actions
    def subscribe(self, hop, *kinds):
        """Add table entries for `hop`: a neighbor's id or a client's name."""
        for kind in kinds:
            where = link(hop) if type(hop) is int else hop
            if type(hop) is int:
                self.links[where] = None
            self.table.add(where, pattern(kind))
            if type(hop) is int:
                self.recovery.link_subscribed(where, hash_of(kind))
        return self

    def run(self, seconds):
        until = self.time + seconds
        while True:
            due = [timer for timer in self.timers if timer.action is not None and timer.at <= until]
            if not due:
                break
            first = min(due, key=lambda timer: timer.at)
            self.timers.remove(first)
            self.time = first.at
            first.action()
        self.time = until

    def process(self, message, in_link=None, clients=()):
        """Pass an event to the algorithm, as the routing does."""
        self.seen.add_if_new(*message[:4])
        return self.recovery.process_event(message, None if in_link is None else link(in_link), list(clients))

    def receive(self, neighbor, message):
        self.recovery.link_handlers[type(message)](link(neighbor), message)

    def receive_routed(self, route, message):
        self.recovery.routed_handlers[type(message)](tuple(route), message)

    def take_sent(self):
        """Return (neighbors or route, message) for each message sent since the last call."""
        found = self.sent + self.relayed
        self.sent = []
        self.relayed = []
        return found

    def is_cached(self, sequence, source=9):
        return self.recovery.cache.get(EventId(source, 1, sequence)) is not None


class Clock:
    def __init__(self):
        self.time = 0.0

    def __call__(self):
        return self.time


def tagged_event(sequence, counters=(), source=7, payload=b"", **attributes):
    return wire.TaggedEvent(source, 1, sequence, 0.0, 0, attributes, payload, tuple(counters), ())
