"""Flap damping, after RFC 2439: the more often a node has lately left the tree, the longer it stays away."""

from __future__ import annotations

import math
from typing import Final

# The figure of merit halves in this many seconds, so that a disturbance every half hour counts almost like the first.
HALF_LIFE: Final = 600.0
# A first departure suppresses the tree for this many seconds, which outlast a reboot or a short partition.
MIN_SUPPRESSION: Final = 60.0
# The suppression grows by this factor with each earlier departure that has not decayed. It thus lasts one minute, about
# three, and then the maximum.
GROWTH: Final = 3.0
# The suppression lasts at most this many seconds, so that a network that has calmed down is soon back on the tree.
MAX_SUPPRESSION: Final = 480.0


class FlapDamping:
    """Keeps the figure of merit of RFC 2439, section 4.3: the number of departures, with exponential decay.

    Attributes:
        suppressed_until: The time (s) before which the node should not return to the tree.
    """

    def __init__(self) -> None:
        self._figure_of_merit = 0.0
        self._flapped_at = 0.0  # s
        self.suppressed_until = -math.inf

    def flap(self, now: float) -> None:
        """Count a departure from the tree."""
        earlier = self._figure_of_merit * math.pow(0.5, (now - self._flapped_at) / HALF_LIFE)
        self.suppressed_until = now + min(MIN_SUPPRESSION * math.pow(GROWTH, earlier), MAX_SUPPRESSION)
        self._figure_of_merit = earlier + 1
        self._flapped_at = now
