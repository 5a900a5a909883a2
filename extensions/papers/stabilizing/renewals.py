"""Which renewals go over one link, and when: algorithm 1 and its variants (jaeger-self-managing-thesis, 3.3.2).

The thesis drops a renewal if another hop's identical entry has its flag set. That can leave lease + refresh between
two renewals on a link, so entries expire without any fault. Here a renewal is postponed instead of dropped. Time is
cut into rounds of one refresh period; a filter crosses the link at most once per round, and further renewals of it
wait for the next round. The gap between outgoing renewals is then at most one round or the gap between incoming ones,
which is what equation 3.3 needs, at the one message per entry and period of equation 3.26.

The wildcard replaces filters beyond the link's capacity. It is a lease like any other, renewed each round.
"""

from collections.abc import Collection, Iterable

from roamcast.extensions.papers.stabilizing.cover_summary import CoverSummary
from roamcast.extensions.papers.stabilizing.leases import Leases
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.routing.announcements.announced import WILDCARD, AnnouncedFilters
from roamcast.node.core.routing.table import FilterHash
from roamcast.node.filters import Filter
from roamcast.node.filters.language import MAX_CHOICES
from roamcast.node.types import LinkId


class Renewals:
    """Simple and identity-based routing. Queues due renewals in `announced`, from where the strategy sends them."""

    def __init__(self, host: LocalNode, link: LinkId, announced: AnnouncedFilters, leases: Leases) -> None:
        self._env = host.env
        self._limiter = host.limiter
        self._link = link
        self._announced = announced
        self._leases = leases
        self.sent: dict[FilterHash, bool] = {}  # in this round -> whether another renewal waits for the next

    def open(self) -> None:
        """Announce all needed filters on a new link, and request the events that it may have missed."""
        announced = self._announced
        self.update(self._leases.ids(), (), None)
        if announced.missed_since is not None:
            for key in announced.with_wildcard():
                announced.request_backfill(key, announced.missed_since)

    def close(self) -> None:
        """Withdraw everything."""
        announced = self._announced
        announced.overflowed = False
        announced.disable_wildcard()
        for key in list(announced.filters):
            announced.withdraw(key)
        announced.close()

    def changed(self, keys: Collection[FilterHash]) -> None:
        """Note that entries with these ids were added or removed."""

    def update(self, changed: Collection[FilterHash], renewed: Iterable[Filter], since: float | None) -> None:
        """Process the added or removed entries (`changed`), and other hops' renewals."""
        if changed:
            self.changed(changed)
        for subscription in renewed:
            self.renewed(subscription, since)
        if changed:
            self.announce_changes(changed)

    def renewed(self, subscription: Filter, since: float | None) -> None:
        """Forward another hop's subscription or renewal (algorithm 1), with backfill from `since` (s)."""
        self._offer(subscription, since)

    def announce_changes(self, keys: Collection[FilterHash]) -> None:
        """Announce or withdraw the ids whose entries were added or removed."""
        for key in keys:
            subscription = self._leases.needed_on(self._link, key)
            if subscription is None:
                self._withdraw(key)
            elif key not in self._announced.filters:
                self._offer(subscription)

    def next_round(self) -> None:
        """Queue the renewals that waited, and withdraw whatever a fault has left without an entry."""
        announced = self._announced
        postponed = [key for key, waits in self.sent.items() if waits]
        self.sent = {}
        announced.recount()
        self.announce_changes(())  # a fault may have added a cover, which must precede the withdrawals
        for key in [key for key in announced.filters if not self._is_needed(key)]:
            self._withdraw(key)
        if announced.wildcard_active:
            announced.overflowed = False
            self._offer_missing()
            if not announced.overflowed:
                announced.disable_wildcard()
        for key in postponed:
            if key in announced.filters:
                self._offer(announced.filters[key])

    def _offer_missing(self) -> None:
        self.update(self._leases.ids(), (), None)

    def _is_needed(self, key: FilterHash) -> bool:
        return self._leases.needed_on(self._link, key) is not None

    def _overflow(self, exceeded: tuple[str, int], since: float | None) -> None:
        """Fall back to the wildcard. The first overflow of each round renews its lease."""
        unit, limit = exceeded
        self._limiter.limit_reached("wildcard_link_full", limit, f"{unit}, link {self._link}")
        if not self._announced.overflowed:
            self._announced.to_repeat[WILDCARD.hash] = WILDCARD
        self._announced.overflow(self._env.now(), since)

    def _offer(self, subscription: Filter, since: float | None = None) -> None:
        """Send the filter now, or in the next round if it was sent in this one."""
        announced = self._announced
        key = subscription.hash
        if key not in announced.filters and (exceeded := announced.exceeded_by(subscription)):
            self._overflow(exceeded, since)
            return
        if key not in announced.filters:
            announced.announce(subscription, self._env.now(), since)
        elif since is not None:
            announced.request_backfill(key, since)
        queued = key in announced.to_sub or key in announced.to_repeat
        waits = self.sent[key] = key in self.sent and not queued
        if not waits:
            announced.to_repeat[key] = subscription

    def _withdraw(self, key: FilterHash) -> None:
        self._announced.withdraw(key)
        self.sent.pop(key, None)


class CoveringRenewals(Renewals):
    """Covering- and merging-based routing. Any constituent's renewal renews its merger.

    Variant 2 drops the renewal of a covered filter, trusting that the cover will be renewed. Variant 1 lets only an
    entry whose flag is set stand in for a renewal, and renews that entry onward in its place. A wrong entry can
    therefore never silence a real subscription.
    """

    def __init__(
        self, host: LocalNode, link: LinkId, announced: AnnouncedFilters, leases: Leases, summary: CoverSummary
    ) -> None:
        super().__init__(host, link, announced, leases)
        self._variant_1 = host.config.variant == 1
        self._summary = summary

    def close(self) -> None:
        super().close()
        self._summary.close()

    def changed(self, keys: Collection[FilterHash]) -> None:
        summary = self._summary
        changes = {key: self._leases.needed_on(self._link, key) for key in keys}
        for key, subscription in changes.items():
            if subscription is None and key in summary.widest:
                summary.remove(key)
        for key, subscription in changes.items():
            if subscription is not None and key not in summary.widest and (exceeded := summary.add(subscription)):
                self._overflow(exceeded, None)
        summary.advance()

    def _offer_missing(self) -> None:
        super()._offer_missing()
        for key, merger in self._summary.filters.items():
            if key not in self._announced.filters:
                self._offer(merger)

    def renewed(self, subscription: Filter, since: float | None) -> None:
        key = subscription.hash
        if key not in self._summary.widest:  # the summary was full
            self._announced.overflow(self._env.now(), since)
            return
        widest = self._summary.widest[key]
        merger = self._summary.merger[widest.hash]
        if widest.hash == key or since is not None:
            self._offer(merger, since)
        if self._variant_1 and merger.hash != key:
            fresh = self._is_fresh(merger, widest)
            self._offer(merger if fresh or not self._may_announce(subscription) else subscription)

    def _is_fresh(self, merger: Filter, widest: Filter) -> bool:
        """Return whether all constituents have their flag set. In a very large merger, only `widest` is checked."""
        constituents = self._summary.constituents[merger.hash]
        checked = constituents if len(constituents) <= MAX_CHOICES else [widest.hash]
        return all(self._leases.is_fresh(self._link, key) for key in checked)

    def _may_announce(self, covered: Filter) -> bool:
        """Return whether the link has spare capacity. A covered filter must not trigger or prolong the wildcard."""
        announced = self._announced
        return not announced.overflowed and (covered.hash in announced.filters or not announced.exceeded_by(covered))

    def announce_changes(self, keys: Collection[FilterHash]) -> None:
        regrouped = self._summary.take_regrouped()
        for key in regrouped:
            # A formerly covered filter may have expired at the peer, although it was announced once.
            # So may a merger whose former constituents were wrong entries, because nobody renewed those.
            if key in self._summary.filters:
                self._offer(self._summary.filters[key])
        for key in [*regrouped, *keys]:
            if not self._is_needed(key):
                self._withdraw(key)

    def _is_needed(self, key: FilterHash) -> bool:
        return key in self._summary.filters or (
            self._variant_1 and key in self._summary.widest and not self._announced.overflowed
        )
