"""Overlay trees, which select the links that routing may use.

A tree reports `gained`, `lost`, `replaced`, `abandoned` and `tree_changed` to its listener
(cugola-frey-murphy-picco-dynamic-topology, section III-A). A reconfiguration is identified by the lost link.
Each end of that link reports `lost` before `replaced`, or neither if it has restarted. A merge reports only `gained`.

The trees are maodv/, colored/ and fixed/. optimize/ looks for a cheaper tree, and exchange/ replaces a working link.
"""

from dataclasses import dataclass
from typing import NamedTuple, Protocol

from roamcast.node.core.base.interfaces import HopRelay, LocalNode, Neighborhood, Radio, TreeChannels, TreeListener
from roamcast.node.core.parts.host import PartHost
from roamcast.node.types import LinkId, NodeId, Route

MAX_DEPTH = 255  # the largest depth that a beacon can carry


@dataclass(frozen=True, kw_only=True)
class Context:
    """The components that a tree may call."""

    endpoint: Radio
    neighbors: Neighborhood
    relay: HopRelay
    channels: TreeChannels
    listener: TreeListener
    parts: PartHost | None = None  # for a tree with a replaceable repair


class Plan(NamedTuple):
    """A planned exchange (extensions/papers/exchange/), as seen by one broker of its cycle.

    The old link splits the cycle into two sides. On each, *inward* leads to the old link and *outward* to the new one.
    """

    new: LinkId  # joins cycle[0], the initiator, and cycle[-1]
    cycle: Route  # the tree path between them before the exchange
    old: int  # the old link joins cycle[old] and cycle[old + 1]
    at: int  # this broker is cycle[at]

    @property
    def left(self) -> bool:
        """Whether this broker is on the initiator's side."""
        return self.at <= self.old

    @property
    def is_old_end(self) -> bool:
        return self.at in (self.old, self.old + 1)

    @property
    def is_new_end(self) -> bool:
        return self.at in (0, len(self.cycle) - 1)

    @property
    def inward(self) -> NodeId:
        """The next broker towards the old link, or across it."""
        return self.cycle[self.at + 1 if self.left else self.at - 1]

    @property
    def outward(self) -> NodeId:
        """The next broker towards the new link, or across it."""
        return self.cycle[self.at - 1 if self.left else (self.at + 1) % len(self.cycle)]


class ExchangeableTree(Protocol):
    """The tree operations that a planned exchange needs. A broker holds one plan at a time.

    Each side removes the old link before it adds the new one, so the tree never has both. A fault can at worst
    leave neither, which the tree repairs like any other break.
    """

    def link_to(self, node: NodeId) -> LinkId | None:
        """Return the tree link to `node`, if any."""

    def may_link(self, node: NodeId) -> bool:
        """Return whether a new link to `node` is possible."""

    def hold(self, plan: Plan) -> bool:
        """Block all changes after which the new link would close a cycle. Return False to refuse the LOCK."""

    def commit(self, plan: Plan) -> bool:
        """Apply the plan locally, without reporting `lost` or `gained`. Return False if it no longer applies.

        The two sides commit independently, each from its old end outward. On the side below the old link,
        `plan.outward` becomes the parent.
        """

    def release(self, plan: Plan) -> None:
        """End a successful `hold`, whether or not the plan was committed."""

    def missed(self, plan: Plan) -> None:
        """Clean up after `plan.inward` has committed a plan that this broker released without committing."""

    def link_failed(self, link: LinkId, reason: str) -> None:
        """Close a new link that only this end has committed."""


def can_add_link(node: LocalNode, degree: int) -> bool:
    """Return whether `max_links` allows a broker with `degree` links to open another. Record a refusal."""
    if degree < node.config.max_links:
        return True
    node.limiter.limit_reached("max_links", node.config.max_links)
    return False
