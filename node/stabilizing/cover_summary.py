"""Which filter stands for which on one link, for leased covering and merging.

jaeger-self-managing-thesis, section 3.3.2. This is an index over the entries: filters are compared when entries
change, so that a renewal only takes a lookup. Long work is done in the work queue, and every wanted filter is
covered between any two steps. A filter whose comparisons have to wait stands for itself. A merger stays until its
constituents are merged anew.
"""

from __future__ import annotations

from roamcast.node.capacity import FilterQuota
from roamcast.node.filters import Filter, comparison_cost, dominates, update_cost
from roamcast.node.filters.cover_index import CoverIndex
from roamcast.node.filters.merging import Group, Known, merging
from roamcast.node.routing.table import FilterHash
from roamcast.node.util.workqueue import Job, Lane


class Summary:
    """The filters wanted on one link, grouped under the widest of them (*heads*), which may in turn be merged."""

    def __init__(self, merging: bool, lane: Lane, quota: FilterQuota) -> None:
        self._merging = merging
        self._lane = lane
        self._quota = quota
        self.widest: dict[FilterHash, Filter] = {}  # for every wanted filter, the head that covers it; often itself
        self._groups: dict[FilterHash, dict[FilterHash, Filter]] = {}  # the inverse
        self._heads: dict[FilterHash, Filter] = {}
        self._placed = CoverIndex()  # the heads that have been compared
        self._known: Known = {}
        self._unmerged = False  # the heads have changed since the last merge began
        self.filters: dict[FilterHash, Filter] = {}  # what the far end has to hold: the heads, or their mergers
        self.merger: dict[FilterHash, Filter] = {}  # for each head, its merger; itself if it has none
        self.constituents: dict[FilterHash, dict[FilterHash, None]] = {}  # the inverse
        self._regrouped: dict[FilterHash, None] = {}

    def add(self, wanted: Filter) -> tuple[str, int] | None:
        """Add a new filter, or return the unit and value of the limit that it exceeds. Call `advance` afterwards."""
        exceeded = self._quota.exceeded_by(wanted)
        if exceeded is None:
            self._quota.add(wanted)
            self._add_head(wanted)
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
        """The keys of `filters` that came, went or changed their constituents since the last call."""
        taken, self._regrouped = self._regrouped, {}
        return taken

    # ---- covering ---------------------------------------------------------------------------------

    def _add_head(self, wanted: Filter) -> None:
        key = wanted.hash
        self._heads[key] = self.widest[key] = wanted
        self._groups[key] = {key: wanted}
        self._assign(key, wanted)
        self._unmerged = self._merging
        self._lane.append(self._placing(wanted), key)

    def _placing(self, wanted: Filter) -> Job:
        """Put the filter under a wider one, or narrower ones under it. Any of them may go during a pause."""
        candidates, steps = self._placed.wider(wanted)
        yield steps + len(wanted.key) // 4
        for other in candidates:
            yield comparison_cost(other, wanted)
            if wanted.hash not in self._heads:
                return
            if dominates(other, wanted) and other.hash in self._heads:
                yield self._join(wanted, other)
                return
        candidates, steps = self._placed.narrower(wanted)
        yield steps
        for other in candidates:
            yield comparison_cost(wanted, other)
            if dominates(wanted, other) and wanted.hash in self._heads and other.hash in self._heads:
                yield self._join(other, wanted)
        if wanted.hash in self._heads:
            self._placed.add(wanted)

    def _join(self, head: Filter, widest: Filter) -> int:
        """Returns the steps that it took."""
        joining = self._groups[head.hash]
        self._drop(head)
        self._groups[widest.hash] |= joining
        self.widest |= dict.fromkeys(joining, widest)
        return update_cost(head) + len(joining) // 8

    def _drop(self, head: Filter) -> None:
        del self._heads[head.hash], self._groups[head.hash]
        self._placed.discard(head)
        self._lane.cancel(head.hash)
        self._unassign(head.hash)
        self._unmerged = self._merging

    # ---- merging ----------------------------------------------------------------------------------
    def _merge(self) -> Job:
        """Heads that come or go during a pause are left to the next merge."""
        self._unmerged = False
        found: dict[Filter, Group] = {}
        yield from merging(list(self._heads.values()), found, self._known)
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
