"""Comparisons of filters that do not fit into one input, and are finished in slices (docs/security.md).

A job is a generator that yields the cost of each step. The jobs of one link run strictly in order. All links share one
budget per instant. It counts steps instead of time, so that simulations and journals stay deterministic.
"""

from __future__ import annotations

import math
from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterator, Sized

from roamcast.node.environment import Runtime
from roamcast.node.filters import Filter
from roamcast.node.intake import Intake

STEPS = 4000  # per instant; a step takes about a microsecond
PAUSE = 0.01  # s from one slice to the next
LARGE = 8192  # bytes of a link's filters; a larger snapshot gets an input of its own
RELEASED = 128  # events that have waited, per input
WAIT = -1  # in place of a step's cost: the job cannot go on before a later slice

Job = Iterator[int]


def sending(one: Filter) -> int:
    """The steps that it takes to send a filter over one link. Entering or removing it takes about twice as many."""
    return 6 + min(len(one.key), 256) // 4


def one_slice(queue: Sized, release_first: Callable[[], object], intake: Intake | None) -> None:
    """Of events that have waited, release at least one, and no more than this input has time for."""
    for _ in range(min(len(queue), RELEASED)):
        release_first()
        if intake is not None and intake.is_spent:
            return


class Budget:
    """The steps that are left at this instant. `now()` is constant during an input, so this bounds each input."""

    def __init__(self, env: Runtime) -> None:
        self._env = env
        self._instant = -math.inf
        self._left = 0

    def run(self, job: Job) -> bool:
        """Advance the job until it ends (True), or it waits or the budget ends (False)."""
        self._renew()
        while self._left > 0:
            steps = next(job, None)
            if steps is None:
                return True
            if steps == WAIT:
                break
            self._left -= steps
        return False

    def allows(self, steps: int) -> bool:
        """Spend these steps; returns whether any are left."""
        self._renew()
        self._left = max(self._left - steps, 0)
        return self._left > 0

    def _renew(self) -> None:
        if (now := self._env.now()) != self._instant:
            self._instant, self._left = now, STEPS


class Unlimited(Budget):
    """For the papers' brokers, which take no time."""

    def run(self, job: Job) -> bool:
        for _ in job:
            pass
        return True

    def allows(self, steps: int) -> bool:
        return True


class Spent(Budget):
    """For jobs that must wait for another reason (pace.py)."""

    def run(self, job: Job) -> bool:
        return False


class Backlog:
    """The unfinished jobs of one link. Each has a subject, and only the latest job of a subject waits."""

    __slots__ = ("_running", "_waiting")

    def __init__(self) -> None:
        self._running: Job | None = None
        self._waiting: OrderedDict[Hashable, Job] = OrderedDict()

    def __len__(self) -> int:
        return len(self._waiting) + (self._running is not None)

    def __contains__(self, subject: Hashable) -> bool:
        """Whether a job of this subject waits, and has not begun."""
        return subject in self._waiting

    def subjects(self) -> list[Hashable]:
        """Of the jobs that wait."""
        return list(self._waiting)

    def add(self, subject: Hashable, job: Job, budget: Budget) -> bool:
        """Run the job now if it is first in line; returns whether it has finished."""
        self.queue(subject, job)
        return len(self) == 1 and self.advance(budget)

    def queue(self, subject: Hashable, job: Job) -> None:
        """Leave the job to `advance`."""
        self.drop(subject)
        self._waiting[subject] = job

    def drop(self, subject: Hashable) -> None:
        """Forget the subject's job, unless it has begun."""
        self._waiting.pop(subject, None)

    def dropping(self) -> Job:
        """Forget the jobs that wait. Even that takes a while, because Python closes each."""
        while self._waiting:
            self._waiting.popitem()
            yield 2

    def advance(self, budget: Budget) -> bool:
        """Work until all jobs are done (True) or the budget is spent (False)."""
        while self._running or self._waiting:
            if not self.advance_first(budget):
                return False
        return True

    def advance_first(self, budget: Budget) -> bool:
        """Likewise for the first job alone."""
        if self._running or self._waiting:
            self._running = self._running or self._waiting.popitem(last=False)[1]
            if not budget.run(self._running):
                return False
            self._running = None
        return True
