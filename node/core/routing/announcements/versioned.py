"""One host's filters, in a form that can be copied change by change.

The strategy `shortest_path` counts their times in seconds, and durable subscriptions in tenths.

Each filter has a numbered *slot*. Every change of a slot gets the next *version*, and a copy of the announcement needs
only the slots that have changed after its own version, in order. This is the Scuttlebutt reconciliation of van Renesse
et al. (LADIS 2008, section 3.2). New filters reuse empty slots, so withdrawals leave no growing history.

Versions order the changes of one *generation*, and the times of issue order the generations. Times alone would not do:
ages leave out the time in the radios' queues, so two close changes could overtake each other for ever.
"""

from collections.abc import Mapping
from typing import Final, NamedTuple

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.filters import Filter
from roamcast.node.types import NodeId
from roamcast.node.wire import filter_rows
from roamcast.node.wire.events import age_of
from roamcast.node.wire.filter_rows import Row

# A host has at most this many slots, which suffice for the filters of all its programs and roaming clients.
MAX_SLOTS: Final = capacity.CLIENT_FILTERS.entries + capacity.SESSION_FILTERS.entries
# A filter's age is stated up to this number. As seconds, they exceed the time for which any event is stored.
MAX_FILTER_AGE: Final = 0xFFFF
# The changes in one message take at most this many bytes, which leave room in a datagram for the other fields.
MAX_CHANGE_BYTES: Final = 1100
# A filter weighs at least this many bytes, and this many for each of its values. The total weight thus bounds the three
# numbers of ANNOUNCED_FILTERS.
MIN_WEIGHT: Final = capacity.ANNOUNCED_FILTERS.encoded_bytes // capacity.ANNOUNCED_FILTERS.entries
VALUE_WEIGHT: Final = capacity.ANNOUNCED_FILTERS.encoded_bytes // capacity.ANNOUNCED_FILTERS.values
# An empty slot weighs this many bytes, since it takes about an eighth of the memory of a filter.
EMPTY_WEIGHT: Final = MIN_WEIGHT // 8


def weight_of(subscription: Filter | None) -> int:
    """Return the share (bytes) of the table's capacity that a slot with this content takes."""
    if subscription is None:
        return EMPTY_WEIGHT
    return max(len(subscription.key), VALUE_WEIGHT * subscription.value_count, MIN_WEIGHT)


class Change(NamedTuple):
    """The new content of a slot."""

    version: int
    slot: int
    filter: Filter | None  # None empties the slot
    start: float  # the time since which the host has had the filter, at the earliest
    missed_since: float | None = None  # the host asks for the matching events since then, even if it has had them


def changes_of(message: wire.HostFilters | wire.DurableFilters, issued_at: float) -> list[Change] | None:
    """Return the changes in a message, or None if they are malformed."""
    rows = filter_rows.unpack(message.changes)
    if rows is None:
        return None
    changes = []
    version = message.after
    slot = 0
    for row in rows:
        if len(row.numbers) not in (3, 4):
            return None
        version_step, slot_step, age, *gap = row.numbers
        version += version_step
        slot += slot_step
        if version_step < 1 or version > message.version or not 0 <= slot < MAX_SLOTS or not 0 <= age <= MAX_FILTER_AGE:
            return None
        if gap and not 0 < gap[0] <= MAX_FILTER_AGE:
            return None
        changes.append(Change(version, slot, row.filter, issued_at - age, issued_at - gap[0] if gap else None))
    return changes


class Announcement:
    """A host's own announcement, or another node's copy.

    Attributes:
        version: The number up to which all changes are known.
        slots: The latest change of each slot, by ascending version.
        weight: The sum of the slots' weights.
        issued_at: The time of the host's latest known change.
        received_at: The time at which this copy last advanced.
        tree: Names the tree that the host has left, if any (adaptive/replay.py).
    """

    def __init__(self, host: NodeId, generation: int, issued_at: float, now: float) -> None:
        self.host = host
        self.generation = generation
        self.version = 0
        self.slots: dict[int, Change] = {}
        self.weight = 0
        self.issued_at = issued_at
        self.created_at = now
        self.received_at = now
        self.tree = b""

    def filters(self) -> set[Filter]:
        return {change.filter for change in self.slots.values() if change.filter is not None}

    def apply(self, change: Change) -> Filter | None:
        """Store a change that is newer than all others, and return the filter that its slot had."""
        previous = self.slots.pop(change.slot, None)
        self.slots[change.slot] = change
        self.version = change.version
        self.weight += weight_of(change.filter)
        if previous is None:
            return None
        self.weight -= weight_of(previous.filter)
        return previous.filter

    def replace(self, starts: Mapping[Filter, float]) -> None:
        """Make the changes that lead to these filters. Each new filter counts from its time in `starts`."""
        present = self.filters()
        added = [one for one in starts if one not in present]
        withdrawn = [slot for slot, change in self.slots.items() if change.filter and change.filter not in starts]
        empty = [slot for slot, change in self.slots.items() if change.filter is None]
        unused = range(len(self.slots), MAX_SLOTS)
        for subscription, slot in zip(added, [*withdrawn, *empty, *unused[: len(added)]], strict=False):
            self.apply(Change(self.version + 1, slot, subscription, starts[subscription]))
        for slot in withdrawn[len(added) :]:
            self.apply(Change(self.version + 1, slot, None, self.issued_at))

    def ask_again(self, missed_since: Mapping[Filter, float]) -> None:
        """Make a change for each of these filters that asks for its events since that time."""
        for change in list(self.slots.values()):
            if change.filter is not None and change.filter in missed_since:
                self.apply(change._replace(version=self.version + 1, missed_since=missed_since[change.filter]))

    def changes_after(self, version: int) -> list[Change]:
        return [change for change in self.slots.values() if change.version > version]

    def message(self, after: int, now: float) -> wire.HostFilters:
        """Return the message with the next changes after a version."""
        last, data = self.packed_changes(after)
        return wire.HostFilters(self.host, self.generation, after, last, age_of(self.issued_at, now), data, self.tree)

    def packed_changes(self, after: int) -> tuple[int, bytes]:
        """Return as many of the changes after a version as fit a datagram, at least one, behind their last version."""
        changes = self.changes_after(after)
        rows = []
        version = after
        slot = 0
        for change in changes[: filter_rows.MAX_ROWS]:
            age = 0 if change.filter is None else self._age_of(change.start)
            gap = () if change.missed_since is None else (max(self._age_of(change.missed_since), 1),)
            rows.append(Row((change.version - version, change.slot - slot, age, *gap), change.filter))
            version = change.version
            slot = change.slot
        data, count = filter_rows.pack(rows, MAX_CHANGE_BYTES)
        last = self.version if count == len(changes) else changes[count - 1].version
        return last, data

    def _age_of(self, time: float) -> int:
        return min(max(round(self.issued_at - time), 0), MAX_FILTER_AGE)
