"""The state machine of a MAODV node, and the tree operations that its subprotocols share."""

from collections.abc import Callable
from enum import auto
from typing import Final, Protocol

from roamcast.node import wire
from roamcast.node.core.overlay.maodv.height import Height
from roamcast.node.types import LinkId, NodeId, Route
from roamcast.node.util.fsm import State, Transitions

MAX_PATH = 64  # node ids in a root path, a reconfiguration path or the route of a JOIN
REQUEST_MASK: Final = 0xFFFFFFFF  # the numbers of route requests and joins have 32 bits


class TreeState(State):
    LEADER = auto()  # the root of a tree
    ORPHAN = auto()  # a temporary root, searching for a new parent
    ATTACHING = auto()  # awaiting the first beacon from a new parent
    MEMBER = auto()  # a descendant of a leader
    DETACHED = auto()  # a descendant of an orphan


TRANSITIONS: Transitions[TreeState] = {
    TreeState.LEADER: {TreeState.ATTACHING},
    TreeState.ORPHAN: {TreeState.ATTACHING, TreeState.LEADER},
    TreeState.ATTACHING: {TreeState.MEMBER, TreeState.DETACHED, TreeState.ORPHAN},
    TreeState.MEMBER: {TreeState.DETACHED, TreeState.ATTACHING, TreeState.ORPHAN},
    TreeState.DETACHED: {TreeState.MEMBER, TreeState.ATTACHING, TreeState.ORPHAN},
}
SEEKING = TreeState.ORPHAN, TreeState.DETACHED


class TreeNode(Protocol):
    """The interface of `tree.Maodv` for its subprotocols, which write no attribute but `pinned_link`."""

    state: TreeState
    suspended: bool
    has_leader: bool  # in state LEADER or MEMBER
    links: dict[NodeId, LinkId]  # by neighbor
    neighbor_statuses: dict[NodeId, wire.Hello]  # the latest of each neighbor, maintained by `Merge`
    parent: NodeId | None
    leader: NodeId  # the root, even if that is an orphan
    depth: int
    height: Height
    pinned_link: LinkId | None  # a link whose beacons do not raise the height
    root_path: Route  # this node and its ancestors, truncated to MAX_PATH

    def is_child(self, node: NodeId) -> bool: ...
    def has_lost(self, link: LinkId) -> bool: ...
    def set_parent(self, node: NodeId) -> None: ...
    def open_link(self, link: LinkId, parent: bool) -> None: ...
    def close_link(self, link: LinkId, reason: str, notify: bool = False) -> None: ...
    def adopt_link(self, link: LinkId, parent: bool) -> None: ...
    def retire_link(self, node: NodeId) -> None: ...
    def start_repair(self, lost: LinkId | None, old_path: Route) -> None: ...
    def become_root(self, state: TreeState) -> None: ...
    def relay_to_parent(
        self, message: wire.Message, sender: NodeId, receivers: int = 1, failed: Callable[[], None] | None = None
    ) -> None: ...
