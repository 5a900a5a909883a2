"""The subscription table: which hop wants events that match which filter.

cugola-murphy-picco-mobile-environment, section 2 and section 6 (SubscriptionTable). A hop is a
tree link's incarnation (`LinkId`) or the name of a local client (`str`); the table does not care
which, except that `match` tells the two apart. Per hop it has a digest of the
filters' hashes, so that two ends of a link can compare what one told with what the other holds.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from hashlib import blake2s
from typing import cast

from roamcast.node import capacity
from roamcast.node.filters import Attributes, Filter, Index
from roamcast.node.filters.cover_index import CoverIndex
from roamcast.node.filters.language import HASH_BYTES
from roamcast.node.types import LinkId

Hop = LinkId | str
FilterHash = bytes  # Filter.hash

MAX_FILTERS_PER_LINK = capacity.LINK_FILTERS.entries
MAX_PART = 64  # filters in one message (schema/messages.toml)
PART_BYTES = 900  # of filters in one message, which then fits a datagram; a longer filter goes alone

_NOTHING: Mapping[FilterHash, Filter] = {}
_NOBODY: Mapping[Hop, None] = {}


def digest_of(keys: Iterable[FilterHash]) -> bytes:
    """Return the digest of a set of filters."""
    return blake2s(b"".join(sorted(keys)), digest_size=HASH_BYTES, person=b"digest").digest()


def batches(filters: Iterable[Filter]) -> Iterator[tuple[Filter, ...]]:
    """Cut many filters into what one message carries."""
    part: list[Filter] = []
    size = 0
    for one in filters:
        size += len(one.key)
        if part and (size > PART_BYTES or len(part) == MAX_PART):
            yield tuple(part)
            part, size = [], len(one.key)
        part.append(one)
    if part:
        yield tuple(part)


class SubscriptionTable:
    """Pairs (hop, filter), found by either; the order of insertion decides all iteration."""

    def __init__(self) -> None:
        self._filters: dict[FilterHash, Filter] = {}
        self._hops: dict[FilterHash, dict[Hop, None]] = {}  # a dict is a set that keeps its order
        self._of: dict[Hop, dict[FilterHash, Filter]] = {}
        self._digests: dict[Hop, bytes] = {}  # computed when asked for, and kept until the hop's entries change
        self.index = Index()  # hops by what an event matches
        # entries beyond the first with the same hop and filter; simple forwarding gives each its own hash
        self._repeats: dict[tuple[Hop, bytes], int] = {}
        self._by_filter: Index | None = None  # answers with hashes; made when first asked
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
        """Distinct filters."""
        return len(self._filters)

    def __iter__(self) -> Iterator[tuple[FilterHash, Filter]]:
        return iter(self._filters.items())

    def distinct(self) -> list[Filter]:
        """A copy of the filters."""
        return list(self._filters.values())

    def add(self, hop: Hop, wanted: Filter) -> bool:
        """Enter the pair; False if it was there."""
        key = wanted.hash
        hops = self._hops.get(key)
        if hops is None:
            known = self._filters[key] = wanted
            self._hops[key] = {hop: None}
            self.quota.add(wanted)
            if self._by_filter is not None:
                self._by_filter.add(wanted, key)
            if self.cover is not None:
                self.cover.add(wanted)
        elif hop in hops:
            return False
        else:
            known = self._filters[key]  # one object a filter, however many hops want it
            hops[hop] = None
        self._of.setdefault(hop, {})[key] = known
        self._digests.pop(hop, None)
        self._entries += 1
        if not self.index.add(known, hop):
            self._repeats[hop, known.key] = self._repeats.get((hop, known.key), 0) + 1
        return True

    def remove(self, hop: Hop, key: FilterHash) -> Filter | None:
        """Take the pair out and return its filter; None if it was not there."""
        if key not in self.filters_of(hop):
            return None
        known = self._of[hop].pop(key)
        if not self._of[hop]:
            del self._of[hop]
        self._digests.pop(hop, None)
        self._entries -= 1
        hops = self._hops[key]
        del hops[hop]
        if not hops:
            del self._hops[key], self._filters[key]
            self.quota.remove(known)
            if self._by_filter is not None:
                self._by_filter.remove(known, key)
            if self.cover is not None:
                self.cover.discard(known)
        repeats = self._repeats.pop((hop, known.key), 0) if self._repeats else 0
        if not repeats:
            self.index.remove(known, hop)
        elif repeats > 1:
            self._repeats[hop, known.key] = repeats - 1
        return known

    def filters_of(self, hop: Hop) -> Mapping[FilterHash, Filter]:
        """A live view: copy before changing the table."""
        return self._of.get(hop, _NOTHING)

    def by_hop(self) -> Mapping[Hop, Mapping[FilterHash, Filter]]:
        """A live view of all entries."""
        return self._of

    def filter(self, key: FilterHash) -> Filter:
        """KeyError when no hop wants it."""
        return self._filters[key]

    def hops_of(self, key: FilterHash) -> Mapping[Hop, None]:
        """A live view of the hops that want this filter."""
        return self._hops.get(key, _NOBODY)

    def is_local(self, key: FilterHash) -> bool:
        """Whether a local client wants it."""
        return any(type(hop) is str for hop in self.hops_of(key))

    def digest(self, hop: Hop) -> bytes:
        if hop not in self._of:
            return digest_of(())
        if hop not in self._digests:
            self._digests[hop] = digest_of(self._of[hop])
        return self._digests[hop]

    def by_filter(self) -> Index:
        """The index that `matching` needs. Making it for a large table takes a while."""
        if self._by_filter is None:
            self._by_filter = Index()
            for key, wanted in self._filters.items():
                self._by_filter.add(wanted, key)
        return self._by_filter

    def matching(self, attributes: Attributes) -> list[FilterHash]:
        """Hashes of all filters that an event matches, in their order."""
        return sorted(cast("set[FilterHash]", self.by_filter().match(attributes)))

    def match(self, attributes: Attributes) -> tuple[list[LinkId], list[str]]:
        """Return the links and the local clients that want an event, both sorted."""
        hops = self.index.match(attributes)
        return sorted([hop for hop in hops if type(hop) is LinkId]), sorted([hop for hop in hops if type(hop) is str])
