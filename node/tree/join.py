"""Loop-free activation of a new tree link.

cugola-murphy-picco-mobile-environment, section 5.1.1, avoids loops by comparing depths. That fails when repairs
overlap: two orphans of equal depth can adopt each other. This handshake replaces the paper's activation message:

    r ---- route ---- P ==== Q ---- walk ---- h      r joins the tree of root h over the new link P-Q

1. JOIN follows its route down from r to Q. It then walks up the parent pointers, recording each node.
2. The first node that is high enough above r (state.py) answers GRANT, which raises the nodes on its way back to Q.
   Q adds the new link's token. If no node is high enough, h rises and grants. It answers REFUSE instead while its own
   JOIN is pending, or if it is an orphan with a higher id than r. A walk that would revisit a node is refused too.
3. If the JOIN has not timed out, r commits. ACTIVATE reverses the parent pointers from r to P and opens the link.
4. After a repair, REPLACED informs the rest of the reconfiguration path.

Only h grants in a network with exchanges, on a fixed network, and unless the repair sets `joins_locally`.
docs/development/loop-freedom.md has the proof and its premises.
"""

import math
from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.core.base.component import HopHandlers
from roamcast.node.core.overlay import Context, can_add_link
from roamcast.node.environment import Timer
from roamcast.node.mypyc import mypyc_attr
from roamcast.node.tree.state import MAX_PATH, REQUEST_MASK, TreeNode, TreeState
from roamcast.node.types import LinkId, NodeId, Peer, Route, has_loop, route_index
from roamcast.node.util.containers import BoundedDict, SeenSet

MAX_WALK = 128  # nodes
HOPS_PER_TIMEOUT = 10  # covered by one `join_wait`
MAX_INCOMING = 8  # joins remembered per neighbor
MAX_NEAR_ENDS = 512  # neighbors whose joins are remembered
MAX_VALID_WALKS = 128

type JoinId = tuple[NodeId, int]  # originator, request number
# Receives "joined", "timeout" or a refusal: "busy", "met" (a loop), "gone" (a broken route) or "far" (MAX_WALK).
type Callback = Callable[[str], None]


class _Outgoing(NamedTuple):
    """This root's pending join."""

    message: wire.Join
    done: Callback
    started_at: float


class _Incoming(NamedTuple):
    """A join whose new link ends at this node, Q."""

    lost: LinkId | None
    path: Route
    expires_at: float = 0.0
    link_token: int = 0  # nonzero once granted


def roles(node: NodeId, lost: LinkId, route: Route) -> list[str]:
    """Return the roles that a node on a join's route has in the replacement of `lost`."""
    found = []
    if node == route[0] and lost.has_end(node):
        found.append("old_near")
    if node == route[-2]:
        found.append("new_near")
    elif node == route[-1]:
        found.append("new_far")
        if lost.has_end(node):
            found.append("old_far")
    return found or ["on_path"]


def _lost_link(message: wire.Join | wire.Activate) -> LinkId | None:
    if message.reconfiguration_id is None:
        return None
    return LinkId(*message.reconfiguration_id)


def _join_id(message: wire.Join | wire.Grant) -> JoinId:
    return message.route[0], message.request


def _chain(message: wire.Join | wire.Grant | wire.Refuse) -> Route:
    """Return all nodes from r to the end of the walk. Q ends the route and starts the walk."""
    return (*message.route, *message.walk[1:])


def _is_connected(message: wire.Join | wire.Grant | wire.Refuse) -> bool:
    """Return whether the route has a link P-Q, and any walk starts at Q."""
    if len(message.route) < 2:
        return False
    return not message.walk or message.walk[0] == message.route[-1]


def _height_to_grant(message: wire.Join) -> int:
    """Return the height at which the walk's last node has room below it for all nodes back to r."""
    return message.height + len(message.route) + len(message.walk) - 2


@mypyc_attr(allow_interpreted_subclasses=True)
class Join:
    """Originates this root's joins, and forwards or answers those of other roots."""

    def __init__(self, ctx: Context, tree: TreeNode) -> None:
        self._endpoint = ctx.endpoint
        self._neighbors = ctx.neighbors
        self._relay = ctx.relay
        self._listener = ctx.listener
        self._env = ctx.endpoint.env
        self._config = ctx.endpoint.config
        self._local = ctx.endpoint.local.node
        self._tree = tree
        self.grants_locally = False  # set by a tree that keeps the order of the heights
        self._request = self._env.random.getrandbits(31)  # so that replies to an earlier incarnation do not match
        self.pending: _Outgoing | None = None
        self.granted_as_orphan = False  # reset by each repair
        self._timer: Timer | None = None
        self._incoming: BoundedDict[NodeId, BoundedDict[JoinId, _Incoming]] = BoundedDict(MAX_NEAR_ENDS)  # by P
        self._blocked = False
        self._valid_walks: SeenSet[JoinId] | None = None  # those since the last `block_walks`, if there was one
        self.relay_handlers: HopHandlers = {
            wire.Join: self._on_join,
            wire.Grant: self._on_reply,
            wire.Refuse: self._on_reply,
            wire.Activate: self._on_activate,
            wire.Replaced: self._on_replaced,
        }

    def start(
        self, route: Route, lost: LinkId | None, path: Route | None, hops: int, done: Callback, limit: float = math.inf
    ) -> None:
        """Send a JOIN along `route` (r, ..., P, Q). `done` is called once, asynchronously, within `limit` seconds.

        A repair passes the `lost` link and the reconfiguration `path`, if known. `hops` estimates the distance to h.
        """
        self._request = (self._request + 1) & REQUEST_MASK
        message = wire.Join(self._request, lost, path or (), route, (), self._tree.height.value)
        self.pending = _Outgoing(message, done, self._env.now())
        finish = partial(self._finish, self.pending)
        if self._next_hop(route, 0) is None:
            self._timer = self._env.call_later(0.0, lambda: finish("gone"))
        else:
            self._timer = self._env.call_later(min(self._timeout(hops), limit), lambda: finish("timeout"))
            self._relay.send(route[1], message, lambda: finish("gone"))

    def cancel(self) -> None:
        """Discard the pending join without calling its callback."""
        self.pending = None
        if self._timer is not None:
            self._timer.cancel()

    def expire(self) -> None:
        """Time out the pending join, if any."""
        if self.pending is not None:
            self._finish(self.pending, "timeout")

    def expire_early(self, hops: int) -> None:
        """Time out the pending join if it has already taken longer than a join over `hops` hops may."""
        if self.pending is not None and self._env.now() - self.pending.started_at > self._timeout(hops):
            self._finish(self.pending, "timeout")

    def block_walks(self) -> None:
        """Refuse walks during an exchange, and invalidate those that have already passed this node."""
        self._blocked = True
        self._valid_walks = SeenSet(MAX_VALID_WALKS)

    def unblock_walks(self) -> None:
        self._blocked = False

    def has_capacity(self, node: NodeId, parent: bool = False) -> bool:
        """Return whether a link to `node` may open. Beyond `max_links`, one link is reserved for a parent."""
        if self._tree.suspended:
            return False
        if node in self._tree.links:
            return True
        counted_links = len(self._tree.links)
        if parent:
            counted_links -= 1
        return can_add_link(self._endpoint, counted_links)

    def _timeout(self, hops: int) -> float:
        return self._config.join_wait * self._relay.slowdown() * max(1.0, hops / HOPS_PER_TIMEOUT)

    def _finish(self, join: _Outgoing, outcome: str) -> None:
        if join is self.pending:
            self.cancel()
            join.done(outcome)

    def _next_hop(self, route: Route, index: int) -> NodeId | None:
        """Return the node after `index`, provided that it is a child or, on the last hop, a possible parent."""
        node = route[index + 1]
        is_near_end = index + 2 == len(route)
        if is_near_end:
            is_usable = self._may_become_parent(node)
        else:
            is_usable = self._tree.is_child(node)
        return node if is_usable else None

    def _may_become_parent(self, node: NodeId) -> bool:
        if node not in self._neighbors.two_way or node == self._tree.parent:
            return False
        return self.has_capacity(node, parent=True)

    # ---- step 1: JOIN
    def _on_join(self, sender: Peer, message: wire.Join) -> None:
        walk = message.walk
        chain = _chain(message)
        if not _is_connected(message) or has_loop(chain):
            self._endpoint.dropped("bad_route")
        elif not walk:
            self._follow_route(message, sender.node)
        elif self._local in chain:
            self._refuse(message, sender.node, "met")
        elif not self._tree.is_child(sender.node) or walk[-1] != sender.node:
            self._refuse(message, sender.node, "gone")
        else:
            self._walk(message._replace(walk=(*walk, self._local)), sender.node)

    def _follow_route(self, message: wire.Join, sender: NodeId) -> None:
        route = message.route
        index = route_index(route, self._local, sender)
        is_far_end = index + 1 == len(route)
        if not index:
            self._endpoint.dropped("bad_route")
        elif is_far_end and self.has_capacity(sender):
            self._store_incoming(message, _Incoming(_lost_link(message), message.path))
            self._walk(message._replace(walk=(self._local,), path=()), sender)
        elif is_far_end or self._tree.parent != sender or self._next_hop(route, index) is None:
            self._refuse(message, sender, "gone")
        else:
            self._relay.send(route[index + 1], message, lambda: self._refuse(message, sender, "gone"))

    def _walk(self, message: wire.Join, sender: NodeId) -> None:
        """Continue a walk whose last entry is this node."""
        parent = self._tree.parent
        if self._blocked:
            self._refuse(message, sender, "busy")
            return
        if self._valid_walks is not None:
            self._valid_walks.add_if_new(_join_id(message))
        if self.grants_locally and self._tree.height.reaches(_height_to_grant(message)):
            self._end_walk(message)
        elif parent is None:
            self._reply_as_root(message, sender)
        elif parent in message.walk or parent in message.route:
            self._refuse(message, sender, "met")
        elif len(message.walk) >= MAX_WALK:
            self._refuse(message, sender, "far")
        else:
            self._tree.relay_to_parent(message, sender, failed=lambda: self._refuse(message, sender, "gone"))

    def _store_incoming(self, message: wire.Join | wire.Grant, join: _Incoming) -> None:
        near_end = message.route[-2]
        expires_at = self._env.now() + self._timeout(MAX_PATH + MAX_WALK)
        joins = self._incoming_from(near_end)
        joins.put(_join_id(message), join._replace(expires_at=expires_at))
        self._incoming.put(near_end, joins)

    def _incoming_from(self, near_end: NodeId) -> BoundedDict[JoinId, _Incoming]:
        return self._incoming.get(near_end) or BoundedDict(MAX_INCOMING)

    # ---- step 2: GRANT or REFUSE
    def _reply_as_root(self, message: wire.Join, sender: NodeId) -> None:
        orphan = self._tree.state is TreeState.ORPHAN
        if not orphan:  # a slow merge must not block the repairs of others
            self.expire_early(HOPS_PER_TIMEOUT)
        is_higher_orphan = orphan and message.route[0] < self._local  # orphans gather under the lowest id
        if self.pending or is_higher_orphan:
            self._refuse(message, sender, "busy")
        else:
            self._tree.height.raise_to(_height_to_grant(message))
            self._end_walk(message)

    def _end_walk(self, message: wire.Join) -> None:
        self.granted_as_orphan |= self._tree.state is TreeState.ORPHAN
        self._grant(wire.Grant(message.request, message.route, message.walk, 0, message.height))

    def _refuse(self, message: wire.Join | wire.Grant, previous_hop: NodeId, reason: str) -> None:
        self._relay.send(previous_hop, wire.Refuse(message.request, message.route, message.walk, reason))

    def _on_reply(self, sender: Peer, message: wire.Grant | wire.Refuse) -> None:
        chain = _chain(message)
        if not self._is_valid_reply(message, chain, sender.node):
            self._endpoint.dropped("bad_route")
            return
        index = chain.index(self._local)
        if index == 0:
            self._commit_or_fail(message)
        elif isinstance(message, wire.Refuse):
            self._relay.send(chain[index - 1], message)
        elif self._local not in message.walk:
            self._grant(message)
        elif self._is_invalidated(message):
            self._refuse(message, chain[index - 1], "busy")
        elif sender.node != self._tree.parent:
            self._refuse(message, chain[index - 1], "gone")
        else:
            self._tree.height.raise_to(message.height + index)
            self._grant(message)

    def _is_valid_reply(self, message: wire.Grant | wire.Refuse, chain: Route, sender: NodeId) -> bool:
        if not _is_connected(message) or self._local not in chain:
            return False
        next_index = chain.index(self._local) + 1
        if next_index == len(chain):  # the sender has not added itself to the walk, so it cannot have granted
            return isinstance(message, wire.Refuse)
        return chain[next_index] == sender

    def _is_invalidated(self, message: wire.Grant) -> bool:
        return self._valid_walks is not None and _join_id(message) not in self._valid_walks

    def _grant(self, message: wire.Grant) -> None:
        """Send a GRANT one hop towards r. Q assigns the link token."""
        if self._local == message.route[-1]:
            near_end = message.route[-2]
            join = self._incoming_from(near_end).get(_join_id(message))
            if join is None or join.link_token:
                self._endpoint.dropped("unsolicited")
                return
            message = message._replace(link_token=self._env.random.randrange(1, 2**32))
            self._store_incoming(message, join._replace(link_token=message.link_token))
        chain = _chain(message)
        previous_hop = chain[chain.index(self._local) - 1]
        self._relay.send(previous_hop, message)

    # ---- step 3: ACTIVATE
    def _commit_or_fail(self, reply: wire.Grant | wire.Refuse) -> None:
        pending = self.pending
        if pending is None or pending.message.request != reply.request or pending.message.route != reply.route:
            self._endpoint.dropped("late")
        elif isinstance(reply, wire.Refuse) and reply.reason in ("busy", "met", "far"):
            self._finish(pending, reply.reason)
        elif isinstance(reply, wire.Refuse) or not reply.link_token or self._next_hop(reply.route, 0) is None:
            self._finish(pending, "gone")
        else:
            self._finish(pending, "joined")
            join = pending.message
            activate = wire.Activate(join.reconfiguration_id, join.path, join.route, reply.link_token, 0, join.height)
            self._activate(0, activate)

    def _on_activate(self, sender: Peer, message: wire.Activate) -> None:
        index = route_index(message.route, self._local, sender.node)
        in_link = LinkId.between(self._local, sender.node, message.over)
        if not index:
            self._endpoint.dropped("bad_route")
        elif index + 1 == len(message.route):
            self.confirm_link(sender.node, message.over)
        elif self._tree.parent != sender.node or self._tree.links[sender.node] != in_link:
            # The parent link has changed since the JOIN passed, so the reversal cannot continue.
            self._endpoint.dropped("not_parent")
            self._tree.close_link(in_link, "crossed")
            self._relay.send(sender.node, wire.Leave(message.over))
        else:
            self._activate(index, message)

    def _activate(self, index: int, message: wire.Activate) -> None:
        """Forward ACTIVATE and make the next hop the parent. If the route is broken, restart the repair from here."""
        route = message.route
        tree = self._tree
        lost = _lost_link(message)
        next_hop = self._next_hop(route, index)
        tree.height.raise_to(message.height + index)
        next_height = message.height + index + 1
        is_too_high = self.grants_locally and tree.height.reaches(next_height)
        if next_hop is None or is_too_high:
            self._restart_repair(lost)
            return
        new = LinkId.between(route[-2], route[-1], message.link_token)
        is_near_end = index + 2 == len(route)
        link = new if is_near_end else tree.links[next_hop]
        failed = partial(tree.close_link, link, "unanswered", notify=True)
        self._relay.send(next_hop, message._replace(over=link.link_token), failed)
        if not is_near_end:
            tree.set_parent(next_hop)
        self._report_replacement(lost, new, message.path, route)
        if is_near_end:
            tree.open_link(new, parent=True)

    def _restart_repair(self, lost: LinkId | None) -> None:
        tree = self._tree
        uplink = None if tree.parent is None else tree.links[tree.parent]
        tree.start_repair(lost, tree.root_path)
        if uplink is not None and len(tree.links) > self._config.max_links:  # free the link reserved for a parent
            tree.close_link(uplink, "superseded", notify=True)

    def confirm_link(self, peer: NodeId, link_token: int) -> None:
        """Handle a link that is open at `peer`: open it if it was granted, or send LEAVE if it is unknown."""
        link = LinkId.between(self._local, peer, link_token)
        if self.is_granted(link):
            self.accept_link(link)
        elif self._tree.links.get(peer) != link:
            self._endpoint.dropped("unsolicited")
            self._relay.send(peer, wire.Leave(link_token))

    def is_granted(self, link: LinkId) -> bool:
        return self._find_grant(link) is not None

    def accept_link(self, link: LinkId) -> None:
        """Open Q's end of the link if it was granted. The link's first message may overtake the ACTIVATE."""
        join_id = self._find_grant(link)
        if join_id is None:
            return
        near_end = link.other_end(self._local)
        originator, _ = join_id
        join = self._incoming[near_end].pop(join_id)
        lost = join.lost
        path = join.path
        if lost is not None and lost.has_end(self._local):  # the orphan may have detected the loss first
            self._tree.close_link(lost, "replaced")
        self._report_replacement(lost, link, path, (originator, near_end, self._local))
        self._tree.open_link(link, parent=False)
        if lost is not None and self._local in path[:-1]:
            next_hop = path[path.index(self._local) + 1]
            self._relay.send(next_hop, wire.Replaced(lost, link, path))

    def _find_grant(self, link: LinkId) -> JoinId | None:
        peer = link.other_end(self._local)
        for join_id, join in self._incoming_from(peer).items():
            is_granted = join.link_token != 0 and join.link_token == link.link_token
            if is_granted and join.expires_at > self._env.now():
                return join_id if self.has_capacity(peer) else None  # grants do not reserve capacity
        return None

    # ---- step 4: REPLACED
    def _report_replacement(self, lost: LinkId | None, new: LinkId, path: Route, route: Route) -> None:
        """Call `replaced` once per role. Reconcilers need this before the new link's `gained`."""
        if lost is None:
            return
        for role in roles(self._local, lost, route):
            is_old_end = role in ("old_near", "old_far")
            if not is_old_end or self._tree.has_lost(lost):
                self._listener.replaced(lost, lost, new, path or None, role)

    def _on_replaced(self, sender: Peer, message: wire.Replaced) -> None:
        lost = LinkId(*message.reconfiguration_id)
        new = LinkId(*message.new)
        path = message.path
        index = route_index(path, self._local, sender.node)
        if not index or not lost.joins(path[0], path[-1]):
            self._endpoint.dropped("bad_route")
        elif index + 1 < len(path):
            self._listener.replaced(lost, lost, new, path, "on_path")
            self._relay.send(path[index + 1], message)
        else:
            self._tree.close_link(lost, "replaced")
            if self._tree.has_lost(lost):
                self._listener.replaced(lost, lost, new, path, "old_far")
