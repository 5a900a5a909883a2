"""The local minimum spanning tree heuristic (lMST): replace the dearest link of a cycle, whatever the traffic.

jaeger-self-managing-thesis, sections 5.4.1 and 5.6.
"""

from __future__ import annotations

from roamcast.node.optimize import Context, Optimizer
from roamcast.node.optimize.consensus import Consensus
from roamcast.node.optimize.heuristic import Cycle, Interests


class MinimumSpanningTree:
    compares_interests = False

    def proposes(self, cycle: Cycle, interests: Interests) -> bool:
        """The direct link is cheaper than some link on the path."""
        return cycle.links[-1] < max(cycle.links[:-1])

    def estimates(self, cycle: Cycle, at: int, interests: Interests) -> list[float]:
        """The cost of this broker's own links that remain."""
        size = len(cycle.brokers)
        own = (at - 1) % size, at
        return [sum(cycle.links[kept] for kept in own if kept != edge) for edge in range(size)]


def optimizer(ctx: Context) -> Optimizer:
    return Consensus(ctx, MinimumSpanningTree())
