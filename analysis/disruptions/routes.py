"""Finds when the routes were right again after a join, by a replay of the brokers' tables."""

import math
from collections.abc import Callable, Iterable, Sequence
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


def watch_routes(episodes: Sequence[Episode], off_tree: BroadcastTimes) -> dict[Gap, Watch]:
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


def answer(watches: Iterable[Watch], changed: pd.DataFrame, tree_links: pd.DataFrame, uptime: pd.DataFrame) -> None:
    """Fill in the times of the watches, given all `routes_changed` records."""
    sets = filter_sets(changed)
    if not sets:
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
            edit = partial(tables.edit, (broker, link), added, removed)
        else:
            edit = partial(tables.edit_client, broker, client, added, removed)
        changes.append(_Change(t, _ROUTES, edit))
    changes.sort(key=attrgetter("t", "step"))

    for t, simultaneous in groupby(changes, attrgetter("t")):
        for change in simultaneous:
            change.apply()
        watcher.check(t)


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

    def add(self, watch: Watch) -> None:
        self._missing[watch] = None

    def check(self, t: float) -> None:
        """Answer the watches that the changes of this instant (s) have satisfied."""
        for watch in list(self._missing):
            self._check_missing(t, watch)
        for watch in list(self._stale):
            self._check_stale(t, watch)

    def _check_missing(self, t: float, watch: Watch) -> None:
        suspect = self._missing.pop(watch)
        if t >= watch.until:
            return
        correct = self._tables.correct_entries(watch.broker)
        first = [suspect] if suspect is not None and suspect in correct else []  # It most likely still lacks one.
        for hop in chain(first, correct):
            if correct[hop] & ~self._tables.routed[hop]:
                self._missing[watch] = hop
                return
        watch.reconciled = t
        self._stale[watch] = dict.fromkeys(correct, EVERYTHING)

    def _check_stale(self, t: float, watch: Watch) -> None:
        suspects = self._stale.pop(watch)
        if t >= watch.until:
            return
        correct = self._tables.correct_entries(watch.broker)
        remaining = {}
        for hop, filters in suspects.items():
            if hop not in correct:  # It has left the tree.
                continue
            stale = filters & self._tables.routed[hop] & ~correct[hop]
            if stale:
                remaining[hop] = stale
        if remaining:
            self._stale[watch] = remaining
        else:
            watch.cleaned = t
