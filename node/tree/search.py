"""One orphan's search for a new parent: what a repair (node/repair/) can do, and the records that it leaves.

The repair decides whom to ask, how long to wait and which link to join. Every join goes through join.py, so no
decision can close a cycle.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from functools import partial
from typing import NamedTuple, Protocol

from roamcast.node import wire
from roamcast.node.core.overlay import MAX_DEPTH, Context
from roamcast.node.environment import Timer
from roamcast.node.tree.dense_cell import DENSE_CELL, random_backoff
from roamcast.node.tree.join import Join
from roamcast.node.tree.parents import link_cost
from roamcast.node.tree.state import MAX_PATH, REQUEST_MASK, TreeNode, TreeState
from roamcast.node.types import LinkId, Route, has_loop

UNICAST_TRIES = 2  # of a request to one neighbor, which may have left
MAX_ATTEMPT = 255  # that a request can carry


class Candidate(NamedTuple):
    """A possible new link, from the *near end* in the orphan's subtree to the *far end* outside it."""

    route: Route  # orphan, ..., near end, far end
    far_path: Route  # the far end and its nearest ancestors
    far_depth: int  # hops from the far end to its root
    seeking: bool  # the far end has no leader either
    cost: int  # of the link, in lossless hops


class SearchListener(Protocol):
    """The hooks of `repair.Repair` that follow a join."""

    def on_joined(self, candidate: Candidate) -> None: ...
    def on_join_failed(self, search: Search, reason: str) -> None: ...


class Search:
    """The time from the loss of a parent until the node has a new one, or is a leader.

    The node writes the records `repair_started` and `repair_ended`. A search also ends when another tree adopts this
    node. The methods of an ended search do nothing. A repair may add attributes of its own.

    Attributes:
        old_path: This node and its ancestors before the loss.
        old_depth: Its depth before the loss.
        started_at: The time of the loss (s).
        attempt: Starts at 0. Raise it for each round of requests, which then carry it. It becomes `attempts` in the
            record.
        candidates: The offers that the repair has kept. The node drops further replies while this list has 16.
    """

    def __init__(
        self,
        ctx: Context,
        tree: TreeNode,
        join: Join,
        listener: SearchListener,
        lost: LinkId | None,
        old_path: Route,
        old_depth: int,
        last_request: int,
    ) -> None:
        """`lost` is None after an interrupted merge. The numbers of the requests follow `last_request`."""
        self._ctx = ctx
        self._env = ctx.endpoint.env
        self._local = ctx.endpoint.local.node
        self._tree = tree
        self._join = join
        self._listener = listener
        self._lost = lost
        self._reconfiguration_id = None if lost is None else str(lost)
        self._first_request = (last_request + 1) & REQUEST_MASK
        self._timer: Timer | None = None
        self.last_request = last_request
        self.is_open = True
        self.old_path = old_path
        self.old_depth = old_depth
        self.started_at = self._env.now()
        self.attempt = 0
        self.candidates: list[Candidate] = []
        join.granted_as_orphan = False
        self._env.record("repair_started", reconfiguration_id=self._reconfiguration_id, cause="repair")

    @property
    def is_joining(self) -> bool:
        """Whether a join awaits its answer."""
        return self.is_open and self._join.pending is not None

    @property
    def has_granted_join(self) -> bool:
        """Whether this node has let another tree join it during the search."""
        return self._join.granted_as_orphan

    def broadcast_request(self, max_depth: int = 255) -> None:
        """Broadcast a route request, whose replies reach `on_candidate`. Others read `max_depth` in the request."""
        if self.is_open:
            self._ctx.endpoint.broadcast(self._new_request(self.attempt, max_depth))

    def send_request(self, neighbors: Iterable[int]) -> None:
        """Send a route request to these neighbors alone. It counts as attempt 0."""
        if self.is_open:
            request = self._new_request(0, MAX_DEPTH)
            for neighbor in neighbors:
                self._ctx.relay.send(neighbor, request, tries=UNICAST_TRIES)

    def set_timer(self, delay: float, action: Callable[[], None]) -> None:
        """Run `action` after `delay` seconds, unless the search has ended. This replaces the previous timer."""
        self._cancel_timer()
        if self.is_open:
            self._timer = self._env.call_later(max(delay, 0.0), action)

    def candidate_at(self, neighbor: int) -> Candidate:
        """Return the direct link to a neighbor, as its latest beacon describes it. This sends nothing."""
        status = self._tree.neighbor_statuses.get(neighbor)
        depth = 0 if status is None else status.depth
        is_seeking = status is not None and status.seeking
        cost = link_cost(self._ctx.neighbors.etx(neighbor))
        return Candidate((self._local, neighbor), (neighbor,), depth, is_seeking, cost)

    def reconfiguration_path(self, candidate: Candidate) -> Route | None:
        """Return the tree path from this node over a candidate to its former parent, or None if that is unknown."""
        return reconfiguration_path(self.old_path, candidate.route, candidate.far_path)

    def join(self, candidate: Candidate, time_limit: float = math.inf) -> None:
        """Try to open a link. Either `on_joined` or `on_join_failed` follows, at the latest after `time_limit` seconds.

        A link that would close a cycle is refused. Raises ValueError while `is_joining`, or unless the route leads
        from this node to another without a repetition.
        """
        if not self.is_open:
            return
        route = candidate.route
        if self.is_joining:
            raise ValueError("a join is under way already; wait for on_join_failed")
        if not 2 <= len(route) <= MAX_PATH or route[0] != self._local or has_loop(route):
            raise ValueError(f"found the route {route}; expected one from {self._local} to another node, without loops")
        path = self.reconfiguration_path(candidate)
        hops_to_root = len(route) + candidate.far_depth
        done = partial(self._join_done, candidate)
        self._join.start(route, self._lost, path, hops_to_root, done, max(time_limit, 0.0))

    def become_leader(self) -> None:
        """Give up. The subtree becomes a tree of its own, which merges with others when beacons reveal them."""
        if self.is_open:
            self.abandon("elected")
            self._tree.become_root(TreeState.LEADER)

    # ---- the node's side
    def abandon(self, outcome: str) -> None:
        # The search ends without a link that replaces the lost one.
        self._join.cancel()
        self._end(outcome)
        if self._lost is not None:
            self._ctx.listener.abandoned(self._lost)

    def has_sent(self, request: int) -> bool:
        offset = (request - self._first_request) & REQUEST_MASK  # the numbers wrap around
        sent = (self.last_request + 1 - self._first_request) & REQUEST_MASK
        return offset < sent

    def _new_request(self, attempt: int, max_depth: int) -> wire.Rreq:
        self.last_request = (self.last_request + 1) & REQUEST_MASK
        attempt = min(attempt, MAX_ATTEMPT)
        return wire.Rreq(self._lost, self.last_request, attempt, max_depth, self.old_path, (self._local,), None)

    def _join_done(self, candidate: Candidate, outcome: str) -> None:
        neighbors = len(self._ctx.neighbors.two_way)
        failed = partial(self._listener.on_join_failed, self, outcome)
        if outcome == "joined":
            self._end(outcome)
            self._env.call_later(0.0, partial(self._listener.on_joined, candidate))  # the link is not open yet
        elif outcome in ("timeout", "gone") and neighbors > DENSE_CELL:
            self.set_timer(random_backoff(neighbors, self._env), failed)
        else:
            failed()

    def _cancel_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def _end(self, outcome: str) -> None:
        self.is_open = False
        self._cancel_timer()
        self._env.record(
            "repair_ended",
            reconfiguration_id=self._reconfiguration_id,
            cause="repair",
            outcome=outcome,
            attempts=self.attempt,
            seconds=self._env.now() - self.started_at,
        )


def reconfiguration_path(old_path: Route, route: Route, far_path: Route) -> Route | None:
    """Return the path from the orphan over a `Candidate` to its former parent, or None if unknown or too long.

    `old_path` is the orphan's root path before the loss. The result passes its lowest common node with `far_path`.
    """
    ancestors = old_path[1:]
    up = path_to_common_ancestor(far_path, ancestors)
    if not up or up[-1] not in ancestors:
        return None
    below_common_ancestor = ancestors[: ancestors.index(up[-1])]
    to_near_end = route[:-1]
    path = (*to_near_end, *up, *reversed(below_common_ancestor))
    if len(path) > MAX_PATH or has_loop(path):
        return None
    return path


def path_to_common_ancestor(root_path: Route, ancestors: Route) -> Route:
    """Return `root_path` up to its first node in `ancestors`, or all of it if there is none."""
    for up, node in enumerate(root_path):
        if node in ancestors:
            return root_path[: up + 1]
    return root_path
