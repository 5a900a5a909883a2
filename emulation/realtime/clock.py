"""A scheduler driven by the monotonic clock.

During an action, now() is the scheduled time and not the actual time. Consecutive frames therefore keep their exact
spacing, and lateness does not accumulate. Between actions, now() is the latest clock reading. It never decreases.
"""

import time
from collections.abc import Callable
from heapq import heappop, heappush


class RealTimeScheduler:
    """A `Scheduler` whose times are seconds since `began`. `late` receives each action's lateness in seconds."""

    def __init__(self, late: Callable[[float], None] = lambda seconds: None) -> None:
        self.time = 0.0
        self.began = float("inf")  # monotonic time; now() stays 0 until this is set
        self.late = late
        self._heap: list[tuple[float, int, Callable[[], None]]] = []
        self._order = 0

    def now(self) -> float:
        return self.time

    def call_at(self, time: float, action: Callable[[], None]) -> None:
        """Run `action` at `time`, or with the next `advance` when that has passed."""
        self._order += 1
        heappush(self._heap, (max(time, self.time), self._order, action))

    def due(self) -> float | None:
        """Return the time of the next action, or None."""
        return self._heap[0][0] if self._heap else None

    def elapsed(self) -> float:
        """Return the actual time, which now() may lag behind."""
        return time.monotonic() - self.began

    def advance(self, until: float | None = None) -> None:
        """Run all due actions in order, and advance now() to the actual time or to `until`, whichever is earlier."""
        heap = self._heap
        clock = time.monotonic
        began = self.began
        late = self.late
        real = clock() - began
        limit = real if until is None else min(real, until)
        while heap and heap[0][0] <= limit:
            self.time, _, action = heappop(heap)
            late(clock() - began - self.time)
            action()
        self.time = max(self.time, limit)
