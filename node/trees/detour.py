"""Neighbors whose links keep failing, and the moments in which a node looks for another way (the papers have none).

A stranger can relay datagrams between two distant nodes, tags and all, and then drop what their link needs. A repair
prefers the far end of the lost link, so it would choose that neighbor for ever (docs/security.md). A neighbor whose
links fail may also be the only way, so it is avoided only briefly and seldom.

He can also have each false link open at another node of the fragment than the one that seeks. So a root on a detour
also avoids the crossings of others that it has joined by since its own links began to fail.

Or he offers ways that never become links, until the detour is over. So their time does not count. And a root that has
to join again and again prefers the crossings that it has tried least, whatever came of them.
"""

from __future__ import annotations

import math

from roamcast.node.environment import Runtime
from roamcast.node.ids import LinkId, NodeId
from roamcast.node.memory import Memory
from roamcast.node.routes import Route

YOUNG = 10.0  # s; a link that stops working sooner has failed
FAILURES = 3  # in a row, after which a neighbor is avoided
PAUSE = 6  # detours' lengths from the start of one to the next, unless a further neighbor fails
CALM = 60.0  # s without a JOIN, after which tries are forgotten
NEIGHBORS = 64  # whose failures are remembered


class Service:
    """For how long the link to a parent has worked in both directions.

    A stranger cannot make up the leader's news. But he can pass it on late and all at once, or pass nothing else."""

    def __init__(self, interval: float) -> None:
        """`interval`: of the leader's beacons (s)."""
        self.seconds, self._interval = 0.0, interval
        self._news_at, self._sent = 0.0, math.inf

    def news(self, now: float, sent: int, acknowledged: int) -> None:
        """It has brought news while its channel to the parent was at these positions."""
        if acknowledged >= self._sent:
            self.seconds += min(now - self._news_at, self._interval)
        self._news_at, self._sent = now, sent


class Detours:
    """Judges the links that this node opens to a new parent."""

    def __init__(self, env: Runtime, seconds: float) -> None:
        """`seconds`: how long a detour lasts."""
        self._env, self._seconds = env, seconds
        self._failures: Memory[NodeId, int] = Memory(NEIGHBORS)
        self._crossings: Memory[Route, None] = Memory(NEIGHBORS)  # near and far end
        self._tries: Memory[Route, int] = Memory(NEIGHBORS)  # JOINs by near and far end
        self._failing = False  # the latest link that was judged has failed
        self._latest: LinkId | None = None
        self._began = self._ends = -math.inf  # s: the latest detour
        self._tried_at = -math.inf  # s: the latest JOIN
        self._in_vain = False  # the latest detour found no link

    def opened(self, link: LinkId) -> None:
        self._latest = link
        self._in_vain &= not self._is_on()

    def tried(self, route: Route) -> None:
        """This root has sent a JOIN by this route."""
        now = self._env.now()
        if now - self._tried_at > CALM:
            self._tries.clear()
        self._tried_at = now
        self._tries.remember(route[-2:], self._tries.get(route[-2:], 0) + 1)

    def rank(self, route: Route) -> int:
        """0, or more after many tries. Routes with a lower rank come first."""
        return self._tries.get(route[-2:], 0) // FAILURES if self._env.now() - self._tried_at <= CALM else 0

    def came_to_nothing(self, since: float) -> None:
        """A JOIN has failed that was out since then (s)."""
        if self._began <= since < self._ends:
            self._prolong(self._ends + self._env.now() - since)

    def wait_for(self, node: NodeId) -> None:
        """This neighbor may be the true way, but cannot be joined while a stranger keeps it seeking."""
        if self._is_on() and not self.keeps_failing(node):
            self._prolong(self._env.now() + self._seconds)

    def _prolong(self, until: float) -> None:
        self._ends = min(max(self._ends, until), self._began + (PAUSE - 1) * self._seconds)

    def joined(self, route: Route) -> None:
        """This root has joined by this route."""
        self._in_vain &= not self._is_on()
        if self._failing and len(route) > 2:
            self._crossings.remember(route[-2:], None)

    def lost(self, link: LinkId, far: NodeId, worked: float) -> None:
        """`worked`: its `Service` (s), not its age. A deep node notices a dead link much later."""
        now = self._env.now()
        if link != self._latest:
            return
        self._failing = worked < YOUNG
        if not self._failing:
            self._failures.pop(far, None)
            self._crossings.clear()
            return
        failures = self._failures.get(far, 0) + 1
        self._failures.remember(far, failures)
        if failures == FAILURES or failures > FAILURES and now - self._began >= PAUSE * self._seconds:
            self._begin(far)

    def _begin(self, far: NodeId) -> None:
        others = [node for node, failures in self._failures.items() if failures >= FAILURES and node != far]
        if self._in_vain and others:  # if there is a true way, it is among the avoided; this one has waited longest
            del self._failures[others[0]]
        if self._in_vain and self._crossings:
            self._crossings.popitem(last=False)
        self._began, self._ends, self._in_vain = self._env.now(), self._env.now() + self._seconds, True
        self._env.record("refused", what=f"links to neighbor {far} that fail in a row", limit=FAILURES)

    def avoids(self, node: NodeId) -> bool:
        """Whether no link to this neighbor may open now."""
        return self._is_on() and self.keeps_failing(node)

    def keeps_failing(self, node: NodeId) -> bool:
        return self._failures.get(node, 0) >= FAILURES

    def avoids_route(self, route: Route) -> bool:
        """Whether this root may not join by this route now."""
        return self._is_on() and route[-2:] in self._crossings

    def _is_on(self) -> bool:
        return self._env.now() < self._ends
