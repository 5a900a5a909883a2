"""The tree's part in a planned exchange (node/exchange/): parent pointers turn, and no cycle can form.

The old link hangs the *lower* side of the cycle from the *upper* one. When its child end u commits, it turns its
pointer outward and sends TURN ahead of the exchange's own message. Each broker that got a TURN does the same, until
the lower new end P takes the upper new end Q as its parent. Only u needs to know which side it is on, and it knows by
its own pointer. No message leaves the cycle.

Why no cycle can form. In the terms of join.py this is a JOIN of the root u, and TURN is its ACTIVATE. Its walk is
replaced by the locks. The new link exists only if all brokers of the cycle have committed, and none commits before
all are locked or after it has lost a link of the cycle. So at some instant t0 the whole cycle is locked and intact, and
u's pointer is on the old link. Count that link as cut at t0: Q is then not below u. It remains to show that Q never
gets there before the new link exists.

- A JOIN gets below u only by a walk through u or, after the turn, through P and Q. From its lock on, u refuses walks,
  and it turns the GRANT of every earlier walk into a refusal. A turned pointer sends a walk back to where it has
  been, and Q takes none from P before the new link exists.
- A JOIN whose GRANT passed u before the lock is not that of Q's own root, nor of one that Q's root is promised to:
  u and Q had the same root at t0, and join.py shows that no root is promised to a node below itself.
- Another exchange moves nodes only within the tree in which its own cycle was intact, and shares no broker with this
  one while both are locked.

An exchange that stops halfway leaves a link that is the pointer of both its ends, or a pointer over a link that the far
end does not hold. The first is closed here, the second by the channel or by `missed`, and the tree repairs the break.
"""

from __future__ import annotations

from typing import Protocol

from roamcast.node import wire
from roamcast.node.interfaces import LinkHandlers
from roamcast.node.overlay import Context, Plan
from roamcast.node.overlay.degree import can_add_link
from roamcast.node.overlay.maodv.join import Join
from roamcast.node.overlay.maodv.state import Position
from roamcast.node.types import LinkId, NodeId

BROKEN = "exchange"  # why a link is lost that an unfinished exchange has made useless


class Turnable(Position, Protocol):
    def forget(self, node: NodeId) -> None: ...
    def adopt(self, link: LinkId, parent: bool) -> None: ...


class Turn:
    """`overlay.ExchangeableTree` for `maodv`."""

    def __init__(self, ctx: Context, tree: Turnable, join: Join) -> None:
        self._endpoint, self._neighbors, self._channels = ctx.endpoint, ctx.neighbors, ctx.channels
        self._tree, self._join = tree, join
        self._plan: Plan | None = None  # held, and not committed yet
        self._lower = False  # this broker is known to be on the lower side
        self._void = False  # its pointer has moved since the lock
        self._old: tuple[Plan, LinkId] | None = None  # the old link of the last plan in which this was an end of it
        self.link_handlers: LinkHandlers = {wire.Turn: self._turn}

    def link_to(self, node: NodeId) -> LinkId | None:
        return self._tree.links.get(node)

    def may_link(self, node: NodeId) -> bool:
        links = self._tree.links
        return node in self._neighbors.two_way and node not in links and can_add_link(self._endpoint, len(links))

    def hold(self, plan: Plan) -> bool:
        tree = self._tree
        if self._plan is not None or not tree.settled or not self._fits(plan):
            return False
        self._plan, self._void = plan, False
        self._lower = plan.is_old_end and tree.parent == plan.inward
        if plan.is_old_end:
            self._old = plan, tree.links[plan.inward]
        if self._lower:
            self._join.close_way()
        return True

    def _fits(self, plan: Plan) -> bool:
        links = self._tree.links
        return plan.inward in links and (self.may_link(plan.outward) if plan.is_new_end else plan.outward in links)

    def moved(self) -> None:
        """The pointer has changed. The old link may then hang the other way round than its ends believe."""
        self._void = self._plan is not None and (self._plan.is_old_end or self._lower)

    def commit(self, plan: Plan) -> bool:
        tree, lower = self._tree, self._lower
        if plan != self._plan or self._void or not self._fits(plan):
            return False
        self._end()
        if plan.is_old_end:
            tree.forget(plan.inward)
        if plan.is_new_end:
            tree.adopt(plan.new, parent=lower)
        elif lower:
            self._channels.send([tree.links[plan.outward]], wire.Turn(plan.new.link_token))
            tree.set_parent(plan.outward)
        return True

    def release(self, plan: Plan) -> None:
        if plan != self._plan:
            return
        turning = self._lower and not plan.is_old_end
        self._end()
        if turning and self._tree.parent == plan.inward:
            self._tree.lose(self._tree.links[plan.inward], BROKEN, tell=True)

    def _end(self) -> None:
        self._plan, self._lower = None, False
        self._join.open_way()

    def missed(self, plan: Plan) -> None:
        """Elsewhere than at an old end, a TURN says so too if it matters."""
        if self._old is not None and self._old[0] == plan:
            self._tree.lose(self._old[1], BROKEN, tell=True)

    def _turn(self, link: LinkId, message: wire.Turn) -> None:
        plan, far = self._plan, link.other_end(self._endpoint.local.node)
        if far != self._tree.parent or self._tree.links.get(far) != link:
            self._endpoint.dropped("not_parent")
        elif (
            plan is not None
            and plan.new.link_token == message.link_token
            and plan.inward == far
            and not plan.is_old_end
        ):
            self._lower = True
        else:
            self._tree.lose(link, BROKEN, tell=True)  # its ends point at each other, and nobody will turn this one
