"""Replays the service links, and finds the episodes in which the network was cut. All times are in s.

Episodes overlap, so three rules decide which of their gaps (episodes.py) a new link closes:

- At a cut, the smaller part gets a new gap, and the larger one inherits the older gaps. Of equal parts, that
  without the root counts as the smaller.
- A join closes one gap: that of the smaller part, towards the other.
- A host that goes down gets a gap of its own. So does each part that it connected, except for the largest.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from itertools import count
from typing import Any, NamedTuple

import pandas as pd

from roamcast.analysis.disruptions.episodes import Episode, Gap
from roamcast.analysis.disruptions.host_sets import HostSet, holds, members, only, set_of
from roamcast.analysis.disruptions.parts import Parts
from roamcast.analysis.disruptions.service import ServiceLink, tree_link_ids
from roamcast.analysis.network.intervals import iter_rows

# The order of changes within one instant. A link that takes over in the instant of another's end leaves no gap.
_RADIO, _FALL, _START, _OPEN, _CLOSE = range(5)


class _Change(NamedTuple):
    t: float
    step: int
    tie_breaker: Any
    apply: Callable[[float, Any], None]  # takes `t` and the `subject`
    subject: Any


def find_episodes(
    links: Iterable[ServiceLink],
    contacts: pd.DataFrame,
    uptime: pd.DataFrame,
    departures: Mapping[tuple[int, float], str],
    clients: Collection[int],
    startup_until: float,
    end: float,
) -> list[Episode]:
    """Return the episodes until `end`, in order of time. `departures` is from `uptime.departures`.

    The first episode is the start-up of the hosts that had started by `startup_until`.
    """
    starts = uptime.groupby("node")["up"].min().to_dict()
    early_hosts = [host for host, t in starts.items() if t <= startup_until]
    replay = _Replay(starts, clients, early_hosts)

    changes = []
    for host, t in starts.items():
        if t > startup_until:
            changes.append(_Change(t, _START, host, replay.start, host))
    for (host, t), cause in departures.items():
        changes.append(_Change(t, _FALL, host, replay.fall, (host, cause)))
    for i, j, up, down in iter_rows(contacts, "i", "j", "up", "down"):
        changes.append(_Change(up, _RADIO, (i, j), replay.toggle_contact, (i, j)))
        changes.append(_Change(down, _RADIO, (i, j), replay.toggle_contact, (i, j)))
    for link in links:
        name = link.kind, link.i, link.j
        changes.append(_Change(link.up, _OPEN, name, replay.open, link))
        changes.append(_Change(link.down, _CLOSE, name, replay.close, link))
    changes.sort(key=lambda change: (change.t, change.step, change.tie_breaker))

    for change in changes:
        if change.t < end:
            change.apply(change.t, change.subject)
    restarts = _restarts(uptime)
    for episode in replay.episodes:
        if episode.kind == "host":
            episode.restarted = restarts.get((episode.host, episode.broke), math.nan)
    return replay.episodes


def _restarts(uptime: pd.DataFrame) -> dict[tuple[int | None, float], float]:
    """Return the next start of each host, or NaN, by the host and the time at which it went down."""
    ordered = uptime.sort_values("up")
    ordered = ordered.assign(restarted=ordered.groupby("node")["up"].shift(-1))
    return {(host, down): restarted for host, down, restarted in iter_rows(ordered, "node", "down", "restarted")}


class _Replay:
    """The network's parts and open gaps. It takes the changes in order of time."""

    def __init__(self, hosts: Collection[int], clients: Collection[int], starting: Iterable[int]) -> None:
        self.episodes: list[Episode] = []
        self._everyone = set_of(hosts)
        self._clients = clients
        self._brokers = set_of(set(hosts).difference(clients))
        self._parts = Parts()
        self._links: defaultdict[int, dict[ServiceLink, int]] = defaultdict(dict)  # by one end, each with the other
        self._contacts: defaultdict[int, HostSet] = defaultdict(int)
        self._open_gaps: dict[Gap, int] = {}  # each with a number that tells their order
        self._numbers = count()
        self._gaps_around: defaultdict[int, set[Gap]] = defaultdict(set)  # the open ones with a host in their `side`
        self._all_apart = True  # Every host has its own gap, so the next join closes two.
        startup = self._begin(Episode("startup", "start", 0.0))
        for host in starting:
            self._add_gap(startup, only(host), owner=host)

    def toggle_contact(self, t: float, ends: tuple[int, int]) -> None:
        """A radio contact begins or ends."""
        i, j = ends
        self._contacts[i] ^= only(j)
        self._contacts[j] ^= only(i)
        for gap in self._gaps_between(i, j):
            self._note_path(t, gap)

    def start(self, t: float, host: int) -> None:
        """A host starts for the first time, after the common start-up."""
        episode = self._begin(Episode("startup", "start", t, host))
        self._add_gap(episode, only(host), owner=host)

    def open(self, t: float, link: ServiceLink) -> None:
        if not self._parts.are_connected(link.i, link.j):
            self._join(t, link)
        self._parts.add(link.i, link.j)
        self._links[link.i][link] = link.j
        self._links[link.j][link] = link.i

    def close(self, t: float, link: ServiceLink) -> None:
        if link not in self._links[link.i]:  # An end went down.
            return
        self._remove(link)
        if self._parts.are_connected(link.i, link.j):
            return
        host, peer = sorted((link.i, link.j), key=lambda end: (self._part_size(end), end != link.child))
        cause = "radio" if link.lost_contact else "closed"
        episode = self._begin(Episode(link.kind, cause, t, host, peer, tree_link_ids([link])))
        owner = host if link.kind == "client" else None
        self._add_gap(episode, self._parts.of(host), link, owner)

    def fall(self, t: float, departure: tuple[int, str]) -> None:
        """A host goes down."""
        host, cause = departure
        peers = dict(self._links[host])
        for link in peers:
            self._remove(link)
        episode = self._begin(Episode("host", cause, t, host, links=tree_link_ids(peers)))

        parts = {self._parts.of(peer): link for link, peer in peers.items() if peer not in self._clients}
        if parts:
            largest = max(parts, key=lambda part: (part.bit_count(), part))
            del parts[largest]
        else:
            self._stop_waiting(t, host)
        for part, link in parts.items():
            self._add_gap(episode, part, link)
        self._add_gap(episode, only(host), owner=host)

        for link, peer in sorted(peers.items()):
            if peer in self._clients:
                absence = self._begin(Episode("client", "broker_down", t, peer, host))
                self._add_gap(absence, only(peer), link, owner=peer)

    def _stop_waiting(self, t: float, host: int) -> None:
        """End the gap that had cut this fallen host off, because no broker is left to wait behind it."""
        candidates = [gap for gap in self._open_gaps if gap.owner in (None, host)]
        if candidates:
            self._end_gap(t, self._nearest(host, candidates))
        else:
            self._all_apart = True

    def _join(self, t: float, link: ServiceLink) -> None:
        """Close the gap of the smaller part. Its hosts thereby cross the other gaps between the link's ends."""
        crossed = self._gaps_between(link.i, link.j)
        nearest = {end: self._nearest(end, crossed) for end in (link.i, link.j)}

        def precedence(end: int) -> tuple[int, bool, int]:
            """In a tie of sizes, a host's own gap closes first, and then the more recent one."""
            return self._part_size(end), nearest[end].owner != end, -nearest[end].episode

        smaller, larger = sorted(nearest, key=precedence)
        moved = self._side_of(smaller, nearest[smaller])
        self._bridge(t, nearest[smaller], link, smaller, larger)
        if self._all_apart:
            self._bridge(t, nearest[larger], link, larger, smaller)
            self._all_apart = False

        still_open = [gap for gap in crossed if gap.new_link is None]
        if still_open:
            for host in members(moved):
                self._gaps_around[host].symmetric_difference_update(still_open)
        for gap in still_open:
            gap.sides.append((t, gap.side ^ moved))
            if link.kind != "client" and gap.owner in (link.i, link.j):
                gap.owner = None
            self._note_path(t, gap)

    def _bridge(self, t: float, gap: Gap, link: ServiceLink, near: int, far: int) -> None:
        gap.new_link = link
        gap.joined_parts = self._parts.of(near), self._parts.of(far)
        self._end_gap(t, gap)

    def _begin(self, episode: Episode) -> int:
        """Return the new episode's index."""
        self.episodes.append(episode)
        return len(self.episodes) - 1

    def _add_gap(self, episode: int, side: HostSet, lost: ServiceLink | None = None, owner: int | None = None) -> None:
        t = self.episodes[episode].broke
        gap = Gap(episode, lost, owner, [(t, side)])
        self.episodes[episode].gaps.append(gap)
        self._open_gaps[gap] = next(self._numbers)
        for host in members(side):
            self._gaps_around[host].add(gap)
        self._note_path(t, gap)

    def _end_gap(self, t: float, gap: Gap) -> None:
        gap.closed = t
        del self._open_gaps[gap]
        for host in members(gap.side):
            self._gaps_around[host].remove(gap)

    def _remove(self, link: ServiceLink) -> None:
        self._parts.remove(link.i, link.j)
        del self._links[link.i][link]
        del self._links[link.j][link]

    def _note_path(self, t: float, gap: Gap) -> None:
        """Note whether a radio contact crosses the gap. A client relays nothing, so its contacts count for its own."""
        if gap.owner is not None and gap.owner in self._clients:
            near = only(gap.owner)
            far = self._brokers
        else:
            inside = self._brokers & gap.side
            outside = self._brokers & ~gap.side
            near, far = sorted((inside, outside), key=int.bit_count)  # The smaller side is quicker to search.
        has_path = any(self._contacts[host] & far for host in members(near))
        if has_path != gap.has_path(t):
            gap.path_changes.append(t)

    def _gaps_between(self, i: int, j: int) -> list[Gap]:
        """Return the open gaps that have one of these hosts on each side."""
        return sorted(self._gaps_around[i] ^ self._gaps_around[j], key=self._open_gaps.__getitem__)

    def _nearest(self, host: int, gaps: Iterable[Gap]) -> Gap:
        """Return the gap with the fewest hosts on this host's side, and in a tie its own."""
        return min(gaps, key=lambda gap: (self._side_of(host, gap).bit_count(), gap.owner != host))

    def _side_of(self, host: int, gap: Gap) -> HostSet:
        if holds(gap.side, host):
            return gap.side
        return self._everyone ^ gap.side

    def _part_size(self, host: int) -> int:
        """Return the size of the host's part. A client alone is smaller than any broker."""
        part = self._parts.of(host)
        return part.bit_count() if part & self._brokers else 0
