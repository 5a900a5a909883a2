"""Brings a durable subscriber's filters to a publisher, inside the requests for its log.

Sets of filters are named by their hashes. A request names the subscriber's set, and carries the changes from a *base*
that the publisher has confirmed before. The reply names the set that the publisher then has. A large set takes several
requests, and a publisher that has forgotten the base gets the whole set again. So no state depends on a message that
may be lost or repeated.
"""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import blake2s
from typing import NamedTuple

from roamcast.node.base import capacity
from roamcast.node.filters import Filter
from roamcast.node.filters.widening import sort_key
from roamcast.node.wire import filter_rows
from roamcast.node.wire.filter_rows import Row

# A hash of a filter or of a set has this many bytes, so that nobody can find another with the same hash.
HASH_BYTES = 8
# The changes in one request take at most this many bytes, which leave room in a datagram for the other fields.
MAX_CHANGE_BYTES = 700


class FilterSet(NamedTuple):
    """A subscriber's filters, with a hash that identifies them."""

    filters: frozenset[Filter]
    hash: int

    @classmethod
    def of(cls, filters: Iterable[Filter]) -> FilterSet:
        members = frozenset(filters)
        hashes = sorted(one.hash for one in members)
        return cls(members, int.from_bytes(blake2s(b"".join(hashes), digest_size=HASH_BYTES).digest()))

    @property
    def short_hash(self) -> int:
        """The 32 bits by which events and heartbeats name the set."""
        return self.hash >> 32


NO_FILTERS = FilterSet.of(())


class Upload(NamedTuple):
    """The part of a request that brings the publisher closer to the subscriber's filters."""

    is_delta: bool  # whether the changes apply to the base, or to no filters
    changes: bytes
    result: FilterSet


def next_upload(base: FilterSet, wanted: FilterSet) -> Upload:
    """Return the changes for the next request to a publisher that has `base`."""
    if base.hash == wanted.hash:
        return Upload(True, b"", wanted)
    kept = base.filters & wanted.filters
    removed = base.filters - kept
    is_delta = len(kept) > len(removed)
    start = base.filters if is_delta else frozenset()
    changed = [*sorted(start - wanted.filters, key=sort_key), *sorted(wanted.filters - start, key=sort_key)]
    rows = [Row((_hash_of(one),), None) if one in start else Row((), one) for one in changed]
    changes, count = filter_rows.pack(rows, MAX_CHANGE_BYTES)
    return Upload(is_delta, changes, FilterSet.of(start.symmetric_difference(changed[:count])))


def apply_changes(base: FilterSet, changes: bytes) -> FilterSet:
    """Return the result of a request's changes. Malformed changes, and more than a client may have, give no filters."""
    rows = filter_rows.unpack(changes)
    if rows is None:
        return NO_FILTERS
    removed = {number for row in rows for number in row.numbers}
    kept = [one for one in base.filters if _hash_of(one) not in removed]
    added = [row.filter for row in rows if row.filter is not None]
    if len(kept) + len(added) > capacity.FILTERS_PER_CLIENT:
        return NO_FILTERS
    return FilterSet.of(kept + added)


def _hash_of(subscription: Filter) -> int:
    return int.from_bytes(subscription.hash[:HASH_BYTES])
