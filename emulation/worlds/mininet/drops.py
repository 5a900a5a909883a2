"""Counting the frames that stations dropped because the machine was overloaded.

A device also drops frames while a fault switches its radio. That loss is intended, and must not invalidate the run.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable


class Drops:
    """Counts drops, except between a request to switch a radio and its return to service."""

    def __init__(self, read: Callable[[int], int]) -> None:
        """`read(host)` returns a device's total drops. Its exceptions propagate."""
        self._read = read
        self._off: set[int] = set()  # hosts whose last request was "off"
        self._pending: Counter[int] = Counter()  # unconfirmed "on" requests
        self._paused: dict[int, int] = {}  # the frozen count, by host
        self._excluded: Counter[int] = Counter()

    def count(self, host: int) -> int:
        """Return a host's drops so far."""
        return self._paused[host] if host in self._paused else self._read(host) - self._excluded[host]

    def switch(self, host: int, on: bool) -> None:
        """Pause counting. Call this before sending the request."""
        (self._off.discard if on else self._off.add)(host)
        self._pending[host] += on
        self._paused[host] = self.count(host)

    def went_on(self, host: int) -> None:
        """Handle the confirmation that a radio is on."""
        self._pending[host] -= 1
        if host in self._paused and host not in self._off and not self._pending[host]:
            self._excluded[host] = self._read(host) - self._paused[host]
            del self._paused[host]
