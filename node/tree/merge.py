"""Merging of trees that come into contact. The tree with the higher leader id joins the other.

Our addition: cugola-murphy-picco-mobile-environment describes merges only for fixed networks (section 5.1.2).

1. A node that hears a neighbor with a lower leader id sends an OFFER up to its own leader, recording the route.
2. The leader collects offers for `merge_wait`, then joins (join.py) over the best one.
3. If the other leader is busy, it retries with exponential backoff.

The lowest leader does not join others, so it is never busy, and each merge leaves one tree fewer.
"""

from collections.abc import Callable
from enum import auto
from typing import NamedTuple

from roamcast.node import wire
from roamcast.node.core.overlay import Context
from roamcast.node.tree.dense_cell import DENSE_CELL, random_backoff
from roamcast.node.tree.join import Join
from roamcast.node.tree.state import MAX_PATH, TreeNode, TreeState
from roamcast.node.types import NodeId, Peer, Route, is_valid_route_record
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.fsm import State, Transitions, transition

DEPTH_LIMIT = MAX_PATH - 2  # only shallower nodes send offers, so that the route fits in a JOIN
LOSSY_COST = 3  # hops from which a link is a last resort
MAX_OFFERS = 16
MAX_FAILURES = 3  # failed joins per merge, apart from busy retries
MAX_BUSY_RETRIES = 6
BUSY_BACKOFF = 0.05  # s
OFFER_WINDOW = 0.4  # s on an idle channel
OFFERS_PER_WINDOW = 4  # forwarded for each other tree; a node originates only the first
MAX_WINDOWS = 64
ARRIVAL_WAIT = 0.2  # share of `merge_wait` for a node that has just started, whose neighbors all answer at once


class Phase(State):
    IDLE = auto()
    COLLECTING = auto()  # offers
    JOINING = auto()
    BACKOFF = auto()


TRANSITIONS: Transitions[Phase] = {
    Phase.IDLE: {Phase.COLLECTING},
    Phase.COLLECTING: {Phase.JOINING, Phase.BACKOFF, Phase.IDLE},
    Phase.JOINING: {Phase.BACKOFF, Phase.IDLE},
    Phase.BACKOFF: {Phase.JOINING, Phase.IDLE},
}


class Offer(NamedTuple):
    """A possible link to another tree. Better offers sort first."""

    lossy: bool
    leader: NodeId  # of the other tree
    distance: int  # hops between the two leaders; a lossy link counts as several
    route: Route  # this leader, ..., near end, far end

    @property
    def timeout_hops(self) -> int:
        return len(self.route) + self.distance


class _Window(NamedTuple):
    """The offers that this node has lately forwarded for one other tree."""

    started_at: float  # s
    offers: int


class Merge:
    """Detects neighboring trees and, at the leader, joins them."""

    def __init__(self, ctx: Context, tree: TreeNode, join: Join, cost: Callable[[NodeId], int]) -> None:
        """`cost` returns the number of hops that the link to a neighbor counts."""
        self._ctx = ctx
        self._neighbors = ctx.neighbors
        self._env = ctx.endpoint.env
        self._config = ctx.endpoint.config
        self._local = ctx.endpoint.local.node
        self._tree = tree
        self._join = join
        self._cost = cost
        self._statuses = tree.neighbor_statuses
        self._windows: BoundedDict[NodeId, _Window] = BoundedDict(MAX_WINDOWS)  # by the other leader
        self._leader: NodeId | None = None  # at the last `tree_changed`
        self._former_leader: NodeId | None = None
        self._offers: list[Offer] = []
        self._phase = Phase.IDLE
        self._failures = self._busy_retries = 0
        self._started_at = 0.0

    def neighbor_down(self, node: NodeId) -> None:
        self._statuses.pop(node, None)

    def hello_received(self, node: NodeId, hello: wire.Hello) -> None:
        self._statuses[node] = hello
        if hello.leader != self._tree.leader:
            self._check_neighbor(node)

    def tree_changed(self) -> None:
        """Check all neighbors again if this node's leader has changed."""
        leader = self._tree.leader if self._tree.has_leader else None
        if leader == self._leader:
            return
        self._leader = leader
        # Neighbors that name the former leader have probably changed trees with this node.
        strangers = [node for node, other in self._statuses.items() if other.leader != self._former_leader]
        for node in strangers:
            self._check_neighbor(node)
        if leader is not None:
            self._former_leader = leader

    # ---- step 1: offers
    def _check_neighbor(self, node: NodeId) -> None:
        other = self._statuses[node]
        if not self._should_join(node, other):
            return
        neighbors = self._neighbors.two_way
        shares_dense_cell_with_leader = len(neighbors) > DENSE_CELL and self._tree.leader in neighbors
        if shares_dense_cell_with_leader and other.leader not in self._windows:
            # The leader has probably heard the same beacon, so not every node needs to report it at once.
            self._windows.put(other.leader, _Window(self._env.now(), 1))
        cost = self._cost(node)
        if cost < LOSSY_COST or not self._has_better_link(other.leader, cost):
            offer = wire.Offer(leader=other.leader, depth=other.depth, neighbor=node, route=(), cost=cost)
            self._submit(offer, limit=1)

    def _should_join(self, node: NodeId, other: wire.Hello) -> bool:
        """Return whether this tree should join that of a neighbor, whose latest beacon is `other`."""
        tree = self._tree
        if tree.suspended or not tree.has_leader or tree.depth >= DEPTH_LIMIT:
            return False
        if other.seeking or other.leader == tree.leader:
            return False
        if node in tree.links or node not in self._neighbors.two_way:
            return False
        is_too_deep_to_offer = other.depth >= DEPTH_LIMIT
        return other.leader < tree.leader or is_too_deep_to_offer

    def _has_better_link(self, leader: NodeId, cost: int) -> bool:
        """Return whether another neighbor in that tree is reached at less than half the cost."""
        for node, other in self._statuses.items():
            if other.leader == leader and 2 * self._cost(node) < cost:
                return True
        return False

    def on_offer(self, sender: Peer, message: wire.Offer) -> None:
        if (
            not is_valid_route_record(message.route, self._local, sender.node)
            or message.neighbor in message.route
            or message.neighbor == self._local
            or not self._tree.is_child(sender.node)
        ):
            self._ctx.endpoint.dropped("bad_route")
        elif self._tree.has_leader and message.leader != self._tree.leader:
            self._submit(message, OFFERS_PER_WINDOW)

    def _submit(self, message: wire.Offer, limit: int) -> None:
        """Forward an offer, unless `limit` offers for the same tree were forwarded in the current window."""
        if self._phase is Phase.JOINING:  # a stalled join over a long route must not delay a shorter one
            self._join.expire_early(self._to_offer(message).timeout_hops)
        now = self._env.now()
        duration = OFFER_WINDOW * self._ctx.relay.slowdown()
        window = self._windows.get(message.leader)
        if window is None or now - window.started_at >= duration:
            window = _Window(now, 0)
        if window.offers < limit:
            self._windows.put(message.leader, _Window(window.started_at, window.offers + 1))
            self._forward(message)

    def _forward(self, message: wire.Offer) -> None:
        tree = self._tree
        route = (*message.route, self._local)
        if tree.parent is None:
            self._collect(self._to_offer(message))
        elif not message.route:  # triggered by a HELLO, which other nodes have received too
            receivers = len(self._neighbors.two_way)
            tree.relay_to_parent(message._replace(route=route), message.neighbor, receivers)
        elif len(route) < DEPTH_LIMIT:
            child = message.route[-1]
            tree.relay_to_parent(message._replace(route=route), child)

    def _to_offer(self, message: wire.Offer) -> Offer:
        route = (self._local, *reversed(message.route), message.neighbor)
        hops_to_near_end = len(message.route)
        distance = hops_to_near_end + message.cost + message.depth
        is_lossy = message.cost >= LOSSY_COST
        return Offer(is_lossy, message.leader, distance, route)

    # ---- steps 2 and 3, at the leader
    def _collect(self, offer: Offer) -> None:
        if any(known.route == offer.route for known in self._offers):
            return
        if len(self._offers) >= MAX_OFFERS:
            self._ctx.endpoint.dropped("many_offers")
            return
        self._offers.append(offer)
        if self._phase is Phase.IDLE:
            self._started_at = self._env.now()
            self._failures = self._busy_retries = 0
            self._env.record("repair_started", reconfiguration_id=None, cause="merge")
            wait = self._config.merge_wait * (ARRIVAL_WAIT if self._neighbors.has_just_arrived() else 1.0)
            self._select_after(wait * self._env.random.uniform(0.7, 1.0), Phase.COLLECTING)

    def _set_phase(self, phase: Phase) -> None:
        self._phase = transition(TRANSITIONS, self._phase, phase)

    def _select_after(self, delay: float, phase: Phase = Phase.BACKOFF) -> None:
        self._set_phase(phase)
        self._env.call_later(delay, self._select)

    def _select(self) -> None:
        trees = len({status.leader for status in self._statuses.values()})
        if self._tree.state is not TreeState.LEADER:
            self._finish("refused")
        elif self._phase is Phase.COLLECTING and trees > DENSE_CELL:  # simultaneous joins would all time out
            self._select_after(random_backoff(trees, self._env))
        else:
            best = min(self._offers)
            self._set_phase(Phase.JOINING)
            self._join.start(best.route, None, None, best.timeout_hops, lambda outcome: self._join_done(best, outcome))

    def _join_done(self, offer: Offer, outcome: str) -> None:
        if outcome == "joined":
            self._finish(outcome)
        elif outcome == "busy" and self._busy_retries < MAX_BUSY_RETRIES:
            self._busy_retries += 1
            backoff = BUSY_BACKOFF * 2 ** min(self._busy_retries, 4)
            self._select_after(backoff * self._env.random.uniform(0.5, 1.0))
        else:
            self._failures += 1
            self._offers.remove(offer)
            if self._offers and self._failures < MAX_FAILURES:
                congestion = self._ctx.relay.slowdown() - 1  # 0 on an idle channel
                self._select_after(BUSY_BACKOFF * 2**self._failures * congestion)
            else:
                self._finish("timeout" if outcome == "timeout" else "refused")

    def _finish(self, outcome: str) -> None:
        self._offers = []
        self._set_phase(Phase.IDLE)
        attempts = self._failures + self._busy_retries
        if outcome == "joined":
            attempts += 1
        seconds = self._env.now() - self._started_at
        self._env.record(
            "repair_ended", reconfiguration_id=None, cause="merge", outcome=outcome, attempts=attempts, seconds=seconds
        )
