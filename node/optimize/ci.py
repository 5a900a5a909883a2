"""The cost and interest heuristic: link brokers directly where that makes their common traffic cheaper.

jaeger-self-managing-thesis, sections 5.5.2 and 5.5.3.
"""

from __future__ import annotations

from roamcast.node.optimize import Context, Optimizer
from roamcast.node.optimize.consensus import Consensus
from roamcast.node.optimize.heuristic import Cycle, Interests


def indirect_costs(cycle: Cycle, at: int, step: int, interests: Interests) -> list[tuple[int, float]]:
    """(I_ij, C_ij) by equation 5.11, from broker `at` to each other one, going round forwards (`step` 1) or
    backwards (-1)."""
    brokers, processing, links = cycle
    found: list[tuple[int, float]] = []
    k, cost = at, 0.0
    for _ in range(len(brokers) - 1):
        j = (k + step) % len(brokers)
        shared = interests.shared(brokers[j])
        if k != at:
            # The thesis divides by I_ij, which may be 0 on the way to a farther broker. Then nothing is saved.
            only_passing = 1 - interests.shared_by_both(brokers[k], brokers[j]) / shared if shared else 1.0
            cost = only_passing * (cost + processing[k])
        cost += links[k if step > 0 else j]
        found.append((shared, cost))
        k = j
    return found


class CostAndInterest:
    compares_interests = True

    def proposes(self, cycle: Cycle, interests: Interests) -> bool:
        """c_ij < C_ij, if there is common traffic."""
        shared, indirect = indirect_costs(cycle, 0, 1, interests)[-1]
        return shared > 0 and cycle.links[-1] < indirect

    def estimates(self, cycle: Cycle, at: int, interests: Interests) -> list[float]:
        """Equation 5.12. The brokers before the missing edge are reached forwards, the others backwards."""
        size = len(cycle.brokers)
        forwards, backwards = [0.0], [0.0]  # the sum of I_ij C_ij over the nearest so many brokers
        for sums, step in (forwards, 1), (backwards, -1):
            for shared, cost in indirect_costs(cycle, at, step, interests):
                sums.append(sums[-1] + shared * cost)
        return [forwards[(edge - at) % size] + backwards[(at - edge - 1) % size] for edge in range(size)]


def optimizer(ctx: Context) -> Optimizer:
    return Consensus(ctx, CostAndInterest())
