"""Semi-probabilistic routing (cugola-murphy-picco-mobile-environment, section 7.2).

Subscriptions spread `horizon` hops from their subscriber. An event follows the routes that a broker knows, and random
links in addition, until it takes `link_fraction` of the links other than the one it came from.

The overlay is the graph of two-way radio neighbors. Its links change all the time, so routes are soft state: each
subscriber announces its filters periodically, one hop per beacon. Sequence numbers prevent loops, as in DSDV.

A broker has at most one route per subscriber, of at most `horizon` hops. Only a two-way neighbor can replace a route,
and only by one with another epoch, a higher sequence number, or the same number and fewer hops.
"""

import math
from collections.abc import Iterator
from typing import NamedTuple

from roamcast.node.filters import Filter
from roamcast.node.strategies.mesh.base import MeshStrategy
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.util.containers import BoundedDict

# A route expires after this many intervals between announcements, so that it survives two lost ones.
LIFETIME = 3
# A broker keeps routes to this many subscribers, as many as its `Subscribers` table holds.
MAX_ROUTES = 4096
# A message takes announcements of up to this many bytes, so that it fits a datagram.
BATCH_BYTES = 1000
# An announcement takes about this many bytes beside its filters, for its four numbers and their framing.
ENTRY_BYTES = 25


class Announcement(NamedTuple):
    """All filters of a subscriber that is `distance` hops from the sender."""

    subscriber: int
    epoch: int
    sequence: int
    distance: int
    filters: tuple[Filter, ...]


class Routes(NamedTuple):
    """The announcements that are new since the sender's last beacon."""

    announcements: list[Announcement]


class Route(NamedTuple):
    """The way to one subscriber."""

    epoch: int
    sequence: int
    distance: int  # hops
    next_hop: int
    updated_at: float  # s


class SemiProbabilistic(MeshStrategy):
    """Routes deterministically within the horizon of a subscriber, and at random elsewhere."""

    messages = (Routes,)

    def on_start(self) -> None:
        self._routes: BoundedDict[int, Route] = BoundedDict(MAX_ROUTES)  # by subscriber, oldest first
        self._to_relay: BoundedDict[int, Route] = BoundedDict(MAX_ROUTES)
        self._sequence = 0
        self._announce_at = math.inf

    def on_subscriptions_changed(self) -> None:
        self._announce_at = 0.0

    def on_beacon(self) -> Iterator[Routes]:
        self._expire_routes()
        batch: list[Announcement] = []
        total = 0
        for announcement in self._announcements():
            size = ENTRY_BYTES + sum(len(subscription.key) for subscription in announcement.filters)
            if batch and total + size > BATCH_BYTES:
                yield Routes(batch)
                batch = []
                total = 0
            batch.append(announcement)
            total += size
        if batch:
            yield Routes(batch)

    def _announcements(self) -> Iterator[Announcement]:
        if self.parameters.horizon and self.now() >= self._announce_at:
            filters = self.subscriptions
            self._announce_at = self.now() + self.parameters.announce_interval if filters else math.inf
            self._sequence += 1
            yield Announcement(self.node, self.epoch, self._sequence, 0, filters)
        while self._to_relay:
            node, route = self._to_relay.popitem(last=False)
            yield Announcement(node, route.epoch, route.sequence, route.distance, self.subscribers.get(node, ()))

    def _expire_routes(self) -> None:
        oldest = self.now() - LIFETIME * (self.parameters.announce_interval + self.parameters.hello_interval)
        while self._routes and next(iter(self._routes.values())).updated_at < oldest:
            self.subscribers.remove(self._routes.popitem(last=False)[0])

    def on_message(self, sender: int, message: Routes) -> None:
        is_neighbor = sender in self.neighbors
        for node, epoch, sequence, distance, filters in message.announcements:
            if node == self.node or not 0 <= distance < self.parameters.horizon:
                continue
            old, new = self._routes.get(node), Route(epoch, sequence, distance + 1, sender, self.now())
            if old is not None and not (is_neighbor and self._is_better(new, old)):
                continue  # a link that is one-way, or still coming up, serves only where there is no other
            if evicted := self._routes.put(node, new):
                self.subscribers.remove(evicted[0])
            self.subscribers.update(node, filters)
            if new.distance < self.parameters.horizon:
                self._to_relay.put(node, new)

    @staticmethod
    def _is_better(new: Route, old: Route) -> bool:
        return new.epoch != old.epoch or (new.sequence, -new.distance) > (old.sequence, -old.distance)

    def on_event(self, event: Event, sender: int | None, header: None) -> None:
        neighbors = self.neighbors
        holders = (sender, event.id.source)
        subscribers = [node for node in self.subscribers.matching(event) if node not in holders]
        next_hops = {node if node in neighbors else self._routes[node].next_hop for node in subscribers}
        links = [node for node in neighbors if node not in holders]
        chosen = [node for node in links if node in next_hops]
        missing = math.ceil(round(self.parameters.link_fraction * len(links), 9)) - len(chosen)
        if missing > 0:
            chosen += self.random.sample([node for node in links if node not in next_hops], missing)
        for neighbor in chosen:
            self.send_event(neighbor, event, retransmit=False)
