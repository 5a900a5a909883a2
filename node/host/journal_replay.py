"""The world of a life that `journal.replay` runs again."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Any

from roamcast.node.environment import Timer
from roamcast.node.types import NodeId


class Replayed:
    """The Environment of a replayed life: time and timers come from the journal, the radio goes nowhere."""

    def __init__(self, node: NodeId, state: list[Any]) -> None:
        self.random = random.Random()
        self.random.setstate((state[0], tuple(state[1]), state[2]))
        self.time = 0.0
        self.records: list[dict[str, object]] = []
        self.timers: dict[int, Callable[[], None]] = {}
        self.untaken: set[tuple[str, str]] = set()  # (client, event) of the input at hand
        self._node = node
        self._set = 0

    def now(self) -> float:
        return self.time

    def broadcast(self, datagram: bytes) -> None:
        """Whoever heard it has a journal of its own."""

    def unicast(self, to: NodeId, datagram: bytes) -> None:
        """Likewise."""

    def source(self) -> bytes:
        return b""

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        number = self._set
        self._set += 1
        self.timers[number] = action
        return _ReplayedTimer(self.timers, number)

    def record(self, kind: str, **values: object) -> None:
        self.records.append({"t": round(self.time, 6), "node": self._node, "kind": kind, **values})


class _ReplayedTimer:
    def __init__(self, timers: dict[int, Callable[[], None]], number: int) -> None:
        self._timers = timers
        self._number = number

    def cancel(self) -> None:
        self._timers.pop(self._number, None)
