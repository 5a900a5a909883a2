"""The base class through which a part of a node declares its message handlers and receives notifications."""

from collections.abc import Callable
from typing import Any

from roamcast.node import wire
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.types import LinkId, Peer, Route

# A component's message handlers, by message type. The second argument is the message.
type HopHandlers = dict[type[wire.Message], Callable[[Peer, Any], None]]  # from a radio neighbor
type LinkHandlers = dict[type[wire.Message], Callable[[LinkId, Any], None]]  # from a link's channel
type RoutedHandlers = dict[type[wire.Message], Callable[[Route, Any], None]]  # source-routed to this node


@mypyc_attr(allow_interpreted_subclasses=True)
class Component:
    """A protocol or service of a node. A subclass fills the tables in its constructor, and overrides the hooks.

    Attributes:
        hop_handlers: For messages that are sent once to radio neighbors.
        relay_handlers: For messages that are sent to one neighbor, with retries.
        routed_handlers: For messages that are relayed along a source route.
        link_handlers: For messages that are sent over a tree link's channel, reliably and in order.
    """

    def __init__(self) -> None:
        self.hop_handlers: HopHandlers = {}
        self.relay_handlers: HopHandlers = {}
        self.routed_handlers: RoutedHandlers = {}
        self.link_handlers: LinkHandlers = {}

    def start(self) -> None:
        """Called once, when the node starts."""

    def neighbor_up(self, peer: Peer) -> None:
        """Called when a two-way radio link has come up."""

    def neighbor_down(self, peer: Peer, reason: str) -> None:
        """Called when a two-way neighbor is lost. `reason` is silent, one_way, restarted or channel."""

    def link_gained(self, link: LinkId) -> None:
        """Called when the routing has a new tree link, from a repair or a merge, or in place of a working one."""

    def link_lost(self, link: LinkId) -> None:
        """Called when a tree link has broken."""

    def claims_failed_link(self, link: LinkId) -> bool:
        """Called when a channel has failed. Return True if it is this component's, and so no concern of the tree."""
        return False

    def tree_changed(self) -> None:
        """Called when this node's parent, depth or leader has changed."""

    def unhandled_link_message(self, link: LinkId) -> None:
        """Called when a tree link has delivered a message for which no component has a handler."""
