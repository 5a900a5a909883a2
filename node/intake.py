"""The pace at which a node takes messages in, if each causes much work for devices or links (docs/security.md).

Anyone can attach under 256 ids, and one datagram can bring dozens of events, or of requests for a device's buffer. So
deliveries to devices, handoffs and whatever may go on to a crowd of links share a budget per instant. Once it is spent,
a channel pauses (links.py), and what comes beside the channels waits here.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable

from roamcast.node.allowance import BREATH, STEPS
from roamcast.node.environment import Runtime

DELIVERY = 40  # steps for one event and one device
LINK, FEW_LINKS = 4, 16  # steps for one event and one link; so many links cost too little to count
WAITING = 256  # messages


class Intake:
    def __init__(self, env: Runtime) -> None:
        self._env = env
        self._instant, self._steps = 0.0, 0
        self._waiting: deque[Callable[[], object]] = deque()

    def delivered(self) -> None:
        """An event went to a device."""
        self.spend(DELIVERY)

    def queued(self, links: int) -> None:
        """An event went into the queues of so many links, or was dropped for them."""
        if links > FEW_LINKS:
            self.spend(LINK * links)

    def changed(self, links: int) -> None:
        """Another message may have to be passed on, which takes twice as long."""
        if links > FEW_LINKS:
            self.spend(2 * LINK * links)

    def rebuilt(self, links: int) -> None:
        """A new table has taken so many links."""
        if links > FEW_LINKS:
            self.spend(8 * LINK * links)

    def spend(self, steps: int) -> None:
        now = self._env.now()
        self._instant, self._steps = now, steps + (self._steps if now == self._instant else 0)

    @property
    def is_spent(self) -> bool:
        return self._steps > STEPS and self._env.now() == self._instant

    def take(self, handle: Callable[[], object]) -> bool:
        """Handle a message now, or else in its turn. False if it finds no room."""
        if not self._waiting and not self.is_spent:
            handle()
        elif len(self._waiting) == WAITING:
            return False
        else:
            if not self._waiting:
                self._env.call_later(BREATH, self._slice)
            self._waiting.append(handle)
        return True

    def _slice(self) -> None:
        while self._waiting and not self.is_spent:
            self._waiting.popleft()()
        if self._waiting:
            self._env.call_later(BREATH, self._slice)
