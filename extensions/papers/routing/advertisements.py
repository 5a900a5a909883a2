"""Subscription forwarding with advertisements: a subscription travels only towards publishers that it overlaps.

jaeger-self-managing-thesis, sections 2.2.3 and 3.4.2. Advertisements reach every broker through a second instance of
subscription forwarding, with its own table and message types. A link needs a subscription only while an advertisement
from that link overlaps it. A new advertisement therefore *pulls* subscriptions.

The thesis loses the events published before the pulled subscriptions arrive. Here they are backfilled (backfill.py).
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace

from roamcast.extensions.papers import wire
from roamcast.node.core.base.interfaces import PUBLISHERS, Digest
from roamcast.node.core.routing.channel_adapter import ChannelAdapter
from roamcast.node.core.routing.damage import Damage, Entries
from roamcast.node.core.routing.overrides import AllFilters
from roamcast.node.core.routing.propagation import MAX_SINCE
from roamcast.node.core.routing.resync import MAX_DIGESTS
from roamcast.node.core.routing.strategy import Context
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing.table import FilterHash, Hop, SubscriptionTable
from roamcast.node.filters import Filter
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, NodeId


class AdvertisedForwarding(SubscriptionForwarding):
    """The subscription layer. It owns the advertisement layer and passes every change of the tree on to it."""

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self.advertisements = AdvertisementForwarding(ctx, self._pull, self._withdrawn)
        self.link_handlers |= dict.fromkeys(self.advertisements.link_handlers, self._advertisements_received)
        self._beacons = 0
        self._any_withdrawn = False  # whether the current message has withdrawn an advertisement

    # ---- advertisements
    def advertise(self, advertisement: Filter) -> None:
        self.advertisements.subscribe(PUBLISHERS, advertisement)

    def unadvertise(self, key: FilterHash) -> None:
        self.advertisements.unsubscribe(PUBLISHERS, key)

    def _advertisements_received(self, link: LinkId, message: wire.Message) -> None:
        self.advertisements.link_handlers[type(message)](link, message)
        if self._any_withdrawn:
            self._any_withdrawn = False
            self._announcers[link].remove_unneeded()  # takes quadratic time, so only once per message
            self._note_changes(link)
            self._retry_full_links_later()
        self.flush()

    def _pull(self, link: LinkId, advertisement: Filter) -> None:
        """Send the subscriptions that overlap a new advertisement, and ask for the events they may have missed."""
        # No broker knows how long the advertisement took to get here, so ask for the whole window.
        since = self._decode_since(MAX_SINCE)
        self._announcers[link].pull(advertisement.hash, since)
        self._note_changes(link)

    def _withdrawn(self, link: LinkId, advertisement: Filter) -> None:
        if link in self.links:
            self._any_withdrawn = True

    def advertised_on(self, link: LinkId) -> Mapping[FilterHash, Filter]:
        return self.advertisements.table.filters_of(link)

    # ---- both layers
    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        super().add_link(link, held)
        self.advertisements.add_link(link)

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        super().remove_link(link, keep)
        self.advertisements.remove_link(link, keep)

    def deferred_filters(self, lost: LinkId) -> tuple[Filter, ...]:
        return super().deferred_filters(lost) + self.advertisements.deferred_filters(lost)

    def withdraw_deferred(self, lost: LinkId, flush: bool = True) -> None:
        super().withdraw_deferred(lost, flush)
        self.advertisements.withdraw_deferred(lost)

    def discard(self) -> None:
        self.advertisements.discard()
        super().discard()

    def digests(self) -> list[Digest]:
        if 2 * len(self.links) <= MAX_DIGESTS:
            return super().digests() + self.advertisements.digests()
        self._beacons += 1  # both layers do not fit in one beacon, so they alternate
        return super().digests() if self._beacons % 2 else self.advertisements.digests()

    def digests_received(self, node: NodeId, digests: Sequence[Digest]) -> None:
        self.advertisements.digests_received(node, digests)
        super().digests_received(node, digests)

    def advertisement_snapshot(self) -> Entries:
        return self.advertisements.snapshot()

    def corrupt(self, damage: Damage) -> int:
        return super().corrupt(damage) + self.advertisements.corrupt(damage)


type EntryCallback = Callable[[LinkId, Filter], None]


class AdvertisementForwarding(SubscriptionForwarding):
    """The advertisement layer. Calls `added` or `removed` after each change to a link's entries."""

    def __init__(self, ctx: Context, added: EntryCallback, removed: EntryCallback) -> None:
        config = replace(ctx.endpoint.config, backfill_window=0.0)  # no events pass through here
        if config.forwarding == "simple":  # an advertisement does not name its publisher
            config = replace(config, forwarding="identity")
        layer_ctx = replace(ctx, channels=_AdvertisementAdapter(ctx.channels), table=SubscriptionTable(), recovery=None)
        super().__init__(layer_ctx, config)
        self._on_added = added
        self._on_removed = removed
        handlers = self.link_handlers
        self.link_handlers = {
            wire.Adv: lambda link, message: self.handle_sub(link, message.filters, None),
            wire.Unadv: lambda link, message: handlers[wire.Unsub](link, wire.Unsub(*message)),
            wire.AdvResync: lambda link, message: handlers[wire.Resync](link, wire.Resync(*message)),
            wire.AdvSnapshot: lambda link, message: handlers[wire.Snapshot](link, wire.Snapshot(*message)),
        }

    def add_entry(self, hop: Hop, subscription: Filter, since: float | None = None) -> bool:
        is_new = super().add_entry(hop, subscription)
        if is_new and type(hop) is LinkId:
            self._on_added(hop, subscription)
        return is_new

    def remove_entry(self, hop: Hop, key: FilterHash) -> bool:
        advertisement = self.table.filters_of(hop).get(key)
        removed = super().remove_entry(hop, key)
        if advertisement is not None and type(hop) is LinkId:
            self._on_removed(hop, advertisement)
        return removed

    def digests(self) -> list[Digest]:
        return _inverted(super().digests())

    def digests_received(self, node: NodeId, digests: Sequence[Digest]) -> None:
        super().digests_received(node, _inverted(digests))


def _inverted(digests: Sequence[Digest]) -> list[Digest]:
    """A HELLO lists the digest of a link's advertisements under the link's token with all bits inverted."""
    return [(neighbor, link_token ^ 0xFFFFFFFF, position, digest) for neighbor, link_token, position, digest in digests]


@mypyc_attr(allow_interpreted_subclasses=True)
class _AdvertisementAdapter(ChannelAdapter):
    """Channels that send each message about subscriptions as its counterpart for advertisements."""

    def send(self, links: Sequence[LinkId], message: wire.Message) -> None:
        self._channels.send(links, _renamed(message))


def _renamed(message: wire.Message) -> wire.Message:
    match message:
        case wire.Sub():
            return wire.Adv(message.filters)
        case wire.Unsub():
            return wire.Unadv(message.filters)
        case wire.Resync():
            return wire.AdvResync(message.position)
        case wire.Snapshot():
            return wire.AdvSnapshot(message.index, message.last, message.filters)
    raise AssertionError(f"{message.name} has no counterpart for advertisements")
