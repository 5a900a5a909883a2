"""Overlay trees, which select the links that routing may use.

A tree reports `gained`, `lost`, `replaced`, `abandoned` and `tree_changed` to its listener
(cugola-frey-murphy-picco-dynamic-topology, section III-A). A reconfiguration is identified by the lost link.
Each end of that link reports `lost` before `replaced`, or neither if it has restarted. A merge reports only `gained`.
"""

from __future__ import annotations

from typing import NamedTuple, Protocol

from roamcast.node import wire
from roamcast.node.interfaces import (
    HopHandlers,
    HopRelay,
    LinkHandlers,
    LocalNode,
    Neighborhood,
    Radio,
    TreeChannels,
    TreeListener,
    TreeStatus,
)
from roamcast.node.types import LinkId, NodeId, Peer, Route

MAX_DEPTH = 255  # the largest depth that a beacon can carry


class Context(NamedTuple):
    """The components that a tree may call."""

    endpoint: Radio
    neighbors: Neighborhood
    relay: HopRelay
    channels: TreeChannels
    listener: TreeListener


class Tree(Protocol):
    """A tree maintenance protocol at one node.

    To replace radio discovery, the class sets `link_layer` to its own subclasses of `Endpoint` and `Neighbors`.
    """

    hop_handlers: HopHandlers  # for unacknowledged messages
    relay_handlers: HopHandlers  # for messages that the relay acknowledges
    link_handlers: LinkHandlers  # for messages from the channels of tree links

    @property
    def root_path(self) -> Route:
        """This node and its known ancestors, nearest first."""

    def start(self) -> None: ...
    def status(self) -> TreeStatus: ...
    def neighbor_up(self, peer: Peer) -> None:
        """Handle a new two-way neighbor."""

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        """Close the links to a lost neighbor."""

    def suspected(self, peer: Peer, tries: int) -> None:
        """Probe the links to an unresponsive neighbor up to `tries` times, and close them if that fails."""

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        """Handle the tree status in a two-way neighbor's beacon."""

    def link_failed(self, link: LinkId, reason: str) -> None:
        """Close a link whose channel timed out or was reset."""

    def link_pending(self, link: LinkId) -> bool:
        """Return whether the peer is allowed to have opened this link before this node."""

    def confirm_pending_link(self, link: LinkId) -> None:
        """Open a pending link, so that its first message can be handled."""


class Plan(NamedTuple):
    """A planned exchange (node/exchange/), as seen by one broker of its cycle.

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
