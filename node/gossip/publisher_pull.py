"""Publisher pull: reactive gossip with negative digests, back along the route of the publisher's last event.

Source: costa-epidemic-reliability, section 4.2 and figure 3, right. As in the paper's text, the first broker that has
an event replies, and removes it from the digest.
"""

from roamcast.node import wire
from roamcast.node.core.routing.recovery import Context
from roamcast.node.gossip.digest import pack, unpack
from roamcast.node.gossip.pull import Pull
from roamcast.node.types import NodeId, Route, route_index
from roamcast.node.util.containers import BoundedDict

MAX_ROUTES = 1024


class PublisherPull(Pull):
    records_routes = True

    def __init__(self, ctx: Context) -> None:
        super().__init__(ctx)
        self._routes: BoundedDict[NodeId, Route] = BoundedDict(MAX_ROUTES)  # from this node to each publisher
        self.routed_handlers |= {wire.PublisherPull: self._pull_received}

    def _learn_route(self, route: Route) -> None:
        self._routes.put(route[0], route[::-1])

    def start_round(self) -> bool:
        """startGossipRound: request the lost events of a random publisher."""
        publishers = [(source, epoch) for source, epoch in self.lost.publishers() if source in self._routes]
        if not publishers:
            return False
        source, epoch = publishers[int(self._rng.random() * len(publishers))]
        digest = pack((key, number) for key, _, _, number in reversed(self.lost.of_publisher(source, epoch)))
        self.lost.count_round((key, source, epoch, number) for key, number in unpack(digest))
        route = self._routes[source]
        self._source_router.send(route[:2], wire.PublisherPull(route, epoch, digest))
        return True

    def _pull_received(self, last_hop: Route, message: wire.PublisherPull) -> None:
        """handleGossipMsg"""
        route = message.route
        sender = last_hop[0]
        if not (index := route_index(route, self._local, sender)):
            self._endpoint.dropped("bad_route")
            return
        if not self._accept(sender, message.lost):
            return
        remaining = []
        for key, number in unpack(message.lost):
            if event := self.cache.get_by_tag((key, route[-1], message.epoch, number)):
                self._reply(route[index::-1], event)
            else:
                remaining.append((key, number))
        if remaining and index + 1 < len(route):
            self._source_router.send(
                route[index : index + 2], wire.PublisherPull(route, message.epoch, pack(remaining))
            )
