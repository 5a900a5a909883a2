"""The connected parts of a graph whose edges come and go."""

from collections import Counter, defaultdict, deque
from dataclasses import dataclass

from roamcast.analysis.disruptions.host_sets import HostSet, members, only


@dataclass
class _Part:
    """Shared by all its hosts, so that a change need not visit those that stay."""

    hosts: HostSet


class Parts:
    """An undirected multigraph. A change costs time in proportion to the smaller part that it joins or cuts off."""

    def __init__(self) -> None:
        self._edges: Counter[HostSet] = Counter()  # by both ends
        self._neighbors: defaultdict[int, HostSet] = defaultdict(int)
        self._parts: dict[int, _Part] = {}

    def of(self, host: int) -> HostSet:
        """Return the part that holds the host."""
        return self._part(host).hosts

    def are_connected(self, i: int, j: int) -> bool:
        return self._part(i) is self._part(j)

    def add(self, i: int, j: int) -> None:
        self._edges[only(i) | only(j)] += 1
        self._neighbors[i] |= only(j)
        self._neighbors[j] |= only(i)
        if self.are_connected(i, j):
            return
        smaller, larger = sorted((self._part(i), self._part(j)), key=lambda part: part.hosts.bit_count())
        larger.hosts |= smaller.hosts
        self._move(smaller.hosts, larger)

    def remove(self, i: int, j: int) -> None:
        edge = only(i) | only(j)
        self._edges[edge] -= 1
        if self._edges[edge]:
            return
        self._neighbors[i] ^= only(j)
        self._neighbors[j] ^= only(i)
        if separated := self._separated(i, j):
            self._part(i).hosts ^= separated
            self._move(separated, _Part(separated))

    def _part(self, host: int) -> _Part:
        if host not in self._parts:
            self._parts[host] = _Part(only(host))
        return self._parts[host]

    def _move(self, hosts: HostSet, part: _Part) -> None:
        for host in members(hosts):
            self._parts[host] = part

    def _separated(self, i: int, j: int) -> HostSet:
        """Search from both hosts in turn. Return the part of the first search that ends, or 0 if they meet."""
        searches = deque([(only(i), only(i)), (only(j), only(j))])
        while True:
            reached, frontier = searches.popleft()
            reached_by_other, _ = searches[0]
            found = 0
            for host in members(frontier):
                found |= self._neighbors[host] & ~reached
            if not found:
                return reached
            if found & reached_by_other:
                return 0
            searches.append((reached | found, found))
