"""Hierarchical forwarding: subscriptions go up to the root only, events go up and down where wanted.

cugola-murphy-picco-mobile-environment, section 2 and figure 1(c). The tree is rooted: a broker tells its
parent what it and those below want. An event goes up to the root from wherever it is published, and down to
each child that wants it. When the parent is another one, what the former was told is withdrawn and the new
one is told all; what the same link's far end told as a child goes the same way.
"""

from __future__ import annotations

from collections.abc import Iterable

from roamcast.node.filters import Filter, parse
from roamcast.node.reconcile import AllFilters
from roamcast.node.routing.announced import AnnouncedFilters
from roamcast.node.routing.strategy import Context
from roamcast.node.routing.subscription import SubscriptionForwarding
from roamcast.node.routing.table import FilterHash
from roamcast.node.types import LinkId
from roamcast.node.wire.events import AnyEvent

EVERYTHING = parse("*")


class HierarchicalForwarding(SubscriptionForwarding):
    """It also asks the tree for the parent, at each notice `tree_changed`."""

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._tree = ctx.tree
        self._parent: int | None = None

    def tree_changed(self) -> None:
        parent = self._tree.status().parent
        if parent == self._parent:
            return
        self._parent = parent
        for link, state in self.links.items():
            if link.other_end(self._local) == parent:
                self._tell_wanted(link, state, [key for key, _ in self.table])
            else:
                self._withdraw_unwanted(link, state.filters)
        self.flush()
        self._replay_up()

    def add_link(self, link: LinkId, held: Iterable[FilterHash] | AllFilters = ()) -> None:
        super().add_link(link, held)
        self._replay_up()

    def _replay_up(self) -> None:
        """All events go to the parent, whatever it asks for: it lacks what went nowhere while there was no link to
        it."""
        above = self._up()
        if above is not None:
            self.backfill(above, [EVERYTHING], self.links[above].missed_since)

    def _up(self) -> LinkId | None:
        """The link to the parent."""
        return next((link for link in self.links if link.other_end(self._local) == self._parent), None)

    def is_needed(self, link: LinkId, key: FilterHash) -> bool:
        return link.other_end(self._local) == self._parent and super().is_needed(link, key)

    def on_needed(
        self, link: LinkId, state: AnnouncedFilters, key: FilterHash, wanted: Filter, since: float | None = None
    ) -> None:
        if link.other_end(self._local) == self._parent:
            super().on_needed(link, state, key, wanted, since)

    def next_hops(self, event: AnyEvent, arrival: LinkId | None) -> tuple[list[LinkId], list[str]]:
        links, clients = self.table.match(event.attributes)
        up = self._up()
        if up is not None and up not in links:
            links.append(up)
        return links, clients
