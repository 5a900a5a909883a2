"""Which filter stands for which on one link, for leased covering and merging.

jaeger-self-managing-thesis, section 3.3.2. This is an index over the entries: filters are compared when entries
change, so that a renewal only takes a lookup.
"""

from __future__ import annotations

from collections.abc import Mapping

from node.filters import Filter, mergers
from node.routing.forwarding import dominates
from node.routing.table import FilterHash


class Summary:
    """The filters wanted on one link, grouped under the widest of them, which may in turn be merged."""

    def __init__(self, merging: bool) -> None:
        self._merging = merging
        self.widest: dict[FilterHash, Filter] = {}  # for every wanted filter, the one that covers it; often itself
        self._groups: dict[Filter, dict[FilterHash, Filter]] = {}  # the inverse
        self.filters: dict[FilterHash, Filter] = {}  # what the far end has to hold: the widest, or their mergers
        self.merger: dict[FilterHash, Filter] = {}  # for each of the widest, its merger; itself if it has none
        self.constituents: dict[Filter, tuple[Filter, ...]] = {}  # the inverse

    def update(self, changes: Mapping[FilterHash, Filter | None]) -> None:
        """Add these filters, and remove those given as None."""
        before = list(self._groups)
        self._remove([key for key, wanted in changes.items() if wanted is None and key in self.widest])
        for key, wanted in changes.items():
            if wanted is not None and key not in self.widest:
                self._add(wanted)
        if list(self._groups) != before:
            self._merge()

    def _add(self, wanted: Filter) -> None:
        widest = next((other for other in self._groups if dominates(other, wanted)), wanted)
        joining = {wanted.hash: wanted}
        if widest is wanted:
            for other in [other for other in self._groups if dominates(wanted, other)]:
                joining |= self._groups.pop(other)
        self._groups.setdefault(widest, {}).update(joining)
        self.widest |= dict.fromkeys(joining, widest)

    def _remove(self, keys: list[FilterHash]) -> None:
        """Regrouping takes quadratic time, so it comes last, and only for the filters that stay."""
        headless = []
        for key in keys:
            widest = self.widest.pop(key)
            del self._groups[widest][key]
            if widest.hash == key:
                headless.append(widest)
        for uncovered in [one for widest in headless for one in self._groups.pop(widest).values()]:
            self._add(uncovered)

    def _merge(self) -> None:
        self.constituents = mergers(self._groups) if self._merging else {one: (one,) for one in self._groups}
        self.filters = {merger.hash: merger for merger in self.constituents}
        self.merger = {one.hash: merger for merger, group in self.constituents.items() for one in group}
