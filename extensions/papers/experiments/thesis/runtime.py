"""The runtime of a broker in the thesis's simulators."""

from collections.abc import Callable
from random import Random
from typing import Any

from roamcast.emulation.scheduler import Clock, Timer
from roamcast.node.environment import Runtime


class ClockRuntime(Runtime):
    """A runtime in virtual time, whose broker never stops. `on_record` takes each record's kind and fields."""

    def __init__(
        self, clock: Clock, random: Random, on_record: Callable[[str, dict[str, Any]], None] | None = None
    ) -> None:
        super().__init__(random)
        self.alive = True
        self._clock = clock
        self._on_record = on_record

    def now(self) -> float:
        return self._clock.time

    def call_later(self, delay: float, action: Callable[[], None]) -> Timer:
        return self._clock.timer(self, delay, action)

    def record(self, kind: str, **fields: object) -> None:
        if self._on_record is not None:
            self._on_record(kind, fields)
