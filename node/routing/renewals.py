"""Which renewals go over one link, and when: algorithm 1 and its variants (jaeger-self-managing-thesis, 3.3.2).

The thesis drops a renewal if another hop's identical entry has its flag set. That can leave lease + refresh between
two renewals on a link, so entries expire without any fault. Here a renewal is postponed instead of dropped. Time is
cut into rounds of one refresh period; a filter crosses the link at most once per round, and further renewals of it
wait for the next round. The gap between outgoing renewals is then at most one round or the gap between incoming ones,
which is what equation 3.3 needs, at the one message per entry and period of equation 3.26.
"""

from __future__ import annotations

from collections.abc import Collection

from node.config import NodeConfig
from node.environment import Runtime
from node.filters import Filter
from node.ids import LinkId
from node.routing.backlog import Budget
from node.routing.leases import Leases
from node.routing.summary import Summary
from node.routing.table import FilterHash
from node.routing.told import Told


class Renewals:
    """Simple and identity-based routing. Whatever is due is queued in `told`, and the strategy sends it."""

    def __init__(self, link: LinkId, told: Told, leases: Leases, env: Runtime) -> None:
        self._link = link
        self._told = told
        self._leases = leases
        self._env = env
        self.sent: dict[FilterHash, bool] = {}  # in this round -> whether another renewal waits for the next

    def changed(self, keys: Collection[FilterHash]) -> None:
        """Take note that entries with these ids came or went. Queues nothing."""

    def is_behind(self) -> bool:
        """Whether comparisons are left over; `changed` continues them."""
        return False

    def renewed(self, wanted: Filter, since: float | None) -> None:
        """Another hop has subscribed or renewed, and may have missed events from `since` (s) on."""
        self._offer(wanted, since)

    def settle(self, keys: Collection[FilterHash]) -> None:
        """Bring the far end up to date about ids whose entries came or went."""
        for key in keys:
            wanted = self._leases.wanted(self._link, key)
            if wanted is None:
                self._withdraw(key)
            elif key not in self._told.filters:
                self._offer(wanted)

    def next_round(self) -> None:
        """Queue the renewals that waited, and withdraw whatever a fault has left without an entry."""
        waiting = [key for key, waits in self.sent.items() if waits]
        self.sent = {}
        if obsolete := self._obsolete():
            self.settle(obsolete)
        for key in waiting:
            if key in self._told.filters:
                self._offer(self._told.filters[key])

    def _obsolete(self) -> list[FilterHash]:
        return [key for key in self._told.filters if self._leases.wanted(self._link, key) is None]

    def _offer(self, wanted: Filter, since: float | None = None) -> None:
        """Send the filter now, or in the next round if it was sent in this one."""
        told, key = self._told, wanted.hash
        if key not in told.filters:
            told.tell(key, wanted, self._env.now(), since)
        elif since is not None:
            told.ask(key, since)
        queued = key in told.to_sub or key in told.again
        waits = self.sent[key] = key in self.sent and not queued
        if not waits:
            told.again[key] = wanted

    def _withdraw(self, key: FilterHash) -> None:
        if key in self._told.filters:
            self._told.withdraw(key)
            self.sent.pop(key, None)


class CoveringRenewals(Renewals):
    """Covering- and merging-based routing. Any constituent's renewal renews its merger.

    Variant 2 drops the renewal of a covered filter, trusting that the cover will be renewed. Variant 1 lets only an
    entry whose flag is set stand in for a renewal, and renews that entry onward in its place. A wrong entry can
    therefore never silence a real subscription.
    """

    def __init__(
        self, link: LinkId, told: Told, leases: Leases, env: Runtime, config: NodeConfig, budget: Budget
    ) -> None:
        super().__init__(link, told, leases, env)
        self._cautious = config.variant == 1
        self._summary = Summary(config.forwarding == "merging", budget)
        self._before = self._summary.constituents  # before the latest change

    def changed(self, keys: Collection[FilterHash]) -> None:
        self._before = self._summary.constituents
        self._summary.update({key: self._leases.wanted(self._link, key) for key in keys})

    def is_behind(self) -> bool:
        return bool(self._summary.backlog)

    def renewed(self, wanted: Filter, since: float | None) -> None:
        key = wanted.hash
        widest = self._summary.widest[key]
        merger = self._summary.merger[widest.hash]
        if widest.hash == key or since is not None:
            self._offer(merger, since)
        if self._cautious and merger.hash != key:
            fresh = all(self._leases.is_fresh(self._link, one.hash) for one in self._summary.constituents[merger])
            self._offer(merger if fresh else wanted)

    def settle(self, keys: Collection[FilterHash]) -> None:
        obsolete = self._obsolete()
        for key, wanted in self._summary.filters.items():
            # What an obsolete filter stood for may have expired at the far end, although it was told once.
            # So may a merger whose former constituents were wrong entries, because nobody renewed those.
            regrouped = self._before.get(wanted) != self._summary.constituents[wanted]
            if obsolete or regrouped or key not in self._told.filters:
                self._offer(wanted)
        for key in obsolete:
            self._withdraw(key)

    def _obsolete(self) -> list[FilterHash]:
        covered = self._summary.widest if self._cautious else ()
        return [key for key in self._told.filters if key not in self._summary.filters and key not in covered]
