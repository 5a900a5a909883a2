"""Routing entries that expire unless they are renewed: the second chance algorithm.

jaeger-self-managing-thesis, section 3.3.1. An entry's id is the hash of its filter and, in simple routing, of its
subscriber (simple.py). An entry with a garbled id or filter is thus just another entry that nobody renews.
"""

from roamcast.node.core.routing.table import FilterHash, Hop, SubscriptionTable
from roamcast.node.filters import Filter
from roamcast.node.types import LinkId

type Entry = tuple[Hop, FilterHash]
type ByHop = dict[Hop, dict[FilterHash, None]]  # entries; an overrun then only has to copy each hop's ids


class Leases:
    """Adds a flag to each entry of a subscription table."""

    def __init__(self, table: SubscriptionTable) -> None:
        self._table = table
        self.stale: ByHop = {}  # flag 0: not renewed since the clock last overran

    def entries(self) -> list[Entry]:
        """Return all entries, in the table's order."""
        return [(hop, key) for hop, filters in self._table.by_hop().items() for key in filters]

    def ids(self) -> list[FilterHash]:
        """Return the distinct ids."""
        return self._table.hashes()

    def renew(self, hop: Hop, subscription: Filter) -> bool:
        """Add the entry with its flag set, and return whether it is new."""
        self.set_flag(hop, subscription.hash)
        return self._table.add(hop, subscription)

    def remove(self, hop: Hop, key: FilterHash) -> bool:
        """Remove an entry regardless of its flag, and return whether it existed."""
        self.set_flag(hop, key)
        return self._table.remove(hop, key) is not None

    def set_flag(self, hop: Hop, key: FilterHash) -> None:
        self.stale.get(hop, {}).pop(key, None)

    def is_stale(self, hop: Hop, key: FilterHash) -> bool:
        return key in self.stale.get(hop, ())

    def flip(self, hop: Hop, key: FilterHash) -> None:
        """Invert a flag, as a memory error would."""
        if self.is_stale(hop, key):
            self.set_flag(hop, key)
        else:
            self.stale.setdefault(hop, {})[key] = None

    def overrun(self) -> list[FilterHash]:
        """Remove the entries whose flag is clear and return their ids. Clear the flags of the rest."""
        expired = [key for hop, keys in self.stale.items() for key in list(keys) if self.remove(hop, key)]
        self.stale = {hop: dict.fromkeys(filters) for hop, filters in self._table.by_hop().items()}
        return expired

    def needed_on(self, link: LinkId, key: FilterHash) -> Filter | None:
        """Return the filter with this id if a hop other than `link` holds it, else None."""
        hops = self._table.hops_of(key)
        return self._table.filter(key) if len(hops) > (link in hops) else None

    def is_fresh(self, link: LinkId, key: FilterHash) -> bool:
        """Whether a hop other than `link` holds this id with its flag set."""
        return any(hop != link and not self.is_stale(hop, key) for hop in self._table.hops_of(key))
