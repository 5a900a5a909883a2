"""The strategy `adaptive`: subscription forwarding, with an instance of `mpl` beside it while the mode needs one.

Both share the duplicate filter and the store, and every new event passes through `_route` once, however it arrived. So
no change of mode can deliver an event twice, and each protocol can resend the events that the other has brought.

A node in dual mode joins two regions, like a multicast border router (RFC 2715, section 3): it subscribes to all events
of its tree and broadcasts them, and it passes the broadcast events to its tree.
"""

from __future__ import annotations

import math

from roamcast.node import wire
from roamcast.node.adaptive.conditions import ConditionEstimator
from roamcast.node.adaptive.handover import MplWithHandover
from roamcast.node.adaptive.mode import INFINITY, Mode, ModeSelector
from roamcast.node.adaptive.offered_load import OfferedLoad
from roamcast.node.environment import Timer
from roamcast.node.overlay.maodv.tree import Maodv
from roamcast.node.routing.announcements.announced import WILDCARD
from roamcast.node.routing.propagation import REPAIR_WINDOW
from roamcast.node.routing.strategy import Context
from roamcast.node.routing.subscription import SubscriptionForwarding
from roamcast.node.types import LinkId, NodeId, Peer, Route
from roamcast.node.wire.events import AnyEvent

BROADCAST_HOP = ""  # holds the wildcard in dual mode; no client can have this name
MPL_MESSAGES = (wire.StrategyEvent, wire.BroadcastFragment, wire.MplSummary, wire.MplRequest)


class AdaptiveForwarding(SubscriptionForwarding):
    """Forwards events as `modes.mode` says."""

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        assert isinstance(ctx.tree, Maodv), "required by config.toml"
        self._ctx = ctx
        self._started_at = -math.inf  # s
        self._tree = ctx.tree
        self._offered_load = OfferedLoad()
        self._estimator = ConditionEstimator(ctx, self._offered_load)
        self.modes = ModeSelector(ctx.endpoint, self._estimator, self._mode_changed)
        self._mpl: MplWithHandover | None = None
        self._mpl_timer: Timer | None = None
        self.hop_handlers[wire.Mode] = self.modes.report_received
        for kind in MPL_MESSAGES:
            self.hop_handlers[kind] = self._mpl_message_received
        self.routed_handlers[wire.StrategyEvent] = self._routed_event_received

    def start(self) -> None:
        super().start()
        self._started_at = self._env.now()
        self._estimator.start()

    def mode(self) -> str:
        return self.modes.mode.name.lower()

    # ---- neighbors
    def beacon_messages(self) -> tuple[wire.Message, ...]:
        return () if self._mpl is None else self._mpl.beacon_messages() + self.modes.triggered_update()

    def beacon_status(self) -> tuple[wire.Message, ...]:
        return self.modes.for_beacon()

    def tracks_links(self) -> bool:
        may_need_tree = self.modes.mode is not Mode.BROADCAST or self.modes.distance >= INFINITY - 2
        return may_need_tree or self._mpl is None or self._mpl.tracks_links()

    def hello_received(self, neighbor: NodeId, hello: wire.Hello) -> None:
        self._estimator.hello_received(neighbor, hello)

    def neighbor_up(self, peer: Peer) -> None:
        if self._mpl is not None:
            self._mpl.neighbor_up(peer)

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        self._estimator.neighbor_down(peer.node)

    # ---- changes of mode
    def _mode_changed(self, previous: Mode) -> None:
        mode = self.modes.mode
        if mode is Mode.BROADCAST:
            self._tree.suspend()
        elif previous is Mode.BROADCAST:
            self._tree.resume()
        if previous is Mode.TREE:
            self._start_mpl()
            self.add_entry(BROADCAST_HOP, WILDCARD, self._env.now() - REPAIR_WINDOW)
        elif mode is Mode.TREE:
            self.remove_entry(BROADCAST_HOP, WILDCARD.hash)
            # Neighbors rely on their broadcasts until they learn of the change.
            self._mpl_timer = self._env.call_later(self._estimator.max_silence, self._stop_mpl)
        self.flush()

    def _start_mpl(self) -> None:
        if self._mpl_timer is not None:
            self._mpl_timer.cancel()
        if self._mpl is None:
            self._mpl = MplWithHandover(self._ctx, self._started_at, self._broadcast_received)

    def _stop_mpl(self) -> None:
        if self._mpl is not None:
            self._mpl.stop()
        self._mpl = None

    # ---- events

    def _mpl_message_received(self, sender: Peer, message: wire.Message) -> None:
        if self._mpl is not None:
            self._mpl.hop_handlers[type(message)](sender, message)

    def _routed_event_received(self, route: Route, message: wire.StrategyEvent) -> None:
        if self._mpl is not None:
            self._mpl.routed_handlers[wire.StrategyEvent](route, message)

    def next_hops(self, event: AnyEvent, in_link: LinkId | None) -> tuple[list[LinkId], list[str]]:
        links, clients = self.table.match(event.attributes)
        if self.modes.mode is not Mode.TREE:
            links = [link for link in links if not self.modes.takes_broadcasts(link.other_end(self._local))]
            clients = [client for client in clients if client != BROADCAST_HOP]
        return links, clients

    def _route(self, event: AnyEvent, in_link: LinkId | None, published_at: float | None = None) -> None:
        """Route an event from a local client or a tree link."""
        self._route_in_order(event, in_link, published_at)
        if self._mpl is not None:
            sender = None if in_link is None else in_link.other_end(self._local)
            self._mpl.inject(event, sender, published_at)

    def _broadcast_received(self, event: AnyEvent, published_at: float | None) -> None:
        self._route_in_order(event, None, published_at)

    def _route_in_order(self, event: AnyEvent, in_link: LinkId | None, published_at: float | None) -> None:
        """Treat an overtaken event as late, because clients expect the others in their publisher's order."""
        if self._offered_load.add(event) and published_at is None:
            published_at = self._env.now()
        super()._route(event, in_link, published_at)
