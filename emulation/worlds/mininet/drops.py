"""What the stations' devices dropped because the machine was late.

A device also drops the frames that are on their way when a fault switches its radio off or on. The scenario asked for
that loss, so it must not make the run invalid.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable


class Drops:
    """Counts drops, except from the order to switch a radio until it is on again."""

    def __init__(self, read: Callable[[int], int]) -> None:
        """`read(host)` is all that a host's device has dropped so far. What it raises is passed on."""
        self._read = read
        self._off: set[int] = set()  # hosts whose last order was to go off
        self._waiting: Counter[int] = Counter()  # orders to go on that are not yet carried out
        self._paused: dict[int, int] = {}  # host -> its count, which stands still
        self._excused: Counter[int] = Counter()

    def count(self, host: int) -> int:
        """A host's dropped frames so far."""
        return self._paused[host] if host in self._paused else self._read(host) - self._excused[host]

    def switch(self, host: int, on: bool) -> None:
        """Call this before the order goes out."""
        (self._off.discard if on else self._off.add)(host)
        self._waiting[host] += on
        self._paused[host] = self.count(host)

    def went_on(self, host: int) -> None:
        """An order to switch a radio on has been carried out."""
        self._waiting[host] -= 1
        if host in self._paused and host not in self._off and not self._waiting[host]:
            self._excused[host] = self._read(host) - self._paused[host]
            del self._paused[host]
