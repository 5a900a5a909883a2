"""The time for which radios find the channel busy, as in Linux's channel survey (`iw dev wlan0 survey dump`)."""

from __future__ import annotations

import math
from collections.abc import Iterable


class BusyTime:
    """Sums the time for which radios are on, and the part of that time in which they send or sense a frame.

    Overlapping frames count once at a host. All radios are on at time 0. Times are in s, and `now` never decreases.
    """

    def __init__(self, hosts: int) -> None:
        self._until = [0.0] * hosts  # the end of each host's busy period; infinite while its radio is off
        self._busy = 0.0  # up to the ends of the busy periods
        self._on_since = dict.fromkeys(range(hosts), 0.0)
        self._on = 0.0  # of the radios that were switched off since the last `take`

    def add(self, hosts: Iterable[int], now: float, end: float) -> None:
        """Keep these hosts busy until at least `end`."""
        until = self._until
        added = 0.0
        for host in hosts:
            previous = until[host]
            if previous < end:
                added += end - (previous if previous > now else now)
                until[host] = end
        self._busy += added

    def switch_on(self, host: int, now: float) -> None:
        """Start counting for a radio that was off."""
        self._on_since[host] = now
        self._until[host] = now

    def switch_off(self, host: int, now: float) -> None:
        """Stop counting for a radio, unless it is off already."""
        if host in self._on_since:
            self._on += now - self._on_since.pop(host)
            self._busy -= max(self._until[host] - now, 0.0)
            self._until[host] = math.inf

    def take(self, now: float) -> tuple[float, float]:
        """Return the busy time and the time switched on since the previous call, both summed over hosts."""
        ahead = sum(max(self._until[host] - now, 0.0) for host in self._on_since)
        busy = self._busy - ahead
        on = self._on + sum(now - since for since in self._on_since.values())
        self._busy = ahead
        self._on = 0.0
        self._on_since = dict.fromkeys(self._on_since, now)
        return busy, on
