"""Spreading the broadcasts that the one kernel sends for many radios in the same instant.

Real devices each have a clock of their own. Here all beacons are due together, and so are the timers of ARP, of a mesh
and of batman-adv. Such frames would collide every time, and between hidden senders no back-off would help.
"""

import math

from roamcast.emulation.radio import keyed_random
from roamcast.emulation.worlds.hwsim import frames

INSTANT = 0.001  # s within which two frames count as sent by the same tick
SPREAD = 0.01  # s: one tick of a slow kernel
IPV4 = b"\x08\x00"
MAX_HEADER_BYTES = 52  # with four addresses, quality of service and a mesh's header


class SharedTimers:
    """Decides how long each broadcast waits before it enters its radio's queue."""

    def __init__(self, seed: int) -> None:
        self._random = keyed_random.stream(seed, "timers")
        self._first = -1  # the radio that sent first in the latest instant
        self._instant = -math.inf  # s

    def delay(self, radio: int, broadcast: bytes, now: float) -> float:
        """Return the delay (s) for an 802.11 frame. Only one that coincides with another radio's has any."""
        if not is_the_kernels(broadcast):
            return 0.0
        if now - self._instant > INSTANT:
            self._first = radio
            self._instant = now
        return 0.0 if radio == self._first else self._random.uniform(INSTANT, SPREAD)


def is_the_kernels(data: bytes) -> bool:
    """Return whether a frame is a management frame, or visibly not IPv4, in which the nodes send."""
    if not data[0] & frames.TYPE:
        return True
    snap = data.find(frames.SNAP, frames.HEADER_BYTES, MAX_HEADER_BYTES + len(frames.SNAP))
    return snap >= 0 and not data.startswith(IPV4, snap + len(frames.SNAP))
