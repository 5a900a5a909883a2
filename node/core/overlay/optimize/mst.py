"""The local minimum spanning tree heuristic (lMST): replace the costliest link of a cycle, regardless of traffic.

jaeger-self-managing-thesis, sections 5.4.1 and 5.6.
"""

from roamcast.node.core.overlay.optimize import Context
from roamcast.node.core.overlay.optimize.consensus import Consensus
from roamcast.node.core.overlay.optimize.heuristic import Cycle, Interests
from roamcast.node.core.overlay.optimize.optimizer import Optimizer


class MinimumSpanningTree:
    compares_interests = False

    def proposes(self, cycle: Cycle, interests: Interests) -> bool:
        """Return whether the direct link is cheaper than some link on the path."""
        return cycle.links[-1] < max(cycle.links[:-1])

    def estimates(self, cycle: Cycle, index: int, interests: Interests) -> list[float]:
        """Return the cost of this broker's remaining links."""
        size = len(cycle.brokers)
        own = (index - 1) % size, index
        return [sum(cycle.links[kept] for kept in own if kept != edge) for edge in range(size)]


def optimizer(ctx: Context) -> Optimizer:
    return Consensus(ctx, MinimumSpanningTree())
