"""Records of dropped events, written in slices and in order (docs/security.md).

One input can drop tens of thousands. They leave their buffers or queues at once, but recording and freeing them takes
longer.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable, Sequence
from typing import Generic, TypeVar

from roamcast.node.allowance import BREATH
from roamcast.node.environment import Runtime

AT_ONCE = 256  # records per instant
WAITING = 1 << 16  # events; more are recorded at once

T = TypeVar("T")


class Spool(Generic[T]):
    def __init__(self, env: Runtime) -> None:
        self._env = env
        self._queue: deque[tuple[deque[T], Callable[[T], object]]] = deque()
        self._waiting = 0
        self._instant, self._left = -math.inf, 0
        self._slicing = False

    def write(self, events: Sequence[T], record: Callable[[T], object]) -> None:
        """Call `record` for each, now or soon."""
        if events:
            self._queue.append((deque(events), record))
            self._waiting += len(events)
            self._advance()

    def flush(self) -> None:
        """Record all that waits."""
        self._record(self._waiting)

    def _slice(self) -> None:
        self._slicing = False
        self._advance()

    def _advance(self) -> None:
        if (now := self._env.now()) != self._instant:
            self._instant, self._left = now, AT_ONCE
        many = min(self._left, self._waiting)
        self._left -= many
        self._record(max(many, self._waiting - WAITING))
        if self._waiting and not self._slicing:
            self._slicing = True
            self._env.call_later(BREATH, self._slice)

    def _record(self, many: int) -> None:
        self._waiting -= many
        for _ in range(many):
            events, record = self._queue[0]
            record(events.popleft())
            if not events:
                self._queue.popleft()
