"""The overlay of the thesis's chapters 4 and 5: any broker can link to any other, and each link has its own delay.

jaeger-self-managing-thesis, section 4.4.3. The brokers run the node's routing and its planned exchange, unchanged, on
the scripted tree. Links are reliable and FIFO, and their bandwidth has no limit. An experiment watches through the
world's hooks, and may add components to its brokers' cores.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Any, cast

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.scheduler import Clock
from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.coordinator import add_exchange
from roamcast.extensions.papers.experiments.overlay.endpoint import NoSourceRouting, OverlayEndpoint
from roamcast.extensions.papers.experiments.overlay.events import PatternTable
from roamcast.extensions.papers.experiments.overlay.scripted_tree import Edge, Script, Scripted
from roamcast.extensions.papers.experiments.thesis.runtime import ClockRuntime
from roamcast.extensions.papers.experiments.thesis.underlay import Floats
from roamcast.node.config import NodeConfig
from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.reconcile.strawman import Strawman
from roamcast.node.types import Epoch, LinkId, NodeId
from roamcast.node.wire.events import AnyEvent

EVENTS = frozenset({wire.Event, wire.Gray})


def _ignore(*arguments: object) -> None:
    """A hook that nobody has set."""


class World:
    """Brokers 0 to n - 1, joined by `edges`. `delays` is (n, n), in s. Time passes in `clock.run`.

    A link that `tree` cuts or joins is reconciled as by the strawman. A message that a broker rejects is recorded as
    `dropped`, with its `reason`.
    """

    def __init__(
        self,
        config: NodeConfig,
        delays: Floats,
        edges: Iterable[Edge],
        seed: int,
        table: Callable[[], SubscriptionTable] = PatternTable,
    ) -> None:
        self.clock = Clock()
        self.delays: list[list[float]] = delays.tolist()
        self.messages = 0  # over links, events included
        self.on_sent: Callable[[wire.Message, NodeId, NodeId], None] = _ignore  # from, to; not called for events
        self.on_delivered: Callable[[NodeId, AnyEvent], None] = _ignore
        self.on_record: Callable[[NodeId, str, dict[str, Any]], None] = _ignore  # kind, fields
        self.tree = Script(len(delays), self._notice)
        self.brokers = [Broker(node, config, self, seed, table()) for node in range(len(delays))]
        for a, b in edges:
            self.tree.join(a, b)

    def _notice(self, node: NodeId, notice: str, arguments: tuple[Any, ...]) -> None:
        getattr(self.brokers[node].core, notice)(*arguments)


class NoDuplicateFilter(SeenEvents):
    """The thesis's brokers have no duplicate filter, and the node's would hide an event that an exchange doubled."""

    def add_if_new(
        self,
        source: NodeId,
        epoch: Epoch,
        sequence: int,
        published: float,
        published_at: float | None = None,
        receiver: int = 0,
    ) -> bool:
        return True


class Broker(OverlayEndpoint):
    """A routing core with its endpoint, channels and clients."""

    def __init__(self, node: NodeId, config: NodeConfig, world: World, seed: int, table: SubscriptionTable) -> None:
        super().__init__(node, config, ClockRuntime(world.clock, keyed_random.stream(seed, "node", node), self._record))
        self.table = table
        self._world = world
        self._clock = world.clock
        self._channels: dict[LinkId, tuple[Broker, float]] = {}  # the open ones -> far end, delay
        self.core = RoutingCore(
            endpoint=self,
            channels=self,
            source_router=NoSourceRouting(),
            delivery=self,
            create_tree=partial(Scripted, node, world.tree),
            table=table,
            seen=NoDuplicateFilter(),
            reconciler=Strawman,
            announcements_may_wait=False,
            record_events=False,
        )
        self.exchange = add_exchange(self.core, cast(Scripted, self.core.tree), config.order)
        self.routing = self.core.routing

    # ---- channels ---------------------------------------------------------------------------------
    def open(self, link: LinkId) -> None:
        far = link.other_end(self.local.node)
        self._channels[link] = self._world.brokers[far], self._world.delays[self.local.node][far]

    def close(self, link: LinkId) -> None:
        self._channels.pop(link, None)

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        world = self._world
        clock = self._clock
        for link in links:
            if link in self._channels:
                far, delay = self._channels[link]
                world.messages += 1
                if type(message) not in EVENTS:
                    world.on_sent(message, self.local.node, far.local.node)
                clock.call_at(clock.time + delay, partial(far.link_message, link, message))

    def link_message(self, link: LinkId, message: wire.Message) -> None:
        """Receive a message, unless its channel has closed in the meantime."""
        if link in self._channels:
            self.core.link_message(link, message)

    # ---- records and clients ------------------------------------------------------------------------
    def _record(self, kind: str, fields: dict[str, Any]) -> None:
        self._world.on_record(self.local.node, kind, fields)

    def deliver(self, client: str, event: AnyEvent, published_at: float | None = None) -> bool:
        self._world.on_delivered(self.local.node, event)
        return True
