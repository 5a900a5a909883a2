"""Requests for the events that the neighbors list and this node lacks. Times are in seconds.

A request names the latest neighbor that listed the event. If all neighbors could answer, those that cannot hear each
other would, and their collisions would cause further requests. An overheard request postpones this node's own, as in
SRM (Floyd et al., ToN 1997, section III-B).

The requester pays for the repairs from its recovery budget, so it asks for no more than the channel can take.

An event is *missing* from the first summary that lists it until it arrives or has been requested MAX_ATTEMPTS times. A
later summary can make it missing again. Each request has one recipient, and asks for the newest events first.
"""

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from roamcast.node import schema, wire
from roamcast.node.core.base.interfaces import Broadcaster
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.environment import Timer
from roamcast.node.strategies.mesh.mpl.history import MAX_ENTRIES, TAG_BYTES, History, Tag
from roamcast.node.types import NodeId
from roamcast.node.util.recency import put_newest

# A request is delayed at random by up to this many seconds, so that the receivers of one summary can overhear each
# other's requests.
JITTER: Final = 0.04
# The first retry follows after this many seconds, which allow for the neighbor's random delay before its repair. Each
# attempt doubles the time.
RETRY_TIMEOUT: Final = 0.15
# An event is requested this many times, within a few seconds. Its holder has then probably left, so the node waits
# until a neighbor lists the event again.
MAX_ATTEMPTS: Final = 5
# One request names at most this many events, as its schema allows.
MAX_REQUESTED: Final = schema.bound("MPL_REQUEST", "tags") // TAG_BYTES
# The latest summaries of this many neighbors are kept. Each new summary is compared with all of them, so the limit
# bounds that work.
MAX_SUMMARIES: Final = 16


class Listing(NamedTuple):
    """The facts about an event that a summary gives."""

    published_at: float
    is_large: bool  # exceeds a datagram


@dataclass(slots=True)
class _Missing:
    holder: NodeId  # the latest neighbor that listed the event
    listing: Listing
    due: float
    attempts: int = 0


class Requests:
    """Sends and repeats the requests.

    `is_receiving()` returns whether a large event is arriving, which may be one of the missing ones.
    """

    def __init__(
        self, node: Broadcaster, budget: RecoveryBudget, history: History, is_receiving: Callable[[], bool]
    ) -> None:
        self._budget = budget
        self._history = history
        self._node = node
        self._env = node.env
        self._is_receiving = is_receiving
        self._missing: dict[Tag, _Missing] = {}
        self._timer: Timer | None = None
        self._due = math.inf  # of the timer, before its jitter

    def add(self, holder: NodeId, listings: Mapping[Tag, Listing], delay: float) -> None:
        """Request these events after `delay`, unless they arrive by then."""
        due = self._env.now() + delay
        for tag, listing in listings.items():
            if missing := self._missing.get(tag):
                missing.holder = holder
            elif len(self._missing) < MAX_ENTRIES:
                self._missing[tag] = _Missing(holder, listing, due)
                self._schedule(due)

    def remove(self, tag: Tag) -> None:
        """Stop requesting an event, because it has arrived."""
        self._missing.pop(tag, None)

    def overheard(self, tags: Sequence[Tag]) -> None:
        """Postpone the requests for events that a neighbor has just requested."""
        for tag in tags:
            if missing := self._missing.get(tag):
                missing.due = max(missing.due, self._env.now() + RETRY_TIMEOUT)

    def _schedule(self, due: float) -> None:
        if due < self._due:
            if self._timer is not None:
                self._timer.cancel()
            self._due = due
            delay = max(due - self._env.now(), 0.0) + JITTER * self._env.random.random()
            self._timer = self._env.call_later(delay, self._on_timer)

    def _on_timer(self) -> None:
        self._budget.request(self._take_turn)

    def _take_turn(self) -> None:
        self._due = math.inf
        now = self._env.now()
        self._send(now)
        if self._missing:
            self._schedule(max(min(missing.due for missing in self._missing.values()), now + JITTER))

    def _send(self, now: float) -> None:
        """Send one request, for the latest of the events that are due."""
        tags: list[Tag] = []
        recipient: NodeId | None = None
        load = self._budget.load
        repair_airtime = load.broadcast_airtime(round(self._history.mean_size))
        for tag, missing in sorted(self._missing.items(), key=lambda item: -item[1].listing.published_at):
            if missing.due > now or (missing.listing.is_large and self._is_receiving()):
                continue
            if recipient is None or (
                missing.holder == recipient and len(tags) < MAX_REQUESTED and self._budget.has_credit()
            ):
                self._budget.charge(repair_airtime)
                recipient = missing.holder
                tags.append(tag)
                missing.due = now + RETRY_TIMEOUT * 2**missing.attempts
                missing.attempts += 1
                if missing.attempts == MAX_ATTEMPTS:
                    del self._missing[tag]
        if recipient is not None:
            request = wire.MplRequest(recipient, b"".join(tags))
            self._budget.charge(load.count_broadcast(wire.encoded_size(request)))
            self._node.broadcast(request)


class Summary(NamedTuple):
    since: float  # all events that the neighbor has received from this time on are listed
    tags: frozenset[Tag]
    skipped: Mapping[Tag, Listing]  # those that are too old for this node


class SummaryComparison:
    """Finds the events from before this node's start that one neighbor has and another lacks.

    No client here wants such events. But a host that has just restarted may be the only relay between two partitions.
    """

    def __init__(self) -> None:
        self._summaries: dict[NodeId, Summary] = {}

    def add(self, neighbor: NodeId, summary: Summary) -> Iterator[tuple[NodeId, Tag, Listing]]:
        """Yield the holder, tag and listing of each skipped event that another summary lacks."""
        put_newest(self._summaries, neighbor, summary, MAX_SUMMARIES)
        for other, earlier in self._summaries.items():
            if not summary.skipped and not earlier.skipped:
                continue
            for holder, having, lacking in ((neighbor, summary, earlier), (other, earlier, summary)):
                for tag, listing in having.skipped.items():
                    if listing.published_at >= lacking.since and tag not in lacking.tags:
                        yield holder, tag, listing
