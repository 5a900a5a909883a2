"""The covering and merging relations among one link's filters, for leased routing.

jaeger-self-managing-thesis, section 3.3.2. Filters are compared when entries change, so that a renewal takes only a
lookup. Comparisons run in the work queue, and every filter stays covered between any two steps: a new filter represents
itself until it is compared, and a merger stays until its constituents are merged again.
"""

from roamcast.node.core.base.capacity import FilterQuota
from roamcast.node.core.routing.table import FilterHash
from roamcast.node.filters import Filter, comparison_cost, dominates, update_cost
from roamcast.node.filters.cover_index import CoverIndex
from roamcast.node.filters.merging import Group, MergeCache, merge_job
from roamcast.node.util.workqueue import Job, Lane


class CoverSummary:
    """The filters needed on one link, grouped under the widest of them (*heads*), which may in turn be merged."""

    def __init__(self, merging: bool, lane: Lane, quota: FilterQuota) -> None:
        self._merging = merging
        self._lane = lane
        self._quota = quota
        self.widest: dict[FilterHash, Filter] = {}  # for each filter, the head that covers it; often itself
        self._groups: dict[FilterHash, dict[FilterHash, Filter]] = {}  # the inverse
        self._heads: dict[FilterHash, Filter] = {}
        self._compared = CoverIndex()  # the heads that have been compared
        self._merge_cache: MergeCache = {}
        self._unmerged = False  # the heads have changed since the last merge began
        self.filters: dict[FilterHash, Filter] = {}  # to announce: the heads, or their mergers
        self.merger: dict[FilterHash, Filter] = {}  # for each head, its merger; itself if it has none
        self.constituents: dict[FilterHash, dict[FilterHash, None]] = {}  # the inverse
        self._regrouped: dict[FilterHash, None] = {}

    def add(self, subscription: Filter) -> tuple[str, int] | None:
        """Add a new filter, or return the unit and value of the limit that it exceeds. Call `advance` afterwards."""
        exceeded = self._quota.exceeded_by(subscription)
        if exceeded is None:
            self._quota.add(subscription)
            self._add_head(subscription)
        return exceeded

    def remove(self, key: FilterHash) -> None:
        """Remove a filter; those that it covered become heads. Call `advance` afterwards."""
        head = self.widest.pop(key)
        group = self._groups[head.hash]
        self._quota.remove(group.pop(key))
        if head.hash == key:
            self._drop(head)
            for uncovered in reversed(group.values()):
                self._add_head(uncovered)

    def advance(self) -> None:
        """Compare and merge the changed filters, as far as the work budget allows."""
        if self._unmerged:
            self._lane.append(self._merge(), "merge")
        self._lane.start()

    def close(self) -> None:
        """Discard the unfinished work, and free the link's share of the capacity."""
        self._lane.clear()
        self._quota.clear()

    def take_regrouped(self) -> dict[FilterHash, None]:
        """Return the keys of `filters` that were added, removed or given other constituents since the last call."""
        taken = self._regrouped
        self._regrouped = {}
        return taken

    # ---- covering

    def _add_head(self, subscription: Filter) -> None:
        key = subscription.hash
        self._heads[key] = self.widest[key] = subscription
        self._groups[key] = {key: subscription}
        self._assign(key, subscription)
        self._unmerged = self._merging
        self._lane.append(self._compare(subscription), key)

    def _compare(self, subscription: Filter) -> Job:
        """Put the filter under a wider one, or narrower ones under it. Any of them may be removed during a pause."""
        candidates, steps = self._compared.wider(subscription)
        yield steps + len(subscription.key) // 4
        for other in candidates:
            yield comparison_cost(other, subscription)
            if subscription.hash not in self._heads:
                return
            if dominates(other, subscription) and other.hash in self._heads:
                yield self._join(subscription, other)
                return
        candidates, steps = self._compared.narrower(subscription)
        yield steps
        for other in candidates:
            yield comparison_cost(subscription, other)
            if dominates(subscription, other) and subscription.hash in self._heads and other.hash in self._heads:
                yield self._join(other, subscription)
        if subscription.hash in self._heads:
            self._compared.add(subscription)

    def _join(self, head: Filter, widest: Filter) -> int:
        """Move a head's group under a wider head, and return the cost in steps."""
        joining = self._groups[head.hash]
        self._drop(head)
        self._groups[widest.hash] |= joining
        self.widest |= dict.fromkeys(joining, widest)
        return update_cost(head) + len(joining) // 8

    def _drop(self, head: Filter) -> None:
        del self._heads[head.hash], self._groups[head.hash]
        self._compared.discard(head)
        self._lane.cancel(head.hash)
        self._unassign(head.hash)
        self._unmerged = self._merging

    # ---- merging
    def _merge(self) -> Job:
        """Merge the heads. Those that change during a pause are left to the next merge."""
        self._unmerged = False
        found: dict[Filter, Group] = {}
        yield from merge_job(list(self._heads.values()), found, self._merge_cache)
        for merger, group in found.items():
            for head in group:
                moves = head.hash in self._heads and self.merger[head.hash].hash != merger.hash
                if moves:
                    self._unassign(head.hash)
                    self._assign(head.hash, merger)
                yield update_cost(head) if moves else 2

    def _assign(self, key: FilterHash, merger: Filter) -> None:
        self.merger[key] = self.filters[merger.hash] = merger
        self.constituents.setdefault(merger.hash, {})[key] = None
        self._regrouped[merger.hash] = None

    def _unassign(self, key: FilterHash) -> None:
        merger = self.merger.pop(key).hash
        del self.constituents[merger][key]
        if not self.constituents[merger]:
            del self.constituents[merger], self.filters[merger]
        self._regrouped[merger] = None
