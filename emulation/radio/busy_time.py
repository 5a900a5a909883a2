"""The time for which radios find the channel busy, as in Linux's channel survey (`iw dev wlan0 survey dump`)."""

import math


class BusyTime:
    """Sums the time for which each radio is on, and the part of that time in which it sends or senses a frame.

    Overlapping frames count once at a host. All radios are on at time 0. Times are in s, and `now` never decreases.
    """

    def __init__(self, hosts: int) -> None:
        self._until = [0.0] * hosts  # the end of each host's busy period; infinite while its radio is off
        self._busy = [0.0] * hosts  # up to the end of that period
        self._on_since = dict.fromkeys(range(hosts), 0.0)
        self._on = [0.0] * hosts  # until each radio was last switched off
        self._taken = 0.0, 0.0

    def add(self, hosts: list[int], now: float, end: float) -> None:
        """Keep these hosts busy until at least `end`."""
        until = self._until
        busy = self._busy
        for host in hosts:
            previous = until[host]
            if previous < end:
                busy[host] += end - (previous if previous > now else now)
                until[host] = end

    def switch_on(self, host: int, now: float) -> None:
        """Start counting for a radio that was off."""
        self._on_since[host] = now
        self._until[host] = now

    def switch_off(self, host: int, now: float) -> None:
        """Stop counting for a radio, unless it is off already."""
        self._busy[host], self._on[host] = self.of(host, now)
        self._on_since.pop(host, None)
        self._until[host] = math.inf

    def of(self, host: int, now: float) -> tuple[float, float]:
        """Return a radio's busy time and its time switched on, since time 0."""
        if host not in self._on_since:
            return self._busy[host], self._on[host]
        return self._busy[host] - max(self._until[host] - now, 0.0), self._on[host] + (now - self._on_since[host])

    def take(self, now: float) -> tuple[float, float]:
        """Return the busy time and the time switched on since the previous call, both summed over hosts."""
        ahead = sum([until - now for until in self._until if now < until < math.inf])
        busy = math.fsum(self._busy) - ahead
        on = math.fsum(self._on) + len(self._on_since) * now - math.fsum(self._on_since.values())
        (busy_before, on_before), self._taken = self._taken, (busy, on)
        return max(busy - busy_before, 0.0), max(on - on_before, 0.0)
