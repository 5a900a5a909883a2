"""Rates neighbors as parents, by their beacons and the link's expected transmission count (ETX). Not in the paper.

A cost is in lossless hops, so that it can be added to a depth.
"""

from roamcast.node.core.overlay import Context
from roamcast.node.tree.state import TreeNode
from roamcast.node.types import NodeId, Route

HOPS_PER_ETX = 4  # the cost of one more expected transmission: a lossy link is also likely to break
LIKELY_PARENTS = 2  # asked before a broadcast
RECENT_INTERVALS = 1.25  # of beacons; a neighbor that has been silent for longer may have left
MAX_LIKELY_COST = 8.0  # hops


def link_cost(etx: float) -> int:
    """Return the cost of a link with this ETX, in lossless hops."""
    return 1 + round(HOPS_PER_ETX * (etx - 1))


class Parents:
    """Finds the likely parents among this node's neighbors, without sending anything."""

    def __init__(self, ctx: Context, tree: TreeNode) -> None:
        self._neighbors = ctx.neighbors
        self._env = ctx.endpoint.env
        self._config = ctx.endpoint.config
        self._tree = tree

    def likely(self, depth: int, root_path: Route, max_cost: float = MAX_LIKELY_COST) -> list[NodeId]:
        """Return the best of the neighbors that are too shallow to be descendants of a node at this position."""
        recently = self._env.now() - RECENT_INTERVALS * self._config.hello_interval
        self_and_parent = root_path[:2]
        ranked: list[tuple[int, NodeId]] = []
        for node, status in self._tree.neighbor_statuses.items():
            if status.depth > depth + 1 or status.seeking:
                continue
            if self._neighbors.heard_at(node) < recently:
                continue
            if node in self._tree.links or node in self_and_parent:
                continue
            cost = link_cost(self._neighbors.etx(node))
            if cost <= max_cost:
                ranked.append((status.depth + cost, node))
        ranked.sort()
        return [node for _, node in ranked[:LIKELY_PARENTS]]

    def alternatives(self) -> list[NodeId]:
        """Return the likely parents besides the current one."""
        return self.likely(self._tree.depth, self._tree.root_path)
