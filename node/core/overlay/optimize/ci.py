"""The cost and interest heuristic: link brokers directly where that makes their common traffic cheaper.

jaeger-self-managing-thesis, sections 5.5.2 and 5.5.3.
"""

from roamcast.node.core.overlay.optimize import Context
from roamcast.node.core.overlay.optimize.consensus import Consensus
from roamcast.node.core.overlay.optimize.heuristic import Cycle, Interests
from roamcast.node.core.overlay.optimize.optimizer import Optimizer


def indirect_costs(cycle: Cycle, index: int, step: int, interests: Interests) -> list[tuple[int, float]]:
    """Return (I_ij, C_ij) from broker `index` to each other one, in direction `step` (1 or -1). Equation 5.11."""
    brokers, processing, links = cycle
    found: list[tuple[int, float]] = []
    k = index
    cost = 0.0
    for _ in range(len(brokers) - 1):
        j = (k + step) % len(brokers)
        shared = interests.shared(brokers[j])
        if k != index:
            # The thesis divides by I_ij, which may be 0 on the way to a farther broker. Then nothing is saved.
            transit_fraction = 1 - interests.shared_by_both(brokers[k], brokers[j]) / shared if shared else 1.0
            cost = transit_fraction * (cost + processing[k])
        cost += links[k if step > 0 else j]
        found.append((shared, cost))
        k = j
    return found


class CostAndInterest:
    compares_interests = True

    def proposes(self, cycle: Cycle, interests: Interests) -> bool:
        """Return whether there is common traffic and c_ij < C_ij."""
        shared, indirect = indirect_costs(cycle, 0, 1, interests)[-1]
        return shared > 0 and cycle.links[-1] < indirect

    def estimates(self, cycle: Cycle, index: int, interests: Interests) -> list[float]:
        """Evaluate equation 5.12. The brokers before the missing edge are reached forwards, the others backwards."""
        size = len(cycle.brokers)
        forwards, backwards = [0.0], [0.0]  # prefix sums of I_ij C_ij
        for sums, step in (forwards, 1), (backwards, -1):
            for shared, cost in indirect_costs(cycle, index, step, interests):
                sums.append(sums[-1] + shared * cost)
        return [forwards[(edge - index) % size] + backwards[(index - edge - 1) % size] for edge in range(size)]


def optimizer(ctx: Context) -> Optimizer:
    return Consensus(ctx, CostAndInterest())
