"""Makes a server one source, whichever gateways carry its messages. No I/O.

The active gateway numbers the messages with QoS 1. Each of its connections is a *term*, which counts from 1.
A gateway's log holds *runs* of consecutive messages, and delivers them in order. So an event that names its run vouches
for the earlier messages of that run, also for those that the receiver's filters hide. A *mark* does so without a
message.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from enum import Enum, auto
from typing import NamedTuple

from roamcast.node.util.containers import BoundedDict

NUMBER = "mqtt_number"  # attribute: the fields of a `Run`, joined by dots; a list would take an attribute for each
# An attribute with the server's id. All bridges subscribe to it, for marks and for copies that programs have had.
SERVER = "mqtt_server"
NOTE = "mqtt servers"  # the name under which the checkpoint keeps `Arrivals`
MAX_SERVERS = 24  # whose receipts fit one attribute
MAX_TERMS = 32  # per server; a copy from an earlier one is delivered again, and marked as late
MAX_SPANS = 32  # per term, likewise


def integers_of(text: object, count: int) -> list[int] | None:
    """Return the integers that a text joins by dots, or None unless it has exactly `count`."""
    parts = text.split(".") if isinstance(text, str) else []
    return list(map(int, parts)) if len(parts) == count and all(map(str.isdecimal, parts)) else None


class Number(NamedTuple):
    """The place of a message among those of its server."""

    term: int
    sequence: int


NO_NUMBER = Number(0, 0)


class Run(NamedTuple):
    """The messages `first` to `last` of a term, which a gateway's log holds in order. Its event has the last one.

    An empty run, with `first` above `last`, announces that the gateway lacks the messages up to `last`.
    """

    server: int
    term: int
    first: int
    last: int

    @classmethod
    def of(cls, attributes: Mapping[str, object]) -> Run | None:
        """Return the run that an event names, if that attribute is valid."""
        fields = integers_of(attributes[NUMBER], 4) if NUMBER in attributes else None
        return None if fields is None else cls(*fields)

    def __str__(self) -> str:
        return f"{self.server}.{self.term}.{self.first}.{self.last}"

    @property
    def end(self) -> Number:
        return Number(self.term, self.last)

    @property
    def is_empty(self) -> bool:
        return self.first > self.last


class Verdict(Enum):
    IN_ORDER = auto()
    LATE = auto()
    DUPLICATE = auto()


class _Server:
    def __init__(self, delivered: Number = NO_NUMBER) -> None:
        self.delivered = delivered  # the highest
        self.spans: dict[int, list[tuple[int, int]]] = {}  # by term, the handled messages; both ends are included

    def has(self, term: int, first: int, last: int) -> bool:
        return any(low <= first and last <= high for low, high in self.spans.get(term, ()))

    def add(self, term: int, first: int, last: int) -> None:
        others = []
        for low, high in self.spans.get(term, ()):
            if low <= last + 1 and first <= high + 1:
                first = min(first, low)
                last = max(last, high)
            else:
                others.append((low, high))
        self.spans[term] = sorted([*others, (first, last)])[-MAX_SPANS:]
        if len(self.spans) > MAX_TERMS:
            del self.spans[min(self.spans)]

    def highest(self) -> Number:
        term = max(self.spans, default=0)
        return Number(term, self.spans[term][-1][1]) if self.spans else NO_NUMBER


class Arrivals:
    """The numbered messages that one broker has had. `text` is an earlier result of `encode`.

    Attributes:
        has_changed: Whether `encode` has a new result.
        has_new_term: Whether that result has delivered a term's first message, which a power cut must not forget.
    """

    def __init__(self, text: str | None = None) -> None:
        self.has_changed = False
        self.has_new_term = False
        self._servers: BoundedDict[int, _Server] = BoundedDict(MAX_SERVERS)
        for server, delivered, terms in json.loads(text or "[]"):
            state = self._servers[server] = _Server(Number(*delivered))
            state.spans = {term: [(low, high) for low, high in spans] for term, spans in terms}

    def encode(self) -> str:
        rows = [(server, state.delivered, list(state.spans.items())) for server, state in self._servers.items()]
        return json.dumps(rows, separators=(",", ":"))

    def on_message(self, run: Run, is_late: bool) -> Verdict:
        """Note a run's last message. One that `is_late` in its gateway's log fills a gap that counts as handled."""
        state = self._state_of(run.server)
        if not is_late and state.has(run.term, run.last, run.last):
            state.add(run.term, run.first, run.last)
            return Verdict.DUPLICATE
        state.add(run.term, run.last if is_late else run.first, run.last)
        if is_late or run.end < state.delivered:
            return Verdict.LATE
        self.has_new_term |= run.term != state.delivered.term
        state.delivered = run.end
        return Verdict.IN_ORDER

    def on_mark(self, run: Run) -> bool:
        """Note a mark. Return whether it shows that messages are missing, which only another gateway's log has."""
        state = self._state_of(run.server)
        if run.is_empty:
            return not state.has(run.term, 1, run.last)
        state.add(run.term, run.first, run.last)
        return False

    def receipts(self) -> dict[int, Number]:
        """Return the highest number that is handled, by server."""
        return {server: state.highest() for server, state in self._servers.items()}

    def _state_of(self, server: int) -> _Server:
        self.has_changed = True
        state = self._servers.get(server) or _Server()
        self._servers.put(server, state)
        return state
