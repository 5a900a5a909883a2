"""Merging-based forwarding (jaeger-self-managing-thesis, section 2.2.3).

Forwarding chooses a link's filters as it does with covering. Only when they are sent are they replaced by their
canonical mergers, so the reconcilers and backfill work on the constituents. While merging waits in the
work queue, new constituents travel unmerged, and withdrawals wait.
"""

from collections.abc import Callable, Mapping

from roamcast.node.core.base.capacity import FilterQuota
from roamcast.node.core.routing.announcements.announced import AnnouncedFilters
from roamcast.node.core.routing.table import FilterHash
from roamcast.node.filters import Filter
from roamcast.node.filters.merging import Group, MergeCache, merge_job
from roamcast.node.util.workqueue import Job, Lane, WorkQueue

MAX_WITHDRAWN = 512  # filter values withdrawn during one merge, which keeps them in memory; further changes wait


class MergedFilters(AnnouncedFilters):
    """`filters` are the constituents. Messages and the digest are about their mergers.

    `on_progress` is called after deferred merging, and must send the changes.
    """

    def __init__(
        self, missed_since: float | None, shared: FilterQuota, work: WorkQueue, on_progress: Callable[[], None]
    ) -> None:
        super().__init__(missed_since, True, shared)
        self._lane = Lane(work, on_progress)
        self._mergers: dict[FilterHash, Filter] = {}  # held by the peer
        self._merged: dict[Filter, Group] | None = None  # the result of the last merge, until it is sent
        self._merge_cache: MergeCache = {}
        self._withdrawn_values = 0

    def close(self) -> None:
        super().close()
        self._lane.clear()

    def accepts_changes(self) -> bool:
        return not self._lane or self._withdrawn_values <= MAX_WITHDRAWN

    @property
    def has_changes(self) -> bool:
        return self._merged is not None or super().has_changes

    def withdraw(self, key: FilterHash) -> None:
        if key in self.filters:
            self._withdrawn_values += self.filters[key].value_count
        super().withdraw(key)

    def as_sent(self) -> Mapping[FilterHash, Filter]:
        return self._mergers

    def take_subscriptions(self) -> tuple[dict[FilterHash, Filter], float | None]:
        """Return the new mergers, and those whose constituents request backfill. Obsolete ones go to `to_unsub`."""
        due, since = super().take_subscriptions()
        if due or self.to_unsub:
            self._lane.submit(self._merge(), "merge")
        merged = self._merged
        self._merged = None
        self.to_unsub = {}
        if merged is not None:
            hashes = {merger.hash for merger in merged}
            self.to_unsub = {key: None for key in self._mergers if key not in hashes}
            due = {
                merger.hash: merger
                for merger, group in merged.items()
                if merger.hash not in self._mergers
                or (since is not None and any(member.hash in due for member in group))
            }
        self._mergers |= due
        for key in self.to_unsub:
            del self._mergers[key]
        self._digest = None
        return due, since

    def _merge(self) -> Job:
        self._withdrawn_values = 0
        constituents = dict(self.with_wildcard())
        merged: dict[Filter, Group] = {}
        yield from merge_job(constituents.values(), merged, self._merge_cache)
        self._merged = merged | {
            member: (member,) for key, member in self.with_wildcard().items() if key not in constituents
        }
