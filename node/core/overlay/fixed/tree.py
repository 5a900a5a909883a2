"""The fixed-network tree at one broker. Each parent keeps its children informed of their siblings and ancestors."""

from roamcast.node import wire
from roamcast.node.core.overlay import Context
from roamcast.node.core.overlay.fixed.adoption import Adoption, BoundedJoin
from roamcast.node.core.overlay.fixed.endpoint import RoutedEndpoint
from roamcast.node.core.overlay.fixed.merge import Merge
from roamcast.node.core.overlay.fixed.neighbors import RoutedNeighbors
from roamcast.node.core.overlay.fixed.repair import Repair
from roamcast.node.core.overlay.maodv.tree import RootedTree
from roamcast.node.types import LinkId, Route

MAX_ANCESTORS = 3  # beyond the parent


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
