"""Divides an event's targets among the neighbors, so that targets share a path where that costs little."""

import math
from collections.abc import Sequence
from typing import Final

from roamcast.node.strategies.mesh.shortest_path.distances import DistanceTable
from roamcast.node.types import NodeId

# A target accepts this many seconds of further distance in order to share a hop. That is just under half a good link,
# so sharing never justifies a whole extra hop.
SLACK: Final = 0.7


def select_branches(
    table: DistanceTable, link_costs: dict[NodeId, float], targets: Sequence[NodeId]
) -> tuple[dict[NodeId, list[NodeId]], list[NodeId]]:
    """Return a greedy cover of the targets by the neighbors in `link_costs`, and the targets without a next hop.

    A next hop must be nearer to the target than this node, so no event can circle.
    """
    excess: dict[NodeId, dict[NodeId, float]] = {}  # by neighbor and target: the distance beyond the shortest path
    unroutable = []
    for target in targets:
        scores = _scores(table, link_costs, target)
        if not scores:
            unroutable.append(target)
            continue
        if len(targets) == 1:  # there is nothing to share
            return {max(scores, key=scores.__getitem__): [target]}, []
        best = max(scores.values())
        for neighbor, score in scores.items():
            if best - score <= SLACK:
                excess.setdefault(neighbor, {})[target] = best - score
    branches = {}
    while any(excess.values()):
        neighbor = max(excess, key=lambda one: (len(excess[one]), -sum(excess[one].values())))
        served = branches[neighbor] = list(excess.pop(neighbor))
        for others in excess.values():
            for target in served:
                others.pop(target, None)
    return branches, unroutable


def _scores(table: DistanceTable, link_costs: dict[NodeId, float], target: NodeId) -> dict[NodeId, float]:
    """Return the target's timestamp by way of each neighbor that is nearer to it than this node."""
    own = table.timestamps.get(target, -math.inf)
    scores = {}
    for neighbor, cost in link_costs.items():
        vector = table.of_neighbors.get(neighbor)
        if vector is not None and (timestamp := vector.timestamp(target)) > own:
            scores[neighbor] = timestamp - cost
    return scores
