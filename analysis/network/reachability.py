"""The physical bound: the earliest time at which an event could have reached each host.

This is the earliest arrival in the contact graph. Hosts store, carry and forward over every radio link, including
one-way links, since a broadcast needs no answer. A transmission takes no time, and a host that stops keeps the events
that it carries. No protocol delivers more over the recorded links (docs/concepts/delivery.md).
"""

from collections.abc import Collection, Sequence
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
        order = np.argsort(head, kind="stable")  # so that `reduceat` can take the minimum per head
        self._tail, self._head = tail[order].astype(np.int64), head[order].astype(np.int64)
        self._up = up[order].astype(float)
        down = down[order].astype(float)
        self._last = np.nextafter(down, -np.inf)
        self._timeline = Timeline(self._up, down)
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
        """Run Bellman-Ford over the links in `rows`, relaxing all of them at once in each round."""
        time = np.full(self.hosts, np.inf)
        hops = np.zeros(self.hosts, dtype=np.int64)
        time[source] = start
        if not len(rows):
            return Arrivals(time, hops)
        tail = self._tail[rows]
        head = self._head[rows]
        up = self._up[rows]
        last = np.minimum(self._last[rows], round_time(end))
        offsets = (head != np.concatenate(([-1], head[:-1]))).nonzero()[0]
        heads = head[offsets]
        rounds = [time[heads]]
        while True:
            received = np.maximum(time[tail], up)
            received[received > last] = np.inf
            best = np.minimum(np.minimum.reduceat(received, offsets), rounds[-1])
            if best.tobytes() == rounds[-1].tobytes():
                break
            time[heads] = best
            rounds.append(best)
            if targets and all(time.item(target) == start for target in targets):
                break
        hops[heads] = (np.array(rounds) > start).sum(axis=0)  # round k covers the paths of up to k hops
        return Arrivals(time, hops)
