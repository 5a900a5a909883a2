"""The closed form: hierarchical routing on a complete tree, with subscribers spread evenly over leaves and classes.

jaeger-self-managing-thesis, sections 3.5.1 to 3.5.3. All traffic is in messages per second, summed over all links.
"""

import math
from dataclasses import dataclass


@dataclass(frozen=True)
class CompleteTree:
    """One setting; the defaults are the thesis's example. Raises ValueError for a value that is out of range."""

    subscriptions: float  # N: the mean number in the whole system
    rate: float = 1000.0  # ω: publications per second
    lifetime: float = 600.0  # 1/µ: the mean for a subscription, in s
    refresh: float = 60.0  # ρ, in s; math.inf without leases
    degree: int = 3  # m: children per inner broker
    levels: int = 5  # k
    classes: int = 1000  # z

    def __post_init__(self) -> None:
        for name in ("subscriptions", "rate"):
            if not 0 <= (value := getattr(self, name)) < math.inf:
                raise ValueError(f"{name}: found {value}; expected a finite number, 0 or more")
        for name in ("lifetime", "refresh", "degree", "levels", "classes"):
            if not (value := getattr(self, name)) > 0:
                raise ValueError(f"{name}: found {value}; expected more than 0")

    @property
    def brokers(self) -> int:
        """(3.12) N_B = Σ m^i over all levels."""
        return sum(self.degree**level for level in range(self.levels))

    @property
    def leaves(self) -> int:
        """(3.13) N_L = m^(k-1)."""
        return int(self.degree ** (self.levels - 1))

    @property
    def links(self) -> int:
        """(3.14) l = N_B - 1."""
        return self.brokers - 1

    @property
    def parents(self) -> list[int]:
        """The parent of broker 1, 2, ..., numbered level by level from the root, 0."""
        return [link // self.degree for link in range(self.links)]

    @property
    def load(self) -> float:
        """(3.19) n = N / (N_L z): the mean number of subscriptions per leaf and class."""
        return self.subscriptions / (self.leaves * self.classes)

    @property
    def arrivals(self) -> float:
        """(3.16) λ = n µ: new subscriptions per leaf, class and second."""
        return self.load / self.lifetime

    def probability(self, count: int) -> float:
        """(3.15), (3.17) p_i = e^-n n^i / i!: the probability that a leaf has `count` subscriptions for a class."""
        if not self.load:
            return float(count == 0)
        return math.exp(count * math.log(self.load) - self.load - math.lgamma(count + 1))

    @property
    def empty(self) -> float:
        """(3.18) p_0 = e^-n: the probability that a leaf has no subscription for a class."""
        return math.exp(-self.load)

    @property
    def flooding(self) -> float:
        """(3.20) b_f = ω l: the traffic if every event crosses every link."""
        return self.rate * self.links

    @property
    def saved_from_root(self) -> float:
        """(3.21) b = b_f - (b_n + b_l + b_o): the net saving if the root publishes all events."""
        return self.flooding - (self.notifications + self.leasing + self.toggling)

    @property
    def entries(self) -> float:
        """(3.22) x = z (l - Σ m^(i+1) p_0^(m^(k-2-i))): the mean number of remote routing entries."""
        m = self.degree
        k = self.levels
        unused: float = sum(m ** (i + 1) * self.empty ** (m ** (k - 2 - i)) for i in range(k - 1))
        return self.classes * (self.links - unused)

    @property
    def notifications(self) -> float:
        """(3.23) b_n = ω x / z: the event traffic if the root publishes all events."""
        return self.rate * self.entries / self.classes

    @property
    def share_filtered(self) -> float:
        """(3.24) y = 1 - x / (l z): the share of flooding's traffic that filtering avoids; 0 without links."""
        return 1 - self.entries / (self.links * self.classes) if self.links else 0.0

    @property
    def filtered(self) -> float:
        """(3.25) b_s = b_f - b_n: the event traffic that filtering avoids."""
        return self.flooding - self.notifications

    @property
    def leasing(self) -> float:
        """(3.26) b_l = x / ρ: one renewal per remote entry and refresh period."""
        return self.entries / self.refresh

    @property
    def messages_per_toggle(self) -> float:
        """(3.27) o = Σ p_0^(m^i - 1): the links that a leaf's first subscription or last unsubscription crosses."""
        return math.fsum(self.empty ** (self.degree**i - 1) for i in range(self.levels - 1))

    @property
    def emptying(self) -> float:
        """(3.28) µ' = λ p_0 / (1 - p_0): the rate (1/s) at which a leaf that wants a class stops wanting it."""
        return self.arrivals * self.empty / -math.expm1(-self.load) if self.load else 1 / self.lifetime

    @property
    def leaf_toggles(self) -> float:
        """(3.29) m_o^f = 2 λ p_0: how often per second a leaf starts or stops wanting one class."""
        return 2 * self.arrivals * self.empty

    @property
    def toggles(self) -> float:
        """(3.30) m_o = N_L z m_o^f: toggles per second, over all leaves and classes."""
        return self.leaves * self.classes * self.leaf_toggles

    @property
    def toggling(self) -> float:
        """(3.31) b_o = o m_o: the traffic of subscriptions and unsubscriptions."""
        return self.messages_per_toggle * self.toggles

    @property
    def upward(self) -> float:
        """(3.32) b_p = ω p_0 o: the extra event traffic towards the root if the leaves publish."""
        return self.rate * self.empty * self.messages_per_toggle

    @property
    def control(self) -> float:
        """(3.33) b_c = b_o + b_l: all traffic other than events."""
        return self.toggling + self.leasing

    @property
    def saved(self) -> float:
        """(3.34) b = b_s - b_p - b_c: the net saving if the leaves publish; negative if flooding is cheaper."""
        return self.filtered - self.upward - self.control
