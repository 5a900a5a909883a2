"""The subscription table: the filters of each hop.

cugola-murphy-picco-mobile-environment, sections 2 and 6 (SubscriptionTable). A hop is a tree link (`LinkId`) or the
name of a local client (`str`).
"""

from collections.abc import Iterable, Iterator, Mapping
from hashlib import blake2s
from typing import cast

from roamcast.node import schema
from roamcast.node.core.base import capacity
from roamcast.node.filters import Attributes, Filter, Index
from roamcast.node.filters.cover_index import CoverIndex
from roamcast.node.filters.language import HASH_BYTES
from roamcast.node.types import LinkId

type Hop = LinkId | str
FilterHash = bytes  # Filter.hash

MAX_FILTERS_PER_LINK = capacity.LINK_FILTERS.entries
MAX_BATCH_FILTERS = schema.bound("SUB", "filters")
MAX_BATCH_BYTES = 900  # of filters in one message, which then fits a datagram; a longer filter goes alone

_NO_FILTERS: Mapping[FilterHash, Filter] = {}
_NO_HOPS: Mapping[Hop, None] = {}


def digest_of(keys: Iterable[FilterHash]) -> bytes:
    """Return the digest of a set of filters."""
    return blake2s(b"".join(sorted(keys)), digest_size=HASH_BYTES, person=b"digest").digest()


def batches(filters: Iterable[Filter]) -> Iterator[tuple[Filter, ...]]:
    """Split filters into batches that each fit one message."""
    batch: list[Filter] = []
    size = 0
    for subscription in filters:
        size += len(subscription.key)
        if batch and (size > MAX_BATCH_BYTES or len(batch) == MAX_BATCH_FILTERS):
            yield tuple(batch)
            batch = []
            size = len(subscription.key)
        batch.append(subscription)
    if batch:
        yield tuple(batch)


class SubscriptionTable:
    """A set of (hop, filter) entries, iterated in insertion order. Its length counts distinct filters."""

    def __init__(self) -> None:
        self._filters: dict[FilterHash, Filter] = {}
        self._hops: dict[FilterHash, dict[Hop, None]] = {}  # ordered sets
        self._by_hop: dict[Hop, dict[FilterHash, Filter]] = {}
        self._digests: dict[Hop, bytes] = {}  # cached until the hop's entries change
        self.index = Index()  # from events to hops
        # entries beyond the first with the same hop and filter; simple forwarding gives each its own hash
        self._repeats: dict[tuple[Hop, bytes], int] = {}
        self._by_filter: Index | None = None
        self.cover: CoverIndex | None = None  # the distinct filters; covering sets it while the table is empty
        self.quota = capacity.FilterQuota(capacity.TABLE_FILTERS)  # of the distinct filters
        self._entries, self._max_entries = 0, capacity.TABLE_ENTRIES

    def share_capacity(self, tables: int) -> None:
        """Reduce the capacity to the share of one among several tables."""
        self.quota.limit = capacity.TABLE_FILTERS.divided(tables)
        self._max_entries = capacity.TABLE_ENTRIES // tables

    def exceeded_by(self, subscription: Filter) -> tuple[str, int] | None:
        """Return the unit and value of a limit that a new entry would exceed, or None. `add` does not check this."""
        if self._entries >= self._max_entries:
            return "entries", self._max_entries
        return None if subscription.hash in self._filters else self.quota.exceeded_by(subscription)

    def __len__(self) -> int:
        return len(self._filters)

    def __iter__(self) -> Iterator[tuple[FilterHash, Filter]]:
        return iter(self._filters.items())

    def hashes(self) -> list[FilterHash]:
        return list(self._filters)

    def distinct(self) -> list[Filter]:
        """Return a copy of the distinct filters."""
        return list(self._filters.values())

    def add(self, hop: Hop, subscription: Filter) -> bool:
        """Add an entry and return whether it is new."""
        key = subscription.hash
        hops = self._hops.get(key)
        if hops is None:
            stored = self._filters[key] = subscription
            self._hops[key] = {hop: None}
            self.quota.add(subscription)
            if self._by_filter is not None:
                self._by_filter.add(subscription, key)
            if self.cover is not None:
                self.cover.add(subscription)
        elif hop in hops:
            return False
        else:
            stored = self._filters[key]  # all hops share one object
            hops[hop] = None
        self._by_hop.setdefault(hop, {})[key] = stored
        self._digests.pop(hop, None)
        self._entries += 1
        if not self.index.add(stored, hop):
            self._repeats[hop, stored.key] = self._repeats.get((hop, stored.key), 0) + 1
        return True

    def remove(self, hop: Hop, key: FilterHash) -> Filter | None:
        """Remove an entry and return its filter, or None if it did not exist."""
        if key not in self.filters_of(hop):
            return None
        stored = self._by_hop[hop].pop(key)
        if not self._by_hop[hop]:
            del self._by_hop[hop]
        self._digests.pop(hop, None)
        self._entries -= 1
        hops = self._hops[key]
        del hops[hop]
        if not hops:
            del self._hops[key], self._filters[key]
            self.quota.remove(stored)
            if self._by_filter is not None:
                self._by_filter.remove(stored, key)
            if self.cover is not None:
                self.cover.discard(stored)
        repeats = self._repeats.pop((hop, stored.key), 0) if self._repeats else 0
        if not repeats:
            self.index.remove(stored, hop)
        elif repeats > 1:
            self._repeats[hop, stored.key] = repeats - 1
        return stored

    def filters_of(self, hop: Hop) -> Mapping[FilterHash, Filter]:
        """Return a live view of a hop's filters."""
        return self._by_hop.get(hop, _NO_FILTERS)

    def by_hop(self) -> Mapping[Hop, Mapping[FilterHash, Filter]]:
        """Return a live view of all entries."""
        return self._by_hop

    def filter(self, key: FilterHash) -> Filter:
        """Return the filter with this hash. Raises KeyError if it has no subscriber."""
        return self._filters[key]

    def hops_of(self, key: FilterHash) -> Mapping[Hop, None]:
        """Return a live view of the hops that subscribe to this filter."""
        return self._hops.get(key, _NO_HOPS)

    def is_local(self, key: FilterHash) -> bool:
        """Return whether a local client subscribes to this filter."""
        return any(type(hop) is str for hop in self.hops_of(key))

    def digest(self, hop: Hop) -> bytes:
        if hop not in self._by_hop:
            return digest_of(())
        if hop not in self._digests:
            self._digests[hop] = digest_of(self._by_hop[hop])
        return self._digests[hop]

    def by_filter(self) -> Index:
        """Return the index from events to filter hashes, building it on first use."""
        if self._by_filter is None:
            self._by_filter = Index()
            for key, subscription in self._filters.items():
                self._by_filter.add(subscription, key)
        return self._by_filter

    def matching(self, attributes: Attributes) -> list[FilterHash]:
        """Return the sorted hashes of the filters that match an event."""
        return sorted(cast("set[FilterHash]", self.by_filter().match(attributes)))

    def match(self, attributes: Attributes) -> tuple[list[LinkId], list[str]]:
        """Return the links and the local clients with a matching filter, both sorted."""
        links: list[LinkId] = []
        clients: list[str] = []
        for hop in self.index.match(attributes):
            if type(hop) is LinkId:
                links.append(hop)
            elif type(hop) is str:
                clients.append(hop)
        links.sort()
        clients.sort()
        return links, clients
