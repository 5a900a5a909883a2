"""Finds when the routes were right again after a join, by a replay of the brokers' tables."""

import math
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from functools import partial
from itertools import chain, groupby
from operator import attrgetter
from typing import NamedTuple

import pandas as pd

from roamcast.analysis.disruptions.episodes import Episode, Gap
from roamcast.analysis.network.intervals import iter_rows
from roamcast.analysis.network.modes import BroadcastTimes
from roamcast.analysis.network.routing import FilterSet, Hop, RoutingTables
from roamcast.analysis.stabilization.probes import probe_sets
from roamcast.analysis.stabilization.recovery_time import MAX_FILTERS

EVERYTHING: FilterSet = -1
_DOWN, _LINK, _ROUTES, _WATCH = range(4)  # the order within one instant


class _Change(NamedTuple):
    t: float  # s
    step: int
    apply: Callable[[], object]


@dataclass(eq=False)
class Watch:
    """Asks when the tables in a broker's tree were right, from `since` (s) on. The times stay NaN without an answer."""

    broker: int
    since: float
    until: float  # s; the end of the link that joined, after which the question lapses
    reconciled: float = math.nan  # no route was missing
    cleaned: float = math.nan  # the routes that were stale at that time were gone


def watch_routes(episodes: Iterable[Episode], off_tree: BroadcastTimes) -> dict[Gap, Watch]:
    """Return a watch for each gap that a tree link closed, or an attachment to a broker on the tree."""
    watches = {}
    for episode in episodes:
        gaps = episode.gaps_by_end()[-1:] if episode.kind == "startup" else episode.gaps
        for gap in gaps:
            link = gap.new_link
            if link is None or link.kind == "partition" or off_tree.overlap(link.j, link.up, link.up):
                continue
            watches[gap] = Watch(link.j, link.up, link.down)
    return watches


def answer(watches: Collection[Watch], changed: pd.DataFrame, tree_links: pd.DataFrame, uptime: pd.DataFrame) -> None:
    """Fill in the times of the watches, given all `routes_changed` records. Watches do not affect each other."""
    sets = filter_sets(changed)
    if not sets or not watches:
        return
    tables = RoutingTables(sets)
    watcher = _Watcher(tables)

    changes = [_Change(watch.since, _WATCH, partial(watcher.add, watch)) for watch in watches]
    for broker, down in iter_rows(uptime, "node", "down"):
        changes.append(_Change(down, _DOWN, partial(tables.forget, broker)))
    for link, i, j, up, down in iter_rows(tree_links, "link", "i", "j", "up", "down"):
        toggle = partial(tables.toggle_link, link, i, j)
        changes += [_Change(up, _LINK, toggle), _Change(down, _LINK, toggle)]
    columns = "t", "node", "link", "client", "added", "removed"
    for t, broker, link, client, added, removed in iter_rows(changed.sort_values("line"), *columns):
        if isinstance(link, str):
            edit = partial(watcher.edit, (broker, link), added, removed)
        else:
            edit = partial(tables.edit_client, broker, client, added, removed)
        changes.append(_Change(t, _ROUTES, edit))
    changes.sort(key=attrgetter("t", "step"))

    last_start = max(watch.since for watch in watches)
    for t, simultaneous in groupby(changes, attrgetter("t")):
        for change in simultaneous:
            change.apply()
        watcher.check(t)
        if t >= last_start and watcher.is_idle():
            return


def filter_sets(changed: pd.DataFrame) -> dict[str, FilterSet]:
    """Return each filter's set by its hash, given all `routes_changed` records.

    The result is empty if the filters are too many to compare by what they match.
    """
    hashes = set().union(*changed["added"])
    constraints = {}
    for descriptions in changed["filters"]:
        for description in descriptions or ():
            constraints[description["hash"]] = description["constraints"]
    if constraints.keys() >= hashes:
        return probe_sets(constraints) if len(constraints) <= MAX_FILTERS else {}
    # Without covering, only the wildcard is described.
    sets = {key: 1 << bit for bit, key in enumerate(hashes)}
    return sets | dict.fromkeys(hashes.intersection(constraints), EVERYTHING)


class _Watcher:
    """Holds the open watches. Each waits first for the missing routes to come, and then for the stale ones to go."""

    def __init__(self, tables: RoutingTables) -> None:
        self._tables = tables
        self._missing: dict[Watch, Hop | None] = {}  # each with the hop that lacked a route at the last check
        self._stale: dict[Watch, dict[Hop, FilterSet]] = {}
        # While a watch's correct entries stay the same, only the hops that were edited need another look.
        self._checked_against: dict[Watch, dict[Hop, FilterSet]] = {}
        self._edited: set[Hop] = set()

    def add(self, watch: Watch) -> None:
        self._missing[watch] = None

    def edit(self, hop: Hop, added: Collection[str], removed: Collection[str]) -> None:
        self._tables.edit(hop, added, removed)
        self._edited.add(hop)

    def is_idle(self) -> bool:
        return not self._missing and not self._stale

    def check(self, t: float) -> None:
        """Answer the watches that the changes of this instant (s) have satisfied."""
        for watch in [*self._missing, *self._stale]:
            earlier = self._checked_against.pop(watch, None)
            if t >= watch.until:
                self._missing.pop(watch, None)
                self._stale.pop(watch, None)
                continue
            correct = self._tables.correct_entries(watch.broker)
            if watch in self._stale:
                self._check_stale(t, watch, correct, self._edited if correct is earlier else list(self._stale[watch]))
            elif correct is not earlier or self._missing[watch] in self._edited:
                self._check_missing(t, watch, correct)
            if math.isnan(watch.cleaned):
                self._checked_against[watch] = correct
        self._edited.clear()

    def _check_missing(self, t: float, watch: Watch, correct: dict[Hop, FilterSet]) -> None:
        suspect = self._missing.pop(watch)
        first = [suspect] if suspect is not None and suspect in correct else []  # It most likely still lacks one.
        for hop in chain(first, correct):
            if correct[hop] & ~self._tables.routed[hop]:
                self._missing[watch] = hop
                return
        watch.reconciled = t
        self._stale[watch] = dict.fromkeys(correct, EVERYTHING)
        self._check_stale(t, watch, correct, correct)

    def _check_stale(self, t: float, watch: Watch, correct: dict[Hop, FilterSet], hops: Collection[Hop]) -> None:
        suspects = self._stale[watch]
        for hop in suspects.keys() & hops:
            wanted = correct.get(hop, EVERYTHING)  # A hop that has left the tree has nothing stale.
            suspects[hop] &= self._tables.routed[hop] & ~wanted
            if not suspects[hop]:
                del suspects[hop]
        if not suspects:
            del self._stale[watch]
            watch.cleaned = t
