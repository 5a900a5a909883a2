"""The interface of an optimizer: it looks for a better tree, and asks for planned exchanges that lead there.

jaeger-self-managing-thesis, chapter 5. There is one file per heuristic: ci, mst and mit. They share the protocol of
section 5.5.4 (consensus) and its helpers: bloom, environment, cycle.

Other parts call the Protocol `Optimizer`. An optimizer calls only its `Context`, so the same code runs over radio
and on the scripted tree of the papers' evaluation. It never changes the tree itself.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple, Protocol

from roamcast.node.interfaces import Channels, Exchanger, LinkHandlers, LocalNode
from roamcast.node.routing.table import SubscriptionTable
from roamcast.node.types import EventId, LinkId, NodeId


class Costs(Protocol):
    """What one message costs (section 5.2.1), in any one unit: finite, and not negative."""

    def link_cost(self, other: NodeId) -> float | None:
        """Over a link from this node to `other`, whether or not the tree has it. None if there can be no such link."""

    def processing_cost(self) -> float:
        """At this node."""


class Context(NamedTuple):
    """The collaborators that an optimizer may call. It only reads `links` and `table`."""

    endpoint: LocalNode
    channels: Channels
    links: Collection[LinkId]  # the tree links of this node: a live view
    exchanger: Exchanger
    costs: Costs
    table: SubscriptionTable


class Optimizer(Protocol):
    link_handlers: LinkHandlers

    def start(self) -> None:
        """Called when the node starts, or later: it takes no initiative before."""

    def consumed(self, event: EventId) -> None:
        """A local client published or received this event. Calls in a row for one event count once."""

    def subscriptions_changed(self) -> None:
        """A local client subscribed or unsubscribed, and the table shows it."""
