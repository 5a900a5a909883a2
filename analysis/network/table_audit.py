"""Finds when recorded routing tables were wrong, and whether a fault is to blame.

The correct tables (routing.py) are recomputed whenever the tree, a subscription or an advertisement changes.
docs/concepts/stabilization.md explains the rules for blame.
"""

import math
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import partial, reduce
from itertools import groupby
from operator import or_
from typing import Any, NamedTuple

import pandas as pd

from roamcast.analysis.network.intervals import Intervals
from roamcast.analysis.network.routing import ExpectedRoutes, Routing, RoutingTables, TableHop
from roamcast.node.schema.record_values import TABLE_POLL

# Tables can look correct while a change's last messages are still in transit, or not yet sampled.
IN_TRANSIT = 2 * TABLE_POLL  # s
type Step = tuple[float, bool, Callable[[], None]]  # when (s), whether a fault did it, and the change


class TableError(NamedTuple):
    """A time span (s) in which one hop of one table was wrong about some probes (see probes.py)."""

    hop: TableHop
    probes: int
    missing: bool  # the hop lacked routes for these probes; otherwise it had extra ones
    up: float
    down: float  # inf if it was still wrong when the run ended
    blamed: bool  # on a fault, and not on an ordinary change of the tree or a subscription


class MissingRoutes:
    """The routes that were missing because of faults."""

    def __init__(self, errors: Iterable[TableError], probes_by_filter: Mapping[str, int]) -> None:
        self._probes_by_filter = probes_by_filter
        self._by_hop: dict[TableHop, list[TableError]] = {}
        for error in errors:
            if error.blamed and error.missing:
                self._by_hop.setdefault(error.hop, []).append(error)

    def blocks(self, filters: Iterable[str], path: Iterable[TableHop], at: float) -> bool:
        """Return whether a hop on the path lacked a route at `at` (s) for an event that matches these filters."""
        probes = _union(self._probes_by_filter.get(key, 0) for key in filters)
        for hop in path:
            for error in self._by_hop.get(hop, ()):
                if error.probes & probes and error.up - TABLE_POLL <= at <= error.down:
                    return True
        return False


def find_errors(
    tables: Mapping[str, pd.DataFrame], intervals: Intervals, routing: Routing, lag: float, end: float
) -> list[TableError]:
    """Return all errors from the time the tables are watched until `end` (s).

    `routing` starts out empty. `lag`: how long (s) a table may take to follow an ordinary change.
    """
    replay = TableReplay(routing)
    watched = tables["table_watched"]["t"].min()
    first_fault = tables["corrupted"]["t"].min()
    steps = sorted((step for step in _steps(replay, tables, intervals) if step[0] < end), key=lambda step: step[0])
    for (at, injected), simultaneous in groupby(steps, key=lambda step: step[:2]):
        for _, _, change in simultaneous:
            change()
        if at >= watched:
            replay.check(at, injected)
    errors = []
    for error in replay.errors():
        outlasts_fault = error.blamed and error.down > first_fault
        is_overdue = first_fault <= error.up < min(error.down, end) - lag
        if error.up < error.down:
            errors.append(error._replace(blamed=outlasts_fault or is_overdue))
    return errors


def _steps(replay: TableReplay, tables: Mapping[str, pd.DataFrame], intervals: Intervals) -> Iterator[Step]:
    """Yield every change, in the order that applies within one instant."""
    routing = replay.routing
    for row in intervals.tree_links.itertuples():
        for at, count in ((row.up, 1), (row.down, -1)):
            yield at, False, partial(replay.count, routing.links, (row.link, row.i, row.j), count)
    if routing.hierarchical:
        for row in _in_order(tables["tree_state"]):
            yield row.t, False, partial(replay.set_parent, row.node, row.parent)
    at_brokers = intervals.registered[intervals.registered["node"].isin(tables["table_watched"]["node"])]
    for row in at_brokers.itertuples():
        source = TableHop(row.node, client=row.client), row.hash
        for at, count in ((row.up, 1), (row.down, -1)):
            yield at, False, partial(replay.count, routing.subscriptions, source, count)
    for incarnation in intervals.uptime.itertuples():
        yield incarnation.down, False, partial(replay.clear, incarnation.node)
    for row in _in_order(tables["source_changed"]):
        source = TableHop(row.node, None, row.client, row.advertised), row.hash
        yield row.t, False, partial(replay.count, routing.sources, source, 1 if row.present else -1)
    for row in _in_order(tables["table_changed"]):
        link, client = (row.link, None) if isinstance(row.link, str) else (None, str(row.client))
        added = [wanted["hash"] for wanted in row.added]
        hop = TableHop(row.node, link, client, row.advertised)
        yield row.t, row.injected, partial(replay.edit, hop, added, row.removed)
    for row in tables["corrupted"].itertuples():
        if row.what == "messages" and row.changes:
            yield row.t, True, partial(replay.blame, row.node)


def _in_order(records: pd.DataFrame) -> Iterator[Any]:
    yield from records.sort_values(["node", "line"]).itertuples()


class TableReplay:
    """Replays the recorded table changes, and tracks the errors."""

    def __init__(self, routing: Routing) -> None:
        self.routing = routing
        self._recorded = RoutingTables(routing.probes_by_filter)
        self._expected: dict[TableHop, ExpectedRoutes] = {}
        self._outdated = True  # whether `_expected` must be recomputed
        self._touched: set[TableHop] = set()
        self._settling = -1  # probes for which the tables have not caught up with an ordinary change; at first all
        self._settled: list[tuple[float, int]] = []  # when (s) they seemed to catch up, and for which probes
        self._open: dict[TableHop, list[TableError]] = {}
        self._closed: list[TableError] = []

    def count(self, counter: Counter[Any], key: object, by: int) -> None:
        """Add (1) or remove (-1) a link or a filter."""
        counter[key] += by
        if counter[key] <= 0:
            del counter[key]
        self._outdated = True

    def set_parent(self, node: int, parent: float) -> None:
        self.routing.parents[node] = parent
        self._outdated = True

    def edit(self, hop: TableHop, added: Collection[str], removed: Collection[str]) -> None:
        if hop.link is None or not self.routing.floods:
            self._recorded.edit(hop, added, removed)
            self._touched.add(hop)

    def clear(self, node: int) -> None:
        """Remove a stopped broker's tables, sessions and advertisements."""
        self._touched.update(map(TableHop._make, self._recorded.forget(node)))
        for source in [source for source in self.routing.sources if source[0].node == node]:
            self.count(self.routing.sources, source, -1)

    def blame(self, node: int) -> None:
        """Blame a node's current errors on a corrupted message, which might have fixed them."""
        for hop, errors in self._open.items():
            if hop.node == node:
                errors[:] = [error._replace(blamed=True) for error in errors]

    def check(self, at: float, injected: bool) -> None:
        """Open and close errors after the changes of one instant."""
        if self._outdated:
            before = self._expected
            self._expected = self.routing.expected()
            self._outdated = False
            for hop, _ in before.items() ^ self._expected.items():
                old, new = before.get(hop, ExpectedRoutes()), self._expected.get(hop, ExpectedRoutes())
                self._settling |= (old.needed ^ new.needed) | (old.allowed ^ new.allowed)
                self._touched.add(hop)
        self._settled = [(when, probes) for when, probes in self._settled if at - when <= IN_TRANSIT]
        excused = self._settling | _union(probes for _, probes in self._settled)
        while self._touched:
            self._compare(self._touched.pop(), at, 0 if injected else excused)
        remaining = _union(error.probes for errors in self._open.values() for error in errors if not error.blamed)
        if settled := self._settling & ~remaining:
            self._settled.append((at, settled))
        self._settling = remaining

    def errors(self) -> list[TableError]:
        return [*self._closed, *(error for errors in self._open.values() for error in errors)]

    def _compare(self, hop: TableHop, at: float, excused: int) -> None:
        actual = self._recorded.routed.get(hop, 0)
        expected = self._expected.get(hop, ExpectedRoutes())
        wrong = {True: expected.needed & ~actual, False: actual & ~expected.allowed}  # by `missing`
        remaining = []
        for error in self._open.pop(hop, ()):
            if fixed := error.probes & ~wrong[error.missing]:
                self._closed.append(error._replace(probes=fixed, down=at))
            if left := error.probes & ~fixed:
                remaining.append(error._replace(probes=left))
                wrong[error.missing] &= ~left
        for missing, new in wrong.items():
            parts = (new & excused, False), (new & ~excused, True)
            remaining += [TableError(hop, probes, missing, at, math.inf, blamed) for probes, blamed in parts if probes]
        if remaining:
            self._open[hop] = remaining


def _union(sets: Iterable[int]) -> int:
    return reduce(or_, sets, 0)
