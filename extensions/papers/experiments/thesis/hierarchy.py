"""The thesis's simulation: the node's leased strategy on a fixed, complete tree whose links have a constant delay.

jaeger-self-managing-thesis, section 3.3.3. Subscriptions come and go at the leaves, starting in equilibrium. Filter
classes do not interact, so a run may simulate only some of them; its results are scaled to all classes. A class is
one of the patterns of overlay/events.py.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from functools import cache, partial
from typing import Any, NamedTuple

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.scheduler import Clock
from roamcast.extensions.papers.experiments.markov import CompleteTree
from roamcast.extensions.papers.experiments.overlay.endpoint import NoSourceRouting, OverlayEndpoint
from roamcast.extensions.papers.experiments.overlay.events import PatternTable, Text, pattern
from roamcast.extensions.papers.experiments.overlay.scripted_tree import StaticTree
from roamcast.extensions.papers.experiments.thesis.runtime import ClockRuntime
from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId
from roamcast.node.util.timers import PeriodicTimer
from roamcast.node.wire.events import AnyEvent

TREE = CompleteTree(0)
DELAY = 0.025  # s per hop
DIAMETER = 2 * (TREE.levels - 1)
WARM_UP = 2  # refresh periods, for the renewals to settle; the next period is measured


class Parameters(NamedTuple):
    subscriptions: int  # the mean number over all classes, simulated or not
    lifetime: float  # s, the mean for a subscription
    refresh: float  # s
    classes: int  # how many are simulated
    events: int  # published at random times during the measured period
    seed: int


def config(refresh: float) -> NodeConfig:
    """The settings of table 3.1 for a refresh period (s)."""
    return NodeConfig(
        strategy="leased",
        hierarchical=True,
        refresh=refresh,
        lease=refresh + DIAMETER * DELAY,
        diameter=DIAMETER,
        hop_delay_min=DELAY,
        hop_delay_max=DELAY,
        backfill_window=0.0,
    )


@cache
def _client(number: int) -> str:
    return f"c{number}"


class Broker(OverlayEndpoint):
    """A routing core with its endpoint, channels and clients."""

    def __init__(self, node: int, given: Parameters, clock: Clock, counts: Counter[str]) -> None:
        env = ClockRuntime(clock, keyed_random.stream(given.seed, f"clocks/{given}", node))
        super().__init__(node, config(given.refresh), env)
        self.neighbors: dict[LinkId, RoutingCore] = {}
        self.subscribers: Counter[Filter] = Counter()
        self._clock = clock
        self._counts = counts
        self.tree = StaticTree()
        self.core = RoutingCore(
            endpoint=self,
            channels=self,
            source_router=NoSourceRouting(),
            delivery=self,
            create_tree=lambda listener: self.tree,
            table=PatternTable(),
            record_events=False,
        )
        self.routing = self.core.routing
        self.core.start()
        PeriodicTimer(env, given.refresh, self._refresh).set(env.random.random())  # as in node/broker/broker.py

    def join(self, parent: Broker) -> LinkId:
        self.tree.parent = parent.local.node
        self.tree.depth = parent.tree.depth + 1
        link = LinkId.between(parent.local.node, self.local.node, 0)
        for near, far in ((self, parent), (parent, self)):
            near.neighbors[link] = far.core
            near.core.gained(link)
        return link

    # ---- clients: subscribers to the same filter are interchangeable, so they are just numbered ----
    def subscribe(self, wanted: Filter) -> None:
        self.routing.subscribe(_client(self.subscribers[wanted]), wanted)
        self.subscribers[wanted] += 1

    def unsubscribe(self, wanted: Filter) -> None:
        self.subscribers[wanted] -= 1
        self.routing.unsubscribe(_client(self.subscribers[wanted]), wanted.hash)

    def _refresh(self) -> None:
        self.routing.refresh([(_client(k), one) for one, count in self.subscribers.items() for k in range(count)])

    def deliver(self, client: str, event: AnyEvent, published_at: float | None = None) -> bool:
        return True

    # ---- channels ---------------------------------------------------------------------------------
    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        self._clock.call_at(self._clock.time + DELAY, partial(self._arrive, links, message))

    def _arrive(self, links: Sequence[LinkId], message: wire.Message) -> None:
        """As in the thesis, each filter counts as a message, although the node packs several into one."""
        counts = self._counts
        if isinstance(message, (wire.Sub, wire.Unsub)):
            (link,) = links
            held = self.neighbors[link].table.filters_of(link)
            renewed = sum(one.hash in held for one in message.filters) if isinstance(message, wire.Sub) else 0
            counts["leasing"] += renewed
            counts["toggling"] += len(message.filters) - renewed
        else:
            counts["events"] += len(links)
        for link in links:
            self.neighbors[link].link_message(link, message)

    def dropped(self, reason: str) -> None:
        raise RuntimeError(f"broker {self.local.node} dropped a message: {reason}")


class Hierarchy:
    """The brokers and their workload. Call `warm_up`, then `measure`."""

    def __init__(self, given: Parameters) -> None:
        self._given = given
        self._clock = Clock()
        self._draw = keyed_random.stream(given.seed, f"workload/{given}")
        self._counts: Counter[str] = Counter()
        self.brokers = [Broker(node, given, self._clock, self._counts) for node in range(TREE.brokers)]
        self._links = [child.join(self.brokers[parent]) for child, parent in zip(self.brokers[1:], TREE.parents)]
        self._leaves = self.brokers[-TREE.leaves :]
        self._filters = [pattern(number) for number in range(given.classes)]
        self._begin, self._end = WARM_UP * given.refresh, (WARM_UP + 1) * given.refresh
        self._mean = given.subscriptions * given.classes / TREE.classes

    def warm_up(self) -> None:
        """Lifetimes are memoryless, so creating the mean number of subscriptions starts the run in equilibrium."""
        for _ in range(round(self._mean)):
            self._subscribe()
        if self._mean:
            self._after(self._given.lifetime / self._mean, self._arrival)
        self._clock.run(self._begin)

    def measure(self) -> dict[str, float | None]:
        """`leasing` and `toggling` in messages per second, `hops` per event, and the `wrong` entries at the end."""
        given = self._given
        before = self._counts.copy()
        published: Counter[Broker] = Counter()
        for at in sorted(self._draw.uniform(self._begin, self._end) for _ in range(given.events)):
            self._clock.run(at)
            leaf = self._draw.choice(self._leaves)
            attributes = Text(at, leaf.local.node, [self._draw.randrange(given.classes)])
            published[leaf] += 1
            leaf.routing.publish(wire.Event(leaf.local.node, 1, published[leaf], at, 0, attributes, b""))
        self._clock.run(self._end)
        measured = self._counts - before
        scale = TREE.classes / given.classes / given.refresh
        self._clock.run(self._end + (DIAMETER + 1) * DELAY)
        return {
            "leasing": scale * measured["leasing"],
            "toggling": scale * measured["toggling"],
            "hops": self._counts["events"] / given.events if given.events else None,
            "wrong": self.wrong(),
            "link_messages": self._counts.total(),
        }

    def wrong(self) -> int:
        """Count the remote entries that differ from those computed from scratch."""
        below = [{one.hash for one in +broker.subscribers} for broker in self.brokers]
        wrong = 0
        for link in reversed(self._links):
            parent, child = (self.brokers[node].routing.table.filters_of(link) for node in (link.low, link.high))
            wrong += len(parent.keys() ^ below[link.high]) + len(child)
            below[link.low] |= below[link.high]
        return wrong

    def _after(self, mean: float, action: Callable[[], None]) -> None:
        """Run `action` after an exponential delay with this mean (s), unless the run is over by then."""
        if (at := self._clock.time + self._draw.expovariate(1 / mean)) < self._end:
            self._clock.call_at(at, action)

    def _arrival(self) -> None:
        self._subscribe()
        self._after(self._given.lifetime / self._mean, self._arrival)

    def _subscribe(self) -> None:
        leaf = self._draw.choice(self._leaves)
        wanted = self._draw.choice(self._filters)
        leaf.subscribe(wanted)
        self._after(self._given.lifetime, partial(leaf.unsubscribe, wanted))


def run(**fields: Any) -> dict[str, Any]:
    """Run the experiment with these fields of `Parameters`, and return its counts."""
    hierarchy = Hierarchy(Parameters(**fields))
    hierarchy.warm_up()
    return hierarchy.measure()
