"""The ended subscriptions of one subscriber, whose events may still wait in publishers' logs.

A claim is *open* at a publisher until that log has been read up to the claim's end. Claims are settled in the order of
their numbers, so a cursor needs only the number of the last settled one. No claim is ever settled for good, because the
subscriber may meet a new publisher.

Ended filters leave the flooded announcement, or one absent publisher would make all others link events that nobody
wants. A stream with open claims has an announcement of its own instead, which only its requests carry. The usual links
do not hold for that announcement, so the position moves on only by replies.
"""

import math
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass

from roamcast.node.filters import Filter
from roamcast.node.layers.durable.cursor import Cursor
from roamcast.node.layers.durable.own_filters import OwnFilters
from roamcast.node.layers.durable.program import MAX_CLAIMS, Claim
from roamcast.node.layers.durable.sink import Arrival
from roamcast.node.types import NodeId


@dataclass(slots=True)
class _StreamFilters:
    filters: OwnFilters
    made_from: tuple[int, ...] = ()  # the state that `filters` reflects


class Claims:
    """Keeps the claims beside the `current` filters. Times are in seconds of the host's uptime.

    Attributes:
        last_number: The highest number of a claim, or of a cursor's settled one.
        first_start: The earliest start of a claim, or infinity.
    """

    def __init__(self, current: OwnFilters, new_filters: Callable[[], OwnFilters]) -> None:
        self.last_number = 0
        self.first_start = math.inf
        self._current = current
        self._new_filters = new_filters
        self._claims: deque[tuple[Filter, Claim]] = deque()  # by ascending number
        self._streams: dict[NodeId, _StreamFilters] = {}

    def add(self, subscription: Filter, claim: Claim) -> None:
        """Add a claim with a higher number than the others."""
        self._claims.append((subscription, claim))
        self.last_number = max(self.last_number, claim.number)
        self.first_start = min(self.first_start, claim.start)
        self.make_room()

    def make_room(self) -> None:
        """Forfeit the oldest claims until they fit an announcement, together with the current filters."""
        while self._claims and len(self._claims) + len(self._current.starts) > MAX_CLAIMS:
            self._claims.popleft()

    def follows(self, number: int) -> bool:
        """Return whether a claim with this number may be added."""
        return not self._claims or number > self._claims[-1][1].number

    def is_open(self, cursor: Cursor) -> bool:
        """Return whether any claim is open at the cursor's publisher."""
        return cursor.settled < self.last_number

    def covers(self, cursor: Cursor, arrival: Arrival) -> bool:
        """Return whether an event may have been published while a subscription with an open claim matched it."""
        return any(
            claim.start <= arrival.published_at
            and arrival.published_at - arrival.time_error <= claim.end
            and subscription.matches(arrival.event.attributes)
            for subscription, claim in self._open(cursor)
        )

    def filters_for(self, cursor: Cursor) -> OwnFilters:
        """Return the filters by which the cursor's publisher must select events."""
        if not self.is_open(cursor):
            return self._current
        if cursor.publisher not in self._streams:
            self._streams[cursor.publisher] = _StreamFilters(self._new_filters())
        stream = self._streams[cursor.publisher]
        state = (self._current.revision, self.last_number, len(self._claims), cursor.settled)
        if stream.made_from != state:
            stream.made_from = state
            starts = dict(self._current.starts)
            for subscription, claim in self._open(cursor):
                starts[subscription] = min(claim.start, starts.get(subscription, math.inf))
            stream.filters.replace(starts)
        return stream.filters

    def settle(self, cursor: Cursor, read_until: float) -> bool:
        """Settle the claims that ended before the time up to which a log is read. Return whether any was forfeited."""
        last_forfeited = self._claims[0][1].number - 1 if self._claims else self.last_number
        has_forfeited = cursor.settled < last_forfeited
        ongoing = (claim.number for _, claim in self._open(cursor) if claim.end >= read_until)
        cursor.settled = next(ongoing, self.last_number + 1) - 1
        if not self.is_open(cursor):
            self.forget(cursor.publisher)
        return has_forfeited

    def forget(self, publisher: NodeId) -> None:
        """Drop a stream's own filters."""
        self._streams.pop(publisher, None)

    def _open(self, cursor: Cursor) -> list[tuple[Filter, Claim]]:
        if not self.is_open(cursor):
            return []
        return [(subscription, claim) for subscription, claim in self._claims if claim.number > cursor.settled]
