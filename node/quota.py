"""Rates on what this node does because of others: one for each of them, or one that they share."""

from __future__ import annotations

import math
from collections import OrderedDict

from roamcast.node.bucket import Bucket
from roamcast.node.environment import Runtime
from roamcast.node.ids import NodeId
from roamcast.node.memory import Memory

NODES = 256  # whose buckets are remembered
PAUSE = 60.0  # s between two records
CROWD, CROWDS = 4, 8  # neighbors that make a crowd; the most crowds that count, because ids can be made up


def crowds(nodes: int) -> int:
    """How often a message counts, if so many in one range may each send one."""
    return min(math.ceil(max(nodes, 1) / CROWD), CROWDS)


class Quota:
    def __init__(self, env: Runtime, what: str, most: int, a_second: int) -> None:
        """`what` names it in the record `refused`, with {} for the node."""
        self._env, self._what, self._most, self._a_second = env, what, most, a_second
        self._buckets: Memory[NodeId, Bucket] = Memory(NODES)
        self._recorded = -math.inf

    def allows(self, node: NodeId, amount: int = 1) -> bool:
        """Count so many more for this node, if it is within its rate."""
        now = self._env.now()
        bucket = self._buckets.get(node) or Bucket(self._most, self._a_second, now)
        self._buckets.remember(node, bucket)
        if bucket.take(amount, now):
            return True
        if now - self._recorded >= PAUSE:
            self._recorded = now
            self._env.record("refused", what=f"{self._what.format(node)}, a second", limit=self._a_second)
        return False


class SharedQuota:
    """One rate for all nodes together, because an id costs nothing. No node may hold more than it leaves free, so the
    greedy leave room for the modest, unless they are `most` or more (Choudhury and Hahne's dynamic thresholds). What
    they hold runs out in turns."""

    def __init__(self, env: Runtime, what: str | None, most: int, a_second: int) -> None:
        """`what` names it in the record `refused`, if it needs one. One node gets half of `most` at once."""
        self._env, self._what, self._a_second = env, what, a_second
        self._free, self._at = most, env.now()
        self._held: OrderedDict[NodeId, int] = OrderedDict()
        self._recorded = -math.inf

    def allows(self, node: NodeId, hearers: int = 1) -> bool:
        """Count one more for this node, if there is room. `hearers`: how many may have heard the same broadcast. What
        they all send takes the same air, so it counts once for each crowd of them."""
        now, cost = self._env.now(), crowds(hearers)
        self._run_out(now)
        held = self._held.get(node, 0) + cost
        if held <= self._free:
            self._held[node], self._free = held, self._free - cost
            return True
        if self._what is not None and now - self._recorded >= PAUSE:
            self._recorded = now
            self._env.record("refused", what=f"{self._what}, a second", limit=self._a_second)
        return False

    def _run_out(self, now: float) -> None:
        while self._held and now - self._at >= 1 / self._a_second:
            self._at, self._free = self._at + 1 / self._a_second, self._free + 1
            node, held = self._held.popitem(last=False)
            if held > 1:
                self._held[node] = held - 1
        if not self._held:
            self._at = now
