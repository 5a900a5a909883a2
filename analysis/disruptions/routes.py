"""Replays the brokers' routing tables, and finds when they were right again after a join.

A link's correct entries are the filters of all clients behind it (cugola-frey-murphy-picco-dynamic-topology, II-A).
Sets of filters are integers, with a bit for each filter or, if filters cover others, for each probe (probes.py).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import reduce
from itertools import groupby
from operator import itemgetter, or_
from typing import TYPE_CHECKING, Any

from roamcast.analysis.network.intervals import iter_rows
from roamcast.analysis.stabilization.probes import probe_sets
from roamcast.analysis.stabilization.recovery_time import MAX_FILTERS

if TYPE_CHECKING:
    import pandas as pd

Hop = tuple[int, str]  # a broker, and one of its links or clients
_DOWN, _LINK, _ROUTES, _WATCH = range(4)  # the order within one instant


@dataclass(eq=False)
class Watch:
    """Asks when the tables in a broker's tree were right, from `since` (s) on. The times stay NaN without an answer."""

    broker: int
    since: float
    until: float  # s; the end of the link that joined, after which the question lapses
    reconciled: float = float("nan")  # no route was missing
    cleaned: float = float("nan")  # the routes that were stale at that time were gone


def answer(watches: Iterable[Watch], changed: pd.DataFrame, tree_links: pd.DataFrame, uptime: pd.DataFrame) -> None:
    """Fill in the times of the watches, given all `routes_changed` records."""
    bits = _bits(changed)
    if not bits:
        return
    changes: list[tuple[float, int, Any]] = [(watch.since, _WATCH, watch) for watch in watches]
    changes += [(down, _DOWN, node) for node, down in iter_rows(uptime, "node", "down")]
    for link, i, j, up, down in iter_rows(tree_links, "link", "i", "j", "up", "down"):
        changes += [(up, _LINK, (link, i, j)), (down, _LINK, (link, i, j))]
    records = iter_rows(changed.sort_values("line"), "t", "node", "link", "client", "added", "removed")
    changes += [(t, _ROUTES, change) for t, *change in records]
    changes.sort(key=itemgetter(0, 1))
    tables = _Tables(bits)
    handlers: Any = tables.clear, tables.toggle_link, tables.edit, tables.watch
    for t, simultaneous in groupby(changes, itemgetter(0)):
        for _, step, subject in simultaneous:
            handlers[step](t, subject)
        tables.check(t)


def _bits(changed: pd.DataFrame) -> dict[str, int]:
    """Return each filter's set by its hash. Empty if the filters are too many to compare by what they match."""
    hashes = {key for added in changed["added"] for key in added}
    described = {entry["hash"]: entry["constraints"] for entries in changed["filters"] for entry in entries or ()}
    if described.keys() >= hashes:
        return probe_sets(described) if len(described) <= MAX_FILTERS else {}
    return {key: -1 if key in described else 1 << bit for bit, key in enumerate(hashes)}  # -1 is the wildcard


class _Tables:
    """The recorded tables, with the errors in the trees that are being watched."""

    def __init__(self, bits: Mapping[str, int]) -> None:
        self._bits = bits
        self._links: defaultdict[int, dict[str, int]] = defaultdict(dict)  # each broker's neighbors, by link
        self._clients: defaultdict[int, set[str]] = defaultdict(set)
        self._entries: defaultdict[Hop, set[str]] = defaultdict(set)
        self._routed: defaultdict[Hop, int] = defaultdict(int)
        self._trees: dict[int, dict[Hop, int]] = {}  # by broker, the correct entries in its tree; a cache
        self._missing: dict[Watch, Hop | None] = {}  # each with the hop that lacked a route at the last check
        self._stale: dict[Watch, dict[Hop, int]] = {}

    def clear(self, t: float, broker: int) -> None:
        for client in self._clients.pop(broker, ()):
            del self._entries[broker, client], self._routed[broker, client]
        self._trees = {}

    def toggle_link(self, t: float, change: tuple[str, int, int]) -> None:
        link, i, j = change
        for near, far in ((i, j), (j, i)):
            if self._links[near].pop(link, None) is None:
                self._links[near][link] = far
        self._trees = {}

    def edit(self, t: float, change: tuple[int, Any, Any, list[str], list[str]]) -> None:
        broker, link, client, added, removed = change
        hop = broker, link if isinstance(link, str) else client
        if not isinstance(link, str):
            self._clients[broker].add(client)
            self._trees = {}
        self._entries[hop] = self._entries[hop].difference(removed).union(added)
        self._routed[hop] = reduce(or_, map(self._bits.__getitem__, self._entries[hop]), 0)

    def watch(self, t: float, watch: Watch) -> None:
        self._missing[watch] = None

    def check(self, t: float) -> None:
        """Answer the watches that the changes of this instant have satisfied."""
        for watch, suspect in list(self._missing.items()):
            del self._missing[watch]
            if t >= watch.until:
                continue
            correct = self._tree(watch.broker)
            hops = [suspect] if suspect and correct.get(suspect, 0) & ~self._routed[suspect] else correct
            if lacking := next((hop for hop in hops if correct[hop] & ~self._routed[hop]), None):
                self._missing[watch] = lacking
            else:
                watch.reconciled = t
                self._stale[watch] = dict.fromkeys(correct, -1)
        for watch, stale in list(self._stale.items()):
            correct = self._tree(watch.broker)
            left = {hop: bits & self._routed[hop] & ~correct.get(hop, -1) for hop, bits in stale.items()}
            self._stale[watch] = {hop: bits for hop, bits in left.items() if bits}
            if t >= watch.until or not self._stale[watch]:
                watch.cleaned = t if t < watch.until else watch.cleaned
                del self._stale[watch]

    def _tree(self, root: int) -> dict[Hop, int]:
        """Return the correct entries of each link in the broker's tree."""
        if root not in self._trees:
            parents: dict[int, Hop | None] = {root: None}
            order = [root]
            for broker in order:
                for link, neighbor in self._links[broker].items():
                    if neighbor not in parents:
                        parents[neighbor] = broker, link
                        order.append(neighbor)
            edges = [(child, hop) for child, hop in parents.items() if hop]
            correct: dict[Hop, int] = {}
            for child, (parent, link) in reversed(edges):
                correct[parent, link] = reduce(or_, self._offered(child, link, correct), 0)
            for child, (parent, link) in edges:
                correct[child, link] = reduce(or_, self._offered(parent, link, correct), 0)
            self._trees |= dict.fromkeys(order, correct)
        return self._trees[root]

    def _offered(self, broker: int, link: str, correct: Mapping[Hop, int]) -> Iterator[int]:
        """Yield the filters that a broker needs from one link: those of its clients and of its other links."""
        yield from (self._routed[broker, client] for client in self._clients[broker])
        yield from (correct.get((broker, other), 0) for other in self._links[broker] if other != link)
