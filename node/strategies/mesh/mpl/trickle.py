"""The Trickle algorithm (RFC 6206, section 4.2), with intervals that are counted in beacons.

The state is the interval, and the number of consistent transmissions that were heard in it. The interval is always
between one beacon and the maximum, and has at most one transmission.
"""


class Trickle:
    """Transmits at the end of an interval, unless `redundancy` neighbors have said the same during the interval.

    The interval doubles from one beacon up to `max_interval`. The beacons' jitter replaces the RFC's random time.
    """

    def __init__(self, redundancy: int, max_interval: int) -> None:
        self._redundancy = redundancy
        self._max_interval = max_interval
        self.interval = 1
        self._elapsed = 0
        self._consistent = 0

    def heard_consistent(self) -> None:
        """Count a neighbor's transmission that agrees with this node's state."""
        self._consistent += 1

    def is_suppressed(self) -> bool:
        """Return whether enough neighbors have spoken in this interval."""
        return self._consistent >= self._redundancy

    def reset(self) -> None:
        """Return to the shortest interval, after a change or an inconsistency."""
        if self._elapsed:
            self._consistent = 0
        self.interval = 1
        self._elapsed = 0

    def tick(self) -> bool:
        """Advance by one beacon, and return whether to transmit with that beacon."""
        self._elapsed += 1
        if self._elapsed < self.interval:
            return False
        transmit = not self.is_suppressed()
        self.interval = min(2 * self.interval, self._max_interval)
        self._elapsed = 0
        self._consistent = 0
        return transmit
