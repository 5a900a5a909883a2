"""Replays the service links, and finds the episodes in which the network was cut.

A *gap* stands in for a lost link, so that the parts of the network and the open gaps always form one tree. Each gap
thus divides all hosts into two sides. An episode lasts until its last gap has closed. The rules are:

- At a cut, the smaller part gets a new gap, and the larger one inherits the older gaps.
- A join closes one gap: that of the smaller part, towards the other.
- A host that goes down gets a gap of its own. So does each part that it connected, except for the largest.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from roamcast.analysis.disruptions.parts import Parts, members
from roamcast.analysis.network.intervals import iter_rows

if TYPE_CHECKING:
    import pandas as pd

    from roamcast.analysis.disruptions.service import ServiceLink

# The order of changes within one instant. A link that takes over in the instant of another's end leaves no gap.
_RADIO, _FALL, _START, _OPEN, _CLOSE = range(5)


@dataclass(eq=False)
class Gap:
    """A missing link. Times are in s, and sets of hosts are as in parts.py."""

    episode: int  # its index
    lost: ServiceLink | None  # None for a host that went down, or has yet to join
    own: int | None  # the client without a broker, or the host that has had no link to a broker since its start
    sides: list[tuple[float, int]]  # the hosts on one side, from each time on
    paths: list[float] = field(default_factory=list)  # when radio contact between the sides began and ended, in turn
    closed: float = math.inf
    link: ServiceLink | None = None  # that closed it; None if the cut-off host went down instead
    joined: tuple[int, int] = (0, 0)  # the parts that this link joined, beginning with the gap's own

    @property
    def side(self) -> int:
        return self.sides[-1][1]


@dataclass
class Episode:
    """A disruption, with the columns of its row that the break determines."""

    kind: str
    cause: str
    broke: float  # s
    host: int | None = None
    peer: int | None = None
    links: list[str] = field(default_factory=list)
    gaps: list[Gap] = field(default_factory=list)


def find_episodes(
    links: Iterable[ServiceLink],
    contacts: pd.DataFrame,
    uptime: pd.DataFrame,
    departures: Mapping[tuple[int, float], str],
    clients: Collection[int],
    startup_until: float,
    end: float,
) -> list[Episode]:
    """Return the episodes until `end` (s), in order of time. `departures` is from `uptime.departures`.

    The first episode is the start-up of the hosts that had started by `startup_until` (s).
    """
    starts = uptime.groupby("node")["up"].min().to_dict()
    replay = _Replay(starts, clients, [host for host, t in starts.items() if t <= startup_until])
    changes: list[tuple[float, int, Any]] = [(t, _START, host) for host, t in starts.items() if t > startup_until]
    changes += [(t, _FALL, (host, cause)) for (host, t), cause in departures.items()]
    for i, j, up, down in iter_rows(contacts, "i", "j", "up", "down"):
        changes += [(up, _RADIO, (i, j)), (down, _RADIO, (i, j))]
    for link in links:
        changes += [(link.up, _OPEN, link), (link.down, _CLOSE, link)]
    handlers: Any = replay.toggle_contact, replay.fall, replay.start, replay.open, replay.close
    for t, step, subject in sorted(changes, key=lambda change: (*change[:2], change[1] == _START or change[2][:3])):
        if t < end:
            handlers[step](t, subject)
    return replay.episodes


class _Replay:
    """Takes the changes in order of time (s)."""

    def __init__(self, hosts: Iterable[int], clients: Collection[int], starting: Iterable[int]) -> None:
        self.episodes = [Episode("startup", "start", 0.0)]
        self._hosts = set(hosts)
        self._everyone = sum(1 << host for host in self._hosts)
        self._clients = clients
        self._brokers = sum(1 << host for host in self._hosts if host not in clients)
        self._parts = Parts()
        self._links: defaultdict[int, dict[ServiceLink, None]] = defaultdict(dict)  # ordered sets, by each end
        self._contacts: defaultdict[int, int] = defaultdict(int)
        self._gaps: list[Gap] = []
        self._all_apart = True  # Every host has its own gap, so the next join closes two.
        for host in starting:
            self._add_gap(0, 1 << host, None, host)

    def toggle_contact(self, t: float, ends: tuple[int, int]) -> None:
        i, j = ends
        self._contacts[i] ^= 1 << j
        self._contacts[j] ^= 1 << i
        for gap in self._gaps_between(i, j):
            self._note_path(t, gap)

    def start(self, t: float, host: int) -> None:
        self._add_gap(self._begin(Episode("startup", "start", t, host)), 1 << host, None, host)

    def open(self, t: float, link: ServiceLink) -> None:
        if self._parts.of(link.i) != self._parts.of(link.j):
            self._join(t, link)
        self._parts.add(link.i, link.j)
        self._links[link.i][link] = self._links[link.j][link] = None

    def close(self, t: float, link: ServiceLink) -> None:
        if link not in self._links[link.i]:  # An end went down.
            return
        self._remove(link)
        if self._parts.of(link.i) != self._parts.of(link.j):
            host, peer = sorted((link.i, link.j), key=self._size)
            cause = "radio" if link.lost_contact else "closed"
            episode = self._begin(Episode(link.kind, cause, t, host, peer, [link.id] if link.id else []))
            self._add_gap(episode, self._parts.of(host), link, host if link.kind == "client" else None)

    def fall(self, t: float, departure: tuple[int, str]) -> None:
        host, cause = departure
        links = {link: link.i + link.j - host for link in self._links[host]}  # each with its other end
        episode = self._begin(Episode("host", cause, t, host, links=[link.id for link in links if link.id]))
        for link in links:
            self._remove(link)
        parts = {self._parts.of(other): link for link, other in links.items() if other not in self._clients}
        if parts:
            del parts[max(parts, key=lambda part: (part.bit_count(), part))]
        else:  # No broker is left to wait behind the gap that had cut this host off.
            own = [gap for gap in self._gaps if gap.own in (None, host)]
            if own:
                self._end_gap(t, self._nearest(host, own))
            self._all_apart |= not own
        for part, link in parts.items():
            self._add_gap(episode, part, link, None)
        self._add_gap(episode, 1 << host, None, host)
        for link, other in sorted(links.items()):
            if other in self._clients:
                self._add_gap(self._begin(Episode("client", "broker_down", t, other, host)), 1 << other, link, other)

    def _join(self, t: float, link: ServiceLink) -> None:
        between = self._gaps_between(link.i, link.j)
        nearest = {end: self._nearest(end, between) for end in (link.i, link.j)}
        ends = sorted(nearest, key=lambda end: (self._size(end), nearest[end].own != end, -nearest[end].episode))
        moved = self._side_of(ends[0], nearest[ends[0]])
        for near, far in (ends, ends[::-1])[: 1 + self._all_apart]:
            gap = nearest[near]
            gap.link = link
            gap.joined = self._parts.of(near), self._parts.of(far)
            self._end_gap(t, gap)
        self._all_apart = False
        for gap in between:
            if gap.closed > t:  # The hosts that joined have changed sides.
                gap.sides.append((t, gap.side ^ moved))
                gap.own = None if gap.own in ends and link.kind != "client" else gap.own
                self._note_path(t, gap)

    def _begin(self, episode: Episode) -> int:
        self.episodes.append(episode)
        return len(self.episodes) - 1

    def _add_gap(self, episode: int, side: int, lost: ServiceLink | None, own: int | None) -> None:
        t = self.episodes[episode].broke
        gap = Gap(episode, lost, own, [(t, side)])
        self.episodes[episode].gaps.append(gap)
        self._gaps.append(gap)
        self._note_path(t, gap)

    def _end_gap(self, t: float, gap: Gap) -> None:
        gap.closed = t
        self._gaps.remove(gap)

    def _remove(self, link: ServiceLink) -> None:
        self._parts.remove(link.i, link.j)
        del self._links[link.i][link], self._links[link.j][link]

    def _note_path(self, t: float, gap: Gap) -> None:
        """Note whether a radio contact crosses the gap. A client's contacts count only for its own."""
        near, far = sorted((gap.side & self._brokers, self._brokers & ~gap.side), key=int.bit_count)
        if gap.own is not None and gap.own in self._clients:
            near, far = 1 << gap.own, self._brokers
        has_path = any(self._contacts[host] & far for host in members(near))
        if has_path != len(gap.paths) % 2:
            gap.paths.append(t)

    def _gaps_between(self, i: int, j: int) -> list[Gap]:
        ends = 1 << i | 1 << j
        return [gap for gap in self._gaps if 0 != gap.side & ends != ends]

    def _nearest(self, host: int, gaps: Iterable[Gap]) -> Gap:
        return min(gaps, key=lambda gap: (self._side_of(host, gap).bit_count(), gap.own != host))

    def _side_of(self, host: int, gap: Gap) -> int:
        return gap.side if gap.side >> host & 1 else self._everyone ^ gap.side

    def _size(self, host: int) -> int:
        """Return the size of the host's part. A client alone is smaller than any broker."""
        part = self._parts.of(host)
        return part.bit_count() if part & self._brokers else 0
