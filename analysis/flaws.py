"""Finds when recorded routing tables were wrong, and whether a fault is to blame.

A hop's entries are right if they match exactly what the clients behind that hop subscribe to. That is recomputed from
scratch whenever the tree or a subscription changes. docs/stabilization.md explains the rules for blame.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial, reduce
from itertools import groupby
from operator import or_
from typing import TYPE_CHECKING, Any, NamedTuple

from node.schema.bounds import TABLE_POLL

if TYPE_CHECKING:
    import pandas as pd

    from analysis.intervals import Intervals

Hop = tuple[str, str]  # ("link", its id) or ("client", its name)
Step = tuple[float, bool, Callable[[], None]]  # when (s), whether a fault did it, and the change


class Flaw(NamedTuple):
    """A time span (s) in which one hop of one table was wrong about some probes (see probes.py)."""

    node: int
    hop: Hop
    probes: int
    missing: bool  # the hop should have got these events and would not; otherwise the reverse
    up: float
    down: float  # inf if it was still wrong when the run ended
    blamed: bool  # on a fault, and not on an ordinary change of the tree or a subscription


class Gaps:
    """The routes that were missing because of faults. Every task that judges events has a copy."""

    def __init__(self, flaws: Iterable[Flaw], matched: Mapping[str, int]) -> None:
        self._matched = matched
        self._at: dict[tuple[int, Hop], list[Flaw]] = {}
        for flaw in flaws:
            if flaw.blamed and flaw.missing:
                self._at.setdefault((flaw.node, flaw.hop), []).append(flaw)

    def stopped(self, filters: Iterable[str], way: Iterable[tuple[int, Hop]], at: float) -> bool:
        """Whether a (host, hop) on this way lacked a route at `at` (s) for an event that matches these filters."""
        probes = _union(self._matched.get(key, 0) for key in filters)
        return any(
            flaw.probes & probes and flaw.up - TABLE_POLL <= at <= flaw.down
            for place in way
            for flaw in self._at.get(place, ())
        )


def flaws(
    tables: Mapping[str, pd.DataFrame],
    spans: Intervals,
    matched: Mapping[str, int],
    routed: bool,
    lag: float,
    end: float,
) -> list[Flaw]:
    """All flaws from the time the tables are watched until `end` (s).

    `matched`: probes by filter hash. `routed`: whether links have entries at all. `lag`: how long (s) a table may take
    to follow an ordinary change.
    """
    network = _Network(matched, routed)
    watched, struck = tables["table_watched"]["t"].min(), tables["corrupted"]["t"].min()
    steps = sorted((step for step in _steps(network, tables, spans) if step[0] < end), key=lambda step: step[0])
    for (at, injected), together in groupby(steps, key=lambda step: step[:2]):
        for _, _, change in together:
            change()
        if at >= watched:
            network.judge(at, injected)
    return [
        flaw._replace(blamed=flaw.blamed and flaw.down > struck or struck <= flaw.up < min(flaw.down, end) - lag)
        for flaw in network.flaws()
        if flaw.up < flaw.down
    ]


def _steps(network: _Network, tables: Mapping[str, pd.DataFrame], spans: Intervals) -> Iterator[Step]:
    """Every change, in the order that applies within one instant."""
    for life in spans.lives.itertuples():
        yield life.down, False, partial(network.wipe, life.node)
    for one in spans.tree_links.itertuples():
        for at, count in ((one.up, 1), (one.down, -1)):
            yield at, False, partial(network.count, network.links, (one.link, one.i, one.j), count)
    for one in spans.held.itertuples():
        for at, count in ((one.up, 1), (one.down, -1)):
            yield at, False, partial(network.count, network.subscriptions, (one.node, one.client, one.hash), count)
    for one in tables["table_changed"].sort_values(["node", "line"]).itertuples():
        hop = ("link", one.link) if isinstance(one.link, str) else ("client", str(one.client))
        added = [wanted["hash"] for wanted in one.added]
        yield one.t, one.injected, partial(network.edit, one.node, hop, added, one.removed)
    for one in tables["corrupted"].itertuples():
        if one.what == "messages" and one.changes:
            yield one.t, True, partial(network.blame, one.node)


class _Network:
    """The tree, the subscriptions and the tables at one moment, and the flaws so far."""

    def __init__(self, matched: Mapping[str, int], routed: bool) -> None:
        self._matched, self._routed = matched, routed
        self.links: Counter[tuple[str, int, int]] = Counter()
        self.subscriptions: Counter[tuple[int, str, str]] = Counter()
        self._entries: defaultdict[tuple[int, Hop], set[str]] = defaultdict(set)
        self._right: dict[tuple[int, Hop], int] = {}
        self._outdated = True  # whether `_right` must be recomputed
        self._touched: set[tuple[int, Hop]] = set()
        self._settling = -1  # probes for which the tables have not caught up with an ordinary change; at first all
        self._open: dict[tuple[int, Hop], list[Flaw]] = {}
        self._closed: list[Flaw] = []

    def count(self, counter: Counter[Any], key: object, by: int) -> None:
        """A link or a subscription comes (1) or goes (-1)."""
        counter[key] += by
        if not counter[key]:
            del counter[key]
        self._outdated = True

    def edit(self, node: int, hop: Hop, added: Iterable[str], removed: Iterable[str]) -> None:
        if self._routed or hop[0] == "client":
            self._entries[node, hop] = self._entries[node, hop].difference(removed).union(added)
            self._touched.add((node, hop))

    def wipe(self, node: int) -> None:
        for place in [place for place in self._entries if place[0] == node]:
            del self._entries[place]
            self._touched.add(place)

    def blame(self, node: int) -> None:
        """A message to this node was corrupted. It may have been the one that would have mended its flaws."""
        for place, own in self._open.items():
            if place[0] == node:
                own[:] = [flaw._replace(blamed=True) for flaw in own]

    def judge(self, at: float, injected: bool) -> None:
        """Open and close flaws after the changes of one instant."""
        if self._outdated:
            before, self._right, self._outdated = self._right, self._from_scratch(), False
            for place, _ in before.items() ^ self._right.items():
                self._settling |= before.get(place, 0) ^ self._right.get(place, 0)
                self._touched.add(place)
        while self._touched:
            self._compare(self._touched.pop(), at, 0 if injected else self._settling)
        self._settling = _union(flaw.probes for own in self._open.values() for flaw in own if not flaw.blamed)

    def flaws(self) -> list[Flaw]:
        return [*self._closed, *(flaw for own in self._open.values() for flaw in own)]

    def _compare(self, place: tuple[int, Hop], at: float, excused: int) -> None:
        held, right = _union(self._matched[key] for key in self._entries[place]), self._right.get(place, 0)
        wrong, still = {True: right & ~held, False: held & ~right}, []  # by `missing`
        for flaw in self._open.pop(place, ()):
            if mended := flaw.probes & ~wrong[flaw.missing]:
                self._closed.append(flaw._replace(probes=mended, down=at))
            if left := flaw.probes & ~mended:
                still.append(flaw._replace(probes=left))
                wrong[flaw.missing] &= ~left
        for missing, new in wrong.items():
            parts = (new & excused, False), (new & ~excused, True)
            still += [Flaw(*place, probes, missing, at, math.inf, blamed) for probes, blamed in parts if probes]
        if still:
            self._open[place] = still

    def _from_scratch(self) -> dict[tuple[int, Hop], int]:
        """The probes that each hop should get: every subscription spreads until it finds nothing new to enter."""
        right: defaultdict[tuple[int, Hop], int] = defaultdict(int)
        for node, client, key in self.subscriptions:
            right[node, ("client", client)] |= self._matched[key]
        around = defaultdict(list)
        for link, i, j in self.links if self._routed else ():
            around[i].append((j, ("link", link)))
            around[j].append((i, ("link", link)))
        spreading = list(right)
        for place in spreading:
            for onward in around[place[0]]:
                if onward[1] != place[1] and right[place] & ~right[onward]:
                    right[onward] |= right[place]
                    spreading.append(onward)
        return right


def _union(sets: Iterable[int]) -> int:
    return reduce(or_, sets, 0)
