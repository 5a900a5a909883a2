"""The base class of repairs: what they read of the tree, what they are told, and what they can do.

The built-in repairs are in node/repair/. The tree knows only this class.
"""

from collections.abc import Callable, Iterable
from functools import partial
from typing import ClassVar, NamedTuple, Protocol

from roamcast.node.core.overlay import Context
from roamcast.node.core.parts.part import Part
from roamcast.node.schema.plugins import PluginCrash
from roamcast.node.tree.discovery import RequestId, RouteRequest
from roamcast.node.tree.parents import Parents, link_cost
from roamcast.node.tree.search import Candidate, Search
from roamcast.node.tree.state import SEEKING, TreeNode
from roamcast.node.types import LinkId, NodeId, Route

type SwitchParent = Callable[[tuple[NodeId, ...], Callable[[str], None]], None]  # see `Repair.switch_parent`


class NeighborStatus(NamedTuple):
    """A neighbor's place in its tree, by its latest beacon."""

    leader: int  # the root of its tree
    depth: int  # hops from there
    seeking: bool  # that root has lost its parent


class RepairedTree(TreeNode, Protocol):
    """The interface of `tree.Maodv` for its repair."""

    parents: Parents
    switch_parent: SwitchParent | None  # if the network exchanges links

    def open_search(self) -> Search | None: ...
    def probe(self, neighbor: NodeId, tries: int) -> None: ...
    def link_failed(self, link: LinkId, reason: str) -> None: ...


class Repair(Part):
    """Decides when a node leaves its parent, and how it finds a new one. It has the members of `Part`.

    Whatever it decides, the node keeps the tree free of cycles, and writes the records that the tables need.

    Attributes:
        uses: May also list "exchanges", for `switch_parent`.
        joins_locally: Whether the nearest node that can rule out a cycle grants a join, in place of the root. This
            is faster, and does not apply in a network with exchanges. Set this in the class body.
    """

    joins_locally: ClassVar[bool] = False
    _offered_services = (*Part._offered_services, "exchanges")

    # ---- what a repair is told
    def on_beacon_heard(self, neighbor: int) -> None:
        """Called after each beacon of a neighbor, which `status_of` and `last_signal` then describe."""

    def on_parent_check(self) -> None:
        """Called about once per `hello_interval` while the node has a parent, after a neighbor's beacon."""

    def on_suspected(self, neighbor: int, tries: int) -> None:
        """Called when a neighbor has been silent for unusually long. By default, this calls `probe`.

        It takes `tries` unanswered attempts to tell a lost neighbor from bad luck.
        """
        self.probe(neighbor, tries)

    def on_parent_lost(self, search: Search) -> None:
        """Called when the link to the parent has closed. The search lasts until a join or `become_leader`. Required."""
        raise NotImplementedError

    def on_child_lost(self, child: int, reason: str) -> None:
        """Called when the link to a child has closed. `reason` is that of the record `link_lost`."""

    def on_route_request(self, request: RouteRequest) -> None:
        """Called once for each route request from another subtree. By default, the node replies."""
        request.reply()

    def on_candidate(self, search: Search, candidate: Candidate) -> None:
        """Called for each reply to this node's requests. By default, this appends it to `search.candidates`."""
        search.candidates.append(candidate)

    def on_joined(self, candidate: Candidate) -> None:
        """Called after a join has ended the search."""

    def on_join_failed(self, search: Search, reason: str) -> None:
        """Called when a join has failed. By default, the node becomes a leader.

        `reason` is "met" (the link would close a cycle), "busy" (the other root is joining too), "gone" (the route is
        broken), "far" (the other tree is too deep) or "timeout". Among many neighbors, "gone" and "timeout" are
        reported after a random delay, for which the node uses the search's timer.
        """
        search.become_leader()

    # ---- what it is asked
    def should_rebroadcast(self, orphan: int, hops: int) -> bool:
        """Return whether to repeat the request of an ancestor that is `hops` above. By default, to `request_hops`."""
        return bool(hops <= self.parameters.request_hops)

    def should_forward_reply(self, request_id: RequestId, candidate: Candidate) -> bool:
        """Return whether to pass a reply on towards its orphan. By default, always."""
        return True

    def merge_cost(self, neighbor: int) -> int:
        """Return how many hops, from 1 to 255, the link to a neighbor counts when two trees merge. By default, 1."""
        return 1

    # ---- what it reads
    @property
    def search(self) -> Search | None:
        """The search under way, if any."""
        return self.__tree.open_search()

    @property
    def parent(self) -> int | None:
        """This node's parent, or None at a root."""
        return self.__tree.parent

    @property
    def children(self) -> list[int]:
        """This node's children, sorted."""
        return sorted(node for node in self.__tree.links if node != self.__tree.parent)

    @property
    def root_path(self) -> Route:
        """This node and its ancestors, nearest first. After a change of parent, it is stale for a moment."""
        return self.__tree.root_path

    @property
    def depth(self) -> int:
        """The hops from this node to its root."""
        return self.__tree.depth

    @property
    def leader(self) -> int:
        """The root of this node's tree, even if that has lost its parent."""
        return self.__tree.leader

    @property
    def has_leader(self) -> bool:
        """Whether this node is a leader, or knows that it is connected to one."""
        return self.__tree.has_leader

    @property
    def is_seeking(self) -> bool:
        """Whether this node or its root is searching for a parent."""
        return self.__tree.state in SEEKING

    @property
    def has_exchanges(self) -> bool:
        """Whether a setting or a plug-in makes the network exchange working links."""
        return self.__has_exchanges

    def status_of(self, neighbor: int) -> NeighborStatus | None:
        """Return a neighbor's place in its tree, or None if the node is no neighbor."""
        hello = self.__tree.neighbor_statuses.get(neighbor)
        return None if hello is None else NeighborStatus(hello.leader, hello.depth, hello.seeking)

    def link_quality(self, neighbor: int) -> float:
        """Return the chance that a frame and its acknowledgement cross a link (1 / ETX), by the beacons heard."""
        return 1 / self.__ctx.neighbors.etx(neighbor)

    def link_cost(self, neighbor: int) -> int:
        """Return a link's cost in lossless hops: 1, plus 4 for each expected retransmission (ETX - 1)."""
        return link_cost(self.__ctx.neighbors.etx(neighbor))

    def is_fading(self, neighbor: int) -> bool:
        """Return whether many of a neighbor's latest beacons are missing. `link_cost` takes longer to show this."""
        return self.__ctx.neighbors.is_fading(neighbor)

    def likely_parents(self, max_cost: float = 8.0) -> list[int]:
        """Return up to two neighbors that have a leader and are at most one hop deeper than this node is, or was.

        The best by depth plus `link_cost` comes first. Tree neighbors and links above `max_cost` are left out.
        """
        search = self.search
        if search is None:
            return self.__tree.parents.likely(self.depth, self.root_path, max_cost)
        return self.__tree.parents.likely(search.old_depth, search.old_path, max_cost)

    def slowdown(self) -> float:
        """Return the factor, at least 1, by which congestion lengthens a handshake."""
        return self.__ctx.relay.slowdown()

    def is_channel_quiet(self) -> bool:
        """Return whether there has been too little traffic lately to explain lost beacons."""
        return self.__ctx.relay.was_quiet()

    def is_channel_busy(self) -> bool:
        """Return whether traffic takes much of the airtime."""
        return self.__ctx.relay.is_busy()

    # ---- what it can do, besides the methods of a search
    def probe(self, neighbor: int, tries: int) -> None:
        """Test the tree link to a neighbor, if any, and close it after `tries` unanswered attempts."""
        self.__tree.probe(neighbor, tries)

    def drop_link(self, neighbor: int, lossy: bool = False) -> None:
        """Close the tree link to a neighbor, if any. For the parent, `on_parent_lost` runs before this returns.

        The tables count this as a break. The record `link_lost` gives the reason "lossy" or "dropped".
        """
        if neighbor in self.__tree.links:
            self.__tree.link_failed(self.__tree.links[neighbor], "lossy" if lossy else "dropped")

    def switch_parent(self, neighbors: Iterable[int], done: Callable[[str], None] | None = None) -> None:
        """Exchange the link to the parent for one to the best of these neighbors. Needs "exchanges" in `uses`.

        The old link carries events until the new one does, and the tables count no break and no repair. A neighbor
        qualifies if it is in this tree but not below this node, and its link is not weak. The best has the highest
        quality and the least depth.

        `done` is called later with "done", "no_spare" (no neighbor qualified), "busy" (this node has no parent, or
        another change is under way), or another outcome of the record `exchange_ended`.
        """
        if "exchanges" not in self.uses or self.__tree.switch_parent is None:
            raise ValueError(f'{type(self).__name__} switches its parent, so add "exchanges" to its `uses`')
        report = partial(self.__report, done)
        self.__tree.switch_parent(tuple(neighbors), report)

    # ---- the node's side
    def _attach_tree(self, ctx: Context, tree: RepairedTree) -> None:
        self.__ctx = ctx
        self.__tree = tree
        self.__has_exchanges = "exchanges" in ctx.endpoint.config.features()

    def __report(self, done: Callable[[str], None] | None, outcome: str) -> None:
        if done is not None:
            self.call_later(0.0, partial(done, outcome))


def checked_merge_cost(repair: Repair, neighbor: int) -> int:
    """Return the repair's `merge_cost`. Raises PluginCrash if a message cannot carry it."""
    cost = repair.merge_cost(neighbor)
    if type(cost) is not int or not 1 <= cost <= 255:
        raise PluginCrash(f"{type(repair).__name__}.merge_cost returned {cost!r}; expected an integer from 1 to 255")
    return cost
