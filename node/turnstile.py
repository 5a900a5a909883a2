"""Work that a crowd of ids can make due at one moment (docs/security.md).

Timers run in the order in which they were due. A few hundred that take 10 ms each would hold up beacons and all sending
for seconds. So they pass here one by one, each behind the timers that have become due meanwhile.

Work may have a rank, such as the number of older links. Then *bands* take turns, as at the radio (shell/turns.py): the
first rank, the next two, the next four and so on. So the first ranks do not wait for the whole crowd each time.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from functools import partial

from roamcast.node.environment import Runtime, Timer


class Turnstile:
    def __init__(self, env: Runtime) -> None:
        self._env = env
        self._due: dict[int, deque[Callable[[], object]]] = {}  # by band, in the order of their turns
        self._turning = False

    def call_later(self, delay: float, action: Callable[[], object], rank: int = 0) -> Timer:
        """An action that is due can no longer be cancelled, so it must check whether it is still wanted."""
        return self._env.call_later(delay, partial(self._arrive, action, (rank + 1).bit_length()))

    def _arrive(self, action: Callable[[], object], band: int) -> None:
        self._due.setdefault(band, deque()).append(action)
        if not self._turning:
            self._turn()

    def _turn(self) -> None:
        self._turning = bool(self._due)
        if self._turning:
            band = next(iter(self._due))
            waiting = self._due.pop(band)
            action = waiting.popleft()
            if waiting:
                self._due[band] = waiting
            action()
            self._env.call_later(0.0, self._turn)
