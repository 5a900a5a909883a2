"""Hierarchical forwarding: subscriptions travel only towards the root.

cugola-murphy-picco-mobile-environment, section 2 and figure 1(c). Every event goes up to the root, and down to each
child with a matching subscription.
"""

from collections.abc import Iterable

from roamcast.node.core.routing.announcements.announced import WILDCARD
from roamcast.node.core.routing.overrides import AllFilters
from roamcast.node.core.routing.strategy import Context
from roamcast.node.core.routing.subscription import SubscriptionForwarding
from roamcast.node.core.routing.table import FilterHash
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent


class HierarchicalForwarding(SubscriptionForwarding):
    """Announces filters to the parent alone, and moves them when the parent changes."""

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._tree = ctx.tree
        self._parent: int | None = None

    def tree_changed(self) -> None:
        parent = self._tree.status().parent
        if parent == self._parent:
            return
        self._parent = parent
        for link, announced in self.links.items():
            if link.other_end(self._local) == parent:
                self._announce_needed(link, self.table.hashes())
            else:
                self._withdraw_unneeded(link, announced.filters)
        self.flush()
        self._backfill_parent()

    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        super().add_link(link, held)
        self._backfill_parent()

    def _backfill_parent(self) -> None:
        """Send the events that a new parent missed. A parent gets all events, so it never requests them."""
        uplink = self._parent_link()
        if uplink is not None:
            self.backfill(uplink, [WILDCARD], self.links[uplink].missed_since)

    def _parent_link(self) -> LinkId | None:
        return next((link for link in self.links if link.other_end(self._local) == self._parent), None)

    def is_needed(self, link: LinkId, key: FilterHash) -> bool:
        return link.other_end(self._local) == self._parent and super().is_needed(link, key)

    def on_needed(self, link: LinkId, subscription: Filter, since: float | None = None) -> None:
        if link.other_end(self._local) == self._parent:
            super().on_needed(link, subscription, since)

    def next_hops(self, event: AnyEvent, in_link: LinkId | None) -> tuple[list[LinkId], list[str]]:
        links, clients = self.table.match(event.attributes)
        uplink = self._parent_link()
        if uplink is not None and uplink not in links:
            links.append(uplink)
        return links, clients
