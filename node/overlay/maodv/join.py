"""How a link opens: a join request walks to a root, and only the root that asked can use the answer, once.

cugola-murphy-picco-mobile-environment, section 5.1.1, wants the new link's far end to be no deeper than the
seeker. When repairs overlap that is not enough (two orphans of equal depth adopt each other), so depth is
only a preference of search.py, and what keeps the tree a tree is this protocol.

Protocol. The root r of a fragment, an orphan or a leader that gives in to another tree, sends JOIN down its
own tree to the near new end P, over the non-tree link to the far new end Q, and from there up the parent
pointers, each node adding itself to `walk`. A node that finds the next one, or itself, on the list REFUSEs.
A root REFUSEs while it has a JOIN of its own out ("pending"), else it GRANTs; an orphan grants only to higher
ids, so that of two that seek one waits for the other. The answer goes back the same way; Q adds the link token of
the link to be. If the JOIN is still pending when the GRANT reaches r, r commits: it stops being a root by
turning its pointer to the next node toward P and sends ACTIVATE, which turns the pointer of each node on the
way, until P opens the link to Q as its parent and Q opens it to P. A JOIN that timed out cannot commit any
more, whatever arrives later.

Why no cycle can form. A link exists while both ends hold it open.

(1) Every link that exists is the pointer of at least one of its ends, and a node has one pointer at most.
So the pointers of a component lead to exactly one place, its *token*: a root; or a link that is the pointer
of both its ends, where an ACTIVATE is under way; or a pointer over a link that the far end has given up
already, or has not opened yet. A component without a token would have as many links as nodes: a cycle.
Cutting a link gives the child's side a new token (a root that seeks), and both sides one if an ACTIVATE was
on it; that keeps the rule. Only opening a link can break it: P's component, whose token is P's pointer to
Q, loses that token when Q opens the link, and must get Q's. So a cycle forms if and only if Q is in P's own
component at that moment, t_open.

(2) A JOIN that is out, granted or under way grants nothing until its link is open: its root refuses while it
is pending, an ACTIVATE under way sends a walk back to where it has been, and P's pointer leads to Q, who
takes no walk from P before the link is open. Let T be a JOIN of root r, out from t_start, granted,
committed, opened at t_open. Let A(t) be all that is, or is promised to be, below T: the nodes of the
component with T's token, and of every component whose token is that of a JOIN with its far new end in A(t)
which is granted, or was out at t_start already and is going to commit. Claim: after t_start no node enters
A. A cut link only takes nodes out (the fresh token is promised nothing yet); opening links, commits,
time-outs and the grants of JOINs that were out at t_start move nothing in. Left is the grant of a JOIN T'
that began after t_start, with far end Q', by a root h. Nothing in A grants, so h is outside. Suppose Q' is
in A at that instant; by induction it has been there since the walk came to it. The walk took steps over links
that existed, each from child to parent. While Q' stays in A, the way from Q' to where the walk is stays
whole: if a link of it is cut, Q' falls to a fresh token and out of A, unless the token of its component, an
ACTIVATE, had come down across the walk's way first. But then the two met, the ACTIVATE at a node before
the walk: there the pointer leads back to where the walk came from, and it is refused as met; or the link
there is closed, and it is refused as not from a child; or another ACTIVATE has come back up, and the walk
goes on as if it had waited. So the walk ends at the root of Q's own component, or is refused: h is in A.
Contradiction.

(3) T's own walk lies after t_start, so by the same reasoning, had Q been in A all along, the root that
granted T would be in A. Hence Q was outside of A at some instant after t_start, by (2) it still is at t_open,
and P's component is within A. So Q is not in P's component. No cycle.

The argument needs: the walk takes only steps from an open child to its parent; a pending root refuses; commit
is atomic and only of the JOIN that is pending; an ACTIVATE turns a pointer only if it comes over the very link
(link_token) that is the pointer. It needs no clock: grants may be remembered for ever, messages may be late, lost or
repeated. That is why the depth rule may be relaxed on later attempts.

Liveness. The leader that comes first in a connected part never asks to join another, so it is pending
never, or only to a walk that it is about to refuse; whoever borders on its tree is granted. Two that wait
for each other both get "busy" at once, and try again after random pauses. A liar can claim a long way, and so a long
wait. A leader's JOIN therefore times out early if it has been out for `join_wait` when a walk comes, or for longer than
the way of another offer may take; an orphan's whole search has a deadline.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.environment import Timer
from roamcast.node.interfaces import HopHandlers
from roamcast.node.overlay import Context
from roamcast.node.overlay.degree import can_add_link
from roamcast.node.overlay.maodv.state import Position, Standing
from roamcast.node.types import LinkId, NodeId, Peer, Route, route_index
from roamcast.node.util.containers import BoundedDict, SeenSet

ROUTE = 64  # nodes of a route, from the root that asks to the far new end
WALK = 128  # nodes of a walk; a join that would go further is refused
PROMPT_HOPS = 10  # that `join_wait` suffices for; longer ways get their share more
OLD_ENDS = ("old_near", "old_far")  # roles of the ends of the lost link
REMEMBERED = 8  # joins that crossed from one neighbor to this node and may still be granted, or opened
NEAR_ENDS = 512  # of which they are remembered; more than a node has neighbors, so that no crowd pushes one out
WALKED = 128  # walks that passed this node since it was last locked for an exchange, and may still be granted

Done = Callable[[str], None]  # outcome: joined, timeout, or why it was refused: busy, met, gone, far


class _Pending(NamedTuple):
    """The JOIN of this root that is out."""

    request: int
    reconfiguration_id: LinkId | None
    path: tuple[NodeId, ...] | None
    route: tuple[NodeId, ...]
    done: Done
    began: float  # s


class _Crossing(NamedTuple):
    """A JOIN that crossed from a neighbor to this node, the far new end; `link_token` once it is granted."""

    reconfiguration_id: LinkId | None
    path: tuple[NodeId, ...] | None
    expires: float = 0.0
    link_token: int = 0


def roles(node: NodeId, reconfiguration_id: LinkId | None, route: tuple[NodeId, ...]) -> list[str]:
    """What a node of the route is to the replacement of link `reconfiguration_id`, one word each; none if it is a merge."""
    if reconfiguration_id is None:
        return []
    found = []
    if node == route[0] and node in reconfiguration_id[:2]:
        found.append("old_near")
    if node == route[-2]:
        found.append("new_near")
    elif node == route[-1]:
        found.append("new_far")
        if node in reconfiguration_id[:2]:
            found.append("old_far")
    return found or ["on_path"]


class Join:
    """Joins of this root, and this node's part in the joins of others."""

    def __init__(self, ctx: Context, tree: Position) -> None:
        self._endpoint, self._neighbors = ctx.endpoint, ctx.neighbors
        self._relay, self._listener = ctx.relay, ctx.listener
        self._env = self._endpoint.env
        self._config = self._endpoint.config
        self._local = self._endpoint.local.node
        self._tree = tree
        self._request = self._env.random.getrandbits(31)  # a past life's answers shall not fit
        self._pending: _Pending | None = None
        self._timer: Timer | None = None
        self.sought = False  # another orphan was granted to join this one
        # near end -> (seeker, request) -> its join; one that was granted just now is needed longest
        self._crossings: BoundedDict[NodeId, BoundedDict[tuple[NodeId, int], _Crossing]] = BoundedDict(NEAR_ENDS)
        self._closed = False  # to walks
        self._walked: SeenSet[tuple[NodeId, int]] | None = None  # None: the way was never closed
        self.relayed: HopHandlers = {
            wire.Join: self._join,
            wire.Grant: self._answer,
            wire.Refuse: self._answer,
            wire.Activate: self._activate,
            wire.Replaced: self._replaced,
        }

    @property
    def pending(self) -> bool:
        return self._pending is not None

    def has_room(self, node: NodeId, parent: bool = False) -> bool:
        """Whether a link to this node may open. A parent gets one more, so that no crowd of children keeps it out."""
        links = self._tree.links
        return node in links or can_add_link(self._endpoint, len(links) - 1 if parent else len(links))

    def close_way(self) -> None:
        """Refuse walks, as a pending root does, and void those that have passed (turn.py)."""
        self._closed, self._walked = True, SeenSet(WALKED)

    def open_way(self) -> None:
        self._closed = False

    # ---- the root that asks ---------------------------------------------------------------------
    def start(
        self,
        route: Route,
        reconfiguration_id: LinkId | None,
        path: Route | None,
        hops: int,
        done: Done,
        most: float = math.inf,
    ) -> None:
        """Ask to join over `route` (this root, ..., near end, far end); `done(outcome)` is called once.

        That is always later, after `most` s at the latest. `hops`: how many there are to the other root, as claimed.
        """
        self._request = (self._request + 1) & 0xFFFFFFFF
        pending = self._pending = _Pending(self._request, reconfiguration_id, path, route, done, self._env.now())
        self._timer = self._env.call_later(min(self.wait(hops), most), lambda: self._end("timeout"))
        if self._next_hop(route, 0) is None:
            self._timer.cancel()
            self._timer = self._env.call_later(0.0, lambda: self._end("gone"))
            return
        message = wire.Join(pending.request, reconfiguration_id, path or (), route, ())
        self._relay.send(route[1], message, lambda: self._end("gone", pending))

    def wait(self, hops: int) -> float:
        """Seconds that a JOIN may take if there are so many hops to the other root."""
        return self._config.join_wait * max(1.0, hops / PROMPT_HOPS)

    def time_out_after(self, wait: float) -> None:
        """End the JOIN that is out, if it has been for longer than this (s)."""
        if self._pending is not None and self._env.now() - self._pending.began > wait:
            self._end("timeout")

    def cancel(self) -> None:
        """The JOIN that is out cannot commit any more; its `done` is not called."""
        self._pending = None
        if self._timer is not None:
            self._timer.cancel()

    def _end(self, outcome: str, only: _Pending | None = None) -> None:
        pending = self._pending
        if pending is None or (only is not None and pending is not only):
            return
        self.cancel()
        pending.done(outcome)

    def _next_hop(self, route: tuple[NodeId, ...], at: int) -> NodeId | None:
        """The node after position `at` if a message may go there: to a child, or over the crossing."""
        node = route[at + 1]
        if at + 2 == len(route):
            crosses = node in self._neighbors.two_way and node != self._tree.parent
            return node if crosses and self.has_room(node, parent=True) else None
        return node if self._tree.is_child(node) else None

    # ---- the walk -----------------------------------------------------------------------------------
    def _join(self, sender: Peer, message: wire.Join) -> None:
        route, walk = message.route, message.walk
        if (
            len(route) < 2
            or len({*route, *walk}) != len(route) + len(walk) - (1 if walk else 0)
            or (walk and walk[0] != route[-1])
        ):
            self._endpoint.dropped("bad_route")
        elif not walk:
            self._join_on_route(sender.node, message)
        elif self._local in walk or self._local in route:
            self._refuse(message, sender.node, "met")
        elif not self._tree.is_child(sender.node) or walk[-1] != sender.node:
            self._refuse(message, sender.node, "gone")
        else:
            self._walk(message._replace(walk=(*walk, self._local)), sender.node)

    def _join_on_route(self, sender: NodeId, message: wire.Join) -> None:
        route = message.route
        at = route_index(route, self._local, sender)
        if not at:
            self._endpoint.dropped("bad_route")
            return
        if at + 1 == len(route) and not self.has_room(sender):
            self._refuse(message, sender, "gone")
        elif at + 1 == len(route):
            self._remember(message, _Crossing(_link(message.reconfiguration_id), message.path or None))
            self._walk(message._replace(walk=(self._local,), path=()), sender)
        elif self._tree.parent != sender or self._next_hop(route, at) is None:
            self._refuse(message, sender, "gone")
        else:
            self._relay.send(route[at + 1], message, lambda: self._refuse(message, sender, "gone"))

    def _walk(self, message: wire.Join, sender: NodeId) -> None:
        """One step of the walk, from this node, which is the last of `walk` already."""
        parent = self._tree.parent
        if self._closed:
            self._refuse(message, sender, "busy")
            return
        if self._walked is not None:
            self._walked.add_if_new((message.route[0], message.request))
        if parent is None:
            seeking = self._tree.standing is Standing.ORPHAN
            if not seeking:
                self.time_out_after(self._config.join_wait)
            if self.pending or (seeking and message.route[0] < self._local):
                self._refuse(message, sender, "busy")
                return
            self.sought = self.sought or seeking
            self._grant(wire.Grant(message.request, message.route, message.walk, 0))
        elif parent in message.walk or parent in message.route:
            self._refuse(message, sender, "met")
        elif len(message.walk) >= WALK:
            self._refuse(message, sender, "far")
        else:
            self._tree.relay_up(message, sender, failed=lambda: self._refuse(message, sender, "gone"))

    # ---- the answer -----------------------------------------------------------------------------------
    def _refuse(self, message: wire.Join, sender: NodeId, reason: str) -> None:
        self._relay.send(sender, wire.Refuse(message.request, message.route, message.walk, reason))

    def _back(self, message: wire.Grant | wire.Refuse) -> None:
        """Send an answer on to the node before this one."""
        chain = (*message.route, *message.walk[1:])
        self._relay.send(chain[chain.index(self._local) - 1], message)

    def _answer(self, sender: Peer, message: wire.Grant | wire.Refuse) -> None:
        chain = (*message.route, *message.walk[1:])
        at = chain.index(self._local) if self._local in chain else -1
        last = at + 1 == len(chain)
        granted = isinstance(message, wire.Grant)
        if (
            at < 0
            or len(message.route) < 2
            or (message.walk and message.walk[0] != message.route[-1])
            or (last and granted)
            or (not last and chain[at + 1] != sender.node)
        ):
            self._endpoint.dropped("bad_route")
        elif at == 0:
            self._conclude(message)
        elif not isinstance(message, wire.Grant):
            self._back(message)
        elif self._local in message.walk and self._is_void(message):
            self._back(wire.Refuse(message.request, message.route, message.walk, "busy"))
        else:
            self._grant(message)

    def _is_void(self, message: wire.Grant) -> bool:
        return self._walked is not None and (message.route[0], message.request) not in self._walked

    def _grant(self, message: wire.Grant) -> None:
        """Pass a grant back; at the far new end, name the link that may be opened."""
        if self._local != message.route[-1]:
            self._back(message)
            return
        crossing = self._crossings_from(message.route[-2]).get((message.route[0], message.request))
        if crossing is None or crossing.link_token:
            self._endpoint.dropped("unasked")
            return
        link_token = self._env.random.randrange(1, 2**32)
        self._remember(message, crossing._replace(link_token=link_token))
        self._back(message._replace(link_token=link_token))

    def _conclude(self, message: wire.Grant | wire.Refuse) -> None:
        pending = self._pending
        if pending is None or pending.request != message.request or pending.route != message.route:
            self._endpoint.dropped("late")  # timed out before: it can never commit
        elif isinstance(message, wire.Refuse):
            self._end(message.reason if message.reason in ("busy", "met", "far") else "gone")
        elif not message.link_token or self._next_hop(pending.route, 0) is None:
            self._end("gone")
        else:
            self.cancel()
            pending.done("joined")
            self._advance(
                0, wire.Activate(pending.reconfiguration_id, pending.path or (), pending.route, message.link_token, 0)
            )

    # ---- activation ---------------------------------------------------------------------------------
    def _activate(self, sender: Peer, message: wire.Activate) -> None:
        route = message.route
        at = route_index(route, self._local, sender.node)
        if not at:
            self._endpoint.dropped("bad_route")
            return
        over = LinkId.between(self._local, sender.node, message.over)
        if at + 1 == len(route):
            self.held_open(sender.node, message.over)
        elif self._tree.parent != sender.node or self._tree.links[sender.node] != over:
            # the sender points here and we no longer there: the link between us is of no use to either
            self._endpoint.dropped("not_parent")
            self._tree.lose(over, "crossed")
            self._relay.send(sender.node, wire.Leave(message.over))
        else:
            self._advance(at, message)

    def _advance(self, at: int, message: wire.Activate) -> None:
        """Turn this node's pointer, at `at` of the route, to the next one; the near end opens the link."""
        route, tree = message.route, self._tree
        reconfiguration_id = _link(message.reconfiguration_id)
        node = self._next_hop(route, at)
        if node is None:
            former = None if tree.parent is None else tree.links[tree.parent]
            tree.orphaned(reconfiguration_id, tree.root_path, max(tree.depth, 1))
            if former is not None and len(tree.links) > self._config.max_links:  # the extra place is for a parent only
                tree.lose(former, "superseded", tell=True)
            return
        new = LinkId.between(route[-2], route[-1], message.link_token)
        opens = at + 2 == len(route)
        link = new if opens else tree.links[node]
        self._relay.send(node, message._replace(over=link.link_token), lambda: tree.lose(link, "unanswered", tell=True))
        if not opens:
            tree.set_parent(node)
        self._notify(reconfiguration_id, new, message.path or None, route)
        if opens:
            tree.gain(node, message.link_token, parent=True)

    def held_open(self, far: NodeId, link_token: int) -> None:
        """The far end holds this link open: open it too if that was granted, or say that it is closed here."""
        link = LinkId.between(self._local, far, link_token)
        if self.granted(link):
            self.opened(link)
        elif self._tree.links.get(far) != link:
            self._endpoint.dropped("unasked")
            self._relay.send(far, wire.Leave(link_token))

    def granted(self, link: LinkId) -> bool:
        """Whether the far end of this link was granted to open it."""
        return self._crossing(link) is not None

    def opened(self, link: LinkId) -> None:
        """At the far new end: the near one has opened the link."""
        key = self._crossing(link)
        if key is None:
            return
        near = link.other_end(self._local)
        crossing = self._crossings[near].pop(key)
        reconfiguration_id = crossing.reconfiguration_id
        if reconfiguration_id is not None and self._local in reconfiguration_id[:2]:
            self._tree.lose(reconfiguration_id, "replaced")  # its other end has noticed before we did
        self._notify(reconfiguration_id, link, crossing.path, (key[0], near, self._local))
        self._tree.gain(near, link.link_token, parent=False)
        if reconfiguration_id is not None and crossing.path and crossing.path[-1] != self._local:
            self._pass_on(wire.Replaced(reconfiguration_id, link, crossing.path))

    def _crossings_from(self, near: NodeId) -> BoundedDict[tuple[NodeId, int], _Crossing]:
        return self._crossings.get(near) or BoundedDict(REMEMBERED)

    def _remember(self, message: wire.Join | wire.Grant, crossing: _Crossing) -> None:
        """Each near end has its own room, or a bystander could displace a join while it walks."""
        near, expires = message.route[-2], self._env.now() + self._memory()
        crossings = self._crossings_from(near)
        crossings.put((message.route[0], message.request), crossing._replace(expires=expires))
        self._crossings.put(near, crossings)

    def _memory(self) -> float:
        """Seconds that a join is remembered at its far new end: longer than its root waits for it."""
        return self._config.join_wait * (ROUTE + WALK) / PROMPT_HOPS

    def _crossing(self, link: LinkId) -> tuple[NodeId, int] | None:
        far, now = link.other_end(self._local), self._env.now()
        if not link.link_token:  # not granted
            return None
        for key, crossing in self._crossings_from(far).items():
            if crossing.link_token == link.link_token and crossing.expires > now:
                return key if self.has_room(far) else None  # more may have been granted than fit
        return None

    # ---- who is told of a replacement ------------------------------------------------------------------
    def _notify(
        self, reconfiguration_id: LinkId | None, new: LinkId, path: tuple[NodeId, ...] | None, route: tuple[NodeId, ...]
    ) -> None:
        for role in roles(self._local, reconfiguration_id, route):
            if reconfiguration_id is not None and (role not in OLD_ENDS or self._tree.had(reconfiguration_id)):
                self._listener.replaced(reconfiguration_id, reconfiguration_id, new, path, role)

    def _replaced(self, sender: Peer, message: wire.Replaced) -> None:
        path = message.path
        reconfiguration_id, new = LinkId(*message.reconfiguration_id), LinkId(*message.new)
        at = route_index(path, self._local, sender.node)
        if not at or {path[0], path[-1]} != {reconfiguration_id.low, reconfiguration_id.high}:
            self._endpoint.dropped("bad_route")
        elif at + 1 < len(path):
            self._listener.replaced(reconfiguration_id, reconfiguration_id, new, path, "on_path")
            self._pass_on(message)
        else:
            self._tree.lose(reconfiguration_id, "replaced")
            if self._tree.had(reconfiguration_id):
                self._listener.replaced(reconfiguration_id, reconfiguration_id, new, path, "old_far")

    def _pass_on(self, message: wire.Replaced) -> None:
        at = message.path.index(self._local) if self._local in message.path else len(message.path)
        if at + 1 < len(message.path):
            self._relay.send(message.path[at + 1], message)


def _link(reconfiguration_id: tuple[int, int, int] | None) -> LinkId | None:
    return None if reconfiguration_id is None else LinkId(*reconfiguration_id)
