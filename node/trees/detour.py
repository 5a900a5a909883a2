"""Neighbors whose links keep failing, and the moments in which a node looks for another way (the papers have none).

A stranger can relay datagrams between two distant nodes, tags and all, and then drop what their link needs. A repair
prefers the far end of the lost link, so it would choose that neighbor for ever (docs/security.md). A neighbor whose
links fail may also be the only way, so it is avoided only briefly and seldom.
"""

from __future__ import annotations

import math

from node.environment import Runtime
from node.ids import LinkId, NodeId
from node.memory import Memory

YOUNG = 10.0  # s; a link that stops working sooner has failed
FAILURES = 3  # in a row, after which a neighbor is avoided
PAUSE = 6  # detours' lengths from the start of one to the next, unless a further neighbor fails
NEIGHBORS = 64  # whose failures are remembered


class Detours:
    """Judges the links that this node opens to a new parent."""

    def __init__(self, env: Runtime, seconds: float) -> None:
        """`seconds`: how long a detour lasts."""
        self._env, self._seconds = env, seconds
        self._failures: Memory[NodeId, int] = Memory(NEIGHBORS)
        self._latest: LinkId | None = None
        self._opened_at = self._began = -math.inf  # s: the latest link, the latest detour
        self._in_vain = False  # the latest detour found no link

    def opened(self, link: LinkId) -> None:
        self._latest, self._opened_at = link, self._env.now()
        self._in_vain &= self._opened_at - self._began >= self._seconds

    def lost(self, link: LinkId, far: NodeId, worked_at: float) -> None:
        """`worked_at`: when news of the leader last came (s). A deep node notices a dead link only much later."""
        now = self._env.now()
        if link != self._latest:
            return
        if worked_at - self._opened_at >= YOUNG:
            self._failures.pop(far, None)
            return
        failures = self._failures.get(far, 0) + 1
        self._failures.remember(far, failures)
        if failures == FAILURES or failures > FAILURES and now - self._began >= PAUSE * self._seconds:
            self._begin(far)

    def _begin(self, far: NodeId) -> None:
        others = [node for node, failures in self._failures.items() if failures >= FAILURES and node != far]
        if self._in_vain and others:  # if there is a true way, it is among the avoided; this one has waited longest
            del self._failures[others[0]]
        self._began, self._in_vain = self._env.now(), True
        self._env.record("refused", what=f"links to neighbor {far} that fail in a row", limit=FAILURES)

    def avoids(self, node: NodeId) -> bool:
        """Whether no link to this neighbor may open now."""
        return self._env.now() - self._began < self._seconds and self._failures.get(node, 0) >= FAILURES
