"""Subscription forwarding with advertisements: a subscription travels only towards publishers that it overlaps.

jaeger-self-managing-thesis, sections 2.2.3 and 3.4.2. There are two layers. Advertisements go to every broker
(advertisements.py). A subscription is wanted on a link only while an advertisement from that link overlaps it, so an
advertisement that arrives later *pulls* it, and the last one to go withdraws it.

The thesis loses the events published before the pulled subscriptions arrive. Here a pulled subscription asks for a
replay (recent.py), which also covers the events missed while the tree was broken.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from roamcast.node import wire
from roamcast.node.filters import Filter
from roamcast.node.interfaces import PUBLISHERS, Digest
from roamcast.node.reconcile import Everything
from roamcast.node.routing.advertisements import AdvertisementForwarding
from roamcast.node.routing.damage import Damage, Entries
from roamcast.node.routing.resync import MAX_DIGESTS
from roamcast.node.routing.strategy import Context
from roamcast.node.routing.subscription import SubscriptionForwarding
from roamcast.node.routing.table import FilterHash
from roamcast.node.types import LinkId, NodeId


class AdvertisedForwarding(SubscriptionForwarding):
    """The subscription layer. It owns the advertisement layer and passes every change of the tree on to it."""

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self.advertisements = AdvertisementForwarding(ctx, self._pull, self._withdrawn)
        self.link_handlers |= dict.fromkeys(self.advertisements.link_handlers, self._advertisements_received)
        self._beacons = 0
        self._gone = False  # whether the current message has withdrawn an advertisement

    # ---- advertisements ---------------------------------------------------------------------------
    def advertise(self, offered: Filter) -> None:
        self.advertisements.subscribe(PUBLISHERS, offered)

    def unadvertise(self, key: FilterHash) -> None:
        self.advertisements.unsubscribe(PUBLISHERS, key)

    def _advertisements_received(self, link: LinkId, message: wire.Message) -> None:
        self.advertisements.link_handlers[type(message)](link, message)
        if self._gone:
            self._gone = False
            self._announcers[link].remove_unneeded()  # compares all with all, so only once per message
            self._note_changes(link)
            self._retry_full_links_later()
        self.flush()

    def _pull(self, link: LinkId, offered: Filter) -> None:
        """Send the subscriptions that overlap a new advertisement, and ask for the events they may have missed."""
        # No broker knows how long the advertisement took to get here, so ask for the whole window.
        since = self._env.now() - self._window if self._window else None
        self._announcers[link].pull(offered.hash, since)
        self._note_changes(link)

    def _withdrawn(self, link: LinkId, offered: Filter) -> None:
        if link in self.links:
            self._gone = True

    # ---- subscriptions ----------------------------------------------------------------------------
    def advertised_on(self, link: LinkId) -> Mapping[FilterHash, Filter]:
        return self.advertisements.table.filters_of(link)

    # ---- both layers ------------------------------------------------------------------------------
    def add_link(self, link: LinkId, held: Iterable[FilterHash] | Everything = ()) -> None:
        super().add_link(link, held)
        self.advertisements.add_link(link)

    def remove_link(self, link: LinkId, keep: bool = False) -> None:
        super().remove_link(link, keep)
        self.advertisements.remove_link(link, keep)

    def kept(self, lost: LinkId) -> tuple[Filter, ...]:
        return super().kept(lost) + self.advertisements.kept(lost)

    def let_go(self, lost: LinkId, flush: bool = True) -> None:
        super().let_go(lost, flush)
        self.advertisements.let_go(lost)

    def discard(self) -> None:
        self.advertisements.discard()
        super().discard()

    def digests(self) -> list[Digest]:
        if 2 * len(self.links) <= MAX_DIGESTS:
            return super().digests() + self.advertisements.digests()
        self._beacons += 1  # a beacon has no room for both layers, so they take turns
        return super().digests() if self._beacons % 2 else self.advertisements.digests()

    def digests_received(self, node: NodeId, digests: Sequence[Digest]) -> None:
        self.advertisements.digests_received(node, digests)
        super().digests_received(node, digests)

    def advertisement_snapshot(self) -> Entries:
        return self.advertisements.snapshot()

    def corrupt(self, damage: Damage) -> int:
        return super().corrupt(damage) + self.advertisements.corrupt(damage)
