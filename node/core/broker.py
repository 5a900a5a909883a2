"""The core of a broker: runs the routing core on the link layer, and serves local clients and roaming clients.

Each component gets its collaborators in its constructor. One that must reach a later component calls the broker, whose
listener interfaces are documented in base/interfaces.py.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, ClassVar

from roamcast.node import wire
from roamcast.node.config import NodeConfig, implementations
from roamcast.node.core import overlay
from roamcast.node.core.base.component import Component, HopHandlers
from roamcast.node.core.base.group_commit import Database
from roamcast.node.core.base.interfaces import Digest, TreeListener, TreeStatus
from roamcast.node.core.delivery import EventDelivery
from roamcast.node.core.link.auth.keys import Keyring
from roamcast.node.core.link.channel_load import ChannelLoad
from roamcast.node.core.link.congestion import CongestionMonitor
from roamcast.node.core.link.endpoint import Decode
from roamcast.node.core.link.fallback import GRAY_ZONE_BEACONS
from roamcast.node.core.link.quality import QualityEstimator
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.core.link.unicast.one_hop import OneHopTransport
from roamcast.node.core.link.unicast.relay import Relay
from roamcast.node.core.link.unicast.source_route import SourceRouter
from roamcast.node.core.node import Node
from roamcast.node.core.overlay.tree import Tree, TreeClass
from roamcast.node.core.parts.drop_policy import choose_entry
from roamcast.node.core.parts.host import PartHost
from roamcast.node.core.parts.part import NodeServices
from roamcast.node.core.roaming.sessions import Sessions
from roamcast.node.core.routing.local_clients import LocalClients
from roamcast.node.core.routing.restart_filter import RestartFilter
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.core.settings_check import SettingsCheck
from roamcast.node.environment import Environment
from roamcast.node.filters import Filter
from roamcast.node.filters.location.geometry import Position
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import Epoch, LinkId, NodeId, Peer, Route
from roamcast.node.util.timers import PeriodicTimer
from roamcast.node.wire.events import AnyEvent
from roamcast.node.wire.messages import Beat

TREES: Mapping[str, TreeClass] = implementations("tree")  # by their names in schema/config.toml


@mypyc_attr(allow_interpreted_subclasses=True)
class BaseBroker(Node):
    """A broker without layers. Call `install` before `start`. Raises ValueError if settings conflict.

    `work_budget` is the number of steps per input (util/workqueue.py), or None for no limit.
    """

    # A subclass may instrument these.
    channel_manager_class: ClassVar[type[ChannelManager]] = ChannelManager
    core_class: ClassVar[type[RoutingCore]] = RoutingCore

    def __init__(
        self,
        node: NodeId,
        epoch: Epoch,
        config: NodeConfig,
        env: Environment,
        decode: Decode,
        keys: Keyring | None,
        work_budget: int | None,
    ) -> None:
        for conflict in config.conflicts():
            raise ValueError("{}: found {}; {}".format(*conflict))
        self.config = config
        self.env = env  # in real time; the components use the endpoint's, which follows `time_scale`

        # Link layer
        tree_class = TREES[config.tree]
        endpoint = tree_class.endpoint_class(node, epoch, config, env, decode, keys, self.is_established)
        self.endpoint = endpoint
        endpoint.work.budget = work_budget
        self.local = endpoint.local
        self._monitor = monitor = CongestionMonitor(endpoint.config.data_rate, routed="routed" in config.features())
        self.neighbors = tree_class.neighbors_class(endpoint, self, monitor, self._is_attached, self._is_idle)
        self.relay = Relay(endpoint, self.neighbors, monitor, self._unicast_lost)
        self.load = ChannelLoad(endpoint, self.neighbors, monitor)
        self.budget = RecoveryBudget(endpoint, self.load)
        self.source_router = SourceRouter(endpoint, self.relay, self, on_recovery=self.load.count_unicast)
        self.links = self.channel_manager_class(endpoint, self.neighbors, self, monitor, self._unicast_lost)
        self.qualities = QualityEstimator(endpoint, self.neighbors, self.links)
        transport = OneHopTransport(endpoint, self.neighbors, self.source_router, self)
        services = NodeServices(
            endpoint=endpoint, neighbors=self.neighbors, transport=transport, last_signal=self.qualities.last_signal
        )
        services.load = self.load.share
        services.waiting = lambda: self.links.waiting() + self.source_router.waiting()
        self.parts = PartHost(services, self.source_router)

        # Protocols. Those that the settings turn off are None.
        self.core = core = self.core_class(
            endpoint=endpoint,
            channels=self.links,
            source_router=self.source_router,
            delivery=self,
            create_tree=self._create_tree,
            neighbors=self.neighbors,
            transport=transport,
            budget=self.budget,
            is_busy=self.relay.is_busy,
            signal=self.qualities.signal,
            parts=self.parts,
        )
        self.tree = core.tree
        self.routing = core.routing
        self.store = core.store
        self._create_drop_policy()
        self.settings_check = SettingsCheck(endpoint, self.links)

        # Clients
        advertiser = self.core.tree_routing if "advertised" in config.features() else None
        self.database = Database(env, node)
        self.clients = LocalClients(endpoint, self.routing, advertiser, RestartFilter(endpoint, self.database))
        self.sessions = Sessions(
            endpoint, self.neighbors, self.links, self.routing, self.tree, self.source_router, self.budget, self.parts
        )
        self.delivery = EventDelivery(endpoint, self.clients, self.sessions, self.store)

        self.hop_handlers: HopHandlers = {}
        self._beacon_layers = endpoint.layers.with_hook("hello_received")
        self._overhearing_layers = endpoint.layers.with_hook("overheard")
        self._delivering_layers = endpoint.layers.with_hook("delivering")

    # ---- construction ----------------------------------------------------------------------------------------------
    def _create_tree(self, listener: TreeListener) -> Tree:
        ctx = overlay.Context(
            endpoint=self.endpoint,
            neighbors=self.neighbors,
            relay=self.relay,
            channels=self.links,
            listener=listener,
            parts=self.parts,
        )
        return TREES[self.config.tree](ctx)

    def _create_drop_policy(self) -> None:
        if cls := implementations("cache_eviction").get(self.config.cache_eviction):
            policy = self.parts.allocate(cls, "recovery")
            policy.__init__()
            self.store.drop_policy = partial(choose_entry, policy)

    def install(self, *layers: Component | None) -> None:
        """Add the layers, and merge the handlers of all components. None stands for a layer that is turned off."""
        self.core.add(self.settings_check, self.sessions, *layers)
        relay_handlers: HopHandlers = {}
        link_layer: list[Component] = [self.neighbors, self.load, self.links, self.relay, self.source_router]
        for component in link_layer + self.core.components:
            self.hop_handlers.update(component.hop_handlers)
            relay_handlers.update(component.relay_handlers)
        self.neighbors.beacon_additions.append(self.routing.beacon_status)
        self.neighbors.beacon_additions.append(self.load.for_beacon)
        self.relay.set_handlers(relay_handlers, self._unhandled)
        self.neighbors.periodic_additions.append(self.routing.beacon_messages)
        self.neighbors.periodic_additions.append(self.parts.beacon_messages)
        for layer in self.endpoint.layers.with_hook("beacon_messages"):
            self.neighbors.periodic_additions.append(layer.beacon_messages)
        for layer in self.endpoint.layers:
            self.sessions.session_handlers.update(layer.session_handlers)
        if self._overhearing_layers:
            self.links.on_overheard = self._overheard
        self.core.link_handlers = self.settings_check.wrap_handlers(self.core.link_handlers)
        if self.endpoint.layers.with_hook("admits"):
            self._require_admission()
        self.hop_handlers = self.settings_check.wrap_hop_handlers(self.hop_handlers, self._unhandled)

    def _require_admission(self) -> None:
        """Let the layers check events on all three paths: flooded, source-routed and over tree links."""
        admit = self.endpoint.layers.admit

        def hop(handler: Callable[[Peer, Any], None], sender: Peer, message: wire.Message) -> None:
            if admit(message, sender.node):
                handler(sender, message)

        def routed(handler: Callable[[Route, Any], None], route: Route, message: wire.Message) -> None:
            if admit(message, route[-2]):
                handler(route, message)

        self.hop_handlers |= {kind: partial(hop, handler) for kind, handler in self.routing.hop_handlers.items()}
        self.core.routed_handlers = {
            kind: partial(routed, handler) for kind, handler in self.core.routed_handlers.items()
        }
        self.core.link_filters.insert(0, lambda link, message: not admit(message, link.other_end(self.local.node)))
        if self.config.retransmission:  # ONCE bypasses the channel, so an attacker could use it to reorder events
            del self.hop_handlers[wire.Once]

    # ---- inputs from the world -------------------------------------------------------------------------------------
    def start(self) -> None:
        """Start all components. Call this once."""
        self.endpoint.start()
        self.database.open()
        # With a group key, beacons carry the challenges.
        needs_beacons = self.endpoint.keyed or self.routing.needs_beacons
        needs_beacons |= self.parts.needs_beacons() or self._uses_contacts()
        self.core.start(discovery=self.neighbors if needs_beacons else None)
        self.endpoint.traffic.start()
        if "renewals" in self.core.features:
            PeriodicTimer(self.env, self.config.refresh, self._renew_leases).set(self.env.random.random())

    def _renew_leases(self) -> None:
        self.clients.advertising.refresh()
        self.routing.refresh(self._subscriptions())

    def stop(self) -> None:
        """Shut down and reset all links, so that neighbors repair at once. The world must run no timer afterwards."""
        if not self.endpoint.running:
            return
        for link in self.core.tree_links():
            self.endpoint.unicast(link.other_end(self.local.node), wire.Reset(link.link_token))
        self.sessions.stop()
        self.neighbors.stop()
        self.database.close()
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
            if type(message) is Beat:  # most messages, so a direct call pays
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

    def set_position(self, position: Position) -> None:
        """Tell the node where it is. The position holds until the next call."""
        self.clients.locator.update(position)
        if (point := self.clients.locator.point) is not None:
            self.routing.position_changed(*point)
            self.parts.position_changed(*point)

    # ---- queries ---------------------------------------------------------------------------------------------------
    def is_established(self, node: NodeId) -> bool:
        """Return whether the node is a two-way neighbor or an attached roaming client."""
        session = self.sessions.by_client.get(node)
        return node in self.neighbors.two_way or (session is not None and session.link is not None)

    def is_congested(self) -> bool:
        """Return whether publishers should slow down: events pile up here, or this node helps to fill the channel."""
        return (
            self.links.is_congested()
            or self.source_router.has_backlog()
            or self.routing.has_backlog()
            or self.load.is_heavy_sender()
        )

    def _subscriptions(self) -> list[tuple[str, Filter]]:
        return self.clients.subscriptions() + self.sessions.subscriptions()

    def _is_idle(self) -> bool:
        """Return whether no protocol needs to learn quickly of new and broken links."""
        if self.sessions.by_client or (self.routing.tracks_links() and not self._is_steady_leaf()):
            return False
        return not any(layer.tracks_links() for layer in self.endpoint.layers.with_hook("tracks_links"))

    def _is_steady_leaf(self) -> bool:
        """Return whether nobody waits for this node's beacons: only children replace a link, and newcomers speak up."""
        if not self.neighbors.is_steady() or not self.routing.is_on_tree():
            return False
        return self.tree_neighbors() == [self.tree.status().parent]

    def _uses_contacts(self) -> bool:
        return any(layer.uses_contacts() for layer in self.endpoint.layers.with_hook("uses_contacts"))

    def _is_attached(self, roaming_client: Peer) -> bool:
        return self.sessions.is_attached(roaming_client)

    # ---- NeighborListener ------------------------------------------------------------------------------------------
    def neighbor_up(self, peer: Peer) -> None:
        for component in self.core.components:
            component.neighbor_up(peer)

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self.relay.abandon(peer.node)
        for component in self.core.components:
            component.neighbor_down(peer, reason)

    def suspected(self, peer: Peer, tries: int) -> None:
        self.tree.suspected(peer, tries)

    def hello_received(self, peer: Peer, hello: wire.Hello, digests: list[Digest], repeated: bool) -> None:
        if not (self.neighbors.is_sparse() and self._uses_contacts()):  # a brief contact is not worth a merge of trees
            self.tree.hello_received(peer, hello)
        if not repeated:
            self.routing.hello_received(peer.node, hello)
            self.settings_check.hello_received(peer.node, hello)
        for layer in self._beacon_layers:
            layer.hello_received(peer, hello)
        if digests and self.config.digest:
            self.core.tree_routing.digests_received(peer.node, digests)

    def tree_neighbors(self) -> list[NodeId]:
        return [link.other_end(self.local.node) for link in self.routing.links]

    def tree_status(self) -> TreeStatus:
        status = self.tree.status()
        return status._replace(repairing=True) if self.tree.suspended else status  # so that no neighbor tries to join

    def digests(self) -> list[Digest]:
        return self.core.tree_routing.digests() if self.config.digest else []

    # ---- LinkListener and SourceRouteListener ----------------------------------------------------------------------
    def link_message(self, link: LinkId, message: wire.Message) -> None:
        self.core.link_message(link, message)

    def link_failed(self, link: LinkId, reason: str) -> None:
        if reason == "channel":  # first, so that the repair avoids the unresponsive neighbor
            self.neighbors.channel_failed(link.other_end(self.local.node))
        self.core.link_failed(link, reason)

    def link_unanswered(self, link: LinkId, since: float) -> None:
        self.neighbors.unanswered(link.other_end(self.local.node), since)

    def _unicast_lost(self, node: NodeId) -> None:
        if all(self.neighbors.beacons(node)[-GRAY_ZONE_BEACONS:]):
            self.endpoint.fallback.timed_out(node)

    def _overheard(self, sender: NodeId, message: wire.Message) -> None:
        for layer in self._overhearing_layers:
            layer.overheard(sender, message)

    def link_pending(self, link: LinkId) -> bool:
        return self.tree.link_pending(link)

    def confirm_pending_link(self, link: LinkId) -> None:
        self.tree.confirm_pending_link(link)

    def routed_message(self, route: Route, message: wire.Message) -> None:
        self.core.routed_message(route, message)

    # ---- Delivery ----------------------------------------------------------------------------------------------------
    def deliver(self, client: str, event: AnyEvent, published_at: float | None = None) -> bool:
        for layer in self._delivering_layers:
            layer.delivering(event, published_at)
        return self.delivery.deliver(client, event, published_at)
