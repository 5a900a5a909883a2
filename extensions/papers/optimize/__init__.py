"""Optimizers, which search for a cheaper tree and request the planned exchanges that lead to it.

The heuristics ci, mst and mit (jaeger-self-managing-thesis, chapter 5) share the protocol in consensus.py.
Associativity (virgillito-event-routing-reconfiguration) has its own.
"""

from collections.abc import Collection
from dataclasses import dataclass
from typing import Protocol

from roamcast.extensions.papers.exchange.interfaces import Exchanger
from roamcast.node.core.base.interfaces import Channels, LocalNode
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.core.routing_core import RoutingCore
from roamcast.node.types import LinkId, NodeId


class Costs(Protocol):
    """The cost of one message (section 5.2.1): finite, non-negative and in any consistent unit."""

    def link_cost(self, other: NodeId) -> float | None:
        """Return the cost of an existing or potential link to `other`, or None if no link is possible."""

    def processing_cost(self) -> float:
        """Return the cost of processing at this node."""


@dataclass(frozen=True, kw_only=True)
class Context:
    """The components that an optimizer may call. It only reads `links` and `table`."""

    endpoint: LocalNode
    channels: Channels
    links: Collection[LinkId]  # the tree links of this node: a live view
    exchanger: Exchanger
    costs: Costs
    table: SubscriptionTable


def context_of(core: RoutingCore, exchanger: Exchanger, costs: Costs) -> Context:
    """Return the collaborators of an optimizer that runs on a routing core."""
    return Context(
        endpoint=core.context.endpoint,
        channels=core.interceptor.channels,
        links=core.committed_links,
        exchanger=exchanger,
        costs=costs,
        table=core.routing.table,
    )
