"""The physical bound: the earliest time at which an event could have reached each host.

This is the earliest arrival in the contact graph. Hosts store, carry and forward over every radio link, including
one-way links, since a broadcast needs no answer. A transmission takes no time, and a host that stops keeps the events
that it carries. No protocol delivers more over the recorded links (docs/concepts/delivery.md).
"""

import math
from collections.abc import Collection, Sequence
from heapq import heappop, heappush
from typing import NamedTuple

import numpy as np
import pandas as pd

from roamcast.analysis.network.intervals import iter_rows
from roamcast.analysis.network.timeline import Timeline, round_time


class Arrivals(NamedTuple):
    """The result of a search from one source. Both arrays have the shape (hosts,)."""

    time: np.ndarray  # s; inf if the host cannot be reached in time
    hops: np.ndarray  # of the shortest path at the start; valid only where `time` equals the start


class ContactGraph:
    """Directed radio links over time: from `up` until just before `down` (s), `head` can receive from `tail`."""

    def __init__(self, tail: np.ndarray, head: np.ndarray, up: np.ndarray, down: np.ndarray, hosts: int) -> None:
        """The arrays have the shape (links,). Host ids are below `hosts`."""
        order = np.argsort(tail, kind="stable")  # so that each host's links are adjacent
        self._tail, self._head = tail[order].astype(np.int64), head[order].astype(np.int64)
        self._up = up[order].astype(float)
        down = down[order].astype(float)
        self._last = np.nextafter(down, -np.inf)
        self._timeline = Timeline(self._up, down)
        self._ids = np.arange(hosts + 1)
        self.hosts = hosts

    @classmethod
    def from_intervals(cls, radio_links: pd.DataFrame, uptime: pd.DataFrame, hosts: int) -> ContactGraph:
        """Build the graph from the frames of `Intervals`. A host can still send in the instant in which it stops."""
        tail, head, up, down = (radio_links[name].to_numpy() for name in ("tail", "head", "up", "down"))
        stops = set(iter_rows(uptime, "node", "down"))
        sender_stops = [row in stops for row in iter_rows(radio_links, "tail", "down")]
        return cls(tail, head, up, np.where(sender_stops, np.nextafter(down, np.inf), down), hosts)

    def has_link(self, tail: int, head: int, at: float) -> bool:
        """Return whether `head` could receive from `tail` at `at` (s)."""
        rows = self._timeline.rows(at, at)
        return bool(((self._tail[rows] == tail) & (self._head[rows] == head)).any())

    def links_at(self, at: float) -> list[tuple[int, int]]:
        """Return (tail, head) of the links that are up at `at` (s)."""
        rows = self._timeline.rows(at, at)
        return list(zip(self._tail[rows].tolist(), self._head[rows].tolist(), strict=True))

    def needs_one_way_link(self, source: int, target: int, at: float) -> bool:
        """Return whether `source` reaches `target` at `at` (s), but over no path of two-way links."""
        rows = self._timeline.rows(at, at)
        links = list(zip(self._tail[rows].tolist(), self._head[rows].tolist(), strict=True))
        reverse = {(head, tail) for tail, head in links}
        if reverse.issuperset(links):
            return False
        two_way = rows[[link in reverse for link in links]]
        return bool(
            self._search(rows, source, at, at).time[target] < self._search(two_way, source, at, at).time[target]
        )

    def earliest_arrivals(
        self, source: int, start: float, end: float, leaves: Collection[int] = (), targets: Sequence[int] = ()
    ) -> Arrivals:
        """Return when an event that `source` has at `start` can reach each host, if it can by `end` (s).

        The hosts in `leaves` relay nothing, and have no links among themselves. With `targets`, the search may end
        early, and only their results are valid.
        """
        rows = self._timeline.rows(start, round_time(end))
        if leaves:
            tail, head = self._tail[rows], self._head[rows]
            from_leaf, to_leaf = np.isin(tail, list(leaves)), np.isin(head, list(leaves))
            rows = rows[~from_leaf | ((tail == source) & ~to_leaf)]
        return self._search(rows, source, start, end, targets)

    def _search(self, rows: np.ndarray, source: int, start: float, end: float, targets: Sequence[int] = ()) -> Arrivals:
        """Run Dijkstra's algorithm over the links in `rows`. Of the hosts reached at one time, the nearest is next."""
        first_link = self._tail[rows].searchsorted(self._ids).tolist()
        heads = self._head[rows].tolist()
        ups = self._up[rows].tolist()
        lasts = np.minimum(self._last[rows], round_time(end)).tolist()
        time = [math.inf] * self.hosts
        hops = [0] * self.hosts
        time[source] = start
        unsettled = set(targets)
        queue = [(start, 0, source)]
        while queue:
            now, distance, host = heappop(queue)
            if now > time[host]:
                continue
            unsettled.discard(host)
            if targets and not unsettled:
                break
            for link in range(first_link[host], first_link[host + 1]):
                head = heads[link]
                if time[head] > now:
                    received = ups[link] if ups[link] > now else now
                    if received < time[head] and received <= lasts[link]:
                        time[head] = received
                        hops[head] = distance + 1
                        heappush(queue, (received, distance + 1, head))
        return Arrivals(np.array(time, float), np.array(hops))
