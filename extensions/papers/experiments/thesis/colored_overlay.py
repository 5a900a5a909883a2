"""The node's colored tree and routing in an overlay where any broker reaches any other, and the oracle for them.

jaeger-self-managing-thesis, section 4.5.3. Links are FIFO, and a message takes a random time between `hop_delay_min`
and `hop_delay_max`. As in the thesis, nobody learns that a message went over a link that the far end does not know.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.scheduler import Clock
from roamcast.extensions.papers.colored_tree.coloring import COLORS
from roamcast.extensions.papers.colored_tree.tree import ColoredTree
from roamcast.extensions.papers.experiments.overlay.endpoint import NoSourceRouting, OverlayEndpoint
from roamcast.extensions.papers.experiments.thesis.runtime import ClockRuntime
from roamcast.extensions.papers.stabilizing.colored import ColoredRouting
from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core import overlay
from roamcast.node.core.base.interfaces import LocalNode, Neighborhood, TreeListener
from roamcast.node.core.routing.table import FilterHash, Hop
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId, NodeId, Peer, Route, tree_path
from roamcast.node.util.timers import PeriodicTimer
from roamcast.node.wire.events import AnyEvent

CLIENT = "c"  # each broker has one
OLD, CURRENT, NEW = range(COLORS)


class Broker(OverlayEndpoint):
    """A routing core on the colored tree, with its endpoint, channels and client."""

    def __init__(self, node: NodeId, world: Overlay, brokers: int) -> None:
        env = ClockRuntime(world.clock, keyed_random.stream(world.seed, "colors", node), self._record)
        super().__init__(node, world.config, env)
        self._world = world
        self.neighbors = _CompleteGraph(self, brokers)
        self.subscriptions: dict[Filter, float] = {}  # -> since when (s)
        self.core = RoutingCore(
            endpoint=self,
            channels=self,
            source_router=NoSourceRouting(),
            delivery=self,
            create_tree=self._create_tree,
            record_events=False,
        )
        assert isinstance(self.core.routing, ColoredRouting)
        self.routing = self.core.routing

    def _create_tree(self, listener: TreeListener) -> ColoredTree:
        relay = _Direct(self.local.node, self._world)
        ctx = overlay.Context(endpoint=self, neighbors=self.neighbors, relay=relay, channels=self, listener=listener)
        self.tree = ColoredTree(ctx)
        self.tree.proposals.allowed = True
        return self.tree

    def start(self) -> None:
        self.core.start()
        PeriodicTimer(self.env, self.config.refresh, self._refresh).set(self.env.random.random())

    def _refresh(self) -> None:
        self.routing.refresh([(CLIENT, subscription) for subscription in self.subscriptions])

    def subscribe(self, subscription: Filter) -> None:
        self.subscriptions[subscription] = self.env.now()
        self.routing.subscribe(CLIENT, subscription)

    def unsubscribe(self, subscription: Filter) -> None:
        del self.subscriptions[subscription]
        self.routing.unsubscribe(CLIENT, subscription.hash)

    def deliver(self, client: str, event: AnyEvent, published_at: float | None = None) -> bool:
        self._world.delivered(self.local.node, event)
        return True

    # ---- channels ---------------------------------------------------------------------------------
    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        for link in links:
            self._world.send(self.local.node, link, message)

    def receive(self, link: LinkId, message: wire.Message) -> None:
        if link not in self.routing.links and self.tree.link_pending(link):
            self.tree.confirm_pending_link(link)
        if link in self.routing.links:
            self.core.link_message(link, message)
        else:
            self.dropped("dead_link")

    def serves_tree(self, link: LinkId) -> bool:
        return link in self.routing.links

    # ---- statistics -------------------------------------------------------------------------------
    def _record(self, kind: str, fields: dict[str, Any]) -> None:
        self._world.records[kind] += 1
        if kind == "link_lost":
            self._world.lost[str(fields["reason"])] += 1

    def dropped(self, reason: str) -> None:
        self._world.dropped[reason] += 1


class _CompleteGraph(Neighborhood):
    """Every other broker is always reachable."""

    def __init__(self, local: LocalNode, brokers: int) -> None:
        super().__init__()
        self._env = local.env
        self.two_way = {other: Peer(other, 1) for other in range(brokers) if other != local.local.node}

    def heard_at(self, node: NodeId) -> float:
        return self._env.now()

    def hears_us(self, node: NodeId) -> bool:
        return node in self.two_way

    def heard_within(self, intervals: float) -> list[NodeId]:
        return list(self.two_way)


class _Direct:
    """Takes a message to any broker, outside the links."""

    def __init__(self, node: NodeId, world: Overlay) -> None:
        self._node = node
        self._world = world

    def send(
        self,
        to: NodeId,
        message: wire.Message,
        failed: Callable[[], None] | None = None,
        force: bool = False,
        tries: int | None = None,
        may_delay_ack: bool = False,
        is_urgent: bool = False,
    ) -> None:
        self._world.send_directly(self._node, to, message)

    def abandon(self, neighbor: NodeId) -> None:
        """Do nothing, because no message is ever repeated."""

    def is_busy(self) -> bool:
        return False

    def was_quiet(self) -> bool:
        return True

    def slowdown(self) -> float:
        return 1.0


class Overlay:
    """All brokers start at time 0 and build their tree by joining."""

    def __init__(self, brokers: int, config: NodeConfig, seed: int) -> None:
        for wrong in config.conflicts():
            raise ValueError("{}: found {}; {}".format(*wrong))
        self.config = config
        self.seed = seed
        self.clock = Clock()
        self.draw = keyed_random.stream(seed, "colors")
        self.delay: Callable[[], float] = partial(self.draw.uniform, config.hop_delay_min, config.hop_delay_max)
        self.delivered: Callable[[NodeId, AnyEvent], None] = lambda node, event: None
        self.sent: Counter[str] = Counter()  # by message type
        self.dropped: Counter[str] = Counter()  # by reason
        self.lost: Counter[str] = Counter()  # ends of links, by reason
        self.records: Counter[str] = Counter()  # by kind
        self.in_flight: dict[int, Callable[[], None]] = {}  # what is removed from here never arrives
        self._number = 0
        self._last: dict[tuple[NodeId, LinkId], float] = defaultdict(float)  # the latest arrival (s) from a sender
        self.brokers = [Broker(node, self, brokers) for node in range(brokers)]
        self.root = self.brokers[config.root]
        for broker in self.brokers:
            broker.start()

    def run(self, seconds: float) -> None:
        self.clock.run(self.clock.time + seconds)

    def send(self, sender: NodeId, link: LinkId, message: wire.Message) -> None:
        at = self._last[sender, link] = max(self.clock.time + self.delay(), self._last[sender, link])
        self._launch(at, message, partial(self.brokers[link.other_end(sender)].receive, link, message))

    def send_directly(self, sender: NodeId, to: NodeId, message: wire.Message) -> None:
        handle = self.brokers[to].tree.relay_handlers[type(message)]
        self._launch(self.clock.time + self.delay(), message, partial(handle, Peer(sender, 1), message))

    def _launch(self, at: float, message: wire.Message, arrive: Callable[[], None]) -> None:
        self.sent[message.name] += 1
        self._number += 1
        self.in_flight[self._number] = arrive
        self.clock.call_at(at, partial(self._land, self._number))

    def _land(self, number: int) -> None:
        if (arrive := self.in_flight.pop(number, None)) is not None:
            arrive()

    # ---- the oracle -------------------------------------------------------------------------------
    def _index(self, broker: Broker, age: int) -> int:
        """Where a broker keeps the color that the root has at `age` (OLD, CURRENT or NEW)."""
        return (age + self.root.tree.color - broker.tree.color) % COLORS

    def parents(self, age: int) -> dict[NodeId, LinkId] | None:
        """The links to the parents in one of the root's colors, from the top down; None unless they span all brokers
        and every pointer has its counterpart."""
        layers = [broker.tree.layers[self._index(broker, age)] for broker in self.brokers]
        found: dict[NodeId, LinkId] = {}
        reached = [self.config.root]
        for node in reached:
            if layers[node].parent != found.get(node):
                return None
            for link in sorted(layers[node].children):
                child = link.other_end(node)
                if child in found or child == self.config.root:
                    return None
                found[child] = link
                reached.append(child)
        return found if len(reached) == len(self.brokers) else None

    def path(self, start: NodeId, end: NodeId) -> Route:
        """In the new tree, by the pointers that the brokers have right now."""
        return tree_path(self._root_path(start), self._root_path(end))

    def _root_path(self, node: NodeId) -> Route:
        path = [node]
        while (up := self.brokers[path[-1]].tree.new.parent) is not None and len(path) <= len(self.brokers):
            path.append(up.other_end(path[-1]))
        return tuple(path)

    def flaw(self) -> str | None:
        """Return any flaw. A state is legal if the root's old and current colors are spanning trees, the current
        tables equal those computed from scratch, and the old ones hold nothing else. For identity forwarding, while
        subscriptions are steady."""
        if any(self._index(broker, CURRENT) == OLD for broker in self.brokers):
            return "a color that is neither the root's nor the one before"
        for age, name in ((CURRENT, "current"), (OLD, "old")):
            parents = self.parents(age)
            if parents is None:
                return f"the {name} tree"
            for broker, right in zip(self.brokers, self._tables(parents)):
                held = broker.routing.tables[self._index(broker, age)].inner.snapshot()
                entries = {(hop, key) for hop, filters in held.items() for key in filters}
                if not (entries == right if age == CURRENT else entries <= right):
                    return f"the {name} table of broker {broker.local.node}"
        return None

    def _tables(self, parents: dict[NodeId, LinkId]) -> list[set[tuple[Hop, FilterHash]]]:
        below = [Counter(subscription.hash for subscription in broker.subscriptions) for broker in self.brokers]
        tables: list[set[tuple[Hop, FilterHash]]] = [{(CLIENT, key) for key in own} for own in below]
        for node, link in reversed(parents.items()):
            below[link.other_end(node)] += below[node]
        for node, link in parents.items():
            tables[link.other_end(node)] |= {(link, key) for key in below[node]}
            tables[node] |= {(link, key) for key in below[self.config.root] - below[node]}
        return tables
