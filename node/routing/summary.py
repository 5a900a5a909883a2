"""Which filter stands for which on one link, for leased covering and merging.

jaeger-self-managing-thesis, section 3.3.2. This is an index over the entries: filters are compared when entries
change, so that a renewal only takes a lookup. A filter whose comparisons have to wait (backlog.py) stands for itself
meanwhile.
"""

from __future__ import annotations

from collections.abc import Mapping

from node.filters import Filter, cost, mergers
from node.filters.candidates import Candidates
from node.filters.merging import Known
from node.routing.backlog import Backlog, Budget, Job
from node.routing.comparing import dominates
from node.routing.table import FilterHash


class Summary:
    """The filters wanted on one link, grouped under the widest of them, which may in turn be merged."""

    def __init__(self, merging: bool, budget: Budget) -> None:
        self._budget = budget
        self.backlog = Backlog()
        self._merging = merging
        self.widest: dict[FilterHash, Filter] = {}  # for every wanted filter, the one that covers it; often itself
        self._groups: dict[Filter, dict[FilterHash, Filter]] = {}  # the inverse
        self._heads = Candidates()  # the keys of `_groups` that have been placed
        self._known: Known = {}
        self.filters: dict[FilterHash, Filter] = {}  # what the far end has to hold: the widest, or their mergers
        self.merger: dict[FilterHash, Filter] = {}  # for each of the widest, its merger; itself if it has none
        self.constituents: dict[Filter, tuple[Filter, ...]] = {}  # the inverse

    def update(self, changes: Mapping[FilterHash, Filter | None]) -> None:
        """Add these filters, and remove those given as None. Then continue with the backlog."""
        before = list(self._groups)
        self._remove([key for key, wanted in changes.items() if wanted is None and key in self.widest])
        for key, wanted in changes.items():
            if wanted is not None and key not in self.widest:
                self._add(wanted)
        self.backlog.advance(self._budget)
        if list(self._groups) != before:
            self._merge()

    def _add(self, wanted: Filter) -> None:
        self._groups[wanted], self.widest[wanted.hash] = {wanted.hash: wanted}, wanted
        self.backlog.add(wanted.hash, self._placing(wanted), self._budget)

    def _placing(self, wanted: Filter) -> Job:
        """Put the filter under a wider one, or narrower ones under it. Any of them may go during a pause."""
        candidates, steps = self._heads.wider(wanted)
        yield steps + len(wanted.key) // 4
        for other in candidates:
            yield cost(other, wanted)
            if wanted not in self._groups:
                return
            if dominates(other, wanted) and other in self._groups:
                self._join(wanted, other)
                return
        candidates, steps = self._heads.narrower(wanted)
        yield steps
        for other in candidates:
            yield cost(wanted, other)
            if dominates(wanted, other) and wanted in self._groups and other in self._groups:
                self._join(other, wanted)
        if wanted in self._groups:
            self._heads.add(wanted)

    def _join(self, head: Filter, widest: Filter) -> None:
        joining = self._groups.pop(head)
        self._heads.discard(head)
        self._groups[widest] |= joining
        self.widest |= dict.fromkeys(joining, widest)

    def _remove(self, keys: list[FilterHash]) -> None:
        """Regrouping takes quadratic time, so it comes last, and only for the filters that stay."""
        headless = []
        for key in keys:
            self.backlog.drop(key)
            widest = self.widest.pop(key)
            del self._groups[widest][key]
            if widest.hash == key:
                headless.append(widest)
                self._heads.discard(widest)
        for uncovered in [one for widest in headless for one in self._groups.pop(widest).values()]:
            self._add(uncovered)

    def _merge(self) -> None:
        heads = self._groups
        self.constituents = mergers(heads, self._known) if self._merging else {one: (one,) for one in heads}
        self.filters = {merger.hash: merger for merger in self.constituents}
        self.merger = {one.hash: merger for merger, group in self.constituents.items() for one in group}
