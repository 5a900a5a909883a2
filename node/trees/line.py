"""Whose offer of a merge is next, once merges keep failing (docs/security.md).

A merge takes the best of the offers that come first. A liar can always be both, and then never let the join succeed. So
where offers go on for too long, the neighbors that they come from take turns, whatever they claim. Every node on the
way up does that for its own neighbors, because it cannot count the ids behind a child.
"""

from __future__ import annotations

import math

from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.environment import Runtime
from roamcast.node.ids import NodeId

PATIENCE = 3.2  # s beyond one try; the pauses after busy answers fit into it
MISSED = 3  # beacon intervals after which an offer is stale


class Line:
    """The two-way neighbors, each with the latest offer that its beacon caused or that it passed up."""

    def __init__(self, env: Runtime, config: NodeConfig, repeat: float) -> None:
        """`repeat`: how long (s) a child may hold back an offer."""
        self._env = env
        self._try = config.merge_wait + config.join_wait  # s that a leader spends on an offer that gets no answer
        self._fresh = repeat + MISSED * config.hello_interval
        self.patience = self._try + PATIENCE
        self._waiting: dict[NodeId, bool] = {}  # longest first -> whether it has had a turn
        self._offers: dict[NodeId, tuple[float, wire.Offer]] = {}  # with the time (s) at which it came
        self._began = self._latest = -math.inf  # s: the first and the last of the offers that go on
        self._next = -math.inf  # s: the next turn, at the earliest
        self._for_newcomers = False

    def add(self, node: NodeId) -> None:
        self._waiting.setdefault(node, False)

    def remove(self, node: NodeId) -> None:
        self._waiting.pop(node, None)
        self._offers.pop(node, None)

    def clear(self) -> None:
        """This node is in another tree now. The neighbors keep their places."""
        self._offers.clear()
        self._latest = -math.inf

    def note(self, node: NodeId, offer: wire.Offer) -> None:
        now = self._env.now()
        if now - self._latest > self._fresh:
            self._began = now
        self._latest = now
        if node in self._waiting:
            self._offers[node] = now, offer

    @property
    def is_stuck(self) -> bool:
        """Whether offers have gone on for longer than an honest merge takes."""
        return self._latest - self._began > self.patience

    def take(self, paced: bool) -> wire.Offer | None:
        """The offer whose turn it is. `paced`: this node cannot see when its leader is free, so it leaves time for a
        try. That time is random, or the leader could be free for the same neighbor's turn in each round."""
        now = self._env.now()
        if paced and now < self._next:
            return None
        ready = [node for node in self._waiting if node in self._offers and now - self._offers[node][0] <= self._fresh]
        if not ready:
            return None
        # By waiting time alone, a newcomer would be behind a whole crowd. Newcomers alone could be made up for ever.
        newcomers = [node for node in ready if self._for_newcomers and not self._waiting[node]]
        node = (newcomers or ready)[0]
        self._for_newcomers = not self._for_newcomers
        self._next = now + self._try * self._env.random.uniform(1.0, 2.0)
        del self._waiting[node]
        self._waiting[node] = True
        return self._offers.pop(node)[1]
