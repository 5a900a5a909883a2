"""Replay on subscription: events of late, for a link that comes to want them because the tree changed.

No paper has it; costa-epidemic-reliability recovers the same losses by gossip. While a tree is broken, events still
reach every broker of the publisher's part that wants them, and get no further. The SUB that then comes over the link
that mends the tree names exactly who lacks them. It travels up to brokers that had all events of its filters
(observation 1 of cugola-frey-murphy-picco-dynamic-topology), or to the publishers, and says since when they may have
been missed; each broker on its way sends what it had, and what it sends is passed on as any event is, once.

So nothing that a closed channel left unacknowledged is lost: it has not gone over the link that takes its place.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Generator

from roamcast.node.event import AnyEvent, size_of
from roamcast.node.filters import Filter, Index, weight
from roamcast.node.filters.meter import may_match
from roamcast.node.ids import LinkId
from roamcast.node.routing.effort import STEPS, Effort

MOST_BYTES = 262144  # of events remembered, about
FEW = 8  # filters that are matched one by one; more go into an index
SKIPPED = 256  # events that a search may pass over in one go


class Passed:
    """An event that came through here."""

    __slots__ = ("arrived", "born", "event", "kept", "links", "size")

    def __init__(self, event: AnyEvent, arrived: float, born: float, links: set[LinkId]) -> None:
        self.event = event
        self.arrived, self.born = arrived, born  # s, by this node's clock; born: published, about
        self.links = links  # that it came or went over, and that are still open
        self.size = size_of(event)
        self.kept = True  # by `Recent`; what waits longer is given up


class Recent:
    """What came through this node within a window of time."""

    def __init__(self, window: float) -> None:
        """`window`: s that an event is remembered."""
        self._window = window
        self._events: deque[Passed] = deque()  # in the order in which they came
        self._bytes = 0

    def passed(
        self, event: AnyEvent, now: float, born: float, arrival: LinkId | None, links: Collection[LinkId]
    ) -> None:
        """Remember an event that came by `arrival` and goes on over `links`."""
        one = Passed(event, now, born, {*links} if arrival is None else {arrival, *links})
        self._events.append(one)
        self._bytes += one.size
        self.forget_old(now)

    def forget_old(self, now: float) -> None:
        """Keep no more than the window and the memory allow."""
        while self._events and (self._bytes > MOST_BYTES or self._events[0].arrived < now - self._window):
            forgotten = self._events.popleft()
            forgotten.kept = False
            self._bytes -= forgotten.size

    def forget_link(self, link: LinkId) -> None:
        """The link is closed. A member can open hundreds a second, and have each search all events."""
        for one in self._events:
            one.links.discard(link)

    def missed(
        self, link: LinkId, filters: Collection[Filter], since: float, effort: Effort
    ) -> Generator[int, None, list[Passed]]:
        """A job (backlog.py) that finds what came since then (s), matches any of the filters and has not been at the
        link's far end as far as is known here, in the order in which it came. What it finds counts as gone over the
        link. An event that takes too many steps to match counts as matching. So does the rest once all are forgotten,
        because slow searches would each keep other events in memory."""
        found: list[Passed] = []
        index: Index | None = None
        constraints = sum(len(wanted.constraints) for wanted in filters)
        steps = 4 + constraints // 16 if len(filters) > FEW else 1 + constraints // 4
        events = list(self._events)
        for number, one in enumerate(reversed(events), 1):
            if one.arrived < since:
                break
            if number > 1 and not events[-1].kept:
                found += [old for old in events[-number::-1] if old.arrived >= since and link not in old.links]
                break
            if not number % SKIPPED:
                yield SKIPPED // 8
            if link in one.links:
                continue
            if index is None and len(filters) > FEW:
                index = yield from _indexing(filters)
            yield steps
            effort.refill()
            if _may_match(one.event, index or filters, effort):
                one.links.add(link)
                found.append(one)
            yield max(int(STEPS - effort.left) - steps, 0)
        found.reverse()
        return found


def _may_match(event: AnyEvent, filters: Index | Collection[Filter], effort: Effort) -> bool:
    if isinstance(filters, Index):
        return bool(filters.match(event.attributes, effort)) or effort.is_exhausted
    return may_match(filters, event.attributes, effort)


def _indexing(filters: Collection[Filter]) -> Generator[int, None, Index]:
    index = Index()
    for wanted in filters:
        yield weight(wanted) // 2
        index.add(wanted, None)
    return index
