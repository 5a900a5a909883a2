"""Filters that have left the table, but that links still hold because their withdrawal waits (docs/security.md).

Each link that is behind can hold others, and no limit of room.py counts them. So once many have left, all links give
them up at once. Nothing else is withdrawn, or neighbors could keep each other doing this.
"""

from __future__ import annotations

from collections.abc import Iterator

from node.ids import LinkId
from node.routing.comparing import Comparing, Forwarding
from node.routing.crowd import SUBJECT
from node.routing.told import Told

LEFT = 48 << 20  # footprint of the filters that leave a table between two purges


def purge(routing: Forwarding, now: float) -> Iterator[tuple[LinkId, Told]]:
    """Yields the links that have something to send. A withdrawn filter may have covered others, so the umbrella stands
    in until these are told."""
    routing.table.left, hops_of = 0, routing.table.hops_of
    for link, state in routing.links.items():
        gone = [key for key in (*state.filters, *state.excess) if not hops_of(key) and not routing.holding.keeps(key)]
        if gone and state.cover is not None:
            state.shelter(now, state.missed_since if link in routing.holding.back else None)
            state.backlog.queue(SUBJECT, Comparing(routing, link, state).follow())
        for key in gone:
            state.withdraw(key)
        for subject in state.backlog.subjects():
            if type(subject) is bytes and not hops_of(subject):
                state.backlog.drop(subject)
        if gone:
            yield link, state
