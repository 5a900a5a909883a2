"""A rate for each of several nodes, on what this node does because of them."""

from __future__ import annotations

import math

from node.bucket import Bucket
from node.environment import Runtime
from node.ids import NodeId
from node.memory import Memory

NODES = 256  # whose buckets are remembered
PAUSE = 60.0  # s between two records


class Quota:
    def __init__(self, env: Runtime, what: str, most: int, a_second: int) -> None:
        """`what` names it in the record `refused`, with {} for the node."""
        self._env, self._what, self._most, self._a_second = env, what, most, a_second
        self._buckets: Memory[NodeId, Bucket] = Memory(NODES)
        self._recorded = -math.inf

    def allows(self, node: NodeId) -> bool:
        """Count one more for this node, if it is within its rate."""
        now = self._env.now()
        bucket = self._buckets.get(node) or Bucket(self._most, self._a_second, now)
        self._buckets.remember(node, bucket)
        if bucket.take(1, now):
            return True
        if now - self._recorded >= PAUSE:
            self._recorded = now
            self._env.record("refused", what=f"{self._what.format(node)}, a second", limit=self._a_second)
        return False
