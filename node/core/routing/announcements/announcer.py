"""Chooses the filters to announce on one link: by identity, by covering, or along advertisements.

cugola-murphy-picco-mobile-environment, section 2; jaeger-self-managing-thesis, sections 2.2.3 and 3.4.2.

Changes are jobs in the link's lane of the work queue. They wait while the work budget is spent or the channel is
congested. The table can change at every `yield`, so a job checks a filter's demand just before announcing it.
"""

from collections.abc import Callable, Generator, Mapping
from typing import Protocol

from roamcast.node.core.base import capacity
from roamcast.node.core.base.interfaces import LocalNode
from roamcast.node.core.routing.announcements.announced import AnnouncedFilters, earliest
from roamcast.node.core.routing.table import FilterHash, SubscriptionTable
from roamcast.node.filters import Filter, comparison_cost, overlaps, update_cost
from roamcast.node.types import LinkId
from roamcast.node.util.workqueue import Job, Lane

# Looking up a filter and its demand costs this many steps of the work budget.
LOOKUP_STEPS = 2


class Demand(Protocol):
    """Read-only queries about the filters that a link needs; see subscription.py."""

    table: SubscriptionTable

    def is_needed(self, link: LinkId, key: FilterHash) -> bool: ...
    def is_held(self, link: LinkId, key: FilterHash) -> bool: ...
    def is_deferred(self, key: FilterHash) -> bool: ...
    def holds_back(self, link: LinkId) -> bool: ...
    def advertised_on(self, link: LinkId) -> Mapping[FilterHash, Filter] | None: ...


class Announcer:
    """Keeps `announced` in line with the demand. The caller sends the resulting changes.

    `has_room` is the channel's flow control, and `on_progress` is called after deferred work. In all methods, `since`
    is the time (s) from which to request backfill, or None for no backfill.
    """

    def __init__(
        self,
        host: LocalNode,
        link: LinkId,
        announced: AnnouncedFilters,
        demand: Demand,
        has_room: Callable[[LinkId], bool],
        on_progress: Callable[[LinkId], None],
    ) -> None:
        self._host = host
        self._link = link
        self._announced = announced
        self._demand = demand
        self._has_room = has_room
        self._on_progress = on_progress
        self._lane = Lane(host.work, self._resumed, self._is_ready)
        self._compares = announced.cover is not None or demand.advertised_on(link) is not None
        self._additions_pending = False
        self._pending_since: float | None = None  # the earliest `since` of the unfinished jobs

    @property
    def is_lagging(self) -> bool:
        """Whether a needed filter may be missing at the peer, with no wildcard in its place."""
        return self._additions_pending and not self._announced.wildcard_active

    def add(self, subscription: Filter, since: float | None) -> None:
        """Announce a filter that the link now needs."""
        if subscription.hash in self._announced.filters and not self._lane:  # else a job may be about to withdraw it
            return
        if self._announced.overflowed:  # the wildcard covers it until the next `synchronize`
            self._announced.overflow(self._host.env.now(), self._backfill_from(since))
        elif self._needs_job():
            self._submit_addition(self._offer(subscription.hash, since), since)
        else:
            self._announce(subscription, since, [])

    def remove(self, key: FilterHash) -> None:
        """Withdraw a filter, unless the link still needs it."""
        if key not in self._announced.filters:
            return
        if self._needs_job():
            self._submit(self._review(key))
        elif not self._demand.is_deferred(key) and not self._demand.is_needed(self._link, key):
            self._announced.withdraw(key)

    def synchronize(self, since: float | None = None) -> None:
        """Compare the whole table with the announced filters, and correct every difference."""
        self._submit_addition(self._synchronize(), since)

    def request_backfill(self, key: FilterHash, since: float) -> None:
        """Request missed events for a filter of the table, with the announced filters that cover it."""
        announced = self._announced
        if key in announced.filters:
            announced.request_backfill(key, since)
        elif announced.wildcard_active:
            announced.enable_wildcard(self._host.env.now(), since)
        elif announced.cover is not None or self._lane:
            self._submit_addition(self._request_backfill(key, since), since)

    def pull(self, advertisement: FilterHash, since: float | None) -> None:
        """Announce the subscriptions that overlap a new advertisement from this link."""
        self._submit_addition(self._pull(advertisement, since), since)

    def remove_unneeded(self) -> None:
        """Withdraw the filters that have lost their last subscriber or advertisement."""
        self._submit(self._remove_unneeded())

    def remove_covered(self) -> None:
        """Withdraw each announced filter that another one covers."""
        self._submit(self._remove_covered())

    def enable_wildcard(self) -> None:
        """Subscribe to all events on this link until the unfinished jobs are done."""
        self._announced.enable_wildcard(self._host.env.now(), self._backfill_from(self._pending_since))

    def close(self) -> None:
        """Discard the unfinished jobs, and free the link's share of the capacity."""
        self._lane.clear()
        self._announced.close()

    # ---- scheduling
    def _is_ready(self) -> bool:
        return self._has_room(self._link) and self._announced.accepts_changes()

    def _needs_job(self) -> bool:
        return self._compares or bool(self._lane) or not self._has_room(self._link)

    def _submit_addition(self, job: Job, since: float | None) -> None:
        self._additions_pending = True
        self._pending_since = earliest(self._pending_since, since)
        if self._announced.wildcard_active:
            self.enable_wildcard()  # for the backfill
        self._submit(job)

    def _submit(self, job: Job) -> None:
        if len(self._lane) < capacity.PENDING_CHANGES:
            self._lane.submit(job)
        else:
            self._lane.submit(self._synchronize(), "synchronize")
        self._finish_if_idle()

    def _resumed(self) -> None:
        self._finish_if_idle()
        self._on_progress(self._link)

    def _finish_if_idle(self) -> None:
        if not self._lane:
            self._additions_pending = False
            self._pending_since = None
            if not self._announced.overflowed:
                self._announced.disable_wildcard()

    # ---- the algorithm
    def _offer(self, key: FilterHash, since: float | None) -> Job:
        """Announce a filter unless an announced one covers it, and withdraw those that it covers."""
        yield LOOKUP_STEPS
        if not self._is_missing(key):
            return
        announced = self._announced
        subscription = self._demand.table.filter(key)
        yield update_cost(subscription)
        if not (yield from self._is_advertised(subscription)) or (yield from self._is_covered(subscription)):
            return
        covered = [] if announced.cover is None else (yield from announced.cover.dominated_by(subscription))
        if self._is_missing(key) and self._announce(subscription, since, covered):
            for narrower in covered:
                announced.withdraw(narrower.hash)
                yield update_cost(narrower)

    def _announce(self, subscription: Filter, since: float | None, replaced: list[Filter]) -> bool:
        """Announce a filter and return True, or fall back to the wildcard if the link is full."""
        announced = self._announced
        now = self._host.env.now()
        since = self._backfill_from(since)
        if exceeded := announced.exceeded_by(subscription, replaced):
            unit, limit = exceeded
            self._host.limiter.limit_reached("wildcard_link_full", limit, f"{unit}, link {self._link}")
            announced.overflow(now, since)
        else:
            announced.announce(subscription, now, since)
        return not exceeded

    def _review(self, key: FilterHash) -> Job:
        """Withdraw a filter that is no longer needed, after announcing the filters that it covered."""
        announced = self._announced
        demand = self._demand
        yield LOOKUP_STEPS
        subscription = announced.filters.get(key)
        if subscription is None or demand.is_deferred(key):
            return
        if demand.is_needed(self._link, key) and (yield from self._is_advertised(subscription)):
            return
        if announced.cover is not None and demand.table.cover is not None:
            announced.cover.discard(subscription)
            for narrower in (yield from demand.table.cover.dominated_by(subscription)):
                yield from self._offer(narrower.hash, None)
        announced.withdraw(key)
        yield update_cost(subscription)

    def _synchronize(self) -> Job:
        announced = self._announced
        since = self._pending_since
        announced.overflowed = False
        previous = list(announced.filters)
        for key in [key for key, _ in self._demand.table]:
            yield from self._offer(key, since)
        for key in previous:
            yield from self._review(key)
            if since is not None and key in announced.filters:
                announced.request_backfill(key, since)

    def _request_backfill(self, key: FilterHash, since: float) -> Job:
        announced = self._announced
        table = self._demand.table
        if key in announced.filters:
            announced.request_backfill(key, since)
        elif announced.wildcard_active:
            announced.enable_wildcard(self._host.env.now(), since)
        elif announced.cover is not None and table.hops_of(key):
            for wider in (yield from announced.cover.dominating(table.filter(key))):
                announced.request_backfill(wider.hash, since)

    def _pull(self, key: FilterHash, since: float | None) -> Job:
        advertisement = (self._demand.advertised_on(self._link) or {}).get(key)
        if advertisement is None:
            return
        for subscription in self._demand.table.distinct():
            yield comparison_cost(subscription, advertisement)
            if overlaps(subscription, advertisement):
                yield from self._offer(subscription.hash, since)
        if since is not None:
            for subscription in list(self._announced.filters.values()):
                yield comparison_cost(subscription, advertisement)
                if overlaps(subscription, advertisement):
                    self._announced.request_backfill(subscription.hash, since)

    def _remove_unneeded(self) -> Job:
        for key in list(self._announced.filters):
            yield from self._review(key)

    def _remove_covered(self) -> Job:
        for subscription in list(self._announced.filters.values()):
            if (yield from self._is_covered(subscription)):
                self._announced.withdraw(subscription.hash)

    def _is_missing(self, key: FilterHash) -> bool:
        demand = self._demand
        link = self._link
        return key not in self._announced.filters and demand.is_needed(link, key) and not demand.is_held(link, key)

    def _is_covered(self, subscription: Filter) -> Generator[int, None, bool]:
        cover = self._announced.cover
        return cover is not None and bool((yield from cover.dominating(subscription, first_only=True)))

    def _is_advertised(self, subscription: Filter) -> Generator[int, None, bool]:
        advertisements = self._demand.advertised_on(self._link)
        if advertisements is None:
            return True
        for advertisement in list(advertisements.values())[::-1]:  # a pull is about the newest
            yield comparison_cost(subscription, advertisement)
            if overlaps(subscription, advertisement):
                return True
        return False

    def _backfill_from(self, since: float | None) -> float | None:
        # The new filter may cover one that a reconciler holds back, whose events were missed.
        return self._announced.missed_since if since is None and self._demand.holds_back(self._link) else since
