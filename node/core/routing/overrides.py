"""The exceptions that reconcilers make to subscription forwarding.

cugola-frey-murphy-picco-dynamic-topology, section IV. This module only stores them; subscription.py applies them.

- *Held* filters are not announced on a new link yet (figure 9's taggedSubs).
- *Deferred* filters belonged to a lost link and are not withdrawn yet (figure 7's pending).
- *Assumed* filters entered a link's table entries before its peer knew, so the peer's UNSUBs of them are ignored.
"""

from collections.abc import Iterable, Mapping

from roamcast.node.core.base.capacity import FilterQuota
from roamcast.node.core.routing.table import FilterHash
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId


class AllFilters:
    """A set that contains every filter, including future ones."""

    def __contains__(self, key: FilterHash) -> bool:
        return True


ALL_FILTERS = AllFilters()
REMOTE_FILTERS = AllFilters()  # the routing exempts the filters of local clients from every set but ALL_FILTERS


class Overrides:
    """The held, deferred and assumed filters of one table. Deferred filters count against `quota`."""

    def __init__(self, quota: FilterQuota) -> None:
        self._quota = quota
        self.held: dict[LinkId, set[FilterHash] | AllFilters] = {}
        self.deferred: dict[LinkId, Mapping[FilterHash, Filter]] = {}  # by lost link
        self.assumed: dict[LinkId, dict[LinkId, frozenset[FilterHash]]] = {}  # by link and reconfiguration id

    def remove_link(self, link: LinkId) -> None:
        self.held.pop(link, None)
        self.assumed.pop(link, None)

    def hold(self, link: LinkId, keys: Iterable[FilterHash] | AllFilters) -> None:
        held = keys if isinstance(keys, AllFilters) else set(keys)
        if held:
            self.held[link] = held

    def holds_everything(self, link: LinkId) -> bool:
        """Return whether the link holds back all filters, or all but those of local clients."""
        return isinstance(self.held.get(link), AllFilters)

    def release(self, link: LinkId) -> set[FilterHash] | AllFilters:
        """Stop holding filters back on the link, and return them."""
        return self.held.pop(link, set())

    def discard_held(self, link: LinkId, key: FilterHash) -> None:
        """Stop holding a filter that lost its subscribers, so that a new subscription is announced at once."""
        held = self.held.get(link)
        if held and not isinstance(held, AllFilters):
            held.discard(key)

    def defer(self, lost: LinkId, filters: Mapping[FilterHash, Filter]) -> None:
        """Defer the withdrawal of a lost link's filters, in addition to any under the same link id."""
        if filters:
            filters = {**self.deferred.get(lost, {}), **filters}
            self.take_deferred(lost)
            self.deferred[lost] = filters
            for subscription in filters.values():
                self._quota.add(subscription)

    def is_deferred(self, key: FilterHash) -> bool:
        return any(key in filters for filters in self.deferred.values())

    def take_deferred(self, lost: LinkId) -> Iterable[FilterHash]:
        """Remove and return a lost link's deferred filters."""
        filters = self.deferred.pop(lost, {})
        for subscription in filters.values():
            self._quota.remove(subscription)
        return filters

    def assume(self, link: LinkId, keys: Iterable[FilterHash], reconfiguration_id: LinkId) -> None:
        self.assumed.setdefault(link, {})[reconfiguration_id] = frozenset(keys)

    def confirm(self, link: LinkId, reconfiguration_id: LinkId) -> None:
        """End the assumptions that one reconfiguration made about the link."""
        pending = self.assumed.get(link, {})
        pending.pop(reconfiguration_id, None)
        if not pending:
            self.assumed.pop(link, None)

    def assumed_of(self, link: LinkId) -> frozenset[FilterHash]:
        return frozenset().union(*self.assumed.get(link, {}).values())
