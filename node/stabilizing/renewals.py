"""Which renewals go over one link, and when: algorithm 1 and its variants (jaeger-self-managing-thesis, 3.3.2).

The thesis drops a renewal if another hop's identical entry has its flag set. That can leave lease + refresh between
two renewals on a link, so entries expire without any fault. Here a renewal is postponed instead of dropped. Time is
cut into rounds of one refresh period; a filter crosses the link at most once per round, and further renewals of it
wait for the next round. The gap between outgoing renewals is then at most one round or the gap between incoming ones,
which is what equation 3.3 needs, at the one message per entry and period of equation 3.26.

The wildcard (told.py) replaces filters beyond the link's capacity. It is a lease like any other, renewed each round.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from roamcast.node.filters import Filter
from roamcast.node.filters.language import MAX_CHOICES
from roamcast.node.interfaces import LocalNode
from roamcast.node.routing.announced import WILDCARD, AnnouncedFilters
from roamcast.node.routing.table import FilterHash
from roamcast.node.stabilizing.cover_summary import Summary
from roamcast.node.stabilizing.leases import Leases
from roamcast.node.types import LinkId


class Renewals:
    """Simple and identity-based routing. Whatever is due is queued in `told`, and the strategy sends it."""

    def __init__(self, host: LocalNode, link: LinkId, told: AnnouncedFilters, leases: Leases) -> None:
        self._env, self._limiter = host.env, host.limiter
        self._link = link
        self._told = told
        self._leases = leases
        self.sent: dict[FilterHash, bool] = {}  # in this round -> whether another renewal waits for the next

    def open(self) -> None:
        """Announce all needed filters on a new link, and request the events that it may have missed."""
        told = self._told
        self.follow(self._leases.ids(), (), None)
        if told.missed_since is not None:
            for key in told.whole():
                told.ask(key, told.missed_since)

    def close(self) -> None:
        """Withdraw everything."""
        told = self._told
        told.overflowed = False
        told.disable_wildcard()
        for key in list(told.filters):
            told.withdraw(key)
        told.close()

    def changed(self, keys: Collection[FilterHash]) -> None:
        """Take note that entries with these ids came or went."""

    def follow(self, changed: Collection[FilterHash], renewed: Iterable[Filter], since: float | None) -> None:
        """Entries with the ids `changed` came or went, and other hops have renewed these filters."""
        if changed:
            self.changed(changed)
        for wanted in renewed:
            self.renewed(wanted, since)
        if changed:
            self.settle(changed)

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
        told = self._told
        postponed, self.sent = [key for key, waits in self.sent.items() if waits], {}
        told.recount()
        for key in [key for key in told.filters if not self._is_needed(key)]:
            self._withdraw(key)
        if told.wildcard_active:
            told.overflowed = False
            self._offer_missing()
            if not told.overflowed:
                told.disable_wildcard()
        for key in postponed:
            if key in told.filters:
                self._offer(told.filters[key])

    def _offer_missing(self) -> None:
        self.follow(self._leases.ids(), (), None)

    def _is_needed(self, key: FilterHash) -> bool:
        return self._leases.wanted(self._link, key) is not None

    def _overflow(self, exceeded: tuple[str, int], since: float | None) -> None:
        """Fall back to the wildcard. The first overflow of each round renews its lease."""
        unit, limit = exceeded
        self._limiter.limit_reached("wildcard_link_full", limit, f"{unit}, link {self._link}")
        if not self._told.overflowed:
            self._told.again[WILDCARD.hash] = WILDCARD
        self._told.overflow(self._env.now(), since)

    def _offer(self, wanted: Filter, since: float | None = None) -> None:
        """Send the filter now, or in the next round if it was sent in this one."""
        told, key = self._told, wanted.hash
        if key not in told.filters and (exceeded := told.exceeded_by(wanted)):
            self._overflow(exceeded, since)
            return
        if key not in told.filters:
            told.tell(key, wanted, self._env.now(), since)
        elif since is not None:
            told.ask(key, since)
        queued = key in told.to_sub or key in told.again
        waits = self.sent[key] = key in self.sent and not queued
        if not waits:
            told.again[key] = wanted

    def _withdraw(self, key: FilterHash) -> None:
        self._told.withdraw(key)
        self.sent.pop(key, None)


class CoveringRenewals(Renewals):
    """Covering- and merging-based routing. Any constituent's renewal renews its merger.

    Variant 2 drops the renewal of a covered filter, trusting that the cover will be renewed. Variant 1 lets only an
    entry whose flag is set stand in for a renewal, and renews that entry onward in its place. A wrong entry can
    therefore never silence a real subscription.
    """

    def __init__(self, host: LocalNode, link: LinkId, told: AnnouncedFilters, leases: Leases, summary: Summary) -> None:
        super().__init__(host, link, told, leases)
        self._cautious = host.config.variant == 1
        self._summary = summary

    def close(self) -> None:
        super().close()
        self._summary.close()

    def changed(self, keys: Collection[FilterHash]) -> None:
        summary, changes = self._summary, {key: self._leases.wanted(self._link, key) for key in keys}
        for key, wanted in changes.items():
            if wanted is None and key in summary.widest:
                summary.remove(key)
        for key, wanted in changes.items():
            if wanted is not None and key not in summary.widest and (exceeded := summary.add(wanted)):
                self._overflow(exceeded, None)
        summary.advance()

    def _offer_missing(self) -> None:
        super()._offer_missing()
        for key, merger in self._summary.filters.items():
            if key not in self._told.filters:
                self._offer(merger)

    def renewed(self, wanted: Filter, since: float | None) -> None:
        key = wanted.hash
        if key not in self._summary.widest:  # the summary was full
            self._told.overflow(self._env.now(), since)
            return
        widest = self._summary.widest[key]
        merger = self._summary.merger[widest.hash]
        if widest.hash == key or since is not None:
            self._offer(merger, since)
        if self._cautious and merger.hash != key:
            fresh = self._is_fresh(merger, widest)
            self._offer(merger if fresh or not self._may_tell(wanted) else wanted)

    def _is_fresh(self, merger: Filter, widest: Filter) -> bool:
        """A merger may have thousands of constituents. Of so many, only the one that stands for the renewal counts."""
        constituents = self._summary.constituents[merger.hash]
        judged = constituents if len(constituents) <= MAX_CHOICES else [widest.hash]
        return all(self._leases.is_fresh(self._link, key) for key in judged)

    def _may_tell(self, covered: Filter) -> bool:
        """A covered filter is not worth the umbrella, nor the room that others wait for."""
        told = self._told
        return not told.overflowed and (covered.hash in told.filters or not told.exceeded_by(covered))

    def settle(self, keys: Collection[FilterHash]) -> None:
        regrouped = self._summary.take_regrouped()
        for key in regrouped:
            # A filter that was covered may have expired at the far end, although it was told once.
            # So may a merger whose former constituents were wrong entries, because nobody renewed those.
            if key in self._summary.filters:
                self._offer(self._summary.filters[key])
        for key in [*regrouped, *keys]:
            if not self._is_needed(key):
                self._withdraw(key)

    def _is_needed(self, key: FilterHash) -> bool:
        return (
            key in self._summary.filters or self._cautious and key in self._summary.widest and not self._told.overflowed
        )
