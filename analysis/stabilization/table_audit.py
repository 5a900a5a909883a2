"""Finds when recorded routing tables were wrong, and whether a fault is to blame.

The right tables (routing.py) are recomputed whenever the tree, a subscription or an advertisement changes.
docs/concepts/stabilization.md explains the rules for blame.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial, reduce
from itertools import groupby
from operator import or_
from typing import TYPE_CHECKING, Any, NamedTuple

from roamcast.analysis.stabilization.routing import Place, Right, Routing
from roamcast.node.schema.record_values import TABLE_POLL

if TYPE_CHECKING:
    import pandas as pd

    from roamcast.analysis.network.intervals import Intervals

# Tables can look right while a change's last messages are still in transit, or not yet sampled.
IN_TRANSIT = 2 * TABLE_POLL  # s
Step = tuple[float, bool, Callable[[], None]]  # when (s), whether a fault did it, and the change


class Flaw(NamedTuple):
    """A time span (s) in which one hop of one table was wrong about some probes (see probes.py)."""

    place: Place
    probes: int
    missing: bool  # the hop should have got these events and would not; otherwise the reverse
    up: float
    down: float  # inf if it was still wrong when the run ended
    blamed: bool  # on a fault, and not on an ordinary change of the tree or a subscription


class Gaps:
    """The routes that were missing because of faults. Every task that judges events has a copy."""

    def __init__(self, flaws: Iterable[Flaw], matched: Mapping[str, int]) -> None:
        self._matched = matched
        self._at: dict[Place, list[Flaw]] = {}
        for flaw in flaws:
            if flaw.blamed and flaw.missing:
                self._at.setdefault(flaw.place, []).append(flaw)

    def stopped(self, filters: Iterable[str], way: Iterable[Place], at: float) -> bool:
        """Whether a hop on this way lacked a route at `at` (s) for an event that matches these filters."""
        probes = _union(self._matched.get(key, 0) for key in filters)
        return any(
            flaw.probes & probes and flaw.up - TABLE_POLL <= at <= flaw.down
            for place in way
            for flaw in self._at.get(place, ())
        )


def flaws(tables: Mapping[str, pd.DataFrame], spans: Intervals, routing: Routing, lag: float, end: float) -> list[Flaw]:
    """All flaws from the time the tables are watched until `end` (s).

    `routing` starts out empty. `lag`: how long (s) a table may take to follow an ordinary change.
    """
    network = _Network(routing)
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
    routing = network.routing
    for one in spans.tree_links.itertuples():
        for at, count in ((one.up, 1), (one.down, -1)):
            yield at, False, partial(network.count, routing.links, (one.link, one.i, one.j), count)
    for one in _in_order(tables["tree_state"]) if routing.hierarchical else ():
        yield one.t, False, partial(network.adopt, one.node, one.parent)
    at_brokers = spans.held[spans.held["node"].isin(tables["table_watched"]["node"])]
    for one in at_brokers.itertuples():
        source = Place(one.node, client=one.client), one.hash
        for at, count in ((one.up, 1), (one.down, -1)):
            yield at, False, partial(network.count, routing.subscriptions, source, count)
    for life in spans.lives.itertuples():
        yield life.down, False, partial(network.wipe, life.node)
    for one in _in_order(tables["source_changed"]):
        source = Place(one.node, None, one.client, one.advertised), one.hash
        yield one.t, False, partial(network.count, routing.sources, source, 1 if one.present else -1)
    for one in _in_order(tables["table_changed"]):
        link, client = (one.link, None) if isinstance(one.link, str) else (None, str(one.client))
        added = [wanted["hash"] for wanted in one.added]
        place = Place(one.node, link, client, one.advertised)
        yield one.t, one.injected, partial(network.edit, place, added, one.removed)
    for one in tables["corrupted"].itertuples():
        if one.what == "messages" and one.changes:
            yield one.t, True, partial(network.blame, one.node)


def _in_order(records: pd.DataFrame) -> Iterator[Any]:
    return iter(records.sort_values(["node", "line"]).itertuples())


class _Network:
    """The recorded tables at one moment, and the flaws so far."""

    def __init__(self, routing: Routing) -> None:
        self.routing = routing
        self._entries: defaultdict[Place, set[str]] = defaultdict(set)
        self._right: dict[Place, Right] = {}
        self._outdated = True  # whether `_right` must be recomputed
        self._touched: set[Place] = set()
        self._settling = -1  # probes for which the tables have not caught up with an ordinary change; at first all
        self._settled: list[tuple[float, int]] = []  # when (s) they seemed to catch up, and for which probes
        self._open: dict[Place, list[Flaw]] = {}
        self._closed: list[Flaw] = []

    def count(self, counter: Counter[Any], key: object, by: int) -> None:
        """A link or a filter comes (1) or goes (-1)."""
        counter[key] += by
        if counter[key] <= 0:
            del counter[key]
        self._outdated = True

    def adopt(self, node: int, parent: float) -> None:
        self.routing.parents[node] = parent
        self._outdated = True

    def edit(self, place: Place, added: Iterable[str], removed: Iterable[str]) -> None:
        if place.link is None or not self.routing.floods:
            self._entries[place] = self._entries[place].difference(removed).union(added)
            self._touched.add(place)

    def wipe(self, node: int) -> None:
        """A broker's life ends, and with it its tables, sessions and advertisements."""
        for place in [place for place in self._entries if place.node == node]:
            del self._entries[place]
            self._touched.add(place)
        for source in [source for source in self.routing.sources if source[0].node == node]:
            self.count(self.routing.sources, source, -1)

    def blame(self, node: int) -> None:
        """A message to this node was corrupted. It may have been the one that would have mended its flaws."""
        for place, own in self._open.items():
            if place.node == node:
                own[:] = [flaw._replace(blamed=True) for flaw in own]

    def judge(self, at: float, injected: bool) -> None:
        """Open and close flaws after the changes of one instant."""
        if self._outdated:
            before, self._right, self._outdated = self._right, self.routing.right(), False
            for place, _ in before.items() ^ self._right.items():
                old, new = before.get(place, Right()), self._right.get(place, Right())
                self._settling |= (old.needed ^ new.needed) | (old.allowed ^ new.allowed)
                self._touched.add(place)
        self._settled = [(when, probes) for when, probes in self._settled if at - when <= IN_TRANSIT]
        excused = self._settling | _union(probes for _, probes in self._settled)
        while self._touched:
            self._compare(self._touched.pop(), at, 0 if injected else excused)
        still = _union(flaw.probes for own in self._open.values() for flaw in own if not flaw.blamed)
        if settled := self._settling & ~still:
            self._settled.append((at, settled))
        self._settling = still

    def flaws(self) -> list[Flaw]:
        return [*self._closed, *(flaw for own in self._open.values() for flaw in own)]

    def _compare(self, place: Place, at: float, excused: int) -> None:
        held = _union(self.routing.matched[key] for key in self._entries[place])
        right = self._right.get(place, Right())
        wrong, still = {True: right.needed & ~held, False: held & ~right.allowed}, []  # by `missing`
        for flaw in self._open.pop(place, ()):
            if mended := flaw.probes & ~wrong[flaw.missing]:
                self._closed.append(flaw._replace(probes=mended, down=at))
            if left := flaw.probes & ~mended:
                still.append(flaw._replace(probes=left))
                wrong[flaw.missing] &= ~left
        for missing, new in wrong.items():
            parts = (new & excused, False), (new & ~excused, True)
            still += [Flaw(place, probes, missing, at, math.inf, blamed) for probes, blamed in parts if probes]
        if still:
            self._open[place] = still


def _union(sets: Iterable[int]) -> int:
    return reduce(or_, sets, 0)
