"""Merging-based forwarding (jaeger-self-managing-thesis, section 2.2.3).

Forwarding chooses a link's filters as it does with covering. Only when they are sent are they replaced by their
canonical mergers, so holding back, keeping and replay all work on the constituents.
"""

from __future__ import annotations

from collections.abc import Mapping

from node.filters import Filter, mergers
from node.routing.table import FilterHash, digest_of
from node.routing.told import Told


class MergedTold(Told):
    """`filters` are the constituents. Messages and the digest are about their mergers."""

    __slots__ = ("_mergers",)

    def __init__(self, missed_since: float | None = None) -> None:
        super().__init__(missed_since)
        self._mergers: dict[FilterHash, Filter] = {}

    def as_sent(self) -> Mapping[FilterHash, Filter]:
        return self._mergers

    def take_subscriptions(self) -> tuple[dict[FilterHash, Filter], float | None]:
        """The new mergers, and those with a constituent that asks for replay. Obsolete ones go to `to_unsub`."""
        changed, since = super().take_subscriptions()
        merged = mergers(self.filters.values())
        before, self._mergers = self._mergers, {merger.hash: merger for merger in merged}
        self.to_unsub = {key: None for key in before if key not in self._mergers}
        self.digest = 0
        for key in self._mergers:
            self.digest ^= digest_of(key)
        return {
            merger.hash: merger
            for merger, constituents in merged.items()
            if merger.hash not in before or since is not None and any(one.hash in changed for one in constituents)
        }, since
