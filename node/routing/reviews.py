"""The jobs that withdraw from links what they were told and no longer need, after a loss or a new parent.

A member can lose links faster than slices finish these jobs. So only a few wait one by one. A single *sweep* over all
that was told stands for any number of further ones.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Mapping, Sequence
from itertools import product

from roamcast.node.ids import LinkId
from roamcast.node.routing.backlog import Backlog, Budget, Job
from roamcast.node.routing.table import FilterHash
from roamcast.node.routing.told import Told

REVIEW = 6  # steps to withdraw a filter from one link
WAITING = 8  # jobs
SWEEP = "sweep"  # the subject of that job

Review = Callable[[LinkId, Told, FilterHash], None]


class Reviews:
    """`told`: a live view of the open links. `review` withdraws one filter from one link, unless it is needed."""

    def __init__(self, told: Mapping[LinkId, Told], review: Review) -> None:
        self._told, self._review = told, review

    def of(self, links: Sequence[LinkId], keys: Sequence[FilterHash]) -> Job:
        for key, link in product(keys, links):
            yield REVIEW
            if (state := self._told.get(link)) is not None and key in state.filters:
                self._review(link, state, key)

    def begin(self, backlog: Backlog, subject: Hashable, job: Job, budget: Budget) -> None:
        """Put a job from `of` in line, or have a sweep follow that has not begun yet."""
        if len(backlog) < WAITING:
            backlog.add(subject, job, budget)
        elif SWEEP not in backlog:
            backlog.queue(SWEEP, self._sweeping())

    def _sweeping(self) -> Job:
        for link, state in list(self._told.items()):
            yield from self.of([link], list(state.filters))
