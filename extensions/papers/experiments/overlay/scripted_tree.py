"""A tree whose links are cut and replaced by a script instead of a protocol.

cugola-frey-murphy-picco-dynamic-topology, section V-A. `Script` holds the whole tree, and notifies each node in the
same order as a tree protocol would. `Scripted` is one node's view.
"""

from collections.abc import Callable, Iterable, Iterator
from itertools import pairwise
from typing import Any

from roamcast.extensions.papers.exchange.interfaces import Plan
from roamcast.node.core.base.interfaces import TreeListener, TreeStatus
from roamcast.node.core.overlay.tree import Tree
from roamcast.node.types import LinkId, NodeId

type Edge = tuple[NodeId, NodeId]
type Notify = Callable[[NodeId, str, tuple[Any, ...]], None]  # node, notice of the core, its arguments


class Script:
    """A forest of nodes 0..n-1. `notify(node, notice, arguments)` is called for each notice; nothing is
    queued.

    With `rooted` (for routing that asks for the parent, hierarchical.py) a node hears tree_changed when its
    parent is another one.
    """

    def __init__(self, nodes: int, notify: Notify, rooted: bool = False) -> None:
        self.notify = notify
        self._rooted = rooted
        self._incarnations = 0
        self.neighbors: list[dict[NodeId, LinkId]] = [{} for _ in range(nodes)]
        self.links: dict[LinkId, None] = {}  # those that exist, oldest first
        self._parents: list[NodeId | None] | None = None
        self.planned: set[LinkId] = set()  # new links of exchanges that have neither committed nor fallen back

    def join(self, a: NodeId, b: NodeId) -> LinkId:
        """Add a link that replaces none. Raises ValueError if it would close a cycle."""
        before = self._current_parents()
        link = self._open(a, b)
        self._notify_parent_changes(before)
        for node in (a, b):
            self.notify(node, "gained", (link,))
        return link

    def cut(self, link: LinkId) -> None:
        """The link breaks, and both of its ends notice."""
        before = self._current_parents()
        del self.links[link]
        self._parents = None
        for node, far in (link[:2], link[1::-1]):
            del self.neighbors[node][far]
        for node in link[:2]:
            self.notify(node, "lost", (link, "scripted"))
        self._notify_parent_changes(before)

    def replace(self, reconfiguration_id: LinkId, near: Edge, far: Edge, name_path: bool = True) -> LinkId:
        """Replace a link that was cut: `near` = (its near end, near end of the new link), `far` likewise.

        Without `name_path`, as a tree that could not find out: path None, and the far old end is not notified. The new
        link may then join other parts than those of the lost one.
        """
        route = (*self.path(*near), *reversed(self.path(*far))) if name_path else None
        before = self._current_parents()
        new = self._open(near[1], far[1])
        self._notify_parent_changes(before)
        for node, role in ((near[0], "old_near"), (far[0], "old_far"), (near[1], "new_near"), (far[1], "new_far")):
            if name_path or role != "old_far":
                self.notify(node, "replaced", (reconfiguration_id, reconfiguration_id, new, route, role))
        for node in new[:2]:
            self.notify(node, "gained", (new,))
        return new

    def abandon(self, reconfiguration_id: LinkId, ends: Iterable[NodeId]) -> None:
        """The link will not be replaced."""
        for node in ends:
            self.notify(node, "abandoned", (reconfiguration_id,))

    def exchange(self, plan: Plan) -> bool:
        """Swap the links of a planned exchange in one step, without `lost` or `gained`; whether its new link is there.

        The first broker to commit makes the swap, unless another has fallen back or the cycle has broken.
        """
        if plan.new in self.planned and all(b in self.neighbors[a] for a, b in pairwise(plan.cycle)):
            self.planned.remove(plan.new)
            before = self._current_parents()
            a, b = plan.cycle[plan.old : plan.old + 2]
            del self.links[self.neighbors[a].pop(b)], self.neighbors[b][a]
            self._add(plan.new)
            self._notify_parent_changes(before)
        return plan.new in self.links

    def _open(self, a: NodeId, b: NodeId) -> LinkId:
        if b in self.component(a):
            raise ValueError(f"a link between {a} and {b} closes a cycle")
        self._incarnations += 1
        return self._add(LinkId.between(a, b, self._incarnations))

    def _add(self, link: LinkId) -> LinkId:
        a, b = link[:2]
        self.links[link] = None
        self.neighbors[a][b] = self.neighbors[b][a] = link
        self._parents = None
        return link

    def _current_parents(self) -> list[NodeId | None]:
        return [self.parent(node) for node in range(len(self.neighbors))] if self._rooted else []

    def _notify_parent_changes(self, before: list[NodeId | None]) -> None:
        for node, (old, new) in enumerate(zip(before, self._current_parents())):
            if old != new:
                self.notify(node, "tree_changed", ())

    def component(self, node: NodeId) -> list[NodeId]:
        """Return the node's component in breadth-first order."""
        found = [node]
        seen = {node}
        for one in found:
            for other in self.neighbors[one]:
                if other not in seen:
                    seen.add(other)
                    found.append(other)
        return found

    def path(self, a: NodeId, b: NodeId) -> tuple[NodeId, ...]:
        """Return the path from a to b, inclusive. Raises ValueError if there is none."""
        before: dict[NodeId, NodeId] = {b: b}
        todo = [b]
        for one in todo:
            if one == a:
                break
            for other in self.neighbors[one]:
                if other not in before:
                    before[other] = one
                    todo.append(other)
        if a not in before:
            raise ValueError(f"{a} and {b} are not connected")
        path = [a]
        while path[-1] != b:
            path.append(before[path[-1]])
        return tuple(path)

    def parent(self, node: NodeId) -> NodeId | None:
        """Return the next node toward the root, which is the component's lowest id."""
        if self._parents is None:
            self._parents = [None] * len(self.neighbors)
            seen = set()
            for root in range(len(self.neighbors)):
                if root not in seen:
                    for one in self.component(root):
                        seen.add(one)
                        for other in self.neighbors[one]:
                            if other not in seen:
                                self._parents[other] = one
        return self._parents[node]

    # ---- which link may replace a lost one -------------------------------------------------------
    def choices(self, reconfiguration_id: LinkId, degree: int) -> Iterator[tuple[Edge, Edge]]:
        """Yield (near, far) for `replace`, for each link that reconnects the lost link's ends within `degree`.

        The lost link is included. Nothing is yielded if its ends are connected.
        """
        a, b = reconfiguration_id[:2]
        near_side = self.component(a)
        if b in near_side:
            return
        far_side = [node for node in self.component(b) if len(self.neighbors[node]) < degree]
        for near in near_side:
            if len(self.neighbors[near]) < degree:
                for far in far_side:
                    yield (a, near), (b, far)


class StaticTree(Tree):
    """One node's position in a tree whose links the simulator opens and closes directly."""

    def __init__(self) -> None:
        super().__init__()
        self.parent: NodeId | None = None
        self.depth = 0

    def status(self) -> TreeStatus:
        return TreeStatus(0, self.depth, self.parent, False)


class Scripted(Tree):
    """One node's tree protocol, which relays the script's notifications."""

    def __init__(self, local: NodeId, script: Script, listener: TreeListener) -> None:
        super().__init__()
        self._local = local
        self._script = script
        self._listener = listener
        self._old: LinkId | None = None  # of the exchange that this node is held for, at an old end
        self._committed = False

    def status(self) -> TreeStatus:
        path = [self._local]
        while (parent := self._script.parent(path[-1])) is not None:
            path.append(parent)
        return TreeStatus(path[-1], len(path) - 1, path[1] if len(path) > 1 else None, False)

    def notice(self, name: str, arguments: tuple[Any, ...]) -> None:
        """A notice of the script: lost, gained, replaced, abandoned or tree_changed."""
        getattr(self._listener, name)(*arguments)

    # ---- a planned exchange (`node.overlay.ExchangeableTree`): any node can link to any ---------------------------
    def link_to(self, node: NodeId) -> LinkId | None:
        return self._script.neighbors[self._local].get(node)

    def may_link(self, node: NodeId) -> bool:
        return node < len(self._script.neighbors)

    def hold(self, plan: Plan) -> bool:
        if plan.at == 0:
            self._script.planned.add(plan.new)
        self._old = self.link_to(plan.inward) if plan.is_old_end else None
        self._committed = False
        return True

    def commit(self, plan: Plan) -> bool:
        self._committed = self._script.exchange(plan)
        return self._committed

    def release(self, plan: Plan) -> None:
        """After a swap, a node that falls back loses the old link, and takes the new one with it."""
        if self._committed:
            return
        self._script.planned.discard(plan.new)
        if self._old is not None and self._old not in self._script.links:
            self._script.notify(self._local, "lost", (self._old, "scripted"))
        if plan.is_new_end:
            self.link_failed(plan.new, "exchange")

    def missed(self, plan: Plan) -> None:
        """`release` has seen that already."""

    def link_failed(self, link: LinkId, reason: str) -> None:
        if link in self._script.links:
            self._script.cut(link)
