"""Reversal of parent pointers in a planned exchange.

The subtree below the old link is rerooted at the new link. When the child end of the old link commits, it makes the
next broker of the cycle its parent and sends it TURN. Each receiver does the same at its own commit, up to the new
link. If the reversal stops halfway, the inconsistent link is closed and repaired like any other.

Where joins rely on heights (`Height`), the exchange keeps their order. The child end of the old link stops rising, and
HEIGHT takes its height around the cycle. The path down to the new parent rises at LOCK, and the reversed path at TURN.

docs/development/loop-freedom.md shows why concurrent joins cannot close a cycle.
"""

from typing import NamedTuple

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.exchange.interfaces import Plan
from roamcast.node.core.base.component import Component
from roamcast.node.core.overlay import can_add_link
from roamcast.node.tree.tree import Maodv
from roamcast.node.types import LinkId, NodeId
from roamcast.node.util.containers import BoundedDict

MAX_HEIGHTS = 16  # Most exchanges whose HEIGHT is remembered.


class _OldLink(NamedTuple):
    """The link that a plan removes, at one of its ends."""

    plan: Plan
    link: LinkId


class Reroot(Component):
    """The `ExchangeableTree` operations of the MAODV tree."""

    def __init__(self, tree: Maodv) -> None:
        super().__init__()
        ctx = tree.context
        self._endpoint = ctx.endpoint
        self._ctx = ctx
        self._tree = tree
        self._join = tree.join
        self._plan: Plan | None = None  # held, but not yet committed
        self._below = False  # this broker is known to be below the old link of the held plan
        self._invalidated = False
        self._old_link: _OldLink | None = None  # from the last plan in which this broker was an old end
        self._keeps_heights = "exchanges" not in ctx.endpoint.config.features()  # otherwise only roots grant joins
        self._base_heights: BoundedDict[tuple[NodeId, int], int] = BoundedDict(MAX_HEIGHTS)  # by sender and link token
        self.link_handlers = {wire.Turn: self.on_turn, wire.Height: self.on_height}
        tree.parent_observers.append(self.parent_changed)

    def link_to(self, node: NodeId) -> LinkId | None:
        return self._tree.links.get(node)

    def may_link(self, node: NodeId) -> bool:
        links = self._tree.links
        return node in self._ctx.neighbors.two_way and node not in links and can_add_link(self._endpoint, len(links))

    def hold(self, plan: Plan) -> bool:
        tree = self._tree
        if self._plan is not None or not tree.has_leader or not self._is_feasible(plan):
            return False
        if self._keeps_heights and not self._prepare_height(plan):
            return False
        self._plan = plan
        self._invalidated = False
        self._below = plan.is_old_end and tree.parent == plan.inward
        if plan.is_old_end:
            self._old_link = _OldLink(plan, tree.links[plan.inward])
        if self._below:
            self._join.block_walks()
        return True

    def commit(self, plan: Plan) -> bool:
        tree = self._tree
        below = self._below
        if plan != self._plan or self._invalidated or not self._is_feasible(plan):
            return False
        if below and self._keeps_heights and not self._reverse_height(plan):
            return False
        self._unlock()
        if plan.is_old_end:
            tree.retire_link(plan.inward)
        if plan.is_new_end:
            tree.adopt_link(plan.new, parent=below)
        elif below:
            self._ctx.channels.send([tree.links[plan.outward]], wire.Turn(plan.new.link_token))
            tree.set_parent(plan.outward)
        return True

    def release(self, plan: Plan) -> None:
        if plan != self._plan:
            return
        received_turn = self._below and not plan.is_old_end
        self._unlock()
        if received_turn and self._tree.parent == plan.inward:
            self._tree.close_link(self._tree.links[plan.inward], "exchange", notify=True)

    def missed(self, plan: Plan) -> None:
        if self._old_link is not None and self._old_link.plan == plan:  # `on_turn` handles the other links
            self._tree.close_link(self._old_link.link, "exchange", notify=True)

    def link_failed(self, link: LinkId, reason: str) -> None:
        self._tree.link_failed(link, reason)

    def parent_changed(self) -> None:
        """Invalidate a held plan that depends on the direction of the parent pointer."""
        self._invalidated = self._plan is not None and (self._plan.is_old_end or self._below)

    def on_turn(self, link: LinkId, message: wire.Turn) -> None:
        peer = link.other_end(self._endpoint.local.node)
        if peer != self._tree.parent or self._tree.links.get(peer) != link:
            self._endpoint.dropped("not_parent")
        elif self._expects_turn(peer, message):
            self._below = True
        else:  # each end is now the other's parent, and no commit will resolve that
            self._tree.close_link(link, "exchange", notify=True)

    def _expects_turn(self, peer: NodeId, message: wire.Turn) -> bool:
        plan = self._plan
        if plan is None or plan.is_old_end:
            return False
        return plan.new.link_token == message.link_token and plan.inward == peer

    def on_height(self, link: LinkId, message: wire.Height) -> None:
        peer = link.other_end(self._endpoint.local.node)
        self._base_heights.put((peer, message.link_token), message.height)

    def _received_base(self, plan: Plan) -> int | None:
        """Return the height of the old link's child end, if HEIGHT has brought it."""
        return self._base_heights.get((plan.inward, plan.new.link_token))

    def _prepare_height(self, plan: Plan) -> bool:
        """Make room for the reversed path below the new parent. Return False if this broker cannot rise enough."""
        tree = self._tree
        if plan.left:
            if tree.parent != plan.inward:
                return False
            if plan.is_old_end:
                # The pin outlasts a refusal, so that the leader's next beacon makes room for another attempt.
                tree.pinned_link = tree.links[plan.inward]
                self._send_height(plan, plan.inward, tree.height.value)
            return True
        base = self._received_base(plan)
        if base is None:
            return False
        if tree.parent != plan.outward:  # the rest of the cycle lies below this broker
            needed = base + plan.old + len(plan.cycle) - plan.at
            is_idle_root = tree.parent is None and not self._join.pending
            if tree.parent == plan.inward or is_idle_root:
                tree.height.raise_to(needed)
            if not tree.height.reaches(needed):
                return False
        if not plan.is_new_end:
            self._send_height(plan, plan.outward, base)
        return True

    def _reverse_height(self, plan: Plan) -> bool:
        """Rise just above the former parent. Return False if this broker is too high for its new parent."""
        height = self._tree.height
        base = height.value if plan.is_old_end else self._received_base(plan)
        if base is None:
            return False
        hops_from_old_end = plan.old - plan.at
        needed = base + hops_from_old_end
        if height.reaches(needed + 1):
            return False
        height.raise_to(needed)
        if not plan.is_new_end:
            self._send_height(plan, plan.outward, base)
        return True

    def _send_height(self, plan: Plan, to: NodeId, base: int) -> None:
        self._ctx.channels.send([self._tree.links[to]], wire.Height(plan.new.link_token, base))

    def _is_feasible(self, plan: Plan) -> bool:
        links = self._tree.links
        if plan.inward not in links:
            return False
        if plan.is_new_end:
            return self.may_link(plan.outward)
        return plan.outward in links

    def _unlock(self) -> None:
        self._plan = None
        self._join.unblock_walks()
