"""The generalized form: any tree, with separate rates for each broker and filter class.

jaeger-self-managing-thesis, section 3.5.4. All traffic is in messages per second, summed over all links. Four of the
printed equations contradict the closed form; the docstrings of (3.42), (3.49), (3.53) and (3.57) give the corrections.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

type Array = NDArray[np.float64]


@dataclass(frozen=True, eq=False)
class Tree:
    """Broker 0 is the root, and a parent has a lower number than its children.

    Arrays have the shape (brokers, classes) unless stated. Raises ValueError for other shapes or invalid values.
    """

    parents: Sequence[int]  # of broker 1, 2, ...
    load: Array  # λ^f(B) / µ^f(B): the mean number of local subscriptions
    arrivals: Array  # λ^f(B): new local subscriptions per second
    publications: Array  # ω^f(B), per second
    refresh: float = math.inf  # ρ, in s; math.inf without leases

    def __post_init__(self) -> None:
        for child, parent in enumerate(self.parents, 1):
            if not 0 <= parent < child:
                raise ValueError(f"parents: found {parent} for broker {child}; expected 0 to {child - 1}")
        shape = (self.links + 1, self.load.shape[-1])
        for name in ("load", "arrivals", "publications"):
            values = getattr(self, name)
            if values.shape != shape:
                raise ValueError(f"{name}: found the shape {values.shape}; expected {shape}, brokers by classes")
            if len(bad := values[~np.isfinite(values) | (values < 0)]):
                raise ValueError(f"{name}: found {bad[0]}; expected finite numbers, 0 or more")
        if not self.refresh > 0:
            raise ValueError(f"refresh: found {self.refresh}; expected more than 0")

    def _over_subtrees(self, own: Array, combine: np.ufunc = np.add) -> Array:
        """The recursion from the leaves up: each broker's own value, combined with the results of its children."""
        total = own.astype(np.float64)
        for child in range(self.links, 0, -1):
            parent = self.parents[child - 1]
            total[parent] = combine(total[parent], total[child])
        return total

    @cached_property
    def locally_empty(self) -> Array:
        """(3.35) p_0^f(B) = e^(-λ/µ): the probability that a broker has no local subscription for a class."""
        return np.exp(-self.load)

    @cached_property
    def rates(self) -> Array:
        """(3.36) ω^f = Σ ω^f(B): publications per second, of shape (classes,)."""
        return np.asarray(self.publications.sum(axis=0))

    @cached_property
    def empty(self) -> Array:
        """(3.37) P_0^f(B) = p_0^f(B) Π P_0^f(C): the probability that a whole subtree has no subscription."""
        return self._over_subtrees(self.locally_empty, np.multiply)

    @cached_property
    def subtree_entries(self) -> Array:
        """(3.38) x^f(B) = Σ (1 - P_0^f(C) + x^f(C)): the mean number of remote routing entries in a subtree."""
        return self._over_subtrees(1 - self.empty) - (1 - self.empty)

    @cached_property
    def entries(self) -> Array:
        """(3.39) x^f = x^f(R): the remote routing entries in the whole tree, of shape (classes,)."""
        return np.asarray(self.subtree_entries[0])

    @cached_property
    def notifications(self) -> float:
        """(3.40) b'_n = Σ ω^f x^f: the event traffic if the root publishes all events."""
        return float(self.rates @ self.entries)

    @cached_property
    def extra_hops(self) -> Array:
        """(3.41) Σ P_0^f(B') over the path P(B) from a broker up to, but not including, the root."""
        hops = np.zeros_like(self.empty)
        for child, parent in enumerate(self.parents, 1):
            hops[child] = hops[parent] + self.empty[child]
        return hops

    @cached_property
    def subtree_upward(self) -> Array:
        """(3.42) b_p^f(B): the extra traffic towards the root from the publishers below a broker.

        The thesis sums over the children only. Its own check (3.45) needs all descendants.
        """
        own = self.publications * self.extra_hops
        return self._over_subtrees(own) - own

    @cached_property
    def upward(self) -> float:
        """(3.43), (3.44) b'_p = Σ b_p^f(R). On a complete tree this is b_p (3.45)."""
        return float(self.subtree_upward[0].sum())

    @cached_property
    def flooding(self) -> float:
        """(3.46) b'_f = Σ ω^f l': the traffic if every event crosses every link."""
        return float(self.rates.sum()) * self.links

    @cached_property
    def links(self) -> int:
        """(3.47), (3.48) l' = l'(R): the recursion counts one link for each broker except the root."""
        return len(self.parents)

    @cached_property
    def filtered(self) -> float:
        """(3.49) b'_s = b'_f - b'_n - b'_p: the event traffic avoided. The thesis adds b'_p, which is a cost."""
        return self.flooding - self.notifications - self.upward

    @cached_property
    def leasing(self) -> float:
        """(3.50) b'_l = Σ x^f / ρ: one renewal per remote entry and refresh period."""
        return float(self.entries.sum()) / self.refresh

    @cached_property
    def subtree_arrivals(self) -> Array:
        """(3.51) λ_a^f(B) = λ^f(B) + Σ λ_a^f(C): new subscriptions per second in a subtree."""
        return self._over_subtrees(self.arrivals)

    @cached_property
    def toggles(self) -> Array:
        """(3.52) M_o^f(B) = 2 λ_a^f(B) P_0^f(B): how often per second a subtree starts or stops wanting a class."""
        return 2 * self.subtree_arrivals * self.empty

    @cached_property
    def toggling(self) -> float:
        """(3.53) b'_o = Σ M_o^f(B). On a complete tree this is b_o, (3.54) to (3.56).

        The thesis sums over all brokers, but the root has no parent to tell.
        """
        return float(self.toggles[1:].sum())

    @cached_property
    def saved(self) -> float:
        """(3.57) b' = b'_s - b'_l - b'_o: the net saving, with (3.49) and (3.53) as corrected above."""
        return self.filtered - self.leasing - self.toggling
