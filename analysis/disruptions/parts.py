"""The connected parts of a graph whose edges come and go. A set of hosts is an integer with one bit per host."""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterator

import numpy as np


def members(hosts: int) -> Iterator[int]:
    """Yield the ids in a set of hosts, in ascending order."""
    while hosts:
        lowest = hosts & -hosts
        yield lowest.bit_length() - 1
        hosts ^= lowest


def as_mask(hosts: int, count: int) -> np.ndarray:
    """Return a set of hosts as booleans of shape (count,)."""
    packed = np.frombuffer(hosts.to_bytes(count // 8 + 1, "little"), np.uint8)
    return np.unpackbits(packed, count=count, bitorder="little").view(bool)


class Parts:
    """An undirected multigraph. A change costs time in proportion to the smaller part that it joins or cuts off."""

    def __init__(self) -> None:
        self._edges: Counter[int] = Counter()  # by the set of both ends
        self._neighbors: defaultdict[int, int] = defaultdict(int)
        self._cells: dict[int, list[int]] = {}  # The hosts of a part share one list, whose only item is that part.

    def of(self, host: int) -> int:
        """Return the part that holds the host."""
        return self._cell(host)[0]

    def add(self, i: int, j: int) -> None:
        self._edges[1 << i | 1 << j] += 1
        self._neighbors[i] |= 1 << j
        self._neighbors[j] |= 1 << i
        smaller, larger = sorted((self._cell(i), self._cell(j)), key=lambda cell: cell[0].bit_count())
        if smaller is not larger:
            larger[0] |= smaller[0]
            self._cells.update(dict.fromkeys(members(smaller[0]), larger))

    def remove(self, i: int, j: int) -> None:
        self._edges[1 << i | 1 << j] -= 1
        if self._edges[1 << i | 1 << j]:
            return
        self._neighbors[i] ^= 1 << j
        self._neighbors[j] ^= 1 << i
        if separated := self._separated(i, j):
            self._cell(i)[0] ^= separated
            self._cells.update(dict.fromkeys(members(separated), [separated]))

    def _cell(self, host: int) -> list[int]:
        return self._cells.get(host) or self._cells.setdefault(host, [1 << host])

    def _separated(self, i: int, j: int) -> int:
        """Search from both hosts in turn. Return the part of the first search that ends, or 0 if they meet."""
        searches = deque([(1 << i, 1 << i), (1 << j, 1 << j)])  # each with the hosts reached, and its frontier
        while True:
            reached, frontier = searches.popleft()
            found = 0
            for host in members(frontier):
                found |= self._neighbors[host] & ~reached
            if not found:
                return reached
            if found & searches[0][0]:
                return 0
            searches.append((reached | found, found))
