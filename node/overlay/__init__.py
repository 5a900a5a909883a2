"""The interface of a tree: it determines the node's tree neighbors and issues four notices.

cugola-frey-murphy-picco-dynamic-topology, section III-A (interface between tree maintenance and routing), with the
incarnations and reconfiguration identifiers of the design. A tree issues the notices `lost(link, reason)`,
`gained(link)`, `replaced(reconfiguration_id, lost, new, path, role)` and `abandoned(reconfiguration_id)`; at every node `lost` comes before
`replaced`, and an end of the lost link that has restarted since receives neither. The `reconfiguration_id` of a reconfiguration is the
lost link's LinkId. Merges, joins and elections are plain `gained`.
"""

from __future__ import annotations

from typing import NamedTuple, Protocol

from roamcast.node import wire
from roamcast.node.interfaces import (
    HopHandlers,
    HopRelay,
    LinkHandlers,
    Neighborhood,
    Radio,
    TreeChannels,
    TreeListener,
)
from roamcast.node.interfaces import TreeStatus as TreeStatus
from roamcast.node.types import LinkId, NodeId, Peer, Route


class Context(NamedTuple):
    """The collaborators that a tree may call."""

    endpoint: Radio
    neighbors: Neighborhood
    relay: HopRelay
    channels: TreeChannels
    listener: TreeListener


class Tree(Protocol):
    """A tree also issues the notice `tree_changed()` when its status changes; the core then queries the status."""

    # messages of this tree
    hop_handlers: HopHandlers  # by themselves
    relay_handlers: HopHandlers  # brought by node/link/relay.py
    link_handlers: LinkHandlers

    @property
    def root_path(self) -> Route:
        """This node, its parent and so on, as far as is known."""

    def start(self) -> None: ...
    def status(self) -> TreeStatus: ...
    def neighbor_up(self, peer: Peer) -> None:
        """A two-way radio neighbor appeared."""

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        """A neighbor is gone. The tree must close its links to that neighbor and issue the notice `lost`."""

    def suspected(self, peer: Peer, tries: int) -> None:
        """A neighbor has been silent for unusually long, or has not acknowledged data. Called once per silence.

        The tree should probe its link up to `tries` times.
        """

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        """A two-way neighbor's beacon arrived, with its leader, its depth and whether it is seeking."""

    def link_failed(self, link: LinkId, reason: str) -> None:
        """The reliable channel gave up or was reset; the tree issues the notice `lost`."""

    def link_pending(self, link: LinkId) -> bool:
        """Whether the far end may have opened this link although it is not open here. If so, the link's first message
        does not come from a dead incarnation."""

    def link_heard(self, link: LinkId) -> None:
        """A message arrived over a pending link. The tree issues the notice `gained` before the message is handled."""


class Plan(NamedTuple):
    """A planned exchange (node/exchange/), as one broker of its cycle sees it.

    The old link cuts the cycle into two sides. On each, *inward* leads to the old link and *outward* to the new one.
    """

    new: LinkId  # joins cycle[0], the initiator, and cycle[-1]
    cycle: Route  # the path between them in the tree as it was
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
        """The next broker towards the old link; at an old end, the other old end."""
        return self.cycle[self.at + 1 if self.left else self.at - 1]

    @property
    def outward(self) -> NodeId:
        """The next broker towards the new link; at a new end, the other new end."""
        return self.cycle[self.at - 1 if self.left else (self.at + 1) % len(self.cycle)]


class ExchangeableTree(Protocol):
    """What a planned exchange asks of a tree. A broker holds one plan at a time.

    The exchange opens the new link's channel itself. The link is no tree link before `commit`, and a side commits only
    after its old end has given up the old link. So the two are never tree links together, and a fault can at worst
    leave neither, which the tree repairs like any break. The tree issues `lost` for a link of the cycle as always; the
    exchange then falls back.
    """

    def link_to(self, node: NodeId) -> LinkId | None:
        """The open tree link to this node."""

    def may_link(self, node: NodeId) -> bool:
        """Whether a new link to this node can be made."""

    def hold(self, plan: Plan) -> bool:
        """LOCK has come, from the initiator on; False refuses it. Until `release`, the tree must allow nothing else
        that would make the new link close a cycle."""

    def commit(self, plan: Plan) -> bool:
        """Change the tree here. On each side this happens at the old end first, and then broker by broker outward.

        An old end forgets the old link, and a new end adopts the new one, both without `lost` or `gained`. Where the
        parent is `plan.inward` on the side that hung from the old link, it becomes `plan.outward`. The two sides commit
        independently; the tree's messages over the new link wait until its far end has committed too. False: nothing
        was changed, and the exchange falls back.
        """

    def release(self, plan: Plan) -> None:
        """The lock ends, with or without a commit. Called once for each `hold` that was granted."""

    def missed(self, plan: Plan) -> None:
        """After a `release` without commit: `plan.inward` turns out to have committed. At an old end, the old link is
        therefore gone; elsewhere, that neighbor may now take this broker for its parent."""

    def link_failed(self, link: LinkId, reason: str) -> None:
        """As in `Tree`. Called for a new link that was adopted here but not at its far end."""
