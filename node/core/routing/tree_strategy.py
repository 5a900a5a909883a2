"""The base of the strategies that forward events over the reliable links of an overlay tree.

A *late* event is an earlier one that is resent from a cache (layers/backfill/); only late events come with a
`published_at` argument.
"""

from collections.abc import Iterable, Sequence
from typing import ClassVar

from roamcast.node import wire
from roamcast.node.core.base.interfaces import (
    Digest,
)
from roamcast.node.core.base.selfishness import withholds
from roamcast.node.core.routing.announcements.announced import AnnouncedFilters
from roamcast.node.core.routing.overrides import AllFilters
from roamcast.node.core.routing.strategy import Context, Strategy
from roamcast.node.core.routing.table import FilterHash
from roamcast.node.filters import Filter
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, NodeId, link_text
from roamcast.node.wire.events import AnyEvent, age_of, id_text, record_fields, size_of


@mypyc_attr(allow_interpreted_subclasses=True)
class TreeStrategy(Strategy):
    """Forwards each event to its `next_hops`. Recovery, if enabled, sees each passing event once."""

    uses_tree: ClassVar[bool] = True

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._channels = ctx.channels
        self._recovery = ctx.recovery
        self._load = ctx.budget.load
        self._record_events = ctx.record_events
        self._forwarding_layers = ctx.endpoint.layers.with_hook("forwarding")
        self.blocked_link: LinkId | None = None  # closed to events while it is being replaced
        self.link_handlers = {
            **dict.fromkeys(wire.EVENTS, self._event_received),
            wire.Late: self._late_received,
            wire.BackfillOffer: self._offer_received,
        }

    # ---- tree links
    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        """Start routing over a new tree link. For `held`, see `reconciler.LinkRouting`."""
        self.links.setdefault(link, AnnouncedFilters())

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        """Stop routing over a lost tree link. For `keep`, see `reconciler.LinkRouting`."""
        self.links.pop(link, None)

    def note_repair(self, link: LinkId) -> None:
        """Note that this link, which is about to open, replaces one that was just lost."""

    def holds_back(self, link: LinkId) -> bool:
        """Return whether filters are still held back on this link, so that other messages would overtake them."""
        return False

    def synchronized_links(self) -> list[LinkId]:
        return [link for link in self.links if not self.holds_back(link)]

    # ---- local clients
    def advertise(self, advertisement: Filter) -> None:
        """Add an advertisement of the local clients. Called only with `advertisements = "on"`."""

    def unadvertise(self, key: FilterHash) -> None:
        """Withdraw an advertisement of the local clients."""

    def publish(self, event: AnyEvent) -> None:
        if self._accept_publication(event):
            self._route(event, None)

    # ---- the HELLO's digests
    def digests_received(self, node: NodeId, digests: Sequence[Digest]) -> None:
        """Handle the digests in a neighbor's HELLO, which summarize the filters that it sent over its links."""

    def digests(self) -> list[Digest]:
        """Return (neighbor, link token, channel position, digest of the announced filters) for the next HELLO."""
        return []

    # ---- events
    def next_hops(self, event: AnyEvent, in_link: LinkId | None) -> tuple[list[LinkId], list[str]]:
        """Return the tree links and local clients that get this event. `in_link` may be among them."""
        raise NotImplementedError

    def _offer_received(self, link: LinkId, message: wire.BackfillOffer) -> None:
        if link not in self.links:
            self._endpoint.dropped("dead_link")
            return
        wanted = sum(1 << index for index, event in enumerate(message.events) if not self._seen.has(*event))
        self._channels.send([link], wire.EventRequest(wanted))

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
            if self._record_events:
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
        self.notify_layers(event, published_at, False)
        for layer in self._forwarding_layers:
            layer.forwarding(event, published_at, in_link, links)
        if links:
            self._forward(event, in_link, links, published_at)
        for client in clients:
            self._delivery.deliver(client, event, published_at)

    def forward_late(self, event: AnyEvent, link: LinkId, published_at: float) -> None:
        """Send an earlier event over a link, given its publication time (s)."""
        self._forward(event, None, [link], published_at)

    def _forward(
        self, event: AnyEvent, in_link: LinkId | None, links: list[LinkId], published_at: float | None = None
    ) -> None:
        if withholds(self._endpoint, event):
            return
        if self._is_at_hop_limit(event):
            for link in links:
                self._env.record("event_dropped", **record_fields(event), link=str(link), reason="hops")
            return
        if self._record_events:
            fields: dict[str, object] = {
                "event": id_text(event),
                "from": None if in_link is None else link_text(in_link),
                "to": list(map(link_text, links)),
                "published": round(event.published, 6),
            }
            if published_at is not None:
                fields["late"] = True
            self._env.record("forwarded", **fields)
        onward: wire.Message = wire.forwarded(event)
        if published_at is not None:
            onward = wire.Late(age_of(published_at, self._env.now()), onward)
            self._load.count_unicast(size_of(event) * len(links))
        self._channels.send(links, onward)
