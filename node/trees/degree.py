"""The limit on a broker's tree links (`max_links`; the papers have none).

Every event and every change of a filter costs work for each link, and an id costs nothing. So this limit bounds what
a crowd of made-up children can make one message cost (docs/security.md).
"""

from __future__ import annotations

import math

from roamcast.node.environment import Runtime
from roamcast.node.ids import NodeId
from roamcast.node.quota import PAUSE
from roamcast.node.seams import Neighborhood

VACANCIES = 257  # as many as a broker can have links


class Degree:
    def __init__(self, env: Runtime, most: int) -> None:
        self._env, self._most = env, most
        self._recorded = -math.inf  # s

    def has_room(self, links: int) -> bool:
        """Whether one more may join so many links. A refusal is recorded, but not each time."""
        if links < self._most:
            return True
        if self._env.now() - self._recorded >= PAUSE:
            self._recorded = self._env.now()
            self._env.record("refused", what="tree links (max_links)", limit=self._most)
        return False


class Vacancies:
    """The places of lost links. Each is kept for its far end for `seconds`, unless that has left the range.

    Otherwise a crowd could end an honest link with one lie, and take its place for good.
    """

    def __init__(self, env: Runtime, neighbors: Neighborhood, seconds: float) -> None:
        self._env, self._neighbors, self._seconds = env, neighbors, seconds
        self._until: dict[NodeId, float] = {}  # s
        self._doubted: set[NodeId] = set()  # of those: no neighbors any more, but perhaps only by a lie

    def __len__(self) -> int:
        return len(self._until)

    def keep(self, node: NodeId) -> None:
        if len(self._until) < VACANCIES:
            self._until[node] = self._env.now() + self._seconds
        self._expire()

    def doubt(self, node: NodeId, linked: bool) -> None:
        """This neighbor is down, but not for silence: it may well be in range. Call it before its link is lost."""
        if linked or node in self._until:
            self._doubted.add(node)

    def fill(self, node: NodeId) -> None:
        self._until.pop(node, None)
        self._doubted.discard(node)

    def against(self, node: NodeId) -> int:
        """How many places this node must leave free. None, if one is its own."""
        self._expire()
        return 0 if node in self._until else len(self._until)

    def _expire(self) -> None:
        now, near = self._env.now(), self._neighbors.two_way
        self._until = {
            node: until
            for node, until in self._until.items()
            if until > now and (node in near or node in self._doubted)
        }
        self._doubted.intersection_update(self._until)
