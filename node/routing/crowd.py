"""Changes of a table that concern more links than one input has time for (docs/security.md).

The other budgets count filters, and allow for a few links. This one counts the links beyond those. Once it is spent, a
change enters the table but visits no link. Each link then gets one job that compares it with the whole table, so jobs
cannot pile up. If filters were added, the umbrella stands in until that job is done, so no event is lost.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from roamcast.node.environment import Runtime
from roamcast.node.ids import LinkId
from roamcast.node.routing.backlog import STEPS, Budget
from roamcast.node.routing.comparing import Comparing, Forwarding
from roamcast.node.routing.table import FilterHash, Hop
from roamcast.node.routing.told import UMBRELLA, Told

FEW = 8  # links that cost nothing here
VISIT = 8  # steps for one change on one link
SUBJECT = "crowd"  # of the job


class Crowd:
    """It holds no reference to its owner, so that a discarded table leaves no cycle."""

    def __init__(self, env: Runtime, counts: bool) -> None:
        """`counts`: False if no change is ever put off."""
        self._env, self._counts = env, counts
        self._budget = Budget(env)
        self._changed = False  # links were passed over since the last `settle`
        self.hurried = False  # visit no link until the next `settle`
        self._adding: dict[Hop, None] = {}  # the hops whose new filters they were not told
        self._since: float | None = None  # s; the earliest from which those ask for events

    def is_much(self, links: int, changes: int) -> bool:
        """Whether so many changes on so many links need slices."""
        return self._counts and changes * VISIT * (links - FEW) > STEPS

    def _has_time(self, links: int) -> bool:
        if not self.hurried and (links <= FEW or not self._counts or self._budget.allows(VISIT * (links - FEW))):
            return True
        self._changed = True
        return False

    def to_tell(self, routing: Forwarding, hop: Hop, since: float | None) -> Iterable[tuple[LinkId, Told]]:
        """The links to visit now because the hop wants a filter: all, or none."""
        if self._has_time(len(routing.audience)):
            return routing.audience.items()
        self._adding[hop] = None
        if since is not None:
            self._since = since if self._since is None else min(since, self._since)
        return ()

    def to_withdraw(self, routing: Forwarding, hop: Hop, key: FilterHash) -> Iterable[tuple[LinkId, Told]]:
        """Likewise, because the last hop has given the filter up."""
        if self._has_time(len(routing.audience)):
            return routing.audience.items()
        for link in routing.holding.back:
            if link != hop:
                routing.holding.no_more_wanted(link, key)
        return ()

    def settle(self, routing: Forwarding) -> Iterator[tuple[LinkId, Told]]:
        """Give the links that were passed over their job and their umbrella. Yields those for which that is new."""
        self.hurried = False
        if not self._changed:
            return
        adding, since, now = self._adding, self._since, self._env.now()
        self._changed, self._adding, self._since = False, {}, None
        for link, state in routing.audience.items():
            news = not state.shut and SUBJECT not in state.backlog
            if news:
                state.backlog.queue(SUBJECT, Comparing(routing, link, state).follow())
            if len(adding) > (link in adding) and not routing.holding.holds_everything(link):
                asked = state.missed_since if since is None and link in routing.holding.back else since
                if not state.sheltered or asked is not None and asked < state.asked.get(UMBRELLA.hash, asked):
                    state.shelter(now, asked)
                    news = True
            if news:
                yield link, state
