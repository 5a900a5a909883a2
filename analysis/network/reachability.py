"""The physical bound: when could an event have reached each host, over space and time?

Earliest arrival in the contact graph: hosts store, carry and forward over every radio link between
living hosts, one-way links too (a broadcast needs no answer); a transmission takes no time, and a host
that stops keeps what it carries. A protocol that does not carry events delivers less. None delivers
more over the links that the world recorded; what may pass beside those is in docs/concepts/delivery.md.
"""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING

import numpy as np

from roamcast.analysis.network.timeline import Timeline, moment

if TYPE_CHECKING:
    import pandas as pd


class ContactGraph:
    """Directed contacts as arrays of one length, for a fixed number of hosts.

    From `up` to `down` (s) `head` receives what `tail` sends.
    """

    def __init__(self, tail: np.ndarray, head: np.ndarray, up: np.ndarray, down: np.ndarray, hosts: int) -> None:
        self.tail, self.head = tail.astype(np.int64, copy=False), head.astype(np.int64, copy=False)
        self.up, self.down = up.astype(float, copy=False), down.astype(float, copy=False)
        self.hosts = hosts

    @classmethod
    def of(cls, links: pd.DataFrame, lives: pd.DataFrame, hosts: int) -> ContactGraph:
        """From `radio_links` and `lives` of intervals.Intervals. A host can still send at its last instant."""
        tail, down = links["tail"].to_numpy(), links["down"].to_numpy(float)
        ends = set(zip(lives["node"].tolist(), lives["down"].tolist(), strict=True))
        last = [end in ends for end in zip(tail.tolist(), down.tolist(), strict=True)]
        down = np.where(last, np.nextafter(down, np.inf), down)
        return cls(tail, links["head"].to_numpy(), links["up"].to_numpy(), down, hosts)

    @cached_property
    def _timeline(self) -> Timeline:
        return Timeline(self.up, self.down)

    def joined(self, tail: int, head: int, at: float) -> bool:
        """Whether `head` could receive what `tail` sent at `at` (s)."""
        rows = self._timeline.rows(at, at)
        return bool(((self.tail[rows] == tail) & (self.head[rows] == head)).any())

    def needs_one_way_link(self, source: int, target: int, at: float) -> bool:
        """Return whether `source` reaches `target` at `at` (s), but over no path of two-way links."""
        links = self.between(at, at)
        two_way = np.isin(links.tail * self.hosts + links.head, links.head * self.hosts + links.tail)
        if two_way.all():
            return False
        mutual = Slice(links.tail[two_way], links.head[two_way], links.up[two_way], links.down[two_way], self.hosts)
        return bool(links.earliest(source, at, at)[target] < mutual.earliest(source, at, at)[target])

    def between(self, start: float, end: float) -> Slice:
        """The contacts of which some part lies in [start, end] (s), ordered by head."""
        kept = self._timeline.rows(start, end)
        kept = kept[np.argsort(self.head[kept], kind="stable")]
        return Slice(self.tail[kept], self.head[kept], self.up[kept], self.down[kept], self.hosts)


class Slice(ContactGraph):
    """Contacts ordered by head, as `between` gives them."""

    def __init__(self, tail: np.ndarray, head: np.ndarray, up: np.ndarray, down: np.ndarray, hosts: int) -> None:
        super().__init__(tail, head, up, down, hosts)
        self.firsts = (self.head != np.concatenate(([-1], self.head[:-1]))).nonzero()[0]
        self.heads = self.head[self.firsts]

    def earliest(self, source: int, start: float, end: float) -> np.ndarray:
        """Earliest arrival (s) at each host of what `source` has at `start`; inf when after `end`.

        Rounds of relaxation over all contacts at once: as many
        rounds as the longest of the fastest paths has hops.
        """
        arrival = np.full(self.hosts, np.inf)
        arrival[source] = start
        if not len(self.tail):
            return arrival
        limit = np.minimum(np.nextafter(self.down, -np.inf), moment(end))  # at `down`, the contact is over
        before = arrival[self.heads]
        while True:
            reached = np.maximum(arrival[self.tail], self.up)
            reached[reached > limit] = np.inf
            best = np.minimum(np.minimum.reduceat(reached, self.firsts), before)
            if best.tobytes() == before.tobytes():
                return arrival
            arrival[self.heads] = before = best
