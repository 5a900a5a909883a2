"""The jobs that decide what one link is told, where that takes comparisons: with covering or advertisements.

cugola-murphy-picco-mobile-environment, section 2. Each job can pause at any step (backlog.py) while the table changes.
It therefore works on copies, and checks that a filter is still wanted just before it tells it.
"""

from __future__ import annotations

from collections.abc import Generator
from typing import Protocol

from roamcast.node.filters import Filter, cost, covers
from roamcast.node.ids import LinkId
from roamcast.node.routing.backlog import Budget, Job
from roamcast.node.routing.holding import Holding
from roamcast.node.routing.retelling import Rate
from roamcast.node.routing.table import FilterHash, SubscriptionTable
from roamcast.node.routing.told import Told

Question = Generator[int, None, bool]  # a job with an answer


class Forwarding(Protocol):
    """The table's owner."""

    table: SubscriptionTable
    holding: Holding
    retold: Rate
    links: dict[LinkId, Told]
    audience: dict[LinkId, Told]  # those of them that changes are told to

    def is_wanted(self, link: LinkId, key: FilterHash) -> bool: ...
    def is_held(self, link: LinkId, key: FilterHash) -> bool: ...
    def is_offered(self, link: LinkId, wanted: Filter) -> Question: ...
    def tell(self, link: LinkId, state: Told, wanted: Filter, since: float | None) -> None: ...


class Comparing:
    """The jobs of one link."""

    def __init__(self, routing: Forwarding, link: LinkId, state: Told) -> None:
        self._routing, self._link, self._state = routing, link, state

    def offer(self, wanted: Filter, since: float | None, offered: bool = False) -> Question:
        """Tell the filter unless a told one covers it, and withdraw those that it covers. `offered`: it is known to
        overlap an advertisement. Returns whether the link needed it."""
        routing, link, state = self._routing, self._link, self._state
        yield 8 + len(wanted.key) // 4
        if wanted.hash in state.filters or not self._is_due(wanted):
            return False
        if not offered and not (yield from routing.is_offered(link, wanted)):
            return False
        if (yield from self._is_covered(wanted)):
            return False
        covered = []
        if state.cover is not None:
            candidates, steps = state.cover.narrower(wanted)
            yield steps
            for told in candidates:
                yield cost(wanted, told)
                if dominates(wanted, told):
                    covered.append(told)
        if wanted.hash in state.filters or not self._is_due(wanted):
            return False
        routing.tell(link, state, wanted, since)
        for told in covered:
            yield 4 + len(told.key) // 4
            state.withdraw(told.hash)
        return True

    def offer_again(self, wanted: Filter, since: float | None, offered: bool = False) -> Job:
        """Like `offer`, for a filter that has not just come. Nobody has paid for it, so it has a rate."""
        untold = wanted.hash not in self._state.filters
        if untold and self._is_due(wanted):
            yield from self._routing.retold.waiting()
        if (yield from self.offer(wanted, since, offered)) and wanted.hash in self._state.filters:
            self._routing.retold.charge(len(wanted.key))

    def offer_all(self) -> Job:
        for wanted in self._routing.table.remaining():
            yield from self.offer_again(wanted, self._state.missed_since)

    def follow(self) -> Job:
        """Make up for changes of the table that have passed the link over (crowd.py)."""
        state = self._state
        for wanted in self._routing.table.remaining():
            yield 1
            if wanted.hash not in state.filters:
                yield from self.offer(wanted, None)
        for key in [*state.filters, *state.excess]:
            yield 1
            if not self._routing.is_wanted(self._link, key):
                yield from self.review(key)

    def review(self, key: FilterHash) -> Job:
        """Withdraw the filter unless it is needed."""
        routing, link, state = self._routing, self._link, self._state
        gone = state.filters.get(key) or state.excess.get(key)
        if gone is None or key in state.filters and routing.holding.keeps(key):
            return
        yield 8 + len(gone.key) // 4
        if routing.is_wanted(link, key) and (yield from routing.is_offered(link, gone)):
            return
        yield from self._withdraw(gone)

    def _withdraw(self, gone: Filter) -> Job:
        """The filter stays until all that it stood for has been told."""
        routing, state, key = self._routing, self._state, gone.hash
        if state.cover is not None and routing.table.cover is not None:
            state.cover.discard(gone)
            candidates, steps = routing.table.cover.narrower(gone)
            yield steps
            for wanted in candidates:
                yield cost(gone, wanted)
                if wanted.hash != key and dominates(gone, wanted):
                    yield from self.offer_again(wanted, None)
        if key in state.filters or key in state.excess:
            state.withdraw(key)

    def catch_up(self, budget: Budget) -> None:
        """One slice: continue the jobs, use room that has become free, and take down an umbrella that is not needed."""
        state = self._state
        if state.backlog.advance(budget):
            if state.next_excess() is not None:
                state.backlog.add("refill", self.refill(), budget)
            if not state.backlog and not state.excess:
                state.unshelter()

    def refill(self) -> Job:
        """Tell the filters that found no room, oldest first, as far as there is room now."""
        state = self._state
        while (wanted := state.next_excess()) is not None:
            yield from self.review(wanted.hash)
            if wanted.hash not in state.excess or (yield from self.offer(wanted, None)):
                continue
            if wanted.hash in state.excess and self._routing.is_wanted(self._link, wanted.hash):  # it is held back
                yield from self._withdraw(wanted)

    def ask(self, wanted: Filter, since: float) -> Job:
        """Ask for a replay with each told filter that covers this one."""
        if self._state.cover is not None:
            candidates, steps = self._state.cover.wider(wanted)
            yield steps
            for told in candidates:
                yield cost(told, wanted)
                if dominates(told, wanted):
                    self._state.ask(told.hash, since)

    def thin(self) -> Job:
        """Withdraw each told filter that another one covers."""
        for told in list(self._state.filters.values()):
            if (yield from self._is_covered(told)):
                self._state.withdraw(told.hash)

    def _is_due(self, wanted: Filter) -> bool:
        return self._routing.is_wanted(self._link, wanted.hash) and not self._routing.is_held(self._link, wanted.hash)

    def _is_covered(self, wanted: Filter) -> Question:
        if self._state.cover is not None:
            candidates, steps = self._state.cover.wider(wanted)
            yield steps
            for told in candidates:
                yield cost(told, wanted)
                if dominates(told, wanted):
                    return True
        return False


def dominates(f: Filter, g: Filter) -> bool:
    """f makes telling g needless: it covers g; of two that cover each other the lower hash counts. Tables
    know a filter by its hash, so one that stood for another with the same hash would stand for itself."""
    return f.hash != g.hash and covers(f, g) and (f.hash < g.hash or not covers(g, f))
