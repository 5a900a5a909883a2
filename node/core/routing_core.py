"""The routing core: the protocols above the link layer, and the notifications between them.

This is the mediator of cugola-murphy-picco-mobile-environment, section 6. A broker runs the core on the radio's link
layer. The papers' simulators and the tests' oracles run the same class on ideal links.
"""

from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import cast

from roamcast.node import wire
from roamcast.node.config import implementations
from roamcast.node.core.base.component import Component, LinkHandlers, RoutedHandlers
from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.core.base.interfaces import (
    Broadcaster,
    Delivery,
    ManagedChannels,
    Neighborhood,
    SourceRouting,
    TreeListener,
)
from roamcast.node.core.base.layer import Layer
from roamcast.node.core.link.channel_load import ChannelLoad
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.link.unicast.one_hop import OneHopTransport
from roamcast.node.core.overlay.tree import Tree
from roamcast.node.core.parts.host import PartHost
from roamcast.node.core.parts.part import NodeServices, Part
from roamcast.node.core.routing import recovery
from roamcast.node.core.routing.constructor import create_strategy
from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.core.routing.interceptor import Interceptor
from roamcast.node.core.routing.reconciler import NEW_ENDS, LinksOnly, Reconciler, Routing
from roamcast.node.core.routing.reconciler import Context as ReconcilerContext
from roamcast.node.core.routing.recovery import Recovery
from roamcast.node.core.routing.strategy import Context, Strategy
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.core.routing.tree_strategy import TreeStrategy
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, NodeId, Route
from roamcast.node.wire.events import AnyEvent, id_of, key_of

type StrategyFactory = Callable[[Context], Strategy]
type ReconcilerFactory = Callable[[ReconcilerContext[Routing]], Reconciler]

# The replaceable components, by their names in schema/config.toml.
STRATEGIES: Mapping[str, StrategyFactory] = implementations("strategy")
RECONCILERS: Mapping[str, ReconcilerFactory] = implementations("reconcile")
RECOVERIES: Mapping[str, Callable[[recovery.Context], Recovery]] = implementations("recovery")


@mypyc_attr(allow_interpreted_subclasses=True)
class RoutingCore:
    """One node's table, tree, strategy, reconciler and recovery, as `endpoint.config` selects them.

    Implements `TreeListener`, `SourceRouteListener` and `RecoveryDelivery` (interfaces.py).

    Args:
        create_tree: Returns the tree protocol, given its listener.
        table, seen: Replace the subscription table and the duplicate filter.
        strategy, reconciler: Replace the classes that the settings select, for variants of an algorithm.
        announcements_may_wait: False if a component of the caller's needs subscriptions to leave at once.

    The other arguments are passed to the strategy; see `routing.strategy.Context`.
    """

    def __init__(
        self,
        *,
        endpoint: Broadcaster,
        channels: ManagedChannels,
        source_router: SourceRouting,
        delivery: Delivery,
        create_tree: Callable[[TreeListener], Tree],
        table: SubscriptionTable | None = None,
        seen: SeenEvents | None = None,
        strategy: StrategyFactory | None = None,
        reconciler: ReconcilerFactory | None = None,
        announcements_may_wait: bool = True,
        record_events: bool = True,
        neighbors: Neighborhood | None = None,
        transport: OneHopTransport | None = None,
        budget: RecoveryBudget | None = None,
        is_busy: Callable[[], bool] = lambda: False,
        signal: Callable[[NodeId], float | None] = lambda node: None,
        parts: PartHost | None = None,
    ) -> None:
        config = endpoint.config
        self._endpoint = endpoint
        self._channels = channels
        self._source_router = source_router
        self._delivery = delivery
        self.committed_links: dict[LinkId, None] = {}  # the tree's links; the routing may have one that is only planned
        self.features = config.features()
        self.table = SubscriptionTable() if table is None else table
        self.seen = SeenEvents(endpoint.env.now, config.signatures, endpoint.limiter) if seen is None else seen
        self.store = EventCache(endpoint)
        if parts is None:  # ideal links have no radio
            parts = PartHost(NodeServices(endpoint=endpoint, neighbors=Neighborhood()))
        self.parts = parts
        self.tree = create_tree(self)
        self.recovery = self._create_recovery()

        self.interceptor = Interceptor(channels)
        if budget is None:  # ideal links share no channel
            monitor = CongestionMonitor(config.data_rate, routed=True)
            budget = RecoveryBudget(endpoint, ChannelLoad(endpoint, Neighborhood(), monitor))
        self.context = ctx = Context(
            endpoint=endpoint,
            channels=self.interceptor,
            tree=self.tree,
            delivery=delivery,
            table=self.table,
            seen=self.seen,
            store=self.store,
            recovery=self.recovery,
            budget=budget,
            record_events=record_events,
            neighbors=neighbors,
            transport=transport,
            signal=signal,
            parts=self.parts,
            has_room=channels.accepts_control,
            is_busy=is_busy,
            announcements_may_wait=announcements_may_wait and config.is_active("announcement_delay"),
        )
        self.routing = (strategy or self._selected_strategy())(ctx)
        # Under mesh routing, this is a null object that never gets a link.
        self.tree_routing = self.routing if isinstance(self.routing, TreeStrategy) else TreeStrategy(ctx)
        self.reconciler = self._create_reconciler(reconciler)

        self.components: list[Component] = []
        self.link_handlers: LinkHandlers = {}
        self.routed_handlers: RoutedHandlers = {}
        # These see each message of a tree link before its handler does, and return True to consume the message.
        self.link_filters: list[Callable[[LinkId, wire.Message], bool]] = []
        self.add(self.routing, self.parts, self.tree, self.reconciler, self.recovery)

    # ---- construction ----------------------------------------------------------------------------------------------
    def _create_recovery(self) -> Recovery | None:
        name = self._endpoint.config.recovery
        if name == "none":
            return None
        ctx = recovery.Context(
            endpoint=self._endpoint,
            channels=self._channels,
            source_router=self._source_router,
            table=self.table,
            seen=self.seen,
            delivery=self,
            tree_links=self.tree_links,
            store=self.store,
        )
        return RECOVERIES[name](ctx)

    def _selected_strategy(self) -> StrategyFactory:
        config = self._endpoint.config
        replacement: StrategyFactory | None = config.strategy_replacement()
        return replacement or partial(create_strategy, STRATEGIES[config.strategy])

    def _create_reconciler(self, variant: ReconcilerFactory | None) -> Reconciler:
        ctx = ReconcilerContext(
            endpoint=self._endpoint,
            channels=self._channels,
            source_router=self._source_router,
            routing=self.tree_routing,
            table=self.tree_routing.table,
        )
        if "tables" not in self.features or not isinstance(self.tree_routing, SubscriptionForwarding):
            return LinksOnly(self.tree_routing)
        create = variant or RECONCILERS[self._endpoint.config.reconcile]
        if Part not in getattr(create, "__mro__", ()):
            return create(cast("ReconcilerContext[Routing]", ctx))
        reconciler = self.parts.allocate(create, "reconcile")
        reconciler.__init__(ctx)
        return cast(Reconciler, reconciler)

    def add(self, *components: Component | None) -> None:
        """Register the components' handlers and hooks. None stands for a component that the settings turn off."""
        for component in components:
            if component is not None:
                self.components.append(component)
                self.link_handlers.update(component.link_handlers)
                self.routed_handlers.update(component.routed_handlers)
            if isinstance(component, Layer):
                self._endpoint.layers.add(component)

    def start(self, discovery: Component | None = None) -> None:
        """Start all components. Neighbor `discovery` starts right after the parts, which add to the beacons."""
        strategy, parts, *others = self.components
        strategy.start()
        parts.start()
        if discovery is not None:
            discovery.start()
        for component in others:
            component.start()

    # ---- queries ---------------------------------------------------------------------------------------------------
    def tree_links(self) -> Collection[LinkId]:
        """Return a live view of the open tree links."""
        return self.routing.links

    def was_routed(self, event: AnyEvent, published_at: float) -> bool:
        """Return whether routing or recovery has brought an event, given its publication time (s)."""
        if self.recovery is not None:
            return self.recovery.has_received(id_of(event), published_at)
        return self.seen.has(*key_of(event), published_at)

    # ---- input from the link layer ---------------------------------------------------------------------------------
    def link_message(self, link: LinkId, message: wire.Message) -> None:
        """Handle a message from the channel of a tree link."""
        for consume in self.link_filters:
            if consume(link, message):
                return
        if handler := self.link_handlers.get(type(message)):
            handler(link, message)
            return
        self._endpoint.dropped("misplaced")  # for example, a SUB at a node that forwards all events
        for component in self.components:
            component.unhandled_link_message(link)

    def routed_message(self, route: Route, message: wire.Message) -> None:
        """Handle a message that was relayed along `route` to this node."""
        if handler := self.routed_handlers.get(type(message)):
            handler(route, message)
        else:
            self._endpoint.dropped("misplaced")

    def link_failed(self, link: LinkId, reason: str) -> None:
        """Report a failed channel to its owner, which is the tree unless a component claims it."""
        if not any(component.claims_failed_link(link) for component in self.components):
            self.tree.link_failed(link, reason)

    # ---- TreeListener ----------------------------------------------------------------------------------------------
    def gained(self, link: LinkId) -> None:
        self.committed_links[link] = None
        self._record_link("link_gained", link)
        self._channels.open(link)
        self.reconciler.gained(link)
        for component in self.components:
            component.link_gained(link)

    def lost(self, link: LinkId, reason: str) -> None:
        self.committed_links.pop(link, None)
        self._record_link("link_lost", link, reason=reason)
        self._channels.close(link)
        self.reconciler.lost(link)
        for component in self.components:
            component.link_lost(link)

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Route | None, role: str) -> None:
        self._endpoint.env.record(
            "link_replaced",
            reconfiguration_id=str(reconfiguration_id),
            lost_link=str(lost),
            new_link=str(new),
            path=None if path is None else list(path),
            role=role,
        )
        if role in NEW_ENDS and path is not None:  # without a path, the link may lead into another tree
            self.tree_routing.note_repair(new)
        self.reconciler.replaced(reconfiguration_id, lost, new, path, role)

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        self._endpoint.env.record("link_abandoned", reconfiguration_id=str(reconfiguration_id))
        self.reconciler.abandoned(reconfiguration_id)

    def tree_changed(self) -> None:
        for component in self.components:
            component.tree_changed()

    # ---- a working link is replaced; the caller updates the channels and the routing itself ------------------------
    def retired(self, link: LinkId) -> None:
        self.committed_links.pop(link, None)
        self._record_link("link_lost", link, reason="exchanged")

    def adopted(self, link: LinkId) -> None:
        self.committed_links[link] = None
        self._record_link("link_gained", link)
        for component in self.components:
            component.link_gained(link)

    def _record_link(self, kind: str, link: LinkId, **fields: object) -> None:
        self._endpoint.env.record(kind, link=str(link), neighbor=link.other_end(self._endpoint.local.node), **fields)

    # ---- RecoveryDelivery ------------------------------------------------------------------------------------------
    def deliver_recovered(self, event: AnyEvent, published_at: float) -> int:
        self.routing.notify_layers(event, published_at, False)
        _, clients = self.routing.table.match(event.attributes)
        return sum(self._delivery.deliver(client, event, published_at) for client in clients)
