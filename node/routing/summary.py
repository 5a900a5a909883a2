"""Which filter stands for which on one link, for leased covering and merging.

jaeger-self-managing-thesis, section 3.3.2. This is an index over the entries: filters are compared when entries
change, so that a renewal only takes a lookup. Long work is done in slices (backlog.py), and every wanted filter is
covered between any two steps. A filter whose comparisons have to wait stands for itself. A cover that is no longer
wanted stays until the filters under it stand for themselves, and a merger until its constituents are merged anew.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import chain

from roamcast.node.filters import Filter, cost, weight
from roamcast.node.filters.candidates import Candidates
from roamcast.node.filters.merging import Group, Known, merging
from roamcast.node.routing.backlog import Backlog, Budget, Job, sending
from roamcast.node.routing.comparing import dominates
from roamcast.node.routing.table import FilterHash


class Summary:
    """The filters wanted on one link, grouped under the widest of them (*heads*), which may in turn be merged."""

    def __init__(self, merging: bool, comparisons: Budget, upkeep: Budget) -> None:
        """Uncovering draws on `upkeep`, so that it never waits for comparisons, which can take minutes."""
        self._merging = merging
        self._comparisons, self._upkeep = comparisons, upkeep
        self._placements, self._uncoverings, self._merges = Backlog(), Backlog(), Backlog()
        self.widest: dict[FilterHash, Filter] = {}  # for every wanted filter, the head that covers it; often itself
        self._groups: dict[FilterHash, dict[FilterHash, Filter]] = {}  # the inverse
        self._heads: dict[FilterHash, Filter] = {}
        self._placed = Candidates()  # the heads that are wanted and have been compared
        self._known: Known = {}
        self._unmerged = False  # the heads have changed since the last merge began
        self.filters: dict[FilterHash, Filter] = {}  # what the far end has to hold: the heads, or their mergers
        self.merger: dict[FilterHash, Filter] = {}  # for each head, its merger; itself if it has none
        self.constituents: dict[FilterHash, dict[FilterHash, None]] = {}  # the inverse
        self._regrouped: dict[FilterHash, None] = {}

    def update(self, changes: Mapping[FilterHash, Filter | None]) -> None:
        """Add these filters, and remove those given as None. `advance` does the rest."""
        for key, wanted in changes.items():
            if wanted is None and key in self.widest:
                self._remove(key)
        for key, wanted in changes.items():
            if wanted is not None and key not in self.widest:
                self._add(wanted)

    def advance(self) -> None:
        """Do as much of the work that is left as the budgets allow."""
        self._uncoverings.advance(self._upkeep)
        if self._merges.advance(self._comparisons) and self._placements.advance(self._comparisons):
            if self._unmerged and not self._uncoverings:
                self._merges.add(None, self._merge(), self._comparisons)

    def drop_jobs(self) -> None:
        self._placements, self._uncoverings, self._merges = Backlog(), Backlog(), Backlog()

    def emptied(self) -> Summary:
        """A new summary to take the place of this one."""
        self.drop_jobs()
        return Summary(self._merging, self._comparisons, self._upkeep)

    def held(self) -> Iterator[FilterHash]:
        """The filters that were added and are not yet forgotten; some come twice."""
        return chain(self._heads, self.widest)

    def is_behind(self) -> bool:
        return bool(self._unmerged or self._placements or self._uncoverings or self._merges)

    def take_regrouped(self) -> dict[FilterHash, None]:
        """The keys of `filters` that came, went or changed their constituents since the last call."""
        taken, self._regrouped = self._regrouped, {}
        return taken

    # ---- covering ---------------------------------------------------------------------------------
    def _is_wanted_head(self, one: Filter) -> bool:
        return one.hash in self._heads and one.hash in self.widest

    def _add(self, wanted: Filter) -> None:
        key = wanted.hash
        if key not in self._heads:  # else it came back before it was uncovered
            self._heads[key], self._groups[key] = wanted, {}
            self._assign(key, wanted)
            self._unmerged = self._merging
        self._groups[key][key] = self.widest[key] = wanted
        self._placements.queue(key, self._placing(wanted))

    def _remove(self, key: FilterHash) -> None:
        self._placements.drop(key)
        head = self.widest.pop(key)
        del self._groups[head.hash][key]
        if not self._groups[head.hash]:
            self._drop(head)
        elif head.hash == key:
            self._placed.discard(head)
            self._uncoverings.queue(key, self._uncovering(key))

    def _uncovering(self, key: FilterHash) -> Job:
        """Let the filters under a head that is no longer wanted stand for themselves."""
        while key in self._groups and key not in self.widest:
            one = next(reversed(self._groups[key].values()))
            self._groups[key].popitem()
            self._add(one)
            if not self._groups[key]:
                self._drop(self._heads[key])
            yield 2 * sending(one)

    def _placing(self, wanted: Filter) -> Job:
        """Put the filter under a wider one, or narrower ones under it. Any of them may go during a pause."""
        candidates, steps = self._placed.wider(wanted)
        yield steps + len(wanted.key) // 4
        for other in candidates:
            yield cost(other, wanted)
            if not self._is_wanted_head(wanted):
                return
            if dominates(other, wanted) and self._is_wanted_head(other):
                yield self._join(wanted, other)
                return
        candidates, steps = self._placed.narrower(wanted)
        yield steps
        for other in candidates:
            yield cost(wanted, other)
            if dominates(wanted, other) and self._is_wanted_head(wanted) and self._is_wanted_head(other):
                yield self._join(other, wanted)
        if self._is_wanted_head(wanted):
            self._placed.add(wanted)

    def _join(self, head: Filter, widest: Filter) -> int:
        """Returns the steps that it took."""
        joining = self._groups[head.hash]
        self._drop(head)
        self._groups[widest.hash] |= joining
        self.widest |= dict.fromkeys(joining, widest)
        return weight(head) + len(joining) // 8

    def _drop(self, head: Filter) -> None:
        del self._heads[head.hash], self._groups[head.hash]
        self._placed.discard(head)
        self._placements.drop(head.hash)
        self._uncoverings.drop(head.hash)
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
                yield sending(head) if moves else 2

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
