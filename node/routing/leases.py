"""Routing entries that expire unless they are renewed: the second chance algorithm.

jaeger-self-managing-thesis, section 3.3.1. An entry's id is the hash of its filter and, in simple routing, of its
subscriber (simple.py). An entry with a garbled id or filter is thus just another entry that nobody renews.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice

from roamcast.node.filters import Filter
from roamcast.node.ids import LinkId
from roamcast.node.routing.table import FilterHash, Hop, SubscriptionTable

Entry = tuple[Hop, FilterHash]
ByHop = dict[Hop, dict[FilterHash, None]]  # entries; an overrun then only has to copy each hop's ids


class Leases:
    """Adds a flag to each entry of a subscription table."""

    def __init__(self, table: SubscriptionTable) -> None:
        self._table = table
        self.stale: ByHop = {}  # flag 0: not renewed since the clock last overran
        self.ending: ByHop = {}  # expired, but not removed yet
        self._fresh: dict[FilterHash, list[Hop]] = {}  # up to two hops with the flag set; every link asks for them

    def entries(self) -> list[Entry]:
        """All of them, in the table's order."""
        return [(hop, key) for hop, filters in self._table.by_hop().items() for key in filters]

    def ids(self) -> Iterator[FilterHash]:
        """Those that the table has when the first is asked for."""
        yield from [key for key, _ in self._table]

    def renew(self, hop: Hop, wanted: Filter) -> bool:
        """Enter the filter with its flag set. Returns whether the entry is new."""
        self.set_flag(hop, wanted.hash)
        return self._table.add(hop, wanted)

    def remove(self, hop: Hop, key: FilterHash) -> bool:
        """Remove an entry whatever its flag. Returns whether it was there."""
        self.set_flag(hop, key)
        return self._table.remove(hop, key) is not None

    def set_flag(self, hop: Hop, key: FilterHash) -> None:
        self._fresh.pop(key, None)
        for marked in (self.stale, self.ending):
            if hop in marked:
                marked[hop].pop(key, None)

    def is_stale(self, hop: Hop, key: FilterHash) -> bool:
        return key in self.stale.get(hop, ())

    def flip(self, hop: Hop, key: FilterHash) -> None:
        """Invert a flag, as a memory error would."""
        if self.is_stale(hop, key):
            self.set_flag(hop, key)
        else:
            self._fresh.pop(key, None)
            self.stale.setdefault(hop, {})[key] = None

    def overrun(self) -> None:
        """End the entries whose flag is clear, and clear the flags of the rest."""
        for hop, keys in self.stale.items():
            if keys:
                self.end(hop, keys)
        self.stale = {hop: dict.fromkeys(filters) for hop, filters in self._table.by_hop().items()}
        self._fresh = {}

    def end(self, hop: Hop, keys: Iterable[FilterHash]) -> None:
        """These entries are to be removed, unless they are renewed first."""
        self.ending.setdefault(hop, {}).update(dict.fromkeys(keys))

    def wanted(self, link: LinkId, key: FilterHash) -> Filter | None:
        """The filter with this id, if a hop other than `link` holds it."""
        hops = self._table.hops_of(key)
        return self._table.filter(key) if len(hops) > (link in hops) else None

    def is_fresh(self, link: LinkId, key: FilterHash) -> bool:
        """Whether a hop other than `link` holds this id with its flag set."""
        fresh = self._fresh.get(key)
        if fresh is None:
            if not (hops := self._table.hops_of(key)):
                return False
            fresh = self._fresh[key] = list(islice((hop for hop in hops if not self.is_stale(hop, key)), 2))
        return len(fresh) > (link in fresh)
