"""The scheduler interface and its discrete-event implementation.

Actions that are due at the same time run in the order in which they were scheduled, which keeps runs deterministic.
"""

from collections.abc import Callable
from heapq import heapify, heappop, heappush
from typing import Final, Protocol

_SWEEP_THRESHOLD: Final = 4096  # cancelled timers below which the heap is never compacted


class Scheduler(Protocol):
    """A virtual or real clock that runs actions. Times are in s since the start of the run."""

    def now(self) -> float: ...

    def call_at(self, time: float, action: Callable[[], None]) -> object:
        """Run `action` once at `time`, after all actions scheduled for earlier times."""


class TimerOwner(Protocol):
    """An object whose timers fire only while it is alive."""

    alive: bool


class Clock:
    """A discrete-event scheduler in virtual time."""

    def __init__(self) -> None:
        self.time = 0.0
        self.stopping = False
        self.failed_owner: TimerOwner | None = None  # of the timer whose action raised an exception
        self._heap: list[tuple[float, int, Callable[[], object] | Timer]] = []
        self._order = 0  # tie-breaker, and count of scheduled actions
        self._cancelled = 0  # cancelled timers still in the heap
        self._swept = 0  # actions removed by `sweep` and `clear`

    @property
    def actions(self) -> int:
        """The number of actions dequeued so far, including cancelled timers."""
        return self._order - self._swept - len(self._heap)

    def now(self) -> float:
        return self.time

    def call_at(self, time: float, action: Callable[[], object]) -> None:
        """Schedule `action` at `time`. A time in the past means now."""
        self._order = order = self._order + 1
        if time < self.time:
            time = self.time
        heappush(self._heap, (time, order, action))

    def due(self) -> float | None:
        """Return the time of the next action, or None."""
        return self._heap[0][0] if self._heap else None

    def timer(self, owner: TimerOwner, delay: float, action: Callable[[], object]) -> Timer:
        """Run `action` in `delay` s if `owner.alive` then; the timer can be cancelled."""
        timer = Timer(self, owner, action)
        self._order = order = self._order + 1
        heappush(self._heap, (self.time + delay if delay > 0.0 else self.time, order, timer))
        return timer

    def run(self, until: float) -> None:
        """Run all actions before `until` (s) in order of time; returns early once `stopping`."""
        heap = self._heap
        while heap and not self.stopping:
            time, order, action = heappop(heap)
            if time >= until:
                heappush(heap, (time, order, action))
                break
            self.time = time
            if not isinstance(action, Timer):
                action()
            elif (callback := action.action) is None:
                self._cancelled -= 1
            else:
                action.action = None
                if action.owner.alive:
                    try:
                        callback()
                    except Exception:
                        self.failed_owner = action.owner
                        raise
        if not self.stopping:
            self.time = until

    def clear(self) -> None:
        """Drop all scheduled actions, and with them the references to their owners."""
        self._swept += len(self._heap)
        self._heap.clear()
        self._cancelled = 0

    def sweep(self) -> None:
        """Remove cancelled timers from the heap, to bound its size."""
        before = len(self._heap)
        self._heap[:] = [item for item in self._heap if type(item[2]) is not Timer or item[2].action is not None]
        heapify(self._heap)
        self._swept += before - len(self._heap)
        self._cancelled = 0


class Timer:
    """A cancellable scheduled action."""

    __slots__ = ("_clock", "action", "owner")

    def __init__(self, clock: Clock, owner: TimerOwner, action: Callable[[], object]) -> None:
        self._clock = clock
        self.owner = owner
        self.action: Callable[[], object] | None = action

    def cancel(self) -> None:
        if self.action is not None:
            self.action = None
            clock = self._clock
            clock._cancelled += 1
            if clock._cancelled > _SWEEP_THRESHOLD and 2 * clock._cancelled > len(clock._heap):
                clock.sweep()
