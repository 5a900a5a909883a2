"""The strategy `adaptive`: subscription forwarding, with `shortest_path` beside it while the mode needs that.

Both share the duplicate filter and the store, and every new event passes through `_route` once, however it arrived. So
no change of mode can deliver an event twice, and each protocol can resend the events that the other has brought.

A node in dual mode joins two regions, like a multicast border router (RFC 2715, section 3): it subscribes to all events
of both, floods those from its tree, and passes the others to its tree.

mode.py has the states. The tree is suspended exactly in BROADCAST. `shortest_path` runs in DUAL and BROADCAST, and for
REPORT_LIFETIME after the return to TREE or after a routed event has arrived there.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Sequence

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.overlay.maodv.tree import Maodv
from roamcast.node.routing.announcements.announced import WILDCARD
from roamcast.node.routing.propagation import REPAIR_WINDOW
from roamcast.node.routing.strategy import Context
from roamcast.node.routing.subscription import SubscriptionForwarding
from roamcast.node.routing.table import FilterHash
from roamcast.node.strategies.adaptive.conditions import ConditionEstimator
from roamcast.node.strategies.adaptive.mode import REPORT_LIFETIME, Mode, ModeSelector
from roamcast.node.strategies.adaptive.replay import MeshWithReplay
from roamcast.node.strategies.mesh.forwarding import LATE_AFTER
from roamcast.node.types import LinkId, NodeId, Peer, Route
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import AnyEvent

# Outside the mode TREE, this hop holds the wildcard in the routing table. No client can have an empty name.
BROADCAST_HOP = ""
# The latest sequence number is remembered for this many publishers, which bounds the memory.
MAX_SOURCES = 1024
# An event counts as overtaken if it is at most this many sequence numbers behind. A longer jump back is a restart or a
# forgery.
MAX_GAP = 64
# These messages belong to `shortest_path`, and are ignored while that does not run.
MESH_MESSAGES = (
    wire.StrategyEvent,
    wire.BroadcastFragment,
    wire.Neighbors,
    wire.Distances,
    wire.HostFilters,
    wire.MplSummary,
    wire.MplRequest,
)


class AdaptiveForwarding(SubscriptionForwarding):
    """Forwards events as `selector.mode` says."""

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        assert isinstance(ctx.tree, Maodv), "required by config.toml"
        self._ctx = ctx
        self._started_at = -math.inf  # s
        self._tree = ctx.tree
        self._latest: BoundedDict[NodeId, tuple[int, int]] = BoundedDict(MAX_SOURCES)  # epoch and sequence
        assert ctx.neighbors is not None, "the strategy needs a radio"
        self._estimator = ConditionEstimator(self._env, ctx.neighbors, ctx.is_busy)
        self.selector = ModeSelector(ctx.endpoint, self._estimator, ctx.budget.load, self._mode_changed)
        self._mesh: MeshWithReplay | None = None
        self._mesh_timer: Timer | None = None
        self.hop_handlers[wire.Mode] = self.selector.report_received
        for kind in MESH_MESSAGES:
            self.hop_handlers[kind] = self._mesh_message_received
        self.routed_handlers[wire.StrategyEvent] = self._routed_event_received

    def start(self) -> None:
        super().start()
        self._started_at = self._env.now()
        self._estimator.start()

    def mode(self) -> str:
        return self.selector.mode.name.lower()

    # ---- neighbors
    def beacon_messages(self) -> tuple[wire.Message, ...]:
        return self.selector.triggered_update()

    def beacon_status(self) -> tuple[wire.Message, ...]:
        report = self.selector.for_beacon()
        return report if self._mesh is None or self.selector.mode is Mode.TREE else report + self._mesh.beacon_status()

    def tracks_links(self) -> bool:
        return self.selector.mode is not Mode.BROADCAST

    def neighbor_towards(self, host: NodeId) -> NodeId | None:
        return None if self._mesh is None else self._mesh.neighbor_towards(host)

    def has_backlog(self) -> bool:
        return self._mesh is not None and self._mesh.has_backlog()

    def neighbor_up(self, peer: Peer) -> None:
        if self._mesh is not None:
            self._mesh.neighbor_up(peer)

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self._estimator.count_break()
        if self._mesh is not None:
            self._mesh.neighbor_down(peer, reason)

    # ---- local clients
    def refresh(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        super().refresh(subscriptions)
        self._announce_filters(self._env.now())

    def unsubscribe_all(self, client: str, keys: Sequence[FilterHash]) -> None:
        super().unsubscribe_all(client, keys)
        self._announce_filters(self._env.now())

    def _announce_filters(self, since: float) -> None:
        """Tell the nodes without a tree which events to send here. New filters count from `since` (s)."""
        if self._mesh is None:
            return
        filters: list[Filter] = []
        if self.selector.mode is Mode.DUAL:
            filters.append(WILDCARD)
        if self.selector.mode is not Mode.TREE:
            for hop, of_hop in self.table.by_hop().items():
                if type(hop) is str and hop != BROADCAST_HOP:
                    filters += of_hop.values()
        self._mesh.announce(filters, since)

    # ---- changes of mode
    def _mode_changed(self, previous: Mode) -> None:
        mode = self.selector.mode
        if mode is Mode.BROADCAST:
            self._tree.suspend()
        elif previous is Mode.BROADCAST:
            self._tree.resume()
            self._start_mesh().exclude_from_backfill()
        if previous is Mode.TREE:
            self._start_mesh()
            self.add_entry(BROADCAST_HOP, WILDCARD, self._env.now() - REPAIR_WINDOW)
        elif mode is Mode.TREE:
            self.remove_entry(BROADCAST_HOP, WILDCARD.hash)
            self._stop_mesh_later()
        self._announce_filters(self._started_at if previous is Mode.TREE else self._env.now())
        self.flush()

    def _start_mesh(self) -> MeshWithReplay:
        if self._mesh_timer is not None:
            self._mesh_timer.cancel()
        if self._mesh is None:
            self._mesh = MeshWithReplay(self._ctx, self._started_at, self._mesh_event_received)
        return self._mesh

    def _stop_mesh_later(self) -> None:
        """Go on for a while, because neighbors rely on this node until they learn of its mode."""
        self._mesh_timer = self._env.call_later(REPORT_LIFETIME, self._stop_mesh)

    def _stop_mesh(self) -> None:
        if self._mesh is not None:
            self._mesh.stop()
        self._mesh = None

    # ---- events

    def _mesh_message_received(self, sender: Peer, message: wire.Message) -> None:
        if self._mesh is not None:
            self._mesh.hop_handlers[type(message)](sender, message)

    def _routed_event_received(self, route: Route, message: wire.StrategyEvent) -> None:
        mesh = self._mesh
        if mesh is None:  # the sender has its acknowledgement, so the event must go on
            mesh = self._start_mesh()
            self._stop_mesh_later()
        mesh.routed_handlers[wire.StrategyEvent](route, message)

    def next_hops(self, event: AnyEvent, in_link: LinkId | None) -> tuple[list[LinkId], list[str]]:
        links, clients = self.table.match(event.attributes)
        if self.selector.mode is not Mode.TREE:
            links = [link for link in links if not self.selector.takes_broadcasts(link.other_end(self._local))]
            clients = [client for client in clients if client != BROADCAST_HOP]
        return links, clients

    def backfill(self, link: LinkId, filters: Collection[Filter], since: float | None) -> None:
        """Backfill only where the tree carries the events.

        Few nodes have seen a routed event, so a tree that forms again would carry its whole window a second time.
        """
        if self.selector.mode is Mode.TREE or not self.selector.takes_broadcasts(link.other_end(self._local)):
            super().backfill(link, filters, since)

    def _route(self, event: AnyEvent, in_link: LinkId | None, published_at: float | None = None) -> None:
        """Route an event from a local client or a tree link."""
        self._route_overtaken_as_late(event, in_link, published_at)
        if self._mesh is not None:
            sender = None if in_link is None else in_link.other_end(self._local)
            self._mesh.inject(event, sender, published_at)

    def _mesh_event_received(self, event: AnyEvent, published_at: float | None) -> None:
        self._route_overtaken_as_late(event, None, published_at)

    def _is_overtaken(self, event: AnyEvent) -> bool:
        """Note a new event, and return whether a later one of its publisher has come first."""
        latest = self._latest.get(event.source)
        if latest is not None and latest[0] == event.epoch and 0 <= latest[1] - event.sequence <= MAX_GAP:
            return event.sequence < latest[1]
        self._latest.put(event.source, (event.epoch, event.sequence))
        return False

    def _route_overtaken_as_late(self, event: AnyEvent, in_link: LinkId | None, published_at: float | None) -> None:
        """Treat an overtaken event as late, because clients expect the others in their publisher's order."""
        if self._is_overtaken(event) and published_at is None:
            # Without a tree, an event counts as fresh for LATE_AFTER, and may thus precede a receiver's restart.
            published_at = self._env.now() - (LATE_AFTER if in_link is None else 0.0)
        super()._route(event, in_link, published_at)
