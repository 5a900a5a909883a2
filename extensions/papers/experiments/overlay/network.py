"""The overlay's FIFO links and event loop.

cugola-frey-murphy-picco-dynamic-topology, section V-A: links carry 10 Mbit/s and are error-free by default. Messages
queue per direction, and are lost if their link breaks. Out-of-band messages (ACTIVATE, recovery's answers) use a link
of their own. A lossy link loses events, gossip, requests and answers, but neither subscriptions nor COUNTERS.

Every action has a cause: the index of a reconfiguration, or -1. Messages and timers inherit the cause, which separates
the costs of overlapping reconfigurations.
"""

import random
from collections.abc import Callable
from heapq import heappop, heappush
from typing import Any

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.experiments.overlay.sizes import SINGLE, numbers, patterns
from roamcast.node.core.base.component import LinkHandlers
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId

MAX_ACTIONS = 50_000_000  # per run
INVOLVING = (wire.Sub, wire.Unsub, wire.SubFlush, wire.Rec, wire.Snapshot)  # section V-C.5


@mypyc_attr(native_class=False)
class Storm(RuntimeError):
    """The run exceeded MAX_ACTIONS."""


class End:
    """A link as its sender sees it: one direction, one incarnation."""

    __slots__ = ("code", "free_at", "handlers", "link", "open", "receiver")

    def __init__(self, link: LinkId, receiver: int, handlers: LinkHandlers, code: int) -> None:
        self.link = link
        self.receiver = receiver
        self.handlers = handlers  # of the receiver
        self.code = code
        self.open = True
        self.free_at = 0.0


class Timer:
    """A cancellable timer."""

    __slots__ = ("action",)

    def __init__(self, action: Callable[[], object]) -> None:
        self.action: Callable[[], object] | None = action

    def cancel(self) -> None:
        self.action = None

    def __call__(self) -> None:
        action, self.action = self.action, None
        if action is not None:
            action()


def loses(salt: int, link: int, rate: float) -> bool:
    """Return whether this link loses the message with this 64-bit salt.

    A hash (SplitMix64) replaces a random draw, so an event's losses do not depend on other traffic.
    """
    mixed = salt + link * 0x9E3779B97F4A7C15 & _BITS
    mixed = (mixed ^ mixed >> 30) * 0xBF58476D1CE4E5B9 & _BITS
    mixed = (mixed ^ mixed >> 27) * 0x94D049BB133111EB & _BITS
    return (mixed ^ mixed >> 31) < rate * 2.0**64


_BITS = 2**64 - 1


type Entry = tuple[float, int, End | None, Any, int]  # time, order, end or None, message or action, cause


class Network:
    """The clock, the event queue and the traffic counters."""

    def __init__(
        self,
        bandwidth: float,
        pattern_bits: float,
        event_bits: float,
        control_bits: float,
        number_bits: float = 32.0,
        loss: float = 0.0,
        rng: random.Random | None = None,
    ) -> None:
        self.time = 0.0
        self.loss = loss  # loss rate of events and recovery messages
        self.cause = -1
        self.order = 0
        self.heap: list[Entry] = []
        self.ends: list[tuple[int, int]] = []  # by code: sender, receiver
        self.messages = 0  # over links and out of band
        self.events = 0  # of them EVENT
        self.sent: dict[str, list[int]] = {}  # message type -> [messages, patterns in them]
        # message type -> [messages, bits]; of TAGGED_EVENT those of its tags
        self.recovery: dict[str, list[float]] = {}
        self.seen: dict[tuple[int, int], int] = {}  # see events.SharedSeenEvents
        self.late: list[float] = []  # delays of recovered events, in s
        self.involved: dict[int, set[int]] = {}  # reconfiguration -> dispatchers
        self.event_time = event_bits / bandwidth
        self._pattern_time = pattern_bits / bandwidth
        self._control_time = control_bits / bandwidth
        self._bandwidth = bandwidth
        self._event_bits = event_bits
        self._number_bits = number_bits
        self._control_bits = control_bits
        self._rng = rng or random.Random(0)

    def call_at(self, time: float, action: Callable[[], object], cause: int) -> None:
        self.order += 1
        heappush(self.heap, (time if time > self.time else self.time, self.order, None, action, cause))

    def connect(self, link: LinkId, sender: int, receiver: int, handlers: LinkHandlers) -> End:
        self.ends.append((sender, receiver))
        return End(link, receiver, handlers, len(self.ends) - 1)

    def account(self, message: wire.Message, copies: int) -> float:
        """Count a control message, and return one copy's transmission time (s).

        As in the paper, a SUB or UNSUB counts once per pattern.
        """
        held = patterns(message)
        counts = self.sent.setdefault(message.name, [0, 0])
        single = held if type(message) in SINGLE else 1
        counts[0] += copies * single
        counts[1] += copies * held
        self.messages += copies * single
        return held * self._pattern_time or self._control_time

    def account_recovery(self, message: wire.Message, copies: int) -> float:
        """Count a recovery message or an event's tags, and return one copy's transmission time (s)."""
        bits = self._number_bits * numbers(message)
        if type(message) is not wire.TaggedEvent:
            self.messages += copies
            bits += self._control_bits + (self._event_bits if type(message) is wire.GossipAnswer else 0.0)
        counts = self.recovery.setdefault(message.name, [0, 0.0])
        counts[0] += copies
        counts[1] += copies * bits
        return bits / self._bandwidth

    def salt(self) -> int:
        """Draw a salt for `loses`, for a message that is specific to one algorithm."""
        return self._rng.getrandbits(64)

    def run(self, until: float) -> None:
        """Execute all actions before `until`, with ties in scheduling order. Raises Storm."""
        heap = self.heap
        events = wire.EVENTS
        involving = frozenset(INVOLVING)
        while heap:
            item = heappop(heap)
            time, order, end, payload, cause = item
            if time >= until:
                heappush(heap, item)
                break
            self.time = time
            self.cause = cause
            if end is None:
                payload()
            elif end.open:
                kind = type(payload)
                if kind in events:
                    payload.attributes.trail.append(end.code)
                elif kind in involving and cause >= 0:
                    self.involved[cause].add(end.receiver)
                end.handlers[kind](end.link, payload)
        self.time = until
        if self.order > MAX_ACTIONS:
            raise Storm(f"more than {MAX_ACTIONS:,} actions by {self.time:.3f} s: the messages never stop")
