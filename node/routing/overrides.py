"""What reconcilers have told later, or withdrawn later, than wanted against told would (forwarding.py).

cugola-frey-murphy-picco-dynamic-topology, section IV. Three exceptions: filters *held back* on a new link, filters
*kept* of a lost one, and filters *assumed* of a link before its far end knows, whose UNSUB is older than that
knowledge. This part remembers them. It knows no table and sends nothing; what follows from them is the routing's to do.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from roamcast.node.capacity import FilterQuota
from roamcast.node.filters import Filter
from roamcast.node.reconcile import AllFilters
from roamcast.node.routing.table import FilterHash
from roamcast.node.types import LinkId


class Overrides:
    """All exceptions of a node. `back` is read where each filter passes."""

    def __init__(self, quota: FilterQuota) -> None:
        """Kept filters count against `quota`."""
        self._quota = quota
        self.held: dict[LinkId, set[FilterHash] | AllFilters] = {}  # not told to this link for now
        self.deferred: dict[LinkId, Mapping[FilterHash, Filter]] = {}  # of this lost link: not withdrawn yet
        # link -> reconfiguration -> filters assumed of it
        self.assumed: dict[LinkId, dict[LinkId, frozenset[FilterHash]]] = {}

    def forget(self, link: LinkId) -> None:
        """The link is closed."""
        self.held.pop(link, None)
        self.assumed.pop(link, None)

    # ---- held back on a link --------------------------------------------------------------------
    def hold(self, link: LinkId, keys: Iterable[FilterHash] | AllFilters) -> None:
        held = keys if isinstance(keys, AllFilters) else set(keys)
        if held:
            self.held[link] = held

    def holds_everything(self, link: LinkId) -> bool:
        """Or everything of others."""
        return isinstance(self.held.get(link), AllFilters)

    def release(self, link: LinkId) -> set[FilterHash] | AllFilters:
        """What was held back; from now on nothing is."""
        return self.held.pop(link, set())

    def discard_held(self, link: LinkId, key: FilterHash) -> None:
        """Whoever wants the filter anew wants it told."""
        held = self.held.get(link)
        if held and not isinstance(held, AllFilters):
            held.discard(key)

    # ---- kept of a lost link ----------------------------------------------------------------------
    def keep(self, lost: LinkId, filters: Mapping[FilterHash, Filter]) -> None:
        """Add to what is kept already: a liar can give a link the id of one that was lost just now."""
        if filters:
            filters = {**self.deferred.get(lost, {}), **filters}
            self.take_deferred(lost)
            self.deferred[lost] = filters
            for subscription in filters.values():
                self._quota.add(subscription)

    def keeps(self, key: FilterHash) -> bool:
        return any(key in filters for filters in self.deferred.values())

    def take_deferred(self, lost: LinkId) -> Iterable[FilterHash]:
        """What was kept of the link; from now on nothing is."""
        filters = self.deferred.pop(lost, {})
        for subscription in filters.values():
            self._quota.remove(subscription)
        return filters

    # ---- assumed of a link --------------------------------------------------------------------------
    def assume(self, link: LinkId, keys: Iterable[FilterHash], reconfiguration_id: LinkId) -> None:
        self.assumed.setdefault(link, {})[reconfiguration_id] = frozenset(keys)

    def assured(self, link: LinkId, reconfiguration_id: LinkId) -> None:
        """The far end of the link knows what this reconfiguration assumed of it."""
        of = self.assumed.get(link, {})
        of.pop(reconfiguration_id, None)
        if not of:
            self.assumed.pop(link, None)

    def assumed_of(self, link: LinkId) -> frozenset[FilterHash]:
        return frozenset().union(*self.assumed.get(link, {}).values())
