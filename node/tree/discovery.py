"""Carries route requests (RREQ) and replies (RREP) for a repair (node/repair/), which decides what to do with them.

A request spreads down the orphan's subtree, crosses one non-tree link, and may then travel up the other tree. A reply
retraces its hops. The repair sees a request only once, and only if its route is valid and within the rate limits.
"""

from typing import Protocol

from roamcast.node import wire
from roamcast.node.core.overlay import Context
from roamcast.node.tree.dense_cell import response_cost, suppresses_reply
from roamcast.node.tree.join import Join
from roamcast.node.tree.parents import link_cost
from roamcast.node.tree.search import Candidate, Search, path_to_common_ancestor
from roamcast.node.tree.state import MAX_PATH, SEEKING, TreeNode, TreeState
from roamcast.node.types import NodeId, Peer, Route, is_valid_route_record, route_index
from roamcast.node.util.containers import ExpiringSet

MAX_REQUEST_ROUTE = 18  # nodes that a request visits in both trees
MAX_CANDIDATES = 16
MAX_SEEN_REQUESTS = 128
FORWARD_JITTER = 0.004  # s

type RequestId = tuple[NodeId, int]  # orphan, request number


def candidate_of(reply: wire.Rrep) -> Candidate:
    """Return the link that a reply offers. Its sender is the far end, or an ancestor of that."""
    route_to_far_end = reply.route[: reply.crossing + 1]
    far_end_to_sender = reply.route[reply.crossing :]
    above_sender = reply.path[1:]
    far_path = (*far_end_to_sender, *above_sender)
    far_depth = reply.depth + len(far_end_to_sender) - 1
    return Candidate(route_to_far_end, far_path[:MAX_PATH], far_depth, reply.seeking, reply.cost)


class RouteRequest:
    """A route request that has reached this node, which is outside the orphan's subtree.

    Among many neighbors, only a random few of a broadcast's receivers send what `reply` and `pass_up` ask for.

    Attributes:
        orphan: The node that has lost its parent.
        attempt: The orphan's `Search.attempt`.
        max_depth: As the orphan has given it.
    """

    def __init__(self, ctx: Context, tree: TreeNode, message: wire.Rreq, crossing: int) -> None:
        """`crossing` is the index of the candidate's far end in the route."""
        self._ctx = ctx
        self._tree = tree
        self._message = message
        self._crossing = crossing
        self._sender = message.route[-1]
        self._route = (*message.route, ctx.endpoint.local.node)
        self._is_far_end = message.crossing is None
        is_broadcast = self._is_far_end and message.attempt > 0
        self._receivers = len(ctx.neighbors.two_way) if is_broadcast else 1
        self.orphan = message.route[0]
        self.attempt = message.attempt
        self.max_depth = message.depth

    def reply(self) -> None:
        """Offer the link that the request has crossed."""
        tree = self._tree
        endpoint = self._ctx.endpoint
        if self._is_suppressed():
            return
        if not endpoint.limiter.allow("route_replies", self._sender, response_cost(self._receivers)):
            endpoint.dropped("many_requests")
            return
        former_ancestors = self._message.former[1:]
        path = path_to_common_ancestor(tree.root_path, former_ancestors)
        is_seeking = tree.state in SEEKING
        cost = 1
        if self._is_far_end:  # only it knows the link
            cost = link_cost(self._ctx.neighbors.etx(self._sender))
        reply = wire.Rrep(self._message.request, self._route, self._crossing, tree.depth, path, is_seeking, cost)
        self._ctx.relay.send(self._sender, reply)

    def pass_up(self) -> None:
        """Pass the request to the parent, if there is one, for at most `request_hops` hops in this tree."""
        if self._is_suppressed() or self._tree.parent is None:
            return
        hops_in_this_tree = len(self._route) - self._crossing
        if len(self._route) < MAX_REQUEST_ROUTE and hops_in_this_tree <= self._ctx.endpoint.config.request_hops:
            forwarded = self._message._replace(route=self._route, crossing=self._crossing)
            self._tree.relay_to_parent(forwarded, self._sender, self._receivers)

    def _is_suppressed(self) -> bool:
        return suppresses_reply(self._ctx.endpoint, self._receivers, self._ctx.relay.slowdown())


class DiscoveryListener(Protocol):
    """The members of `repair.Repair` that concern requests and replies. A plug-in may return anything."""

    @property
    def search(self) -> Search | None: ...
    def on_route_request(self, request: RouteRequest) -> object: ...
    def on_candidate(self, search: Search, candidate: Candidate) -> object: ...
    def should_rebroadcast(self, orphan: int, hops: int) -> object: ...
    def should_forward_reply(self, request_id: RequestId, candidate: Candidate) -> object: ...


class RouteDiscovery:
    """Checks and relays the requests and replies of all orphans."""

    def __init__(self, ctx: Context, tree: TreeNode, join: Join, listener: DiscoveryListener) -> None:
        self._ctx = ctx
        self._endpoint = ctx.endpoint
        self._env = ctx.endpoint.env
        self._local = ctx.endpoint.local.node
        self._tree = tree
        self._join = join
        self._listener = listener
        self._seen: ExpiringSet[RequestId] = ExpiringSet(MAX_SEEN_REQUESTS)

    # ---- requests
    def on_broadcast_rreq(self, sender: Peer, message: wire.Rreq) -> None:
        """Rebroadcast a request from the parent, or handle one that has just crossed a non-tree link."""
        tree = self._tree
        route = message.route
        if self._local in route:  # an echo
            return
        if not self._is_valid(sender, message) or message.crossing is not None:
            self._endpoint.dropped("bad_route")
            return
        link = tree.links.get(sender.node)
        is_from_orphan = len(route) == 1
        if is_from_orphan and link is not None and link == message.reconfiguration_id:
            tree.close_link(link, "peer_repairing")  # the orphan has detected the loss first
        if tree.parent == sender.node:
            self._rebroadcast(message)
        elif sender.node not in tree.links:
            self._offer_to_repair(message, crossing=len(route))

    def on_relayed_rreq(self, sender: Peer, message: wire.Rreq) -> None:
        """Handle a request that travels up this tree, or that an orphan has sent to this node alone."""
        is_direct = message.crossing is None and message.attempt == 0 and message.route == (sender.node,)
        if is_direct:
            if sender.node not in self._tree.links:
                self._offer_to_repair(message, crossing=1)
            return
        crossing = message.crossing or 0
        if not self._is_valid(sender, message) or not 0 < crossing < len(message.route):
            self._endpoint.dropped("bad_route")
        elif self._tree.is_child(sender.node):
            self._offer_to_repair(message, crossing)

    def _rebroadcast(self, message: wire.Rreq) -> None:
        route = message.route
        if not self._admit(message) or not self._listener.should_rebroadcast(route[0], len(route)):
            return
        forwarded = message._replace(route=(*route, self._local))
        jitter = self._env.random.random() * FORWARD_JITTER * self._ctx.relay.slowdown() ** 2
        self._env.call_later(jitter, lambda: self._endpoint.broadcast(forwarded))

    def _offer_to_repair(self, message: wire.Rreq, crossing: int) -> None:
        if self._may_be_below(message.route[:crossing]) or not self._admit(message):
            return
        is_far_end = message.crossing is None
        if is_far_end and not self._join.has_capacity(message.route[-1]):
            return
        self._listener.on_route_request(RouteRequest(self._ctx, self._tree, message, crossing))

    def _is_valid(self, sender: Peer, message: wire.Rreq) -> bool:
        return (
            is_valid_route_record(message.route, self._local, sender.node)
            and len(message.route) < MAX_REQUEST_ROUTE
            and sender.node in self._ctx.neighbors.two_way
        )

    def _admit(self, message: wire.Rreq) -> bool:
        """Mark a request as seen. Return whether it is new and within the previous hop's rate limit."""
        orphan = message.route[0]
        previous_hop = message.route[-1]
        if not self._seen.add_if_new((orphan, message.request), self._env.now()):
            return False
        if self._endpoint.limiter.allow("route_requests", previous_hop):
            return True
        self._endpoint.dropped("many_requests")
        return False

    def _may_be_below(self, near_side: Route) -> bool:
        """Return whether this node may be in the orphan's own subtree, given the request's route within that."""
        has_stale_root_path = self._tree.state is TreeState.ATTACHING
        return has_stale_root_path or not set(near_side).isdisjoint(self._tree.root_path)

    # ---- replies
    def on_rrep(self, sender: Peer, message: wire.Rrep) -> None:
        """Forward a reply along the reverse route. At the orphan, offer its candidate to the repair."""
        way_back = message.route[::-1]
        index = route_index(way_back, self._local, sender.node)
        has_crossing = 0 < message.crossing < len(way_back)
        has_senders_path = message.path[:1] == way_back[:1]
        search = self._listener.search
        if not index or not has_crossing or not has_senders_path:
            self._endpoint.dropped("bad_route")
        elif index + 1 < len(way_back):
            request_id = message.route[0], message.request
            if self._listener.should_forward_reply(request_id, candidate_of(message)):
                self._ctx.relay.send(way_back[index + 1], message)
        elif search is None or not search.has_sent(message.request):
            self._endpoint.dropped("late")
        elif len(search.candidates) >= MAX_CANDIDATES:
            self._endpoint.dropped("many_replies")
        elif self._local not in message.path:  # or else the sender is a descendant
            self._listener.on_candidate(search, candidate_of(message))
