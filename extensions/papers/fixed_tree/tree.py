"""The fixed-network tree at one broker. Each parent keeps its children informed of their siblings and ancestors.

The degree is bounded: every broker has at most `max_degree - 1` children. A root thus always has a link to spare for a
parent, and every leaf can take a child, so any two trees can merge without reversing parent pointers.
"""

from roamcast.extensions.papers import wire
from roamcast.extensions.papers.fixed_tree.endpoint import RoutedEndpoint
from roamcast.extensions.papers.fixed_tree.merge import Merge
from roamcast.extensions.papers.fixed_tree.neighbors import RoutedNeighbors
from roamcast.extensions.papers.fixed_tree.repair import Repair
from roamcast.node.core.link.discovery.neighbor import JITTER_MARGIN, MAX_PROBES
from roamcast.node.core.overlay import Context
from roamcast.node.tree.join import Join
from roamcast.node.tree.tree import RootedTree
from roamcast.node.types import LinkId, NodeId, Peer, Route

MAX_ANCESTORS = 3  # beyond the parent


class BoundedJoin(Join):
    """A join over a direct link from the joining root, within the degree bound."""

    def has_capacity(self, node: NodeId, parent: bool = False) -> bool:
        others = sum(self._tree.is_child(other) for other in self._tree.links if other != node)
        return parent or others < self._config.max_degree - 1

    def _on_activate(self, sender: Peer, message: wire.Activate) -> None:
        if len(message.route) == 2:
            super()._on_activate(sender, message)
        else:
            self._endpoint.dropped("bad_route")


class Adoption:
    """Accepts a new child, or refers it upstream for a lower depth or downstream for a lower degree."""

    def __init__(self, ctx: Context, tree: RootedTree, neighbors: RoutedNeighbors) -> None:
        self._endpoint = ctx.endpoint
        self._config = ctx.endpoint.config
        self._tree = tree
        self._neighbors = neighbors
        self._reserved: dict[NodeId, float] = {}  # accepted brokers that have yet to join, with the expiry (s)
        self._referrals = 0

    def on_request(self, sender: Peer, request: wire.AdoptRequest) -> None:
        if not self._endpoint.limiter.allow("peer_requests"):
            return
        answer, referrals = self._decide(sender.node, request)
        if answer == "accept":
            self._reserved[sender.node] = self._endpoint.env.now() + 2 * self._config.join_wait
            self._neighbors.connect(sender.node)
        path = self._tree.root_path if answer == "accept" else ()
        contacts = self._neighbors.cache.contacts(referrals)
        self._endpoint.unicast(sender.node, wire.AdoptReply(request.request, answer, contacts, path))

    def _decide(self, node: NodeId, request: wire.AdoptRequest) -> tuple[str, list[NodeId]]:
        tree = self._tree
        now = self._endpoint.env.now()
        if node in tree.root_path:
            return "reject", []
        if request.lost is not None and self._probe_if_silent(request.lost):
            return "busy", []
        if request.depth is not None and tree.depth >= request.depth and tree.parent is not None:
            return "up", [tree.parent]
        self._reserved = {n: expiry for n, expiry in self._reserved.items() if expiry > now and n not in tree.links}
        children = [other for other in (*tree.links, *self._reserved) if other not in (node, tree.parent)]
        if len(children) < self._config.max_degree - 1:
            return "accept", []
        self._referrals += 1  # round robin balances the subtrees
        return "down", [children[self._referrals % len(children)]]

    def _probe_if_silent(self, node: NodeId) -> bool:
        """Return whether the requester's lost parent is a tree neighbor that seems to have failed here too."""
        silence = self._endpoint.env.now() - self._neighbors.heard_at(node)
        peer = self._neighbors.two_way.get(node)
        if peer is None or node not in self._tree.links or silence < (1 + JITTER_MARGIN) * self._config.hello_interval:
            return False
        self._tree.suspected(peer, MAX_PROBES)
        return True


class FixedTree(RootedTree):
    """A `Tree` in which no broker has more than `max_degree` links."""

    endpoint_class = RoutedEndpoint
    neighbors_class = RoutedNeighbors
    join_class = BoundedJoin

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        neighbors = ctx.neighbors
        assert isinstance(neighbors, RoutedNeighbors)
        self._cache = neighbors.cache
        self._relatives: wire.Relatives | None = None  # from the current parent
        self._announced: tuple[list[LinkId], wire.Relatives] | None = None
        self._repair = Repair(ctx, self, neighbors)
        self._merge = Merge(ctx, self, neighbors, self._repair)
        adoption = Adoption(ctx, self, neighbors)
        self.hop_handlers |= {wire.Ping: self._merge.on_ping, wire.AdoptRequest: adoption.on_request}
        self.link_handlers |= {wire.Relatives: self._on_relatives, wire.OtherTree: self._merge.on_other_tree}

    def start(self) -> None:
        super().start()
        self._merge.start()

    def open_link(self, link: LinkId, parent: bool) -> None:
        super().open_link(link, parent)
        self._announce_relatives()

    def close_link(self, link: LinkId, reason: str, notify: bool = False) -> None:
        super().close_link(link, reason, notify)
        self._announce_relatives()

    def _find_parent(self, lost: LinkId | None, old_path: Route, old_depth: int) -> None:
        relatives, self._relatives = self._relatives, None
        self._repair.start(lost, old_path, old_depth, relatives)

    def _on_relatives(self, link: LinkId, message: wire.Relatives) -> None:
        if link.other_end(self.local) != self.parent:
            self._endpoint.dropped("not_parent")
            return
        self._relatives = message._replace(ancestors=tuple(one for one in message.ancestors if one[0] != self.local))
        self._cache.learn(message.ancestors + message.children)
        self._announce_relatives()

    def _announce_relatives(self) -> None:
        links = self.children()
        ancestors = self._cache.contacts([] if self.parent is None else [self.parent])
        if self._relatives is not None:
            ancestors = (ancestors + self._relatives.ancestors)[:MAX_ANCESTORS]
        message = wire.Relatives(ancestors, self._cache.contacts(link.other_end(self.local) for link in links))
        if links and (links, message) != self._announced:
            self._announced = links, message
            self._channels.send(links, message)
