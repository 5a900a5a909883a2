"""The digest in ALIVE: finds that a device and its broker disagree about their attachment (docs/security.md).

A device that only subscribes sends nothing more in its channel. So the channel cannot expose a forged or swallowed
message, and the device would stay deaf for good. Tree links have the digest in HELLO for that.
"""

from __future__ import annotations

import math
from collections.abc import Iterable

from roamcast.node.routing.table import FilterHash, digest_of

BYTES = 8
DIFFERENCES = 3  # in a row; a single ALIVE may cross a change


def digest(filters: Iterable[FilterHash], served: bool) -> bytes:
    return digest_of([*filters, bytes([served])])[:BYTES]


class Audit:
    """The broker's side, for one attachment."""

    def __init__(self) -> None:
        self.position = 0  # of the channel, behind the last message that changes the device's digest
        self.compared_at = -math.inf  # s
        self._differences = 0

    def fails(self, agreed: bool, now: float) -> bool:
        """Note a comparison. Whether the two have differed for too long."""
        self.compared_at = now
        self._differences = 0 if agreed else self._differences + 1
        return self._differences >= DIFFERENCES
