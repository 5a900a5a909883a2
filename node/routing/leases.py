"""Routing entries that expire unless they are renewed: the second chance algorithm.

jaeger-self-managing-thesis, section 3.3.1. An entry is a hop, an id, a filter and a flag. The id is the filter's hash,
except in simple routing, where every subscription has its own.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from node.filters import Filter
from node.ids import LinkId
from node.routing.table import FilterHash, Hop, SubscriptionTable

LeaseId = bytes  # 8 bytes


@dataclass(slots=True)
class Lease:
    filter: Filter
    fresh: bool = True  # the flag: renewed since the clock last overran


class Leases:
    """All entries of one broker. Keeps the subscription table, which routes the events, in step with them."""

    def __init__(self, table: SubscriptionTable) -> None:
        self._table = table
        self._by_hop: dict[Hop, dict[LeaseId, Lease]] = {}
        self._by_id: dict[LeaseId, dict[Hop, Lease]] = {}
        self._copies: Counter[tuple[Hop, FilterHash]] = Counter()  # a hop's further ids for the same filter

    def __iter__(self) -> Iterator[tuple[Hop, LeaseId, Lease]]:
        return ((hop, key, lease) for hop, own in self._by_hop.items() for key, lease in own.items())

    def ids(self) -> list[LeaseId]:
        """Every id in use, once."""
        return list(self._by_id)

    def of(self, hop: Hop) -> Mapping[LeaseId, Lease]:
        """A live view of one hop's entries."""
        return self._by_hop.get(hop, {})

    def renew(self, hop: Hop, key: LeaseId, wanted: Filter) -> bool:
        """Set the flag of this entry, replacing any other filter under its id. Returns whether the entry is new."""
        lease = self.of(hop).get(key)
        if lease is not None:
            if lease.filter.hash == wanted.hash:
                lease.fresh = True
                return False
            self.remove(hop, key)
        self._by_hop.setdefault(hop, {})[key] = self._by_id.setdefault(key, {})[hop] = Lease(wanted)
        if not self._table.add(hop, wanted):
            self._copies[hop, wanted.hash] += 1
        return True

    def remove(self, hop: Hop, key: LeaseId) -> bool:
        """Remove an entry whatever its flag. Returns whether it was there."""
        if key not in self.of(hop):
            return False
        pair = hop, self._by_hop[hop].pop(key).filter.hash
        del self._by_id[key][hop]
        if not self._by_hop[hop]:
            del self._by_hop[hop]
        if not self._by_id[key]:
            del self._by_id[key]
        copies = self._copies.pop(pair, 0)
        if copies > 1:
            self._copies[pair] = copies - 1
        elif not copies:
            self._table.remove(*pair)
        return True

    def overrun(self) -> list[LeaseId]:
        """Remove the entries whose flag is clear, and clear the flags of the rest. Returns the ids that expired."""
        expired = []
        for hop, key, lease in self:
            if not lease.fresh:
                expired.append((hop, key))
            lease.fresh = False
        for hop, key in expired:
            self.remove(hop, key)
        return [key for _, key in expired]

    def wanted(self, link: LinkId, key: LeaseId) -> Filter | None:
        """The filter that a hop other than `link` holds under this id, if any."""
        for hop, lease in self._by_id.get(key, {}).items():
            if hop != link:
                return lease.filter
        return None

    def is_fresh(self, link: LinkId, key: LeaseId) -> bool:
        """Whether a hop other than `link` holds this id with its flag set."""
        return any(lease.fresh and hop != link for hop, lease in self._by_id.get(key, {}).items())
