"""Cooperative scheduling of long computations, so that a node keeps answering its neighbors.

A job is a generator that yields the cost of each step. A step is about a microsecond on a desktop computer. Counting
steps instead of time keeps simulations and journal replay deterministic.
"""

from __future__ import annotations

import math
from collections import OrderedDict
from collections.abc import Callable, Hashable, Iterator

from roamcast.node.environment import Runtime
from roamcast.node.util.ratelimit import RateLimiter

HOST_BUDGET = 50_000  # steps per input on a real host
SLICE_INTERVAL = 0.05  # s between two slices of deferred work

type Job = Iterator[int]


class WorkQueue:
    """Shares a node's work budget among its lanes, round robin.

    `budget` is the number of steps per input or timer. None means unlimited, as in simulation, where computing takes
    no time.
    """

    def __init__(self, env: Runtime, limiter: RateLimiter, budget: int | None = None) -> None:
        self.budget = budget
        self._env = env
        self._limiter = limiter
        self._instant = -math.inf  # `now()` is constant during an input
        self._spent = 0
        self._deferred: dict[Lane, None] = {}
        self._timer_set = False

    def advance(self, job: Job) -> bool:
        """Run a job until it ends (True) or this input's budget is spent (False)."""
        if (now := self._env.now()) != self._instant:
            self._instant = now
            self._spent = 0
        while self.budget is None or self._spent < self.budget:
            steps = next(job, None)
            if steps is None:
                return True
            self._spent += steps
        self._limiter.limit_reached("work_budget", self.budget)
        return False

    def defer(self, lane: Lane) -> None:
        """Resume a lane in the next slice."""
        self._deferred[lane] = None
        if not self._timer_set:
            self._timer_set = True
            self._env.call_later(SLICE_INTERVAL, self._run_slice)

    def _run_slice(self) -> None:
        first, *others = self._deferred
        self._deferred = {}
        self._timer_set = False
        for lane in (first, *others):
            lane.resume()
        if first in self._deferred:  # the first lane may have spent the whole budget, so it moves to the back
            self._deferred[first] = self._deferred.pop(first)


class Lane:
    """A FIFO of jobs, usually those of one link. Its length counts the unfinished jobs; the owner must bound that.

    `on_progress` is called after each slice of deferred work. No job starts while `is_ready` returns False.
    """

    def __init__(
        self,
        queue: WorkQueue,
        on_progress: Callable[[], object] = lambda: None,
        is_ready: Callable[[], bool] = lambda: True,
    ) -> None:
        self._queue = queue
        self._on_progress = on_progress
        self._is_ready = is_ready
        self._waiting: OrderedDict[Hashable, Job] = OrderedDict()
        self._current: Job | None = None
        self._active = False  # running, or deferred to a slice

    def __len__(self) -> int:
        return len(self._waiting) + (self._current is not None)

    def submit(self, job: Job, key: Hashable = None) -> None:
        """Append a job and start the lane."""
        self.append(job, key)
        self.start()

    def append(self, job: Job, key: Hashable = None) -> None:
        """Append a job for a later `start`. A waiting job with the same key is cancelled, unless the key is None."""
        self.cancel(key)
        self._waiting[object() if key is None else key] = job

    def cancel(self, key: Hashable) -> None:
        """Discard the job with this key, unless it has started."""
        self._waiting.pop(key, None)

    def clear(self) -> None:
        """Discard all jobs."""
        self._waiting.clear()
        self._current = None

    def start(self) -> None:
        """Run jobs as far as the budget allows, and defer the rest. A deferred lane keeps waiting for its slice."""
        if self._active:
            return
        self._active = True
        while self._current is not None or (self._waiting and self._is_ready()):
            if self._current is None:
                self._current = self._waiting.popitem(last=False)[1]
            if not self._queue.advance(self._current):
                break
            self._current = None
        self._active = bool(self)
        if self._active:
            self._queue.defer(self)

    def resume(self) -> None:
        """Continue in a slice. Only the WorkQueue calls this."""
        self._active = False
        if self:
            self.start()
            self._on_progress()
