"""The broker: builds a node's components, and passes inputs and notifications between them.

This is the mediator of cugola-murphy-picco-mobile-environment, section 6. The listener interfaces that it implements
are documented in interfaces.py. Inputs are handled one at a time, so a callback must not re-enter the broker.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from dataclasses import asdict
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from roamcast.node import exchange, optimize, overlay, reconcile, recovery, wire
from roamcast.node.auth.keys import Keyring
from roamcast.node.auth.signatures import Signatures
from roamcast.node.auth.signing import SigningKeys
from roamcast.node.config import NodeConfig, implementations
from roamcast.node.environment import Environment
from roamcast.node.exchange.coordinator import Exchange
from roamcast.node.exchange.interceptor import Interceptor
from roamcast.node.exchange.make_before_break import MakeBeforeBreak
from roamcast.node.faults import Injection, Injector
from roamcast.node.filters import Attributes, Filter
from roamcast.node.interfaces import (
    Digest,
    HopHandlers,
    LinkHandlers,
    Recovery,
    RoutedHandlers,
    SessionRouter,
    TreeStatus,
)
from roamcast.node.link.channels import ChannelManager
from roamcast.node.link.congestion import CongestionMonitor
from roamcast.node.link.endpoint import Decode, Endpoint
from roamcast.node.link.neighbors import Neighbors
from roamcast.node.link.one_hop import OneHopTransport
from roamcast.node.link.quality import QualityEstimator
from roamcast.node.link.relay import Relay
from roamcast.node.link.source_route import SourceRouter
from roamcast.node.local_clients import Deliver, LocalClients
from roamcast.node.location.geometry import Position
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.optimize import Optimizer
from roamcast.node.optimize.radio_costs import RadioCosts
from roamcast.node.optimize.tap import Tap
from roamcast.node.overlay import Tree
from roamcast.node.overlay.maodv.tree import Maodv
from roamcast.node.reconcile import Reconciler, Routing
from roamcast.node.reconcile.strawman import Strawman
from roamcast.node.roaming.session import Session
from roamcast.node.roaming.sessions import Sessions
from roamcast.node.routing.advertisements import AdvertisedForwarding
from roamcast.node.routing.duplicates import SeenEvents
from roamcast.node.routing.location import LocationForwarding
from roamcast.node.routing.outages import Outages
from roamcast.node.routing.overhearing import Overhearing
from roamcast.node.routing.propagation import MERGE_WINDOW, PropagatingStrategy
from roamcast.node.routing.strategy import Context, Strategy
from roamcast.node.routing.subscription import SubscriptionForwarding
from roamcast.node.routing.table import SubscriptionTable
from roamcast.node.routing.tree_strategy import TreeStrategy
from roamcast.node.schema.config import enabled_features, location_tables_need
from roamcast.node.settings_check import SettingsCheck
from roamcast.node.store import EventStore
from roamcast.node.types import Epoch, EventId, LinkId, NodeId, Peer, Route
from roamcast.node.util.timers import PeriodicTimer
from roamcast.node.wire.events import AnyEvent, id_of, key_of, untagged
from roamcast.node.wire.options import NO_OPTIONS, EventOptions, options_of

if TYPE_CHECKING:
    from roamcast.node.carry.carrier import Carrier

# The replaceable components, by their names in schema/config.toml.
TREES: Mapping[str, Callable[[overlay.Context], Tree]] = implementations("tree")
STRATEGIES: Mapping[str, Callable[[Context], Strategy]] = implementations("strategy")
RECONCILERS: Mapping[str, Callable[[reconcile.Context[Routing]], Reconciler]] = implementations("reconcile")
RECOVERIES: Mapping[str, Callable[[recovery.Context], Recovery]] = implementations("recovery")
OPTIMIZERS: Mapping[str, Callable[[optimize.Context], Optimizer]] = implementations("optimize")


@mypyc_attr(allow_interpreted_subclasses=True)
class Broker:
    """One incarnation of a broker node. A restart needs a new instance.

    With `config.signatures`, only a simulation may omit `signing`. `work_budget` is the number of steps per input
    (util/workqueue.py), or None for no limit. Raises ValueError if settings conflict.
    """

    channel_manager_class: ClassVar[type[ChannelManager]] = ChannelManager  # a subclass may instrument the channels

    def __init__(
        self,
        node: NodeId,
        epoch: Epoch,
        config: NodeConfig,
        env: Environment,
        decode: Decode = wire.decode,
        keys: Keyring | None = None,
        signing: SigningKeys | None = None,
        work_budget: int | None = None,
    ) -> None:
        for conflict in config.conflicts():
            raise ValueError("{}: found {}; {}".format(*conflict))
        self.config = config
        self.env = env  # in real time; the components use the endpoint's, which follows `time_scale`
        self._features = enabled_features(asdict(config))

        # Link layer
        endpoint_class, neighbors_class = getattr(TREES[config.tree], "link_layer", (Endpoint, Neighbors))
        endpoint: Endpoint = endpoint_class(node, epoch, config, env, decode, keys, self.is_established)
        self.endpoint = endpoint
        endpoint.work.budget = work_budget
        self.local = endpoint.local
        self._monitor = monitor = CongestionMonitor(endpoint.config.data_rate)
        self.neighbors: Neighbors = neighbors_class(endpoint, self, monitor, self._is_attached)
        self.signatures = Signatures(endpoint, signing) if config.signatures else None
        self.relay = Relay(endpoint, self.neighbors, monitor)
        self.source_router = SourceRouter(endpoint, self.relay, self)
        self.links = self.channel_manager_class(endpoint, self.neighbors, self, monitor)
        self.relay.on_timeout = self.links.on_timeout = endpoint.fallback.timed_out
        self.qualities = QualityEstimator(endpoint, self.neighbors, self.links)
        self.settings_check = SettingsCheck(endpoint, self.links, check_diameter="renewals" in self._features)

        # Protocols. Those that the settings turn off are None.
        table, seen = SubscriptionTable(), SeenEvents(env.now, config.signatures, endpoint.limiter)
        self.store, self._seen = EventStore(endpoint), seen
        self.carrier: Carrier | None = None
        interceptor = Interceptor(self.links) if "exchanges" in self._features else None
        self.tree = TREES[config.tree](overlay.Context(endpoint, self.neighbors, self.relay, self.links, self))
        self.recovery = self._create_recovery(table, seen)
        ctx = self._routing_context(table, seen, interceptor)
        self.routing = self._create_routing(ctx)
        # Without a tree, this is a null object that never gets a link.
        self.tree_routing = self.routing if isinstance(self.routing, TreeStrategy) else TreeStrategy(ctx)
        self.outages = self._create_outages()
        self.exchange = self._create_exchange(interceptor)
        self.reconciler = self._create_reconciler()
        self.optimizer = self._create_optimizer()
        self.make_before_break = self._create_make_before_break()

        # Clients
        router: SessionRouter = self.routing if self.optimizer is None else Tap(self.routing, self.optimizer)
        advertiser = self.tree_routing if config.advertisements == "on" else None
        self.clients = LocalClients(endpoint, router, advertiser, self.signatures)
        self.sessions = Sessions(
            endpoint, self.neighbors, self.links, router, self.tree, self.source_router, self.signatures
        )
        self.overhearing = self._create_overhearing(seen)

        self._injector: Injector | None = None
        self._register_handlers()
        if config.carry != "none":
            self._require_carrier()

    # ---- construction ----------------------------------------------------------------------------------------------
    def _create_recovery(self, table: SubscriptionTable, seen: SeenEvents) -> Recovery | None:
        if self.config.recovery == "none":
            return None
        ctx = recovery.Context(self.endpoint, self.links, self.source_router, table, seen, self, self._tree_links)
        return RECOVERIES[self.config.recovery](ctx._replace(store=self.store))

    def _routing_context(self, table: SubscriptionTable, seen: SeenEvents, interceptor: Interceptor | None) -> Context:
        config = self.config
        # Exchanges, reconfiguration paths and the bounds of self-stabilization need subscriptions to leave at once.
        may_wait = config.strategy == "subscription" and config.reconcile != "path" and interceptor is None
        return Context(self.endpoint, interceptor or self.links, self.tree, self, table, seen, self.recovery)._replace(
            neighbors=self.neighbors,
            has_room=self.links.accepts_control,
            announcements_may_wait=may_wait,
            transport=OneHopTransport(self.endpoint, self.neighbors, self.source_router, self),
            store=self.store,
            measures_outages=True,
            observe=self._observe,
        )

    def _create_routing(self, ctx: Context) -> Strategy:
        config = self.config
        if config.strategy == "subscription" and config.advertisements == "on":
            return AdvertisedForwarding(ctx)
        if config.location_tables and not location_tables_need(asdict(config)):
            return LocationForwarding(ctx)
        return STRATEGIES[config.strategy](ctx)

    def _create_outages(self) -> Outages | None:
        if not isinstance(self.routing, PropagatingStrategy) or self.config.replay_window <= MERGE_WINDOW:
            return None
        return Outages(self.endpoint, self.links, self.tree, self.routing, self._monitor, self.store)

    def _require_carrier(self) -> Carrier:
        """Return the carrier. Without the setting `carry`, the first retained event creates it."""
        if self.carrier is None:
            from roamcast.node.carry import carrier

            services = self.endpoint, self.neighbors, self.links, self.tree, self.store, self.signatures
            ctx = carrier.Context(*services, self._tree_links, self._subscribers, self._was_routed, self.deliver)
            self.carrier = carrier.Carrier(ctx)
            self._neighbor_down_hooks.append(self.carrier.neighbor_down)
            self.clients.next_revision = self.carrier.retained.next_revision
            self.sessions.on_subscribed = self._subscribed
            self.sessions.on_served = self._deliver_carried
        return self.carrier

    def _create_exchange(self, interceptor: Interceptor | None) -> Exchange | None:
        if interceptor is None:
            return None
        tree, routing = self.tree, self.routing
        assert isinstance(tree, Maodv) and isinstance(routing, SubscriptionForwarding), "required by config.toml"
        return Exchange(exchange.Context(self.endpoint, self.links, interceptor, tree, routing, routing.table, self))

    def _create_reconciler(self) -> Reconciler:
        common, routing = (self.endpoint, self.links, self.source_router), self.tree_routing
        if "tables" in self._features and isinstance(routing, SubscriptionForwarding):
            return RECONCILERS[self.config.reconcile](reconcile.Context(*common, routing, routing.table))
        return Strawman(reconcile.Context(*common, routing, routing.table))  # only adds and removes links

    def _create_optimizer(self) -> Optimizer | None:
        if self.exchange is None or self.config.optimize == "none":
            return None
        costs, routing = RadioCosts(self.endpoint, self.neighbors, self.qualities), self.tree_routing
        ctx = optimize.Context(self.endpoint, self.links, routing.links, self.exchange, costs, routing.table)
        return OPTIMIZERS[self.config.optimize](ctx)

    def _create_make_before_break(self) -> MakeBeforeBreak | None:
        if self.exchange is None or self.config.make_before_break == "off":
            return None
        tree = self.tree
        assert isinstance(tree, Maodv), "required by config.toml"
        return MakeBeforeBreak(self.endpoint, self.neighbors, self.source_router, tree, self.qualities, self.exchange)

    def _create_overhearing(self, seen: SeenEvents) -> Overhearing | None:
        config = self.config
        if not config.overhearing or (config.strategy, config.recovery, config.order) != (
            "subscription",
            "none",
            "none",
        ):
            return None
        overhearing = Overhearing(self.endpoint, seen, self._deliver_overheard)
        self.links.on_overheard = partial(self._overheard, overhearing)
        return overhearing

    def _register_handlers(self) -> None:
        """Merge the components' handler tables and neighbor hooks. Each component defines only those that it needs."""
        components: list[object] = [self.neighbors, self.links, self.relay, self.source_router, self.settings_check]
        components += [self.routing, self.tree, self.reconciler, self.sessions]
        components += [self.outages, self.recovery, self.optimizer, self.make_before_break]

        def merged(table: str) -> dict[type[wire.Message], Any]:
            return dict(entry for component in components for entry in getattr(component, table, {}).items())

        def hooks(name: str) -> list[Any]:
            return [getattr(component, name) for component in components if hasattr(component, name)]

        self._neighbor_up_hooks, self._neighbor_down_hooks = hooks("neighbor_up"), hooks("neighbor_down")
        self.neighbors.beacon_extensions = hooks("beacon_messages")
        self.relay.start(merged("relay_handlers"), self._unhandled)
        self.hop_handlers: HopHandlers = merged("hop_handlers")
        self.hop_handlers[wire.Contact] = self._contact_received
        self.link_handlers: LinkHandlers = self.settings_check.wrap_handlers(merged("link_handlers"))
        self.routed_handlers: RoutedHandlers = merged("routed_handlers")
        # These see each message of a tree link before its handler does, and return True to consume the message.
        self._link_hooks = [self.exchange.received] if self.exchange else []
        self._new_link_callbacks = [self.settings_check.link_gained]
        if self.signatures is not None:
            self._require_signatures(self.signatures)

    def _require_signatures(self, signatures: Signatures) -> None:
        """Verify events on all three paths: flooded, source-routed and over tree links."""

        def hop(handler: Callable[[Peer, Any], None], sender: Peer, message: wire.Message) -> None:
            if signatures.verify(message, sender.node):
                handler(sender, message)

        def routed(handler: Callable[[Route, Any], None], route: Route, message: wire.Message) -> None:
            if signatures.verify(message, route[-2]):
                handler(route, message)

        self.hop_handlers |= {kind: partial(hop, handler) for kind, handler in self.routing.hop_handlers.items()}
        self.routed_handlers = {kind: partial(routed, handler) for kind, handler in self.routed_handlers.items()}
        self._link_hooks.insert(
            0, lambda link, message: not signatures.verify(message, link.other_end(self.local.node))
        )
        if self.config.retransmission:  # ONCE bypasses the channel, so an attacker could use it to reorder events
            del self.hop_handlers[wire.Once]

    # ---- inputs from the world -------------------------------------------------------------------------------------
    def start(self) -> None:
        """Start all components. Call this once."""
        optional = self.outages, self.recovery, self.optimizer, self.make_before_break
        beacons = (
            self.neighbors if self.routing.needs_beacons or self.carrier or self.endpoint.keyed else None
        )  # they carry challenges
        for component in (self.endpoint, self.routing, beacons, self.tree, self.endpoint.traffic, *optional):
            if component is not None:
                component.start()
        if "renewals" in self._features:
            PeriodicTimer(self.env, self.config.refresh, self._renew_leases).set(self.env.random.random())

    def _renew_leases(self) -> None:
        self.clients.advertising.refresh()
        self.routing.refresh(self.clients.subscriptions() + self.sessions.subscriptions())

    def stop(self) -> None:
        """Shut down and reset all links, so that neighbors repair at once. The world must run no timer afterwards."""
        if not self.endpoint.running:
            return
        for link in self._tree_links():
            self.endpoint.unicast(link.other_end(self.local.node), wire.Reset(link.link_token))
        self.sessions.stop()
        self.neighbors.stop()
        self.endpoint.stop()

    def datagram_received(self, datagram: bytes, signal: int | None = None, source: bytes = b"") -> bool:
        """Handle a datagram, and return whether it was accepted. A rejected datagram changes only a counter.

        `signal` is the received power in dBm, if known. For `source`, see `Environment.source`.
        """
        accepted = self.endpoint.received(datagram, source, self.neighbors.heard)
        if accepted is None:
            return False
        sender = accepted.sender
        self._monitor.count(len(datagram))
        if signal is not None:
            self.qualities.heard(sender.node, signal)
        for message in accepted.messages:
            if type(message) is wire.Beat:  # most messages, so a direct call pays
                self.neighbors.on_beat(sender, message)
            elif (handler := self.hop_handlers.get(type(message))) is None:
                self.endpoint.dropped("misplaced")
                self._unhandled(sender, message)
            else:
                handler(sender, message)
        return True

    def _unhandled(self, sender: Peer, message: wire.Message) -> None:
        if sender.node in self.neighbors.two_way:
            self.settings_check.unhandled_message(sender.node, message)

    def flush_records(self) -> None:
        """Record the pending traffic counters, because the run ends without `stop`."""
        self.endpoint.flush_records()

    def inject(self, injection: Injection) -> None:
        """Corrupt the routing state for an experiment, and record the routing table from now on."""
        if self._injector is None:
            self._injector = Injector(self.endpoint, self.routing, self.link_handlers)
            self._injector.start(self.sessions, self.clients.advertising)
            self._link_hooks.append(self._injector.intercept)
            self._new_link_callbacks.append(self._injector.link_gained)
        self._injector.inject(injection)

    def set_position(self, position: Position) -> None:
        """Tell the node where it is. The position holds until the next call."""
        self.clients.locator.update(position)
        if (point := self.clients.locator.point) is not None:
            self.routing.position_changed(*point)

    def rekey(self, keys: Keyring) -> None:
        """Replace the group keys; see `Endpoint.rekey`."""
        self.endpoint.rekey(keys)

    def change_signing(self, signing: SigningKeys) -> None:
        """Replace the signing key and the roster. Raises ValueError if signatures are off."""
        if self.signatures is None:
            raise ValueError("this node started without signatures; start it again to turn them on")
        self.signatures.set_keys(signing)

    # ---- inputs from local clients, documented in LocalClients -----------------------------------------------------
    def attach(self, client: str, deliver: Deliver, recovered: Deliver | None = None) -> None:
        self.clients.attach(client, deliver, recovered)

    def detach(self, client: str) -> None:
        self.clients.detach(client)
        if self.carrier is not None:
            self.carrier.retained.remove_client(client)

    def subscribe(self, client: str, subscription: Filter | str) -> Filter:
        parsed = self.clients.subscribe(client, subscription)
        self._subscribed(client, [parsed])
        return parsed

    def unsubscribe(self, client: str, subscription: Filter | str) -> None:
        self.clients.unsubscribe(client, subscription)

    def advertise(self, client: str, advertisement: Filter | str) -> Filter:
        return self.clients.advertise(client, advertisement)

    def unadvertise(self, client: str, advertisement: Filter | str) -> bool:
        return self.clients.unadvertise(client, advertisement)

    def publish(
        self, client: str, attributes: Mapping[str, object], payload: bytes = b"", options: EventOptions = NO_OPTIONS
    ) -> EventId:
        return self.clients.publish(client, attributes, payload, options)

    # ---- queries ---------------------------------------------------------------------------------------------------
    def is_established(self, node: NodeId) -> bool:
        """Return whether the node is a two-way neighbor or an attached device."""
        session = self.sessions.by_device.get(node)
        return node in self.neighbors.two_way or session is not None and session.link is not None

    def _is_attached(self, device: Peer) -> bool:
        return self.sessions.is_attached(device)

    def _tree_links(self) -> Collection[LinkId]:
        return self.routing.links

    # ---- NeighborListener ------------------------------------------------------------------------------------------
    def neighbor_up(self, peer: Peer) -> None:
        for hook in self._neighbor_up_hooks:
            hook(peer)

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self.relay.abandon(peer.node)
        for hook in self._neighbor_down_hooks:
            hook(peer, reason)

    def suspected(self, peer: Peer, tries: int) -> None:
        self.tree.suspected(peer, tries)

    def hello_received(self, peer: Peer, hello: wire.Hello, digests: list[Digest], repeated: bool) -> None:
        self.tree.hello_received(peer, hello)
        if not repeated:
            self.routing.hello_received(peer.node, hello)
            self.settings_check.hello_received(peer.node, hello)
        if self.carrier is not None:
            self.carrier.hello_received(peer, hello)
        if digests and self.config.digest:
            self.tree_routing.digests_received(peer.node, digests)

    def tree_neighbors(self) -> list[NodeId]:
        return [link.other_end(self.local.node) for link in self.routing.links]

    def tree_status(self) -> TreeStatus:
        return self.tree.status()

    def digests(self) -> list[Digest]:
        return self.tree_routing.digests() if self.config.digest else []

    # ---- LinkListener and SourceRouteListener ----------------------------------------------------------------------
    def link_message(self, link: LinkId, message: wire.Message) -> None:
        for hook in self._link_hooks:
            if hook(link, message):
                return
        if handler := self.link_handlers.get(type(message)):
            handler(link, message)
        else:  # for example, a SUB at a node that forwards all events
            self.endpoint.dropped("misplaced")
            self.settings_check.announce(link)

    def link_failed(self, link: LinkId, reason: str) -> None:
        if reason == "channel":  # first, so that the repair avoids the unresponsive neighbor
            self.neighbors.channel_failed(link.other_end(self.local.node))
        if self.exchange is None or not self.exchange.link_failed(link):
            self.tree.link_failed(link, reason)

    def link_unanswered(self, link: LinkId, since: float) -> None:
        self.neighbors.unanswered(link.other_end(self.local.node), since)

    def link_pending(self, link: LinkId) -> bool:
        return self.tree.link_pending(link)

    def confirm_pending_link(self, link: LinkId) -> None:
        self.tree.confirm_pending_link(link)

    def routed_message(self, route: Route, message: wire.Message) -> None:
        if handler := self.routed_handlers.get(type(message)):
            handler(route, message)
        else:
            self.endpoint.dropped("misplaced")

    # ---- TreeListener and ExchangeListener -------------------------------------------------------------------------
    def gained(self, link: LinkId) -> None:
        self._record_link("link_gained", link)
        self.links.open(link)
        if self.outages is not None:
            self.outages.link_gained(link)
        self.reconciler.gained(link)
        for callback in self._new_link_callbacks:
            callback(link)

    def lost(self, link: LinkId, reason: str) -> None:
        self._record_link("link_lost", link, reason=reason)
        self.links.close(link)
        self.reconciler.lost(link)
        if self.exchange is not None:
            self.exchange.lost(link)

    def replaced(self, reconfiguration_id: LinkId, lost: LinkId, new: LinkId, path: Route | None, role: str) -> None:
        ids = {"reconfiguration_id": str(reconfiguration_id), "lost_link": str(lost), "new_link": str(new)}
        self.env.record("link_replaced", **ids, path=None if path is None else list(path), role=role)
        if role in reconcile.NEW_ENDS:
            self.tree_routing.note_repair(new)
        self.reconciler.replaced(reconfiguration_id, lost, new, path, role)

    def abandoned(self, reconfiguration_id: LinkId) -> None:
        self.env.record("link_abandoned", reconfiguration_id=str(reconfiguration_id))
        self.reconciler.abandoned(reconfiguration_id)

    def tree_changed(self) -> None:
        self.settings_check.path_observed(self.tree.status().depth)
        self.tree_routing.tree_changed()
        if self.outages is not None:
            self.outages.tree_changed()

    def retired(self, link: LinkId) -> None:
        self._record_link("link_lost", link, reason="exchanged")

    def adopted(self, link: LinkId) -> None:
        self._record_link("link_gained", link)
        for callback in self._new_link_callbacks:
            callback(link)

    def _record_link(self, kind: str, link: LinkId, **fields: object) -> None:
        self.env.record(kind, link=str(link), neighbor=link.other_end(self.local.node), **fields)

    # ---- Delivery and RecoveryDelivery -----------------------------------------------------------------------------
    def deliver(self, client: str, event: AnyEvent, published_at: float | None = None) -> bool:
        if (event.options or self.carrier is not None) and not self._is_due(client, event, published_at):
            return False
        if published_at is None:  # a late event may have crossed several trees
            self.settings_check.path_observed(event.hop_count)
        elif self.signatures is not None:
            published_at = self.signatures.clamp_publication_time(published_at)
        if self.optimizer is not None:
            self.optimizer.consumed(id_of(event))
        session = self.sessions.hops.get(client)
        if session is not None:
            return session.deliver(untagged(event), published_at)
        if client not in self.clients:  # a corrupt table entry can outlive its client
            return False
        subscribed_by = None if event.options and options_of(event).is_value else published_at
        if subscribed_by is not None and not self.clients.was_subscribed(client, event.attributes, subscribed_by):
            return False
        if self.overhearing and self.overhearing.was_delivered(event, published_at) and not options_of(event).key:
            return False
        self.clients.deliver(client, untagged(event), recovered=published_at is not None)
        return True

    def _overheard(self, overhearing: Overhearing, sender: NodeId, message: wire.Message) -> None:
        now = self.endpoint.env.now()
        event, age = (message.event, message.age) if type(message) is wire.Late else (message, 0)
        if type(event) is not wire.Event or not self.clients.has_subscriber(event.attributes, now):
            return
        if options_of(event).key:  # carrying brings retained events to every node
            return
        if overhearing.is_new(event) and (self.signatures is None or self.signatures.verify(message, sender)):
            overhearing.hold(event, now - age / 1000)

    def _deliver_overheard(self, event: wire.Event, published_at: float) -> None:
        if self.signatures is not None:
            published_at = self.signatures.clamp_publication_time(published_at)
        for client in self.clients.subscribers(event.attributes, published_at):
            if self._is_due(client, event, published_at):
                self.clients.deliver(client, event, recovered=True)

    def deliver_recovered(self, event: AnyEvent, published_at: float) -> int:
        self._observe(event, published_at, False)
        _, clients = self.routing.table.match(event.attributes)
        return sum(self.deliver(client, event, published_at) for client in clients)

    # ---- lifetimes, carried events and retained values -------------------------------------------------------------
    def _observe(self, event: AnyEvent, published_at: float | None, published_here: bool) -> None:
        if self.carrier is not None or options_of(event).key:
            self._require_carrier().observe(event, published_at, published_here)

    def _contact_received(self, sender: Peer, message: wire.Contact) -> None:
        self._require_carrier().contacts.contact_received(sender, message)

    def _subscribers(self, attributes: Attributes) -> list[str]:
        devices = [
            hop
            for hop, session in self.sessions.hops.items()
            if any(subscription.matches(attributes) for subscription in session.filters.values())
        ]
        return self.clients.subscribers(attributes, self.endpoint.env.now()) + devices

    def _was_routed(self, event: AnyEvent, published_at: float) -> bool:
        if self.recovery is not None:
            return self.recovery.has_received(id_of(event), published_at)
        return self._seen.has(*key_of(event), published_at)

    def _is_due(self, client: str, event: AnyEvent, published_at: float | None) -> bool:
        """Return False for an event that has expired, was replaced, or has reached the client by carrying."""
        lifetime = self.store.lifetime(event)
        if lifetime and published_at is not None and published_at + lifetime < self.endpoint.env.now():
            return False
        # A device has its own duplicate filter.
        return self.carrier is None or self.carrier.admit(
            client if client in self.clients else None, event, published_at
        )

    def _deliver_carried(self, session: Session) -> None:
        """Send carried events to a device that has just attached. The device drops those that it has seen."""
        room = self.config.client_buffer // 2 - session.buffer.bytes  # the other half is for fresh events
        for entry in self._require_carrier().latest(session.filters.values(), room):
            session.deliver(untagged(entry.event), entry.published_at)

    def _subscribed(self, client: str, filters: list[Filter]) -> None:
        """Deliver the matching retained values, after the client's request has been answered."""

        def deliver_values(carrier: Carrier) -> None:
            for entry in carrier.retained.matching(filters):
                if client in self._subscribers(entry.event.attributes):
                    self.deliver(client, entry.event, entry.published_at)

        if self.carrier is not None:
            self.env.call_later(0.0, partial(deliver_values, self.carrier))
