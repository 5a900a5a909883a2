"""A client asks the brokers in range to answer, so that it need not wait for their beacons. Times are in seconds.

SOLICIT and AVAILABLE work like the router solicitation and advertisement of IPv6 (RFC 4861, sections 6.2.6 and 6.3.7).
Both are broadcasts, so one exchange serves a whole crowd of clients:

- A client asks a few times in quick succession. If it has no broker, it then asks at the pace of beacons, because
  those of a broker may have backed off. It skips a turn if another client has just asked, or a broker has just
  answered.
- A broker answers after a random delay, once for all who have asked meanwhile. It stays silent if several other brokers
  have answered first, as in Trickle (RFC 6206).
"""

import math
from collections.abc import Callable

from roamcast.node import wire
from roamcast.node.core.base.component import Component
from roamcast.node.core.base.interfaces import Broadcaster, Neighborhood
from roamcast.node.environment import Timer
from roamcast.node.types import Peer

# A client waits this many seconds after each SOLICIT of a search.
PAUSES = (0.04, 0.08, 0.16, 0.32, 0.64)
# In a new cell, the search begins with a shorter pause: with a key, the first SOLICIT only starts the handshakes.
# It also lasts longer, because the carrier can come a second or two before the cell passes frames.
PAUSES_IN_NEW_CELL = (0.01, *PAUSES, 1.28, 2.56, 5.12)
# Without a broker, a client then asks after this share of `hello_interval`, which is at every second poll.
REPEAT_PAUSE = 0.75
# A client does not ask within this many seconds after another client, whose answers it will hear too.
HOLD_OFF = 0.05
# The answers are spread over this many seconds per broker in the neighborhood, which is a few frames at 1 Mbit/s.
ANSWER_SLOT = 0.004
# They are spread over at most this many seconds, because a client may hear only one broker of a dense neighborhood.
MAX_ANSWER_DELAY = 0.06
# A broker cancels its answer once it has heard this many others, which give the client enough choice.
ENOUGH_ANSWERS = 3


class Solicitor:
    """A client's search for brokers. `has_answer()` returns whether a usable broker has just answered."""

    def __init__(self, endpoint: Broadcaster, has_answer: Callable[[], bool]) -> None:
        self._has_answer = has_answer
        self._endpoint = endpoint
        self._env = endpoint.env
        self._timer: Timer | None = None
        self._pauses: tuple[float, ...] = PAUSES
        self._turn_at = self._env.now()
        self._overheard_at = -math.inf

    def start(self) -> None:
        """Begin a search, unless one is under way."""
        if self._timer is None:
            self._pauses = PAUSES
            self._solicit(0)

    def start_in_new_cell(self) -> None:
        """Begin a search in place of any other, whose solicitations have reached other brokers or none."""
        self.stop()
        self._pauses = PAUSES_IN_NEW_CELL
        self._solicit(0)

    def repeat(self, pause: float) -> None:
        """Ask once more, unless a search is under way, or the last turn was less than `pause` seconds ago.

        The pause limits the rate, so the limiter's credit stays for the next search.
        """
        if self._timer is None and self._env.now() - self._turn_at >= pause and self._take_turn(pause):
            self._endpoint.broadcast(wire.Solicit())

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def overheard(self) -> None:
        """Note another client's SOLICIT."""
        self._overheard_at = self._env.now()

    def _solicit(self, turn: int) -> None:
        if turn == len(self._pauses):
            self._timer = None
            return
        pause = self._pauses[turn] * self._env.random.uniform(0.75, 1.25)
        self._timer = self._env.call_later(pause, lambda: self._solicit(turn + 1))
        hold_off = max(HOLD_OFF, self._pauses[turn] / 2)
        if self._take_turn(hold_off) and self._endpoint.limiter.allow("solicitations"):
            self._endpoint.broadcast(wire.Solicit())

    def _take_turn(self, hold_off: float) -> bool:
        """Return whether a SOLICIT is needed now. That of another client serves for `hold_off` seconds."""
        self._turn_at = self._env.now()
        has_overheard = self._env.now() - self._overheard_at < hold_off
        return not has_overheard and not self._has_answer()


class SolicitationResponder(Component):
    """A broker's answers to SOLICIT. `accepts_sessions()` returns whether the broker would serve one more."""

    def __init__(self, endpoint: Broadcaster, neighbors: Neighborhood, accepts_sessions: Callable[[], bool]) -> None:
        super().__init__()
        self._endpoint = endpoint
        self._env = endpoint.env
        self._neighbors = neighbors
        self._accepts_sessions = accepts_sessions
        self._is_pending = False
        self._other_answers = 0  # since the pending answer was scheduled
        self.hop_handlers = {wire.Solicit: self._on_solicit, wire.Available: self._on_available}

    def _on_solicit(self, sender: Peer, message: wire.Solicit) -> None:
        if self._is_pending:
            return
        self._is_pending = True
        self._other_answers = 0
        brokers = 1 + len(self._neighbors.two_way)
        longest = min(brokers * ANSWER_SLOT, MAX_ANSWER_DELAY)
        self._env.call_later(self._env.random.uniform(0.0, longest), self._answer)

    def _on_available(self, sender: Peer, message: wire.Available) -> None:
        self._other_answers += 1

    def _answer(self) -> None:
        self._is_pending = False
        is_useful = self._other_answers < ENOUGH_ANSWERS and self._accepts_sessions()
        if is_useful and self._endpoint.limiter.allow("solicitation_answers"):
            self._endpoint.broadcast(wire.Available())
