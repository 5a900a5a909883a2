"""The capacity limits that bound a node's memory.

With the default settings, a node that reaches all of them at once fits a 512 MB Raspberry Pi; see
tests/node/core/base/test_capacity.py. A full routing table loses no event: the link falls back to the wildcard filter,
and the node records `limit_reached`.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from roamcast.node.filters import Filter


class FilterLimit(NamedTuple):
    """A limit on a set of filters. Memory grows with all three numbers."""

    entries: int
    values: int  # see `Filter.value_count`
    encoded_bytes: int

    def divided(self, shares: int) -> FilterLimit:
        """Return one of several equal shares."""
        return FilterLimit(*(limit // shares for limit in self))


# Routing. A strategy with several tables divides the first three limits among them.
TABLE_FILTERS = FilterLimit(16384, 32768, 1 << 20)  # distinct filters, beyond which links can add none
TABLE_ENTRIES = 65536  # (hop, filter) pairs, likewise
ANNOUNCED_FILTERS = FilterLimit(32768, 65536, 2 << 20)  # on all links together
LINK_FILTERS: FilterLimit = FilterLimit(4096, 12288, 192 << 10)  # announced on one link
PENDING_CHANGES = 256  # jobs per link; one pass over the whole table replaces any further ones

# Local programs and roaming clients
CLIENTS = 256
FILTERS_PER_CLIENT = 1024
DURABLE_PUBLISHERS = 1024  # cursors of one durable subscriber, and routes to logs
DURABLE_SUBSCRIBERS = 1024  # of the whole network, whose filters a node keeps
DURABLE_FILTERS = FilterLimit(32768, 65536, 2 << 20)  # of all those subscribers
CLIENT_FILTERS = FilterLimit(4096, 12288, 1 << 20)  # subscriptions of all programs
SESSION_FILTERS = FilterLimit(4096, 12288, 128 << 10)  # subscriptions of all roaming clients
CLIENT_ADVERTISEMENTS = FilterLimit(256, 4096, 192 << 10)  # distinct filters, including those withdrawn recently

# Channels. The setting `channel_queue` limits the events of each.
CONTROL_HIGH_WATER = 128 << 10  # bytes of control messages in one queue, above which subscription changes wait
CONTROL_BYTES = 2 << 20  # likewise, above which the link fails
QUEUED_BYTES = 32 << 20  # in all queues, above which the longest fails; at least 32 times `channel_queue`
REASSEMBLY_BYTES = 12 << 20  # of incomplete messages on all links, above which a link that adds to them fails
SEGMENT_OVERHEAD = 200  # bytes that each queued segment adds to that total

# Events. The setting `cache_bytes` limits the event store.
OVERHEARD_BYTES = 256 << 10  # overheard events that wait for the tree's copy
SEEN_SOURCES = 4096  # publishers in a duplicate filter; in that of the local clients, (client, publisher) pairs
SEEN_EVENTS = 1 << 23  # two bytes each, for all publishers together


class FilterQuota:
    """Counts filters against a limit, and also against the limit of a `parent` that several quotas share."""

    __slots__ = ("_parent", "encoded_bytes", "entries", "limit", "values")

    def __init__(self, limit: FilterLimit, parent: FilterQuota | None = None) -> None:
        self.limit = limit
        self._parent = parent
        self.entries = self.values = self.encoded_bytes = 0

    def exceeded_by(self, added: Filter, removed: Iterable[Filter] = ()) -> tuple[str, int] | None:
        """Return the unit and value of a limit that this change would exceed, or None if the change fits."""
        entries = 1
        values = added.value_count
        size = len(added.key)
        for one in removed:
            entries = entries - 1
            values = values - one.value_count
            size = size - len(one.key)
        quota: FilterQuota | None = self
        while quota is not None:
            if quota.entries + entries > quota.limit.entries:
                return "filters", quota.limit.entries
            if quota.values + values > quota.limit.values:
                return "filter values", quota.limit.values
            if quota.encoded_bytes + size > quota.limit.encoded_bytes:
                return "bytes of filters", quota.limit.encoded_bytes
            quota = quota._parent
        return None

    def add(self, added: Filter) -> None:
        """Count a filter, even beyond the limit."""
        self._change(1, added.value_count, len(added.key))

    def remove(self, removed: Filter) -> None:
        """Stop counting a filter."""
        self._change(-1, -removed.value_count, -len(removed.key))

    def clear(self) -> None:
        """Stop counting all filters, which frees their share of the parent."""
        self._change(-self.entries, -self.values, -self.encoded_bytes)

    def _change(self, entries: int, values: int, size: int) -> None:
        self.entries += entries
        self.values += values
        self.encoded_bytes += size
        if self._parent is not None:
            self._parent._change(entries, values, size)
