"""The reconfiguration cycle with its costs, and what a heuristic says about it.

jaeger-self-managing-thesis, section 5.5.3. A cycle of n brokers has n edges. Edge e joins the brokers e and e + 1. The
last edge is the proposed link, from the last broker back to the first.
"""

from __future__ import annotations

from typing import NamedTuple, Protocol

from roamcast.node.types import NodeId, Route


class Cycle(NamedTuple):
    brokers: Route  # the one that proposes comes first
    processing: tuple[float, ...]  # p, by broker
    links: tuple[float, ...]  # c, by edge


class Interests(Protocol):
    """The common traffic of this broker, i, and others."""

    def shared(self, j: NodeId) -> int:
        """I_ij."""

    def shared_by_both(self, k: NodeId, j: NodeId) -> int:
        """I_ikj."""


class Heuristic(Protocol):
    """The two decisions in which the heuristics differ."""

    compares_interests: bool

    def proposes(self, cycle: Cycle, interests: Interests) -> bool:
        """Evaluation: whether the first broker wants a direct link to the last."""

    def estimates(self, cycle: Cycle, at: int, interests: Interests) -> list[float]:
        """Consensus: for each edge, what the cycle without it costs the broker at this index. None is negative."""
