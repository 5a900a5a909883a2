"""The back-off counter of the distributed coordination function (IEEE 802.11-2020, clause 10.3.4.3)."""

import math
from typing import Final

from roamcast.node.schema.ieee80211 import Phy

ROUNDING: Final = 1e-8  # s: sums of slots that differ by less are the same instant, in runs of up to 100 days


class Backoff:
    """Counts down idle slots. `end` (s) is when the counter reaches zero, if the channel stays idle."""

    __slots__ = ("_count_from", "_difs", "_slot", "_slots", "end")

    def __init__(self, phy: Phy) -> None:
        self._slot = phy.slot
        self._difs = phy.difs
        self.start(0.0, 0)

    def start(self, count_from: float, slots: int) -> None:
        self._count_from = count_from
        self._slots = slots
        self.end = count_from + slots * self._slot

    def freeze(self, now: float, until: float) -> None:
        """Pause while the channel is busy, unless the counter runs out in the slot that sensing takes."""
        slot = self._slot
        if self.end < now + slot - ROUNDING:
            return
        if now > self._count_from:
            self._slots -= math.ceil((now - self._count_from - ROUNDING) / slot)
        if (resume := until + self._difs) > self._count_from:
            self._count_from = resume
        self.end = self._count_from + self._slots * slot
