"""What should have been delivered: every event against every client that should have had it.

Liveness of a correct publish/subscribe system (jaeger-self-managing-thesis, definition 5) asks for
delivery to whoever is subscribed; in a finite run that becomes: an event published at p in the
measurement window is expected at a client that was subscribed to any matching filter throughout
[p - grace, p + deadline], while its host was up throughout.
"""

from __future__ import annotations

import math
from bisect import bisect_right
from collections.abc import Iterable
from itertools import accumulate
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    import pandas as pd

Span = tuple[float, float]
Client = tuple[int, str]  # the subscriber: host and name


class Pair(NamedTuple):
    """An event's client that should have had it."""

    node: int
    client: str
    node_down: bool  # its host was not up throughout: a pair that is shown but does not count


class Wishes:
    """What clients mean to get, what their nodes knew of it, and when hosts were up."""

    def __init__(self, wants: pd.DataFrame, held: pd.DataFrame, lives: pd.DataFrame) -> None:
        """The frames of intervals.Intervals."""
        self._wants, self._held = _by_hash(wants), _by_hash(held)
        self._lives = {node: _Reach(zip(own["up"], own["down"], strict=True)) for node, own in lives.groupby("node")}

    def lived(self, node: int, start: float, end: float) -> bool:
        """Whether the host was up throughout, which is to say in one life."""
        return node in self._lives and self._lives[node].after(start) >= end

    def restarted(self, node: int, start: float, end: float) -> bool:
        """Whether the host was up at both times (s), but in different lives."""
        return self.lived(node, start, start) and self.lived(node, end, end) and not self.lived(node, start, end)

    def expected(self, filters: Iterable[str], start: float, end: float) -> list[Pair]:
        """Clients that asked for one of the filters from `start` to `end` (s) without a gap."""
        told = _covering(self._held, filters, start, end)
        pairs = []
        for node, client in sorted(_covering(self._wants, filters, start, end) | told):
            up = self.lived(node, start, end)
            if not up or (node, client) in told:
                pairs.append(Pair(node, client, not up))
        return pairs

    def leaving(self, filters: Iterable[str], at: float, end: float) -> set[Client]:
        """Clients that held one of the filters `at` that moment, but not until `end` (s), although their host lived."""
        gone = _covering(self._held, filters, at, at) - _covering(self._held, filters, at, end)
        return {(node, client) for node, client in gone if self.lived(node, at, end)}

    def wanting(self, filters: Iterable[str], at: float) -> set[int]:
        """Hosts, up or down, with a client that asked for one of the filters at that moment (s)."""
        return {node for node, _ in _covering(self._wants, filters, at, at)}

    def held(self, node: int, client: str, filters: Iterable[str], at: float) -> bool:
        """Whether the node knew at that moment that the client wants what one of the filters matches."""
        found = (self._held.get(hash_, {}).get((node, client)) for hash_ in filters)
        return any(own is not None and own.after(at) >= at for own in found)


class _Reach:
    """Intervals, which may overlap, sorted for bisection."""

    def __init__(self, spans: Iterable[Span]) -> None:
        self._ups, downs = zip(*sorted(spans), strict=True)
        self._downs: list[float] = list(accumulate(downs, max, initial=-math.inf))

    def after(self, at: float) -> float:
        """The latest end (s) of those that have begun by `at`; -inf if none has."""
        return self._downs[bisect_right(self._ups, at)]


def _by_hash(spans: pd.DataFrame) -> dict[str, dict[Client, _Reach]]:
    found: dict[str, dict[Client, list[Span]]] = {}
    for node, client, hash_, up, down in spans[["node", "client", "hash", "up", "down"]].itertuples(index=False):
        found.setdefault(hash_, {}).setdefault((node, client), []).append((up, down))
    return {hash_: {client: _Reach(own) for client, own in clients.items()} for hash_, clients in found.items()}


def _covering(spans: dict[str, dict[Client, _Reach]], filters: Iterable[str], start: float, end: float) -> set[Client]:
    """Clients some of whose intervals follow on one another from `start` to `end`."""
    asked: dict[Client, list[_Reach]] = {}
    for hash_ in filters:
        for client, own in spans.get(hash_, {}).items():
            asked.setdefault(client, []).append(own)
    return {client for client, own in asked.items() if _covers(own, start, end)}


def _covers(spans: list[_Reach], start: float, end: float) -> bool:
    """Whether the intervals together leave no gap in [start, end]."""
    while (reached := max([own.after(start) for own in spans])) < end:
        if reached <= start:
            return False
        start = reached
    return True
