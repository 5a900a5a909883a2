"""The overlay at one instant: paths, fragments, and the nodes that were looking for a parent.

A broken link stays half-open until its second end notices. An event is still forwarded by the end that has the link
open, and is lost on it. So a path may use a half-open link in that direction.
"""

import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable
from functools import lru_cache
from typing import NamedTuple

import pandas as pd

from roamcast.analysis.network.intervals import iter_rows
from roamcast.analysis.network.timeline import Timeline


class Hop(NamedTuple):
    """One direction of a tree link, or of a roaming client's attachment."""

    near: int
    far: int
    link: str


@lru_cache(maxsize=4096)  # Events that are close in time use the same links.
def other_end(link: str, host: int) -> int:
    """Return the host's neighbor on the link "low-high.token"."""
    low, high = map(int, link.partition(".")[0].split("-"))
    return high if host == low else low


_Adjacency = defaultdict[int, list[Hop]]  # by near host
type _SearchTree = dict[int, Hop | None]  # the last hop to each host; None for a root


class Forest:
    """Tree links over time. Queries are fastest in chronological order."""

    def __init__(self, links: pd.DataFrame, ends: pd.DataFrame) -> None:
        """`links` and `ends` have the columns of `Intervals.tree_links` and `Intervals.tree_ends`."""
        both_ways = []
        for link, i, j, up, down in iter_rows(links, "link", "i", "j", "up", "down"):
            both_ways += [(Hop(i, j, link), up, down), (Hop(j, i, link), up, down)]
        self._links = _HopIndex(both_ways)
        self._ends = _HopIndex((Hop(*hop), up, down) for *hop, up, down in iter_rows(ends, *Hop._fields, "up", "down"))
        self._closed = {(near, link): down for near, link, down in iter_rows(ends, "near", "link", "down")}
        self._last_query: tuple[int, float] | None = None
        self._last_search: _SearchTree = {}

    def path(self, source: int, target: int, at: float) -> list[Hop] | None:
        """Return the hops from `source` to `target` at `at` (s), or None. Fully open links are preferred."""
        if self._last_query != (source, at):
            self._last_query, self._last_search = (source, at), self._search(source, at)
        if target not in self._last_search:
            return None
        hops = []
        while hop := self._last_search[target]:
            hops.append(hop)
            target = hop.near
        return hops[::-1]

    def fragments(self, source: int, target: int, at: float) -> set[int]:
        """Return the hosts that fully open links connect to `source` or to `target`."""
        return set(_flood(self._links.at(at), {source: None, target: None}, [source, target]))

    def neighbors(self, hosts: set[int], at: float) -> set[int]:
        """Return the far ends of the links that `hosts` had open."""
        ends = self._ends.at(at)
        return {hop.far for host in hosts for hop in ends[host]}

    def has_half_open_link(self, hosts: set[int], at: float) -> bool:
        """Return whether one of `hosts` is an end of a link that exactly one end had closed."""
        return any(
            self._closed.get((far, link), math.inf) <= at
            for hops in self._ends.at(at).values()
            for near, far, link in hops
            if near in hosts or far in hosts
        )

    def _search(self, source: int, at: float) -> _SearchTree:
        links = self._links.at(at)
        ends = self._ends.at(at)
        tree: _SearchTree = {source: None}
        frontier = [source]
        while frontier:
            frontier = _expand(ends, tree, _flood(links, tree, frontier))
        return tree


def _expand(adjacency: _Adjacency, tree: _SearchTree, hosts: list[int]) -> list[int]:
    """Add the new neighbors of `hosts` to `tree`, and return them."""
    added = []
    for host in hosts:
        for hop in adjacency[host]:
            if hop.far not in tree:
                tree[hop.far] = hop
                added.append(hop.far)
    return added


def _flood(adjacency: _Adjacency, tree: _SearchTree, hosts: list[int]) -> list[int]:
    """Extend `tree` breadth first from `hosts`. Return those and the added hosts."""
    visited = []
    while hosts:
        visited += hosts
        hosts = _expand(adjacency, tree, hosts)
    return visited


class _HopIndex:
    """Hops with intervals [up, down). The latest snapshot is reused until a hop opens or closes."""

    def __init__(self, intervals: Iterable[tuple[Hop, float, float]]) -> None:
        frame = pd.DataFrame(intervals, columns=["hop", "up", "down"])
        self._hops = frame["hop"].tolist()
        self._down = frame["down"].tolist()
        self._timeline = Timeline(frame["up"].to_numpy(float), frame["down"].to_numpy(float))
        self._changes = sorted({*frame["up"], *self._down})
        self._version = 0  # the number of changes before the snapshot
        self._snapshot: _Adjacency = defaultdict(list)

    def at(self, t: float) -> _Adjacency:
        if (version := bisect_right(self._changes, t)) != self._version:
            self._version = version
            self._snapshot = defaultdict(list)
            for row in self._timeline.rows(t, t).tolist():
                if self._down[row] > t:
                    self._snapshot[self._hops[row].near].append(self._hops[row])
        return self._snapshot


class TreeStates:
    """The `tree_state` records of all nodes, indexed by time."""

    def __init__(self, records: pd.DataFrame) -> None:
        """`records` has the columns `t` (s), `line`, `node` and `repairing`."""
        self._times: defaultdict[int, list[float]] = defaultdict(list)
        self._seeking: defaultdict[int, list[bool]] = defaultdict(list)
        for t, _, node, seeking in sorted(iter_rows(records, "t", "line", "node", "repairing")):
            self._times[node].append(t)
            self._seeking[node].append(seeking)

    def seeking(self, node: int, at: float) -> bool:
        """Return whether the node knew at `at` (s) that its fragment had no leader."""
        index = bisect_right(self._times[node], at)
        return index > 0 and self._seeking[node][index - 1]
