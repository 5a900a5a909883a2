"""The cost of events on a tree of brokers: jaeger-self-managing-thesis, equation (5.2) and the bound of 5.6.

A group is the brokers of one event, V(n): its publisher's first, then those of its subscribers, all different.
"""

from collections.abc import Iterable
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

type Floats = NDArray[np.float64]
type Groups = NDArray[np.intp]  # (groups, brokers in each)


class Costs(NamedTuple):
    """The costs of one message."""

    processing: Floats  # (brokers,): p_v
    links: Floats  # (brokers, brokers), symmetric: c_e of every possible link


class Deliveries(NamedTuple):
    """One event of each group; all are (groups,)."""

    cost: Floats  # (5.2)
    messages: Floats  # the links of the delivery tree
    hops: Floats  # from the publisher to a subscriber, on average


class Tree:
    """A spanning tree, rooted at broker 0. Raises ValueError if the links are not one."""

    def __init__(self, brokers: int, links: Iterable[tuple[int, int]]) -> None:
        neighbors: list[list[int]] = [[] for _ in range(brokers)]
        for one, other in links:
            neighbors[one].append(other)
            neighbors[other].append(one)
        self.degrees = list(map(len, neighbors))
        parents = [0] + [-1] * (brokers - 1)
        order = [0]
        paths = [1] * brokers  # bit sets of the brokers from each one to the root
        for near in order:
            for far in neighbors[near]:
                if parents[far] < 0:
                    parents[far] = near
                    order.append(far)
                    paths[far] = paths[near] | 1 << far
        if len(order) != brokers or sum(self.degrees) != 2 * (brokers - 1):
            raise ValueError(f"no tree: {sum(self.degrees) // 2} links connect {len(order)} of {brokers} brokers")
        self._parents = np.array(parents)
        packed = np.frombuffer(b"".join([path.to_bytes(brokers // 8 + 1, "little") for path in paths]), np.uint8)
        # [v, u]: whether u is on the path from v to the root
        self._above = np.unpackbits(packed.reshape(brokers, -1), 1, brokers, "little").astype(np.int16)
        self._depths = self._above.sum(axis=1, dtype=np.int16)

    def deliveries(self, groups: Groups, costs: Costs) -> Deliveries:
        """An event crosses the link above a broker if some of its group are at or below that broker, but not all."""
        size = groups.shape[1]
        brokers = np.arange(len(self._parents))
        below = self._above.take(groups.T, axis=0).sum(axis=0, dtype=np.int16)
        crossed = (below > 0) & (below < size)
        top = np.argmax((below == size) * self._depths, axis=1)  # the only broker that no link pays for
        cost = crossed @ (costs.processing + costs.links[brokers, self._parents]) + costs.processing[top]
        beyond = np.where(self._above[groups[:, 0]], size - below, below)  # subscribers on the far side of each link
        return Deliveries(cost, crossed.sum(axis=1, dtype=float), beyond.sum(axis=1) / (size - 1))


def lower_bound(groups: Groups, costs: Costs) -> Floats:
    """(groups,): the cost of an event if it had a tree of its own, the minimum spanning tree of its group.

    This is Prim's algorithm on all groups at once, which scipy lacks; scipy also takes a cost of 0 for no link.
    """
    rows = np.arange(len(groups))
    total: Floats = costs.processing[groups].sum(axis=1)
    joined = np.zeros(groups.shape, dtype=bool)
    nearest = np.full(groups.shape, np.inf)
    last = np.zeros(len(groups), dtype=np.intp)
    for _ in range(groups.shape[1] - 1):
        joined[rows, last] = True
        nearest = np.where(joined, np.inf, np.minimum(nearest, costs.links[groups[rows, last][:, None], groups]))
        last = nearest.argmin(axis=1)
        total += nearest[rows, last]
    return total
