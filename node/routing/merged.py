"""Merging-based forwarding (jaeger-self-managing-thesis, section 2.2.3).

Forwarding chooses a link's filters as it does with covering. Only when they are sent are they replaced by their
canonical mergers, so holding back, keeping and replay all work on the constituents. If merging takes more than one
slice (backlog.py), new constituents travel unmerged meanwhile, and withdrawals wait. Those take memory, so beyond a
limit the umbrella steps in for them and the merging starts over.
"""

from __future__ import annotations

from collections.abc import Mapping

from roamcast.node.filters import Filter
from roamcast.node.filters.merging import Group, Known, merging
from roamcast.node.routing.backlog import Budget, Job
from roamcast.node.routing.retelling import Rate
from roamcast.node.routing.table import MAX_FILTERS_PER_LINK, FilterHash
from roamcast.node.routing.told import UMBRELLA, Told

WITHDRAWN = 1 << 18  # bytes of memory of the withdrawn filters that may wait for one link's merging


def _size(filters: Mapping[FilterHash, Filter]) -> int:
    return sum([len(one.key) for one in filters.values()])


class MergedTold(Told):
    """`filters` are the constituents. Messages and the digest are about their mergers."""

    __slots__ = ("_budget", "_gone", "_job", "_known", "_late", "_merged", "_mergers", "_retold", "_stale", "_waiting")

    def __init__(self, missed_since: float | None, budget: Budget, retold: Rate) -> None:
        super().__init__(missed_since, covering=True)
        self._budget, self._retold = budget, retold
        self._mergers: dict[FilterHash, Filter] = {}  # what the far end holds
        self._job: Job | None = None
        self._merged: dict[Filter, Group] = {}  # its result
        self._known: Known = {}
        self._late: dict[FilterHash, Filter] = {}  # the constituents that came after it began
        self._stale = False  # another job must follow
        self._gone: dict[FilterHash, None] = {}  # withdrawn, but perhaps among the mergers
        self._waiting = 0, 0  # bytes of memory of what was withdrawn before the job began, and since

    def withdraw(self, key: FilterHash) -> None:
        if key in self.filters:
            self._waiting = self._waiting[0], self._waiting[1] + self.filters[key].footprint
        super().withdraw(key)

    def shut_down(self, now: float, since: float | None) -> None:
        self._waiting = self._waiting[0], self._waiting[1] + self.footprint
        super().shut_down(now, since)

    def as_sent(self) -> Mapping[FilterHash, Filter]:
        return self._mergers

    def is_behind(self) -> bool:
        return self._stale or self._job is not None or super().is_behind()

    def take_subscriptions(self) -> tuple[dict[FilterHash, Filter], float | None]:
        """The new mergers, and those with a constituent that asks for replay. Obsolete ones go to `to_unsub`."""
        changed, since = super().take_subscriptions()
        self._stale |= bool(changed or self.to_unsub)
        for key in self.to_unsub:
            self._late.pop(key, None)
            if key in self._mergers and key != UMBRELLA.hash:
                self._gone[key] = None
        self.to_unsub = {}
        if self._job is not None:
            self._late |= changed
        elif self._stale:
            self._merged, self._late, self._stale = {}, {}, False
            self._waiting = sum(self._waiting), 0
            self._job = merging(list(self.whole().values()), self._merged, self._known)
        due = changed
        if self._job is not None and self._budget.run(self._job):
            self._job, self._waiting = None, (0, self._waiting[1])
            merged = self._merged | {one: (one,) for one in self._late.values()}
            hashes = {merger.hash for merger in merged}
            self.to_unsub = {key: None for key in self._mergers if key not in hashes}
            due = {
                merger.hash: merger
                for merger, group in merged.items()
                if merger.hash not in self._mergers or since is not None and any(one.hash in changed for one in group)
            }
            self._gone = {key: None for key in self._gone if key in hashes} if self._stale else {}
        elif self._job is not None and sum(self._waiting) > WITHDRAWN:
            due = self._start_over()
        if self.backlog:  # a job that tells filters in slices draws their mergers each time
            self._retold.charge(max(_size(due) - _size(changed), 0))
        return self._sent(due), since

    def _start_over(self) -> dict[FilterHash, Filter]:
        """Let go of all that was withdrawn. Returns the umbrella, which stays until a job has ended."""
        self.to_unsub, self._gone, self._waiting = self._gone, {}, (0, 0)
        self._job, self._merged, self._late, self._known, self._stale = None, {}, {}, {}, True
        return {UMBRELLA.hash: UMBRELLA}

    def _sent(self, due: dict[FilterHash, Filter]) -> dict[FilterHash, Filter]:
        """The far end holds the new mergers before it drops the old. Without room for both, the umbrella steps in."""
        held = len(self._mergers) - (UMBRELLA.hash in self._mergers)
        if held + sum(key not in self._mergers and key != UMBRELLA.hash for key in due) >= MAX_FILTERS_PER_LINK:
            due, self._stale = {UMBRELLA.hash: UMBRELLA}, True
            self.to_unsub.pop(UMBRELLA.hash, None)
        if due or self.to_unsub:
            self._digest = None
        self._mergers |= due
        for key in self.to_unsub:
            del self._mergers[key]
        return due
