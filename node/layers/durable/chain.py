"""A publisher's copy of one subscriber's filters, with the last match of each.

Each matching event links to the previous one (links.py), so the matches form a *chain*, which outlasts changes of the
filters. A match from before its filter's start is *excused*: a link with the own tag passes over it. The publisher only
estimates the subscriber's clock for that. A wrong estimate fails the subscriber's check of the horizon.

Times are in seconds of uptime.
"""

import math
from typing import NamedTuple

from roamcast.node.core.routing.announcements.versioned import MAX_FILTER_AGE, Announcement, Change
from roamcast.node.layers.durable import links
from roamcast.node.layers.durable.links import CLOCK_DRIFT, NO_EVENT, TICKS, Link
from roamcast.node.types import NodeId

# The subscriber's clock counts as this many seconds further than it is known to be, which allows for the queues that
# its filters have passed. A higher value excuses fewer matches, and a lower one fails more checks.
CLOCK_MARGIN = 0.05
# After this many links in heartbeats, the subscriber's position has passed the excused matches. The chain then returns
# to its shared tag, which makes a shorter link, and one for all subscribers with equal filters.
EXCUSING_HEARTBEATS = 3


class Match(NamedTuple):
    """An event after which none matches some filter."""

    sequence: int
    time: float  # at the latest


class Chain:
    """The filters of one subscriber, at one other node or at its own.

    Attributes:
        copy: The filters, with their starts in ticks of the subscriber's clock.
        lead: The subscriber's clock is at least this far ahead.
        heard_at: The time of the subscriber's latest sign of life.
        linked_at: The time of the latest heartbeat with a link for this chain.
    """

    def __init__(self, host: NodeId, generation: int, now: float) -> None:
        self.copy = Announcement(host, generation, 0, now)
        self.lead = -math.inf
        self.heard_at = now
        self.linked_at = -math.inf
        self._shared_tag = 0
        self._matches: dict[int, Match] = {}  # by slot
        self._last_match = NO_EVENT
        self._last_owed = NO_EVENT
        self._deadline = math.inf  # the horizon at time 0
        self._excusing_heartbeats = 0  # that are left

    @property
    def tag(self) -> int:
        """The own tag of the copy's version."""
        return links.own_tag(self.copy.generation, self.copy.version, self._shared_tag)

    def start_of(self, slot: int) -> float:
        """Return the start of a filter by the subscriber's clock, at the earliest."""
        start = self.copy.slots[slot].start
        return -math.inf if start <= self.copy.issued_at - MAX_FILTER_AGE else start / TICKS

    def apply(self, change: Change) -> None:
        """Change a filter. `found` must follow."""
        for subscription in (self.copy.apply(change), change.filter):
            if subscription is not None:
                self._shared_tag ^= links.filter_tag(subscription)
        self._matches.pop(change.slot, None)

    def found(self, matches: dict[int, Match]) -> None:
        """Take the last match of each new filter, by slot."""
        self._matches.update(matches)
        starts = [(match, self.start_of(slot)) for slot, match in self._matches.items()]
        owed = [match.sequence for match, start in starts if match.time + self.lead + CLOCK_MARGIN >= start]
        self._last_match = max([match.sequence for match, _ in starts], default=NO_EVENT)
        self._last_owed = max(owed, default=NO_EVENT)
        excused = [(match, start) for match, start in starts if match.sequence > self._last_owed]
        self._deadline = min([start - match.time * (1 - CLOCK_DRIFT) for match, start in excused], default=math.inf)
        self._excusing_heartbeats = EXCUSING_HEARTBEATS if excused else 0

    def matched(self, slot: int, match: Match) -> None:
        """Note that a new event matches a filter."""
        self._matches[slot] = match
        self._last_match = self._last_owed = match.sequence
        self._excusing_heartbeats = 0

    def link(self, now: float) -> Link:
        """Return the link to the last event that the subscriber may be owed."""
        if not self._excusing_heartbeats:
            return Link(self._shared_tag, self._last_match)
        horizon = self._deadline + now * (1 - CLOCK_DRIFT)
        return Link(self.tag, self._last_owed, max(math.floor(horizon * TICKS), 0))

    def note_linked(self, now: float) -> None:
        """Note that a heartbeat has the link."""
        self.linked_at = now
        self._excusing_heartbeats = max(self._excusing_heartbeats - 1, 0)
