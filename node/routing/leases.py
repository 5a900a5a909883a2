"""Routing entries that expire unless they are renewed: the second chance algorithm.

jaeger-self-managing-thesis, section 3.3.1. An entry's id is the hash of its filter and, in simple routing, of its
subscriber (simple.py). An entry with a garbled id or filter is thus just another entry that nobody renews.
"""

from __future__ import annotations

from node.filters import Filter
from node.ids import LinkId
from node.routing.table import FilterHash, Hop, SubscriptionTable

Entry = tuple[Hop, FilterHash]


class Leases:
    """Adds a flag to each entry of a subscription table."""

    def __init__(self, table: SubscriptionTable) -> None:
        self._table = table
        self.stale: set[Entry] = set()  # flag 0: not renewed since the clock last overran

    def entries(self) -> list[Entry]:
        """All of them, in the table's order."""
        return [(hop, key) for hop, filters in self._table.by_hop().items() for key in filters]

    def renew(self, hop: Hop, wanted: Filter) -> bool:
        """Enter the filter with its flag set. Returns whether the entry is new."""
        self.stale.discard((hop, wanted.hash))
        return self._table.add(hop, wanted)

    def remove(self, hop: Hop, key: FilterHash) -> bool:
        """Remove an entry whatever its flag. Returns whether it was there."""
        self.stale.discard((hop, key))
        return self._table.remove(hop, key) is not None

    def overrun(self) -> list[FilterHash]:
        """Remove the entries whose flag is clear, and clear the flags of the rest. Returns the ids that expired."""
        expired = [entry for entry in self.entries() if entry in self.stale] if self.stale else []
        for hop, key in expired:
            self._table.remove(hop, key)
        self.stale = set(self.entries())
        return [key for _, key in expired]

    def wanted(self, link: LinkId, key: FilterHash) -> Filter | None:
        """The filter with this id, if a hop other than `link` holds it."""
        hops = self._table.hops_of(key)
        return self._table.filter(key) if len(hops) > (link in hops) else None

    def is_fresh(self, link: LinkId, key: FilterHash) -> bool:
        """Whether a hop other than `link` holds this id with its flag set."""
        return any(hop != link and (hop, key) not in self.stale for hop in self._table.hops_of(key))
