"""A durable subscriber's filters as publishers know them, and its reading of their links (links.py).

The filters are announced in versions (routing/announcements/versioned.py). A link for an older version still holds if
each filter that the version lacks began after the link's last event. A filter that has gone since only makes a silence
too short.

All checks use the subscriber's own clock, and a time of writing that is never too early. A failed check costs a
request.
"""

import math
from collections import deque
from dataclasses import dataclass

from roamcast.node import wire
from roamcast.node.core.routing.announcements.versioned import Announcement
from roamcast.node.filters import Filter
from roamcast.node.filters.widening import sort_key
from roamcast.node.layers.durable import links
from roamcast.node.layers.durable.links import TICKS
from roamcast.node.types import NodeId

# The links for this many of the latest versions count. A publisher that has missed more needs a request.
MAX_VERSIONS = 8
# A message states a clock of up to this many ms, as its schema allows.
MAX_CLOCK = 2**64 - 1


@dataclass(slots=True)
class _Version:
    shared_tag: int
    own_tag: int
    lacks_from: float = math.inf  # s; the earliest start of a filter that came later


class OwnFilters:
    """The filters of one subscriber. Times are in seconds of the host's uptime.

    Attributes:
        starts: The start of each filter.
        revision: Counts the changes.
        announcement: The latest version, which lacks the changes since `issue`.
        tag: The own tag of that version.
    """

    def __init__(self, host: NodeId, generation: int) -> None:
        self.starts: dict[Filter, float] = {}
        self.revision = 0
        self.announcement = Announcement(host, generation, 0, 0)
        self.tag = 0
        self._shared_tag = 0  # of `starts`
        self._added: set[Filter] = set()  # since the latest version
        self._first_start: float | None = None  # unless outdated
        self._issued_revision = 0
        self._versions: deque[_Version] = deque(maxlen=MAX_VERSIONS)

    def add(self, subscription: Filter, start: float) -> None:
        """Add a filter that the subscriber does not have."""
        self.starts[subscription] = start
        self._first_start = None
        self._added.add(subscription)
        self._shared_tag ^= links.filter_tag(subscription)
        self.revision += 1
        for version in self._versions:
            version.lacks_from = min(version.lacks_from, start)

    def remove(self, subscription: Filter) -> float:
        """Remove a filter, and return its start."""
        self._first_start = None
        self._added.discard(subscription)
        self._shared_tag ^= links.filter_tag(subscription)
        self.revision += 1
        return self.starts.pop(subscription)

    def replace(self, starts: dict[Filter, float]) -> None:
        """Add and remove filters, so that those with these starts remain."""
        for subscription, start in list(self.starts.items()):
            if starts.get(subscription) != start:
                self.remove(subscription)
        for subscription, start in starts.items():
            if subscription not in self.starts:
                self.add(subscription, start)

    def first_start(self) -> float:
        """Return the start of the oldest filter, or infinity."""
        if self._first_start is None:
            self._first_start = min(self.starts.values(), default=math.inf)
        return self._first_start

    def issue(self, now: float) -> None:
        """Make a new version if the filters have changed."""
        if self._issued_revision == self.revision:
            return
        self._issued_revision = self.revision
        announcement = self.announcement
        announcement.issued_at = math.floor(now * TICKS)
        starts = {one: math.floor(self.starts[one] * TICKS) for one in sorted(self.starts, key=sort_key)}
        if renewed := self._added & announcement.filters():  # their starts have changed
            announcement.replace({one: start for one, start in starts.items() if one not in renewed})
        announcement.replace(starts)
        self._added.clear()
        self.tag = links.own_tag(announcement.generation, announcement.version, self._shared_tag)
        self._versions.append(_Version(self._shared_tag, self.tag))

    def last_owed(self, field: bytes, last: int, written_at: float, nonce: int | None = None) -> int | None:
        """Return the number of the last event up to `last` that may be owed, or None if the field does not tell.

        With the `nonce` of a heartbeat, its hints count too, so the result proves nothing.
        """
        silences = links.decode(field, last)
        last_event_at = written_at - silences.idle / TICKS
        if silences is not links.NO_SILENCES and last_event_at < self.first_start():
            return links.NO_EVENT
        numbers = []
        for version in self._versions:
            if last_event_at >= version.lacks_from:
                continue
            for tag in (version.shared_tag, version.own_tag):
                link = silences.links.get(tag)
                if link is not None and (link.horizon is None or written_at * TICKS < link.horizon):
                    numbers.append(link.sequence)
                elif nonce is not None and (hint := silences.hints.get(links.short_tag(tag, nonce))) is not None:
                    numbers.append(hint)
        return min(numbers, default=None)


def changes_message(announcement: Announcement, after: int, clock: float) -> wire.DurableFilters:
    """Return the message with the next changes after a version. `clock` (s) is the subscriber's uptime, at least."""
    version, changes = announcement.packed_changes(after)
    header = (announcement.host, announcement.generation, after, version)
    milliseconds = min(max(int(clock * 1000), 0), MAX_CLOCK)
    return wire.DurableFilters(*header, int(announcement.issued_at), milliseconds, changes)
