"""The state machine and the height of a MAODV node, and the tree operations that its subprotocols share."""

from collections.abc import Callable
from enum import auto
from typing import Final, Protocol

from roamcast.node import wire
from roamcast.node.types import LinkId, NodeId, Route
from roamcast.node.util.fsm import State, Transitions

MAX_PATH = 64  # node ids in a root path, a reconfiguration path or the route of a JOIN
REQUEST_MASK: Final = 0xFFFFFFFF  # the numbers of route requests and joins have 32 bits
MODULUS: Final = 2**64  # heights compare like serial numbers (RFC 1982), so a forged one cannot exhaust them
HOP_GAP: Final = 16  # between a parent and its child, after a beacon
BEACON_RISE: Final = 256 * HOP_GAP  # of a leader per periodic beacon, which restores the gaps at every depth


class Height:
    """The height of one incarnation of a node, by which it knows locally that it is not below another node.

    A height never falls, and stays below the parent's. A higher node is therefore no descendant: this is the
    feasibility condition of Babel (RFC 8966, section 3.5.1), with sequence number and metric in one number. As in Split
    Label Routing (Mosko and Garcia-Luna-Aceves, ICDCS 2005), gaps between the heights leave room for repairs.
    Arguments are taken modulo MODULUS.
    """

    def __init__(self) -> None:
        self.value = 0

    def reaches(self, height: int) -> bool:
        """Return whether this height is at least the given one."""
        return (self.value - height) % MODULUS < MODULUS // 2

    def raise_to(self, height: int) -> None:
        """Rise unless already as high. The node must be a root, or know that its parent is higher than `height`."""
        if not self.reaches(height):
            self.value = height % MODULUS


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
