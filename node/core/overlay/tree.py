"""The base class of the tree maintenance protocols, and the tree of a node that needs no overlay."""

from typing import ClassVar, Protocol

from roamcast.node import wire
from roamcast.node.core.base.component import Component
from roamcast.node.core.base.interfaces import TreeStatus
from roamcast.node.core.link.discovery.neighbors import Neighbors
from roamcast.node.core.link.endpoint import Endpoint
from roamcast.node.core.overlay import Context
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, Peer, Route


@mypyc_attr(allow_interpreted_subclasses=True)
class Tree(Component):
    """A tree maintenance protocol at one node. The base class ignores all inputs."""

    # A tree that does not discover its neighbors by radio replaces these.
    endpoint_class: ClassVar[type[Endpoint]] = Endpoint
    neighbors_class: ClassVar[type[Neighbors]] = Neighbors

    def __init__(self) -> None:
        super().__init__()
        self.suspended = False  # once the node has switched to mesh routing (node/strategies/adaptive)

    def status(self) -> TreeStatus:
        """Return this node's position in its tree."""
        raise NotImplementedError

    def path_to_root(self) -> Route:
        """Return this node and its known ancestors, nearest first."""
        raise NotImplementedError

    def suspected(self, peer: Peer, tries: int) -> None:
        """Probe the links to an unresponsive neighbor up to `tries` times, and close them if that fails."""

    def hello_received(self, peer: Peer, hello: wire.Hello) -> None:
        """Handle the tree status in a two-way neighbor's beacon."""

    def link_failed(self, link: LinkId, reason: str) -> None:
        """Close a link whose channel timed out or was reset."""

    def link_pending(self, link: LinkId) -> bool:
        """Return whether the peer is allowed to have opened this link before this node."""
        return False

    def confirm_pending_link(self, link: LinkId) -> None:
        """Open a pending link, so that its first message can be handled."""


class TreeClass(Protocol):
    """A subclass of `Tree` that can run on the link layer."""

    endpoint_class: type[Endpoint]
    neighbors_class: type[Neighbors]

    def __call__(self, ctx: Context) -> Tree: ...


class NoTree(Tree):
    """A single-node tree, for mesh routing."""

    def __init__(self, ctx: Context) -> None:
        super().__init__()
        self._local = ctx.endpoint.local.node

    def status(self) -> TreeStatus:
        return TreeStatus(self._local, 0, None, False)

    def path_to_root(self) -> Route:
        return (self._local,)
