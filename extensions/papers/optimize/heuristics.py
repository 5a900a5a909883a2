"""The heuristics ci, mst and mit, each of which evaluates a reconfiguration cycle.

jaeger-self-managing-thesis, section 5.5.3. A cycle of n brokers has n edges. Edge e joins the brokers e and e + 1. The
last edge is the proposed link, from the last broker back to the first.
"""

from typing import NamedTuple, Protocol

from roamcast.node.types import NodeId, Route


class Cycle(NamedTuple):
    brokers: Route  # the proposer comes first
    processing: tuple[float, ...]  # p, by broker
    links: tuple[float, ...]  # c, by edge


class Interests(Protocol):
    """The common traffic of this broker, i, and others."""

    def shared(self, j: NodeId) -> int:
        """Return I_ij, the number of events that both i and j consume."""

    def shared_by_both(self, k: NodeId, j: NodeId) -> int:
        """Return I_ikj, the number of events that i, k and j all consume."""


class Heuristic(Protocol):
    """The two decisions in which the heuristics differ."""

    compares_interests: bool

    def proposes(self, cycle: Cycle, interests: Interests) -> bool:
        """Return whether the first broker should propose a direct link to the last (evaluation phase)."""

    def estimates(self, cycle: Cycle, index: int, interests: Interests) -> list[float]:
        """Return, for each edge, the non-negative cost to broker `index` if it is removed (consensus phase)."""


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
    """Links brokers directly where that makes their common traffic cheaper (sections 5.5.2 and 5.5.3)."""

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


class MinimumSpanningTree:
    """lMST: replaces the costliest link of a cycle, regardless of traffic (sections 5.4.1 and 5.6)."""

    compares_interests = False

    def proposes(self, cycle: Cycle, interests: Interests) -> bool:
        """Return whether the direct link is cheaper than some link on the path."""
        return cycle.links[-1] < max(cycle.links[:-1])

    def estimates(self, cycle: Cycle, index: int, interests: Interests) -> list[float]:
        """Return the cost of this broker's remaining links."""
        size = len(cycle.brokers)
        own = (index - 1) % size, index
        return [sum([cycle.links[kept] for kept in own if kept != edge]) for edge in range(size)]


class MaximumInterestTree:
    """lMIT: replaces the link whose ends share the least traffic, ignoring cost (sections 5.4.2 and 5.6)."""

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
