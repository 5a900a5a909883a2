"""How many filters a broker holds for its devices: a share for each that nobody can take, and a pool for all."""

from __future__ import annotations

from collections.abc import Hashable

from node.clients import MAX_FILTERS_PER_CLIENT
from node.filters import Filter

OWN, POOL = 16, 2048  # filters of each device; filters beyond that, of all devices together
OWN_BYTES, POOL_BYTES = 512, 98304  # likewise, of their wire forms


class Shares:
    """What each device uses. A filter that was admitted stays, whatever others ask for later."""

    def __init__(self) -> None:
        self._used: dict[Hashable, tuple[int, int]] = {}  # filters and bytes
        self._pool = self._pool_bytes = 0

    def take(self, device: Hashable, wanted: Filter) -> tuple[str, int] | None:
        """Admit the filter, or return the limit that it exceeds: of what, and how many."""
        self._change(device, 1, len(wanted.key))
        if self._used[device][0] > MAX_FILTERS_PER_CLIENT:
            exceeded = "filters", MAX_FILTERS_PER_CLIENT
        elif self._pool > POOL:
            exceeded = "pooled filters", POOL
        elif self._pool_bytes > POOL_BYTES:
            exceeded = "bytes of pooled filters", POOL_BYTES
        else:
            return None
        self.give_back(device, wanted)
        return exceeded

    def give_back(self, device: Hashable, wanted: Filter) -> None:
        self._change(device, -1, -len(wanted.key))

    def _change(self, device: Hashable, filters: int, size: int) -> None:
        had, had_bytes = self._used.pop(device, (0, 0))
        self._pool += max(had + filters - OWN, 0) - max(had - OWN, 0)
        self._pool_bytes += max(had_bytes + size - OWN_BYTES, 0) - max(had_bytes - OWN_BYTES, 0)
        if had + filters:
            self._used[device] = had + filters, had_bytes + size
