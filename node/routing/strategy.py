"""The base of all routing strategies: local clients, duplicate detection, and forwarding to the next hops.

cugola-murphy-picco-mobile-environment, section 2. A strategy owns the subscription table. It decides which
subscriptions to announce to tree neighbors, and where each event goes.

A *hop* is the target of a table entry: a tree link, or a local client's name. A *late* event is an earlier one that is
resent from a cache (backfill.py); only late events come with a `published_at` argument.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.filters import Filter
from roamcast.node.interfaces import (
    Broadcaster,
    Channels,
    Delivery,
    Digest,
    HopHandlers,
    LinkHandlers,
    Neighborhood,
    Recovery,
    TreeView,
)
from roamcast.node.routing.announced import AnnouncedFilters
from roamcast.node.routing.backfill import RecentEvents
from roamcast.node.routing.damage import Damage, Entries
from roamcast.node.routing.duplicates import SeenEvents
from roamcast.node.routing.overrides import AllFilters
from roamcast.node.routing.table import FilterHash, Hop, SubscriptionTable
from roamcast.node.types import LinkId, NodeId
from roamcast.node.wire.events import AnyEvent, age_of, id_of, record_fields

MAX_HOPS = 255  # an event's hop count is a u8


class Context(NamedTuple):
    """A strategy's collaborators. The table and the duplicate filter are shared with recovery."""

    endpoint: Broadcaster
    channels: Channels
    tree: TreeView
    delivery: Delivery
    table: SubscriptionTable
    seen: SeenEvents
    recovery: Recovery | None
    quiet: bool = False  # omit the records of events, for studies that count messages themselves
    neighbors: Neighborhood | None = None  # in a world with a radio
    has_room: Callable[[LinkId], bool] = lambda link: True  # the channels' flow control for subscription changes
    # True if all messages that must follow subscriptions use `after_announcements`. Otherwise deferred work
    # triggers the wildcard at once.
    announcements_may_wait: bool = False


class Strategy:
    """One node's routing. Recovery, if enabled, sees each passing event once."""

    needs_beacons = True

    def __init__(self, ctx: Context) -> None:
        self._endpoint = ctx.endpoint
        self._env = ctx.endpoint.env
        self._local = ctx.endpoint.local.node
        self._channels = ctx.channels
        self._delivery = ctx.delivery
        self._recovery = ctx.recovery
        self._seen = ctx.seen
        self._quiet = ctx.quiet
        # Signatures do not cover the hop count, so a forged count must not stop a signed event.
        self._hop_limit = MAX_HOPS + 1 if ctx.endpoint.config.signatures else MAX_HOPS
        self._recent: RecentEvents | None = None  # the cache for backfill
        self.blocked_link: LinkId | None = None  # closed to events during an exchange (node/exchange/colors.py)
        self.table = ctx.table
        self.links: dict[LinkId, AnnouncedFilters] = {}  # the open tree links
        self.link_handlers: LinkHandlers = {
            **dict.fromkeys(wire.EVENTS, self._event_received),
            wire.Late: self._late_received,
            wire.BackfillOffer: self._offer_received,
        }
        self.hop_handlers: HopHandlers = {}

    def start(self) -> None:
        """Called when the node starts."""

    def beacon_messages(self) -> tuple[wire.Message, ...]:
        """Return the messages to append to the beacon that is about to be sent."""
        return ()

    def hello_received(self, neighbor: NodeId, hello: wire.Hello) -> None:
        """Called for each beacon of a two-way neighbor."""

    # ---- tree links
    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        """Start routing over a new tree link. For `held`, see `reconcile.LinkRouting`."""
        self.links.setdefault(link, AnnouncedFilters())

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        """Stop routing over a lost tree link. For `keep`, see `reconcile.LinkRouting`."""
        self.links.pop(link, None)

    def note_repair(self, link: LinkId) -> None:
        """Note that this link, which is about to open, replaces one that was just lost."""

    def holds_back(self, link: LinkId) -> bool:
        """Return whether filters are still held back on this link, so that other messages would overtake them."""
        return False

    def synchronized_links(self) -> list[LinkId]:
        """Return the links on which no filter is held back; see also `after_announcements`."""
        return [link for link in self.links if not self.holds_back(link)]

    def tree_changed(self) -> None:
        """Called when this node's parent, depth or leader has changed."""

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

    def advertise(self, advertisement: Filter) -> None:
        """Add an advertisement of the local clients. Called only with `advertisements = "on"`."""

    def unadvertise(self, key: FilterHash) -> None:
        """Withdraw an advertisement of the local clients."""

    def publish(self, event: AnyEvent) -> None:
        """Publish a local client's event. A device may resend an unconfirmed event; it is published only once."""
        if self._accept_publication(event):
            self._route(event, None)

    def _accept_publication(self, event: AnyEvent) -> bool:
        """Return whether a local event is new. Record its loss if forged sequence numbers make it look old."""
        new = self._seen.add_if_new(event.source, event.epoch, event.sequence, event.published)
        if not new and (event.source == self._local or self._seen.is_outside_window(*id_of(event))):
            self._env.record("duplicate", **record_fields(event), link=None)
        return new

    # ---- the HELLO's digests
    def digests_received(self, node: NodeId, digests: Sequence[Digest]) -> None:
        """Handle the digests in a neighbor's HELLO, which summarize the filters that it sent over its links."""

    def digests(self) -> list[Digest]:
        """Return (neighbor, link token, channel position, digest of the announced filters) for the next HELLO."""
        return []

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

    # ---- events
    def next_hops(self, event: AnyEvent, in_link: LinkId | None) -> tuple[list[LinkId], list[str]]:
        """Return the tree links and local clients that get this event. `in_link` may be among them."""
        raise NotImplementedError

    def _offer_received(self, link: LinkId, message: wire.BackfillOffer) -> None:
        if link not in self.links:
            self._endpoint.dropped("dead_link")
            return
        wanted = sum(1 << index for index, event in enumerate(message.events) if not self._seen.has(*event))
        self._channels.send([link], wire.BackfillRequest(wanted))

    def _late_received(self, link: LinkId, message: wire.Late) -> None:
        event = message.event
        if not isinstance(event, (wire.Event, wire.TaggedEvent)):
            self._endpoint.dropped("misplaced")
            return
        self._event_received(link, event, self._env.now() - message.age / 1000)

    def _event_received(self, link: LinkId, event: AnyEvent, published_at: float | None = None) -> None:
        """Route a neighbor's event. `published_at` is the estimated publication time (s) of a late event."""
        if link not in self.links:
            self._endpoint.dropped("dead_link")
            return
        if not self._seen.add_if_new(event.source, event.epoch, event.sequence, event.published, published_at):
            if not self._quiet:
                self._env.record("duplicate", **record_fields(event), link=str(link))
            return
        self._route(event, link, published_at)

    def _route(self, event: AnyEvent, in_link: LinkId | None, published_at: float | None = None) -> None:
        """Cache a new event, forward it on the matching links except `in_link`, and deliver it to local clients."""
        links, clients = self.next_hops(event, in_link)
        if in_link in links:
            links.remove(in_link)
        if self.blocked_link is not None and published_at is None and self.blocked_link in links:
            links.remove(self.blocked_link)
        if self._recovery is not None:
            event, clients = self._recovery.process_event(event, in_link, clients, published_at)
        if self._recent is not None:
            now = self._env.now()
            self._recent.add(event, now, now if published_at is None else published_at, in_link, links)
        if links:
            self._forward(event, in_link, links, published_at)
        for client in clients:
            self._delivery.deliver(client, event, published_at)

    def _forward(
        self, event: AnyEvent, in_link: LinkId | None, links: list[LinkId], published_at: float | None = None
    ) -> None:
        record = self._env.record
        if event.hop_count >= self._hop_limit:
            for link in links:
                record("event_dropped", **record_fields(event), link=str(link), reason="hops")
            return
        if not self._quiet:
            record(
                "forwarded",
                **{
                    "event": str(id_of(event)),
                    "from": None if in_link is None else str(in_link),
                    "to": [str(link) for link in links],
                    "published": round(event.published, 6),
                },
            )
        onward: wire.Message = event._replace(hop_count=min(event.hop_count + 1, MAX_HOPS))
        if published_at is not None:
            onward = wire.Late(age_of(published_at, self._env.now()), onward)
        self._channels.send(links, onward)
