"""The interface of a tree: it determines the node's tree neighbors and issues four notices.

cugola-frey-murphy-picco-dynamic-topology, section III-A (interface between tree maintenance and routing), with the
incarnations and reconfiguration identifiers of the design. A tree issues the notices `lost(link, reason)`,
`gained(link)`, `replaced(rid, lost, new, path, role)` and `abandoned(rid)`; at every node `lost` comes before
`replaced`, and an end of the lost link that has restarted since receives neither. The `rid` of a reconfiguration is the
lost link's LinkId. Merges, joins and elections are plain `gained`.
"""

from __future__ import annotations

from typing import NamedTuple, Protocol

from node import wire
from node.ids import LinkId, Peer
from node.routes import Route
from node.seams import Channels, HopMessages, LinkMessages, Neighborhood, OneHop, Radio, TreeNotices
from node.seams import TreeStatus as TreeStatus


class Surroundings(NamedTuple):
    """The collaborators that a tree may call."""

    station: Radio
    neighbors: Neighborhood
    relay: OneHop
    channels: Channels
    notices: TreeNotices


class Tree(Protocol):
    """A tree also issues the notice `tree_changed()` when its status changes; the core then queries the status."""

    # messages of this tree
    hop_messages: HopMessages  # by themselves
    relayed_messages: HopMessages  # brought by node/relay.py
    link_messages: LinkMessages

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
