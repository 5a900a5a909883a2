"""How many filters a broker holds for its devices: a share for each that nobody can take, and a pool for all."""

from __future__ import annotations

from collections.abc import Hashable

from roamcast.node.clients import MAX_FILTERS_PER_CLIENT
from roamcast.node.filters import Filter

OWN, POOL = 16, 2048  # filters of each device; filters beyond that, of all devices together
OWN_BYTES, POOL_BYTES = 512, 98304  # likewise, of their wire forms
OWN_FOOTPRINT, POOL_FOOTPRINT = 80 << 10, 12 << 20  # likewise, of their memory


class Shares:
    """What each device uses. A filter that was admitted stays, whatever others ask for later."""

    def __init__(self) -> None:
        self._used: dict[Hashable, tuple[int, int, int]] = {}  # filters, bytes and footprint
        self._pool = self._pool_bytes = self._pool_footprint = 0

    def take(self, device: Hashable, wanted: Filter) -> tuple[str, int] | None:
        """Admit the filter, or return the limit that it exceeds: of what, and how many."""
        self._change(device, 1, len(wanted.key), wanted.footprint)
        if self._used[device][0] > MAX_FILTERS_PER_CLIENT:
            exceeded = "filters", MAX_FILTERS_PER_CLIENT
        elif self._pool > POOL:
            exceeded = "pooled filters", POOL
        elif self._pool_bytes > POOL_BYTES:
            exceeded = "bytes of pooled filters", POOL_BYTES
        elif self._pool_footprint > POOL_FOOTPRINT:
            exceeded = "bytes of memory for pooled filters", POOL_FOOTPRINT
        else:
            return None
        self.give_back(device, wanted)
        return exceeded

    def give_back(self, device: Hashable, wanted: Filter) -> None:
        self._change(device, -1, -len(wanted.key), -wanted.footprint)

    def _change(self, device: Hashable, filters: int, size: int, footprint: int) -> None:
        had, had_bytes, had_footprint = self._used.pop(device, (0, 0, 0))
        self._pool += max(had + filters - OWN, 0) - max(had - OWN, 0)
        self._pool_bytes += max(had_bytes + size - OWN_BYTES, 0) - max(had_bytes - OWN_BYTES, 0)
        self._pool_footprint += max(had_footprint + footprint, OWN_FOOTPRINT) - max(had_footprint, OWN_FOOTPRINT)
        if had + filters:
            self._used[device] = had + filters, had_bytes + size, had_footprint + footprint
