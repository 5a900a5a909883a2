"""The interface of a heuristic, which evaluates a reconfiguration cycle.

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
