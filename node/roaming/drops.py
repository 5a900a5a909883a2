"""The records of events that a broker drops for its devices, in slices (docs/security.md).

One input can drop tens of thousands. They leave their buffers at once, but recording and freeing them takes longer.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Sequence

from node.allowance import BREATH
from node.environment import Runtime
from node.event import id_of
from node.ids import NodeId
from node.roaming.buffer import Entry

AT_ONCE = 256  # records per instant
WAITING = 1 << 16  # events; more are recorded at once


class Drops:
    def __init__(self, env: Runtime) -> None:
        self._env = env
        self._queue: deque[tuple[NodeId, deque[Entry], str]] = deque()
        self._waiting = 0
        self._instant, self._left = -math.inf, 0
        self._slicing = False

    def add(self, device: NodeId, entries: Sequence[Entry], reason: str) -> None:
        if entries:
            self._queue.append((device, deque(entries), reason))
            self._waiting += len(entries)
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
            device, entries, reason = self._queue[0]
            self._env.record("buffer_dropped", device=device, event=str(id_of(entries.popleft().event)), reason=reason)
            if not entries:
                self._queue.popleft()
