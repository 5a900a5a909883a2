"""The local maximum interest tree heuristic (lMIT): replace the link whose ends share the least traffic, ignoring cost.

jaeger-self-managing-thesis, sections 5.4.2 and 5.6.
"""

from roamcast.node.core.overlay.optimize import Context
from roamcast.node.core.overlay.optimize.consensus import Consensus
from roamcast.node.core.overlay.optimize.heuristic import Cycle, Interests
from roamcast.node.core.overlay.optimize.optimizer import Optimizer


class MaximumInterestTree:
    compares_interests = True

    def proposes(self, cycle: Cycle, interests: Interests) -> bool:
        """Return whether the last broker shares more events with this one than the current neighbor does."""
        return interests.shared(cycle.brokers[-1]) > interests.shared(cycle.brokers[1])

    def estimates(self, cycle: Cycle, index: int, interests: Interests) -> list[float]:
        """Return the common traffic that would lose its direct link to this broker."""
        size = len(cycle.brokers)
        lost = [0.0] * size
        lost[index - 1] = interests.shared(cycle.brokers[index - 1])
        lost[index] = interests.shared(cycle.brokers[(index + 1) % size])
        return lost


def optimizer(ctx: Context) -> Optimizer:
    return Consensus(ctx, MaximumInterestTree())
