"""The base of all routing strategies: local subscriptions, duplicate detection and neighbor events.

cugola-murphy-picco-mobile-environment, section 2. A strategy owns the subscription table, and decides where each event
goes. A *hop* is the target of a table entry: a tree link, or a local client's name.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import ClassVar

from roamcast.node import wire
from roamcast.node.core.base.component import Component
from roamcast.node.core.base.event_cache import EventCache
from roamcast.node.core.base.interfaces import (
    Broadcaster,
    Channels,
    Delivery,
    Neighborhood,
    TreeView,
)
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.link.unicast.one_hop import OneHopTransport
from roamcast.node.core.parts.host import PartHost
from roamcast.node.core.routing.announcements.announced import AnnouncedFilters
from roamcast.node.core.routing.damage import Damage, Entries
from roamcast.node.core.routing.duplicates import SeenEvents
from roamcast.node.core.routing.recovery import Recovery
from roamcast.node.core.routing.table import FilterHash, Hop, SubscriptionTable
from roamcast.node.filters import Filter
from roamcast.node.filters.location.attributes import max_hops_of
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, NodeId
from roamcast.node.wire.events import AnyEvent, id_of, record_fields

MAX_HOPS = 255  # an event's hop count is a u8


@dataclass(frozen=True, kw_only=True)
class Context:
    """A strategy's collaborators. The table, the duplicate filter and the store are shared with recovery."""

    endpoint: Broadcaster
    channels: Channels
    tree: TreeView
    delivery: Delivery
    table: SubscriptionTable
    seen: SeenEvents
    store: EventCache
    recovery: Recovery | None
    budget: RecoveryBudget
    record_events: bool  # False for studies that count messages themselves
    neighbors: Neighborhood | None  # in a world with a radio
    transport: OneHopTransport | None  # likewise
    signal: Callable[[NodeId], float | None]  # a neighbor's smoothed signal strength (dBm), if the radio reports it
    parts: PartHost
    has_room: Callable[[LinkId], bool]  # the channels' flow control for subscription changes
    is_busy: Callable[[], bool]  # whether traffic takes much of the airtime
    # True if all messages that must follow subscriptions use `after_announcements`. Otherwise deferred work
    # triggers the wildcard at once.
    announcements_may_wait: bool


@mypyc_attr(allow_interpreted_subclasses=True)
class Strategy(Component):
    """One node's routing. `TreeStrategy` adds forwarding over tree links."""

    uses_tree: ClassVar[bool] = False
    needs_beacons = True

    def __init__(self, ctx: Context) -> None:
        super().__init__()
        self._endpoint = ctx.endpoint
        self._env = ctx.endpoint.env
        self._local = ctx.endpoint.local.node
        self._delivery = ctx.delivery
        self._seen = ctx.seen
        self._routing_layers = ctx.endpoint.layers.with_hook("routed")
        # Signatures do not cover the hop count, so a forged count must not stop a signed event.
        self._hop_limit = MAX_HOPS + 1 if ctx.endpoint.config.signatures else MAX_HOPS
        self.table = ctx.table
        self.links: dict[LinkId, AnnouncedFilters] = {}  # the open tree links

    def is_on_tree(self) -> bool:
        """Return whether this node now forwards events along the tree, and not by mesh routing."""
        return self.uses_tree

    # ---- neighbors
    def tracks_links(self) -> bool:
        """Return whether the strategy now needs to learn quickly of new and broken links. If not, beacons back off."""
        return True

    def beacon_messages(self) -> tuple[wire.Message, ...]:
        """Return the messages to broadcast in this `hello_interval`, with the beacon if one is due."""
        return ()

    def beacon_status(self) -> tuple[wire.Message, ...]:
        """Return the messages that describe this node. They are sent only with a beacon, and back off with it."""
        return ()

    def neighbor_towards(self, host: NodeId) -> NodeId | None:
        """Return the radio neighbor on the best path to a host, if the strategy knows a working path."""
        return None

    def hop_failed(self, neighbor: NodeId) -> None:
        """Note that a neighbor from `neighbor_towards` has not acknowledged a message."""

    def has_backlog(self) -> bool:
        """Return whether events pile up in a queue of the strategy's own."""
        return False

    def position_changed(self, x: float, y: float) -> None:
        """Called when the node learns its position (m)."""

    def hello_received(self, neighbor: NodeId, hello: wire.Hello) -> None:
        """Called for a two-way neighbor's first beacon, and for each that may differ from the previous one."""

    # ---- ordering of other messages behind subscriptions
    def synchronized_links(self) -> list[LinkId]:
        """Return the tree links on which no filter is held back; see also `after_announcements`."""
        return []

    def after_announcements(self, action: Callable[[], object]) -> None:
        """Run `action` once all subscriptions so far are in the channels, so that its messages follow them."""
        action()

    # ---- local clients
    def subscribe(self, client: str, subscription: Filter) -> None:
        self.subscribe_all(client, [subscription])

    def subscribe_all(self, client: str, filters: Sequence[Filter]) -> None:
        """Add a client's subscriptions. By default, a subscription is handled like a renewal."""
        self.refresh([(client, subscription) for subscription in filters])

    def refresh(self, subscriptions: Iterable[tuple[str, Filter]]) -> None:
        """Add or renew (client, filter) pairs. Called each refresh period if the strategy supplies "renewals"."""
        for client, subscription in subscriptions:
            self.table.add(client, subscription)

    def unsubscribe(self, client: str, key: FilterHash) -> None:
        self.unsubscribe_all(client, [key])

    def unsubscribe_all(self, client: str, keys: Sequence[FilterHash]) -> None:
        """Remove a client's subscriptions by their hashes."""
        for key in keys:
            self.table.remove(client, key)

    def session_missed(self, hop: str, since: float) -> None:
        """Recover the events since a time (s) for a client whose buffer is missing, where backfill has no tree."""

    def session_forgone(self, hop: str, since: float) -> None:
        """Like `session_missed`, for a client that has arrived while `handoff` is off. Most strategies do nothing."""

    def publish(self, event: AnyEvent) -> None:
        """Publish a local client's event. A client may resend an unconfirmed event; it is published only once."""
        raise NotImplementedError

    def notify_layers(self, event: AnyEvent, published_at: float | None, published_here: bool) -> None:
        """Report a new event; see `Layer.routed`."""
        for layer in self._routing_layers:
            layer.routed(event, published_at, published_here)

    def _deliver_locally(self, event: AnyEvent, published_at: float | None = None) -> None:
        self.notify_layers(event, published_at, False)
        for client in self.table.match(event.attributes)[1]:
            self._delivery.deliver(client, event, published_at)

    def _is_at_hop_limit(self, event: AnyEvent) -> bool:
        """Return whether this copy must not cross another hop."""
        return event.hop_count >= (max_hops_of(event.attributes) or self._hop_limit)

    def _accept_publication(self, event: AnyEvent) -> bool:
        """Return whether a local event is new. Record its loss if forged sequence numbers make it look old."""
        new = self._seen.add_if_new(event.source, event.epoch, event.sequence, event.published)
        if not new and (event.source == self._local or self._seen.is_outside_window(*id_of(event))):
            self._env.record("duplicate", **record_fields(event), link=None)
        if new:
            self.notify_layers(event, None, True)
        return new

    # ---- fault injection
    def snapshot(self) -> Entries:
        """Return each hop's current filters, possibly as a live view. Runs with corruption poll this."""
        return self.table.by_hop()

    def advertisement_snapshot(self) -> Entries:
        """Return each hop's advertisements, likewise."""
        return {}

    def restore(self, hop: Hop, filters: Mapping[FilterHash, Filter]) -> None:
        """Overwrite a hop's entries silently, as a memory error would. Only new entries count as renewed."""
        for key in [key for key in self.table.filters_of(hop) if key not in filters]:
            self.table.remove(hop, key)
        for subscription in filters.values():
            self.table.add(hop, subscription)

    def corrupt(self, damage: Damage) -> int:
        """Damage the routing state silently, and return the number of changed entries, flags or clocks."""
        if damage.what not in ("tables", "clients"):
            return 0
        before = self.snapshot()
        hops: list[Hop] = [*self.links] if damage.what == "tables" else [hop for hop in before if type(hop) is str]
        changed = 0
        for hop, filters in damage.scrambled(before, hops).items():
            changed += len(filters.keys() ^ before.get(hop, {}).keys())
            self.restore(hop, filters)
        return changed
