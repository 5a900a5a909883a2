"""Decides which clients should have received an event.

Liveness (jaeger-self-managing-thesis, definition 5) requires delivery to every subscriber. In a finite run, an event
published at p is expected at each client that had some matching subscription throughout [p - grace, p + deadline],
and whose host was up throughout that time. An event for an area also needs the host to stay in it (areas.py).

An event's lifetime or the end of the run can shorten the deadline. A retained value is also expected at each later
subscriber, as if it had been published at the moment of the subscription.
"""

import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterable
from itertools import accumulate
from typing import Any

import pandas as pd

from roamcast.analysis.delivery.event import Client
from roamcast.analysis.network.intervals import iter_rows

MAX_CACHED_FILTER_SETS = 1024


class _IntervalSet:
    """Closed intervals, which may overlap."""

    def __init__(self, intervals: Iterable[tuple[float, float]]) -> None:
        self._ups, downs = zip(*sorted(intervals), strict=True)
        self._downs: list[float] = list(accumulate(downs, max, initial=-math.inf))

    def next_start(self, after: float) -> float:
        """Return the first start of an interval after this time, or inf."""
        index = bisect_right(self._ups, after)
        return float(self._ups[index]) if index < len(self._ups) else math.inf

    def latest_end(self, at: float) -> float:
        """Return the latest end of the intervals that have begun by `at`, or -inf."""
        return self._downs[bisect_right(self._ups, at)]


def _interval_sets(frame: pd.DataFrame, *key: str) -> dict[tuple[Any, ...], _IntervalSet]:
    groups = defaultdict(list)
    for row in iter_rows(frame, "up", "down", *key):
        groups[row[2:]].append((row[0], row[1]))
    return {values: _IntervalSet(intervals) for values, intervals in groups.items()}


def _covers(sets: list[_IntervalSet], start: float, end: float) -> bool:
    """Return whether the intervals together leave no gap in [start, end]."""
    while True:
        reached = start
        for intervals in sets:
            if (latest := intervals.latest_end(start)) >= end:
                return True
            reached = max(reached, latest)
        if reached == start:
            return False
        start = reached


class UptimeIndex:
    """Looks up `Intervals.uptime` by host and time (s)."""

    def __init__(self, uptime: pd.DataFrame) -> None:
        self._by_host = {host: intervals for (host,), intervals in _interval_sets(uptime, "node").items()}

    def was_up(self, host: int, start: float, end: float) -> bool:
        """Return whether one incarnation of the host ran throughout [start, end]."""
        return host in self._by_host and self._by_host[host].latest_end(start) >= end

    def restarted(self, host: int, start: float, end: float) -> bool:
        """Return whether the host was up at both times, but in different incarnations."""
        return self.was_up(host, start, start) and self.was_up(host, end, end) and not self.was_up(host, start, end)


class Subscribers:
    """The clients that ever subscribed to a filter that one event matches. Times are in s."""

    def __init__(
        self,
        requested: dict[Client, list[_IntervalSet]],
        registered: dict[Client, list[_IntervalSet]],
        uptime: UptimeIndex,
    ) -> None:
        self._requested = requested
        self._registered = registered
        self._uptime = uptime
        self._clients = sorted(requested.keys() | registered.keys())

    def expected(self, start: float, end: float) -> list[tuple[Client, bool]]:
        """Return the clients that were subscribed throughout, each with whether its host was down at some time."""
        expected = []
        for client in self._clients:
            down = not self._uptime.was_up(client[0], start, end)
            wanted_while_down = down and _covers(self._requested.get(client, []), start, end)
            if wanted_while_down or self.is_subscribed(client, start, end):
                expected.append((client, down))
        return expected

    def joining(self, after: float) -> list[tuple[Client, float]]:
        """Return the clients that had not asked for the event at this time, each with its next subscription, or inf."""
        joining = []
        for client, sets in sorted(self._registered.items()):
            if not _covers(self._requested.get(client, sets), after, after):
                subscribed = min(intervals.next_start(after) for intervals in sets)
                joining.append((client, subscribed))
        return joining

    def leaving(self, at: float, end: float) -> list[Client]:
        """Return the clients that were subscribed at `at`, but withdrew before `end` while their host stayed up."""
        leaving = []
        for client, sets in self._registered.items():
            withdrew = not _covers(sets, at, end) and _covers(sets, at, at)
            if withdrew and self._uptime.was_up(client[0], at, end):
                leaving.append(client)
        return leaving

    def hosts(self, at: float) -> set[int]:
        """Return the hosts, up or down, with a client that wanted the event at `at`."""
        return {host for (host, _), sets in self._requested.items() if _covers(sets, at, at)}

    def is_subscribed(self, client: Client, start: float, end: float) -> bool:
        """Return whether the client's node knew of a matching subscription throughout [start, end]."""
        return client in self._registered and _covers(self._registered[client], start, end)


class SubscriptionIndex:
    """Looks up `Intervals.requested` and `Intervals.registered` by filter."""

    def __init__(self, requested: pd.DataFrame, registered: pd.DataFrame, uptime: UptimeIndex) -> None:
        self._requested = _by_filter(requested)
        self._registered = _by_filter(registered)
        self._uptime = uptime
        self._cache: dict[frozenset[str], Subscribers] = {}

    def subscribers(self, filters: frozenset[str]) -> Subscribers:
        """Return the subscribers of an event that matches the filters with these hashes."""
        if filters not in self._cache:
            if len(self._cache) >= MAX_CACHED_FILTER_SETS:
                self._cache.clear()
            requested = _by_client(self._requested, filters)
            registered = _by_client(self._registered, filters)
            self._cache[filters] = Subscribers(requested, registered, self._uptime)
        return self._cache[filters]


def _by_filter(subscriptions: pd.DataFrame) -> dict[str, dict[Client, _IntervalSet]]:
    index: dict[str, dict[Client, _IntervalSet]] = {}
    for (hash_, host, name), intervals in _interval_sets(subscriptions, "hash", "node", "client").items():
        index.setdefault(hash_, {})[host, name] = intervals
    return index


def _by_client(
    index: dict[str, dict[Client, _IntervalSet]], filters: Iterable[str]
) -> dict[Client, list[_IntervalSet]]:
    clients: dict[Client, list[_IntervalSet]] = {}
    for hash_ in filters:
        for client, intervals in index.get(hash_, {}).items():
            clients.setdefault(client, []).append(intervals)
    return clients
