"""Keeps unicasts that no radio acknowledges from blocking this node's own.

The radio repeats each of them for about 14 ms, and all else waits. Honest neighbors cause such failures, too, when they
leave or their link is weak. But either they stop answering, and the channel or the relay gives up, or their radio
acknowledges a frame now and then. An attacker answers the messages although his radio acknowledges nothing, and so
keeps the unicasts coming.

A node is *wary* for a while if it sees this contradiction, if unicasts to the deaf pile up, or if its radio does little
else than fail. It then unicasts freely only to those whose latest unicast was acknowledged. All others share a few
*chances*, so more ids gain nothing. A node whose radio reports no outcomes never becomes wary.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass

from roamcast.node.bucket import Bucket
from roamcast.node.environment import Runtime
from roamcast.node.ids import NodeId
from roamcast.node.memory import Memory

DEAF = 10.0  # s without an acknowledgement by its radio; on a weak link, most unicasts that arrive seem to have failed
# What a node puts up with, at once and per second, of all neighbors together. Busy honest nodes on fading links stay
# below both.
CONTRADICTIONS = 8, 1  # failed unicasts to the deaf that were answered
FAILURES = 128, 48  # of any kind; two thirds of the radio's time
COPIED = 3  # so many times a failure counts while copies do the work, because they need the radio, too
LASTS = 300.0  # s of wariness after the latest excess
CHANCES = 8, 8  # at once and per second
PAUSE_FIRST, PAUSE_LAST = 0.025, 8.0  # s between two chances of one id; it doubles, so the deaf leave some to others
# Unicasts that may wait in the radio, so that no beacon is late enough for suspicion. A wary node counts all of them,
# because an attacker can acknowledge one frame and none of the burst after it. Other nodes count those to the deaf.
WAITING = 16
UNREPORTED = 1.0  # s after which a unicast no longer counts as waiting: the kernel drops some without a report
STUCK = 0.2  # s without a report, after which nothing waits for one
REMEMBERED = 1024  # ids
WARY = "unicasts that no radio acknowledges, a second"  # as a record `refused` names it


@dataclass(slots=True)
class _Addressee:
    acknowledged_at: float = -math.inf  # by its radio, last
    failures: int = 0  # since then
    answers: int = 0  # since then, to messages that were sent since then
    tried_at: float = -math.inf
    pause: float = 0.0

    @property
    def hears(self) -> bool:
        """Whether the latest unicast was acknowledged."""
        return not self.failures and self.acknowledged_at > -math.inf

    def is_deaf(self, now: float) -> bool:
        return now - self.acknowledged_at >= DEAF


class Deafness:
    """It sends nothing and sets no timer. Until the node is wary, it changes nothing."""

    def __init__(self, env: Runtime) -> None:
        self._env = env
        self._addressees: Memory[NodeId, _Addressee] = Memory(REMEMBERED)
        self._contradictions = Bucket(*CONTRADICTIONS, env.now())
        self._failures = Bucket(*FAILURES, env.now())
        self._chances = Bucket(*CHANCES, env.now())
        self._wary_until = self._reported_at = -math.inf
        self._waiting: deque[tuple[NodeId, float]] = deque(maxlen=2 * WAITING)  # to whom, and since when

    def ended(self, to: NodeId, acknowledged: bool, copied: bool = False) -> None:
        """The radio's report on one unicast. `copied`: this neighbor has lately needed copies."""
        now = self._reported_at = self._env.now()
        if waiting := self._first_waiting(to):
            self._waiting.remove(waiting)
        if acknowledged:
            self._addressees.remember(to, _Addressee(now))
            while not self.is_wary and (waiting := self._first_waiting(to)):  # it is deaf no more
                self._waiting.remove(waiting)
            return
        addressee = self._addressee(to)
        if not self._failures.take(COPIED if copied else 1, now) or addressee.is_deaf(now) and self._is_full():
            self._beware()
        self._note(addressee, failures=1)

    def answered(self, by: NodeId, unicast_at: Iterable[float]) -> None:
        """This neighbor says that it has messages which were first unicast at these times."""
        addressee = self._addressee(by)
        if answers := sum(addressee.acknowledged_at < at for at in unicast_at):
            self._note(addressee, answers=answers)

    @property
    def is_wary(self) -> bool:
        return self._env.now() < self._wary_until

    def holds_back(self, to: NodeId) -> bool:
        """Whether no unicast to this id may go to the radio now. Asking changes nothing."""
        if not self.is_wary:
            return False
        now, addressee = self._env.now(), self._addressees.get(to) or _Addressee()
        has_a_chance = now - addressee.tried_at >= addressee.pause and self._chances.holds(1, now)
        return self._is_full() or not (addressee.hears or has_a_chance)

    def is_only_busy(self, to: NodeId) -> bool:
        """Whether a unicast to this id is held back only because others wait in a radio that is making progress."""
        if not (self.is_wary and self._is_full() and self._addressees.get(to, _Addressee()).hears):
            return False
        return self._env.now() - max(self._reported_at, self._waiting[-WAITING][1]) < STUCK

    def sending(self, to: NodeId) -> None:
        """A unicast goes to the radio."""
        now, addressee = self._env.now(), self._addressee(to)
        if self.is_wary and not addressee.hears:
            self._chances.charge(1, now)
            addressee.tried_at, addressee.pause = now, min(max(2 * addressee.pause, PAUSE_FIRST), PAUSE_LAST)
        if self.is_wary or addressee.is_deaf(now):
            self._waiting.append((to, now))

    def _addressee(self, node: NodeId) -> _Addressee:
        addressee = self._addressees.get(node) or _Addressee()
        self._addressees.remember(node, addressee)
        return addressee

    def _note(self, addressee: _Addressee, failures: int = 0, answers: int = 0) -> None:
        """A failure and an answer make one contradiction, in either order."""
        before = min(addressee.failures, addressee.answers)
        addressee.failures += failures
        addressee.answers += answers
        now, more = self._env.now(), min(addressee.failures, addressee.answers) - before
        if addressee.is_deaf(now) and not self._contradictions.take(more, now):
            self._beware()

    def _first_waiting(self, to: NodeId) -> tuple[NodeId, float] | None:
        return next((one for one in self._waiting if one[0] == to and self._env.now() - one[1] < UNREPORTED), None)

    def _is_full(self) -> bool:
        return len(self._waiting) >= WAITING and self._env.now() - self._waiting[-WAITING][1] < UNREPORTED

    def _beware(self) -> None:
        if not self.is_wary:
            self._env.record("refused", what=WARY, limit=CHANCES[1])
        self._wary_until = self._env.now() + LASTS
