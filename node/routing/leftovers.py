"""Filters that have left the table, but that links still hold because their withdrawal waits (docs/security.md).

Each link that is behind can hold others, and no limit of room.py counts them. So once many have left, all links give
them up, whatever their pace. Nothing else is withdrawn, or neighbors could keep each other doing this. Each input does
a share of that, so a member who sends faster also speeds it up.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from functools import partial
from itertools import chain, islice

from roamcast.node.environment import Runtime
from roamcast.node.ids import LinkId
from roamcast.node.routing.backlog import Budget
from roamcast.node.routing.comparing import Comparing, Forwarding
from roamcast.node.routing.crowd import SUBJECT
from roamcast.node.routing.table import SubscriptionTable
from roamcast.node.routing.told import Told

LEFT = 48 << 20  # footprint of the filters that leave a table between two purges
PORTION, WITHDRAWAL = 256, 16  # filters that a link gives up at a time; steps for each


class Leftovers:
    """It holds no reference to its owner, so that a discarded table leaves no cycle."""

    def __init__(self, env: Runtime, limited: bool) -> None:
        """The papers' brokers are not `limited`."""
        self._env, self._limited = env, limited
        self._budget = Budget(env)
        self.due: list[LinkId] = []  # the links that the purge has yet to finish

    def purge(self, routing: Forwarding) -> Iterator[tuple[LinkId, Told]]:
        """`purge_with` for subscription forwarding."""
        return self.purge_with(routing.table, routing.links, partial(self._give_up, routing))

    def purge_with(
        self, table: SubscriptionTable, links: Mapping[LinkId, Told], give_up: Callable[[LinkId, int], int]
    ) -> Iterator[tuple[LinkId, Told]]:
        """Go on with the links that hold most. Yields those that have something to send.
        `give_up` withdraws at most so many filters from a link, and returns how many it did."""
        if table.left > LEFT and self._limited:
            table.left, self.due = 0, sorted(links, key=lambda link: links[link].footprint)
        while self.due and self._budget.allows(1):
            link = self.due[-1]
            gone = 0
            if (state := links.get(link)) is not None:
                gone = give_up(link, PORTION)
                looked_at = len(state.filters) + len(state.excess) + len(state.backlog) + gone
                self._budget.allows(WITHDRAWAL * gone + looked_at // 4)
            if gone < PORTION:
                self.due.pop()
            if gone:
                yield link, links[link]

    def _give_up(self, routing: Forwarding, link: LinkId, most: int) -> int:
        """A withdrawn filter may have covered others, so the umbrella stands in until these are told."""
        state, hops_of, keeps = routing.links[link], routing.table.hops_of, routing.holding.keeps
        held = chain(state.filters, state.excess)
        gone = list(islice((key for key in held if not hops_of(key) and not keeps(key)), most))
        if gone and state.cover is not None:
            state.shelter(self._env.now(), state.missed_since if link in routing.holding.back else None)
            state.backlog.queue(SUBJECT, Comparing(routing, link, state).follow())
        for key in gone:
            state.withdraw(key)
            state.backlog.drop(key)
        for subject in state.backlog.subjects() if len(gone) < most else ():
            if type(subject) is bytes and not hops_of(subject):
                state.backlog.drop(subject)
        return len(gone)
