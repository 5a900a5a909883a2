"""Finds the disruptions of those waits whose hosts no episode parted. All times are in s.

Such a pair met a route that had broken although other paths existed, or one that was not yet back after a join.
This shows coincidence in time, unless the event was sent over the broken link itself.
"""

import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Sequence
from functools import cached_property, lru_cache
from operator import attrgetter
from typing import NamedTuple

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc

from roamcast.analysis.delivery.mesh import MIN_AIRTIME
from roamcast.analysis.delivery.state import NetworkState
from roamcast.analysis.disruptions.episodes import Episode
from roamcast.analysis.disruptions.host_sets import holds
from roamcast.analysis.disruptions.service import without_hosts
from roamcast.analysis.disruptions.waits import Wait
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.network.intervals import iter_rows
from roamcast.analysis.network.modes import BroadcastTimes

# A break explains a loss for this many times the time in flight. That is OLSR's TOP_HOLD_TIME (RFC 3626, section 18.3).
MEMORY = 15
MAX_SUSPECTS = 100  # breaks that are tested for one pair
# A lost route can have these reasons. A pair that was held up has none.
_SYMPTOMS = {
    *(None, "link_broke", "node_down", "not_forwarded", "stale_route", "tree_repair", "separate_trees"),
    *("late", "central_broker", "handoff", "withheld", "unknown"),
}
_TIME = attrgetter("t")


class _Break(NamedTuple):
    """The end of a contact between two brokers."""

    t: float
    i: int
    j: int


class _Join(NamedTuple):
    """The end of a gap."""

    t: float
    episode: Episode
    parts: tuple[int, int]


class RouteFinder:
    """Gives waits their `episode`. An event is `in_flight` for this long after it was due."""

    def __init__(
        self,
        episodes: Sequence[Episode],
        contacts: pd.DataFrame,
        state: NetworkState,
        off_tree: BroadcastTimes,
        in_flight: float,
        tables: RunTables,
    ) -> None:
        self.in_flight = in_flight
        self._found: dict[_Break, Episode] = {}
        self._tables = tables
        self._contacts = contacts
        self._state = state
        self._off_tree = off_tree
        self._by_start = {(one.broke, one.host): one for one in episodes if one.kind != "client"}
        self._hops_from = lru_cache(4096)(self._search)
        self._unicasts: defaultdict[str, list[_Break]] = defaultdict(list)
        self._joins: list[_Join] = []
        for episode in episodes:
            self._joins += [_Join(gap.closed, episode, gap.joined_parts) for gap in episode.gaps if gap.new_link]
        self._joins.sort(key=_TIME)

    def explain(self, waits: Sequence[Wait]) -> list[Episode]:
        """Find the episodes of the avoidable waits that have none. Return the new ones. Raises OSError."""
        routed = list(filter(self._is_routed, waits))
        served = {wait.last_event for wait in routed if wait.last_served > -math.inf}
        self._unicasts = _unicasts({wait.event for wait in routed} | served, self._tables)
        previous = None
        for wait in waits:
            if wait.is_avoidable and wait.episode is None:
                wait.episode = self._episode_of(wait, previous)
            previous = wait
        return [self._found[broken] for broken in sorted(self._found)]

    def _is_routed(self, wait: Wait) -> bool:
        """Return whether the pair may have met a broken route. On the tree, each broken link is an episode already."""
        if wait.episode or not wait.is_avoidable or not self._state.config.radio_known:
            return False
        hosts = {wait.source, wait.node} - self._state.roaming_clients
        return self._off_tree.overlap_any(hosts, wait.published, wait.until)

    def _episode_of(self, wait: Wait, previous: Wait | None) -> Episode | None:
        """Apply the five rules of docs/reference/disruptions.md, "Broken routes"."""
        if wait.reason == "radio":  # A host that has just returned also misses frames that nobody repeats for it.
            join = self._last_join(wait, max(wait.last_served, wait.due - 2 * self.in_flight))
            if join and join.episode.is_return_of(wait.source, wait.node):
                return join.episode
        if wait.reason not in _SYMPTOMS:
            return None
        is_routed = self._is_routed(wait)
        if is_routed and (broken := self._sent_over(wait)):  # [1]
            return self._episode_at(broken)
        if previous and previous.episode and previous.flow == wait.flow and wait.published <= previous.until:  # [2]
            return previous.episode

        memory = self.in_flight  # A mere delay has many causes.
        if not wait.in_time:
            memory *= MEMORY
        since = max(wait.last_served, wait.due - memory)
        if join := self._last_join(wait, since):
            since = join.t
        last_route = []
        if since == wait.last_served:
            last_route = self._unicasts[wait.last_event]
        if is_routed and (broken := self._latest_break(wait, since, last_route)):  # [3]
            return self._episode_at(broken)
        if is_routed and last_route and wait.reason == "not_forwarded":  # [4] The protocol gave up a route that worked.
            host = wait.source if math.isnan(wait.near) else int(wait.near)
            closed = _Break(wait.due, host, wait.node)
            return self._found.setdefault(closed, Episode("route", "closed", *closed, without_tree=True))
        if join:  # [5]
            return join.episode
        return None

    def _last_join(self, wait: Wait, since: float) -> _Join | None:
        """Return the latest join of the pair's two hosts before it was due."""
        first = bisect_right(self._joins, since, key=_TIME)
        last = bisect_right(self._joins, wait.due, key=_TIME)
        for join in reversed(self._joins[first:last]):
            cut_off, rest = join.parts
            were_apart = holds(cut_off, wait.source) != holds(cut_off, wait.node)
            if were_apart and (holds(rest, wait.source) or holds(rest, wait.node)):
                return join
        return None

    def _sent_over(self, wait: Wait) -> _Break | None:
        """Return the end of a contact over which the event was sent afterwards."""
        for t, sender, recipient in self._unicasts[wait.event]:
            is_on_its_way = t <= wait.until if wait.in_time else recipient == wait.far
            if not is_on_its_way or self._state.radio.has_link(sender, recipient, t + MIN_AIRTIME):
                continue
            breaks = self._breaks_by_link.get((min(sender, recipient), max(sender, recipient)), [])
            if count := bisect_right(breaks, t + MIN_AIRTIME, key=_TIME):
                return breaks[count - 1]
        return None

    def _latest_break(self, wait: Wait, since: float, last_route: list[_Break]) -> _Break | None:
        """Return the route's latest break before the pair was due, or else the first one after that.

        Where no unicasts show the flow's last route, any shortest path stands in for it.
        """
        until = min(wait.due + self.in_flight, wait.until)
        first = bisect_right(self._breaks, since, key=_TIME)
        middle = bisect_right(self._breaks, wait.due, key=_TIME)
        last = bisect_right(self._breaks, until, key=_TIME)
        earlier = self._breaks[max(first, middle - MAX_SUSPECTS) : middle]
        later = self._breaks[middle : min(last, middle + MAX_SUSPECTS)]
        links = [{sender, recipient} for _, sender, recipient in last_route]
        for suspect in [*reversed(earlier), *later]:
            if {suspect.i, suspect.j} in links or (not links and self._was_on_shortest_path(suspect, wait)):
                return suspect
        return None

    def _was_on_shortest_path(self, suspect: _Break, wait: Wait) -> bool:
        t, i, j = suspect
        from_source = self._hops_from(wait.source, t)
        from_node = self._hops_from(wait.node, t)
        hops = 1 + min(from_source[i] + from_node[j], from_source[j] + from_node[i])
        return bool(hops == from_source[wait.node] < np.inf)

    def _search(self, host: int, before: float) -> np.ndarray:
        """Return the radio hops to all hosts just before this time, or inf."""
        t = round(before - 1e-6, 6)
        arrivals = self._state.radio.earliest_arrivals(host, t, t, self._state.roaming_clients)
        return np.where(arrivals.time == t, arrivals.hops, np.inf)

    def _episode_at(self, broken: _Break) -> Episode:
        """Return the episode that began with this break, such as a host's crash, or else a new one."""
        t, i, j = broken
        known = self._by_start.get((t, i)) or self._by_start.get((t, j))
        return known or self._found.setdefault(broken, Episode("route", "radio", t, i, j, without_tree=True))

    @cached_property
    def _breaks(self) -> list[_Break]:
        between_brokers = without_hosts(self._contacts, self._state.roaming_clients)
        ended = between_brokers[between_brokers["down"] < self._state.config.ended]
        return sorted(map(_Break._make, iter_rows(ended, "down", "i", "j")))

    @cached_property
    def _breaks_by_link(self) -> dict[tuple[int, int], list[_Break]]:
        by_link = defaultdict(list)
        for one in self._breaks:
            by_link[one.i, one.j].append(one)
        return by_link


def _unicasts(events: set[str], tables: RunTables) -> defaultdict[str, list[_Break]]:
    """Return the time, the sender and the recipient of these events' unicasts, by event and in order of time."""
    unicasts: defaultdict[str, list[_Break]] = defaultdict(list)
    if not events:
        return unicasts
    is_wanted = pc.field("event").isin(pa.array(list(events))) & pc.field("recipient").is_valid()
    for batch in tables.batches("event_sent", ["event", "t", "node", "recipient"]):
        for event, *sent in zip(*batch.filter(is_wanted).to_pydict().values(), strict=True):
            unicasts[event].append(_Break(*sent))
    for sends in unicasts.values():
        sends.sort()
    return unicasts
