"""DSDV (Perkins and Bhagwat, SIGCOMM 1994): one-to-one routes from distance vectors with sequence numbers.

Each node broadcasts its whole table periodically (a *full dump*), and changed distances in between (an *incremental
update*). A destination numbers its own entry with rising even numbers. A route yields to one with a higher number, or
with the same number and fewer hops, which rules out loops. A node that loses its next hop advertises an infinite
distance under the next odd number.

The first route under a new number is often not the shortest. A node uses it at once, but advertises it only after twice
the *settling time*: the average wait for the best route. A broken or a restored route is advertised without that wait.

The paper leaves the constants open. They are those of ns-2, as are three rules: a packet waits for a missing route, a
destination that hears of its own infinite distance issues a new number at once, and a node with a fresher route
corrects such news.

With `dsdv_link_reports`, the radio's report of a failed unicast ends a link at once, and the packet waits for another
route. Outside the simulator, an acknowledgement per hop stands in for that report. A node that reboots adopts its
former number from its neighbors' updates.

Left out are base stations, and the routing of link-layer addresses. Links are assumed to work both ways. Sequence
numbers do not wrap around.
"""

import math
from collections import deque
from dataclasses import dataclass
from functools import partial
from itertools import batched
from typing import NamedTuple

from roamcast.node.strategies.strategy import BoundedDict, DataPacket, SendFailure, Timer, UnicastStrategy

INFINITY = 255  # Hops of a broken route.
MISSED_DUMPS = 3  # Intervals of silence after which a neighbor is lost.
INITIAL_SETTLING_TIME = 6.0  # Seconds.
SETTLING_WEIGHT = 7 / 8  # Of the earlier settling times in their average.
UPDATE_SPACING = 1.0  # Seconds from an update to the next incremental one, in which changes accumulate.
START_JITTER = 2.0  # Seconds before the first dump, at most.
DUMP_JITTER = 0.25  # Share of the interval by which a dump is early, at most.
JITTER = 0.01  # Seconds before an incremental update, at most.
MAX_BUFFERED = 5  # Packets that wait for one route.
MAX_UPDATE_ROUTES = 80  # Routes in one message, so that it fits a datagram.
MAX_ENTRIES = 4096  # Entries of each table.


class Update(NamedTuple):
    """Routes, as three columns."""

    destinations: tuple[int, ...]
    sequences: tuple[int, ...]
    hop_counts: tuple[int, ...]


@dataclass(slots=True)
class Route:
    """An entry of the routing table. Times are in seconds."""

    next_hop: int
    hop_count: int
    sequence: int
    first_heard_at: float  # of this sequence number
    best_heard_at: float  # likewise
    advertise_at: float
    settling_time: float = INITIAL_SETTLING_TIME
    advertised_hop_count: int | None = INFINITY  # None if the route must be advertised again


class Dsdv(UnicastStrategy):
    """Forwards each packet by unicasts to the next hop in a table of all destinations."""

    messages = (Update,)
    counters = ("full_dumps", "incremental_updates", "link_breaks")

    def on_start(self) -> None:
        self.interval: float = self.parameters.dsdv_update_interval
        self.sequence = 0
        self.routes: BoundedDict[int, Route] = BoundedDict(MAX_ENTRIES)
        self.heard_at: BoundedDict[int, float] = BoundedDict(MAX_ENTRIES)  # by neighbor, each of which has a timer
        self.buffers: BoundedDict[int, deque[DataPacket]] = BoundedDict(MAX_ENTRIES)  # by destination
        self.updated_at = -math.inf
        self.update_at = math.inf  # of the next incremental update
        self.update_timer: Timer | None = None
        self.is_own_route_stale = False
        self.call_later(min(START_JITTER, self.interval) * self.random.random(), self.send_dump)

    # ---- advertising
    def send_dump(self) -> None:
        self.count("full_dumps")
        self.sequence += 2
        now = self.now()
        self.advertise([destination for destination, route in self.routes.items() if route.advertise_at <= now])
        self.call_later(self.interval * (1 - DUMP_JITTER * self.random.random()), self.send_dump)

    def schedule_update(self, earliest: float) -> None:
        """Make sure of an incremental update at this time, or as soon after it as the spacing allows."""
        at = max(earliest, self.updated_at + UPDATE_SPACING)
        if at < self.update_at:
            if self.update_timer is not None:
                self.update_timer.cancel()
            self.update_at = at
            delay = max(at - self.now(), 0) + JITTER * self.random.random()
            self.update_timer = self.call_later(delay, self.send_update)

    def send_update(self) -> None:
        """Advertise the routes whose distances have changed and settled."""
        self.update_at = math.inf
        now = self.now()
        settled = []
        next_settling = math.inf
        for destination, route in self.routes.items():
            if route.hop_count == route.advertised_hop_count:
                continue
            if route.advertise_at <= now:
                settled.append(destination)
            else:
                next_settling = min(next_settling, route.advertise_at)
        if settled or self.is_own_route_stale:
            self.count("incremental_updates")
            self.advertise(settled)
        self.schedule_update(next_settling)

    def advertise(self, destinations: list[int]) -> None:
        self.updated_at = self.now()
        self.is_own_route_stale = False
        rows = [(self.node, self.sequence, 0)]
        for destination in destinations:
            route = self.routes[destination]
            route.advertised_hop_count = route.hop_count
            rows.append((destination, route.sequence, route.hop_count))
        for batch in batched(rows, MAX_UPDATE_ROUTES):
            self.broadcast(Update(*zip(*batch)))

    # ---- learning
    def on_message(self, sender: int, message: Update) -> None:
        now = self.now()
        if sender not in self.heard_at:
            self.watch_neighbor(sender, now)
        self.heard_at.put(sender, now)
        routes = self.routes
        for destination, sequence, hop_count in zip(*message):
            route = routes.get(destination)
            if route is None:
                self.learn_destination(destination, sender, sequence, hop_count)
            elif sequence == route.sequence:  # by far the most frequent case
                if hop_count + 1 < route.hop_count:
                    self.replace_route(destination, route, sender, sequence, hop_count)
            elif sequence > route.sequence:
                self.replace_route(destination, route, sender, sequence, hop_count)
            elif hop_count == 0 or route.hop_count < INFINITY <= hop_count:
                self.advertise_again(route)  # for a destination that has rebooted, or a neighbor without a route

    def learn_destination(self, destination: int, sender: int, sequence: int, hop_count: int) -> None:
        if destination == self.node:
            if sequence > self.sequence:
                self.sequence = sequence + 2 - sequence % 2
                self.is_own_route_stale = True
                self.schedule_update(self.now())
        elif hop_count < INFINITY:
            route = Route(sender, INFINITY, sequence, self.now(), self.now(), self.now())
            self.routes.put(destination, route)
            self.replace_route(destination, route, sender, sequence, hop_count)

    def replace_route(self, destination: int, route: Route, sender: int, sequence: int, hop_count: int) -> None:
        now = self.now()
        if sequence > route.sequence:
            latest = route.best_heard_at - route.first_heard_at
            route.settling_time = SETTLING_WEIGHT * route.settling_time + (1 - SETTLING_WEIGHT) * latest
            route.first_heard_at = now
        route.best_heard_at = now
        route.next_hop = sender
        route.sequence = sequence
        route.hop_count = min(max(hop_count, 0) + 1, INFINITY)
        if route.hop_count == INFINITY or route.advertised_hop_count in (INFINITY, None):
            route.advertise_at = now
        else:
            route.advertise_at = route.first_heard_at + 2 * route.settling_time
        if route.hop_count != route.advertised_hop_count:
            self.schedule_update(route.advertise_at)
        for packet in self.buffers.pop(destination, ()):
            self.forward(packet)

    def advertise_again(self, route: Route) -> None:
        route.advertised_hop_count = None
        route.advertise_at = self.now()
        self.schedule_update(self.now())

    # ---- broken links
    def watch_neighbor(self, neighbor: int, heard_at: float) -> None:
        """Lose a neighbor once it has been silent for too long. Its updates need not restart a timer."""

        def check() -> None:
            latest = self.heard_at.get(neighbor, heard_at)
            if latest > heard_at:
                self.watch_neighbor(neighbor, latest)
            else:
                self.heard_at.pop(neighbor, None)
                self.lose_neighbor(neighbor)

        self.call_later(max(heard_at + MISSED_DUMPS * self.interval - self.now(), 0), check)

    def lose_neighbor(self, neighbor: int) -> None:
        broken = [route for route in self.routes.values() if route.next_hop == neighbor and route.hop_count < INFINITY]
        if broken:
            self.count("link_breaks")
        for route in broken:
            route.hop_count = INFINITY
            route.sequence += 1
            self.advertise_again(route)

    def send_failed(self, neighbor: int, packet: DataPacket, failure: SendFailure) -> None:
        if failure is SendFailure.NO_ACK:
            self.lose_neighbor(neighbor)
            self.forward(packet)

    # ---- data packets
    def on_packet(self, packet: DataPacket, sender: int | None, header: None) -> None:
        self.forward(packet)

    def on_packet_returned(self, packet: DataPacket, sender: int, header: None) -> None:
        """The routes have no loops, but a packet that has waited for a fresher one may have to go back."""
        self.forward(packet)

    def forward(self, packet: DataPacket) -> None:
        route = self.routes.get(packet.destination)
        if route is None or route.hop_count == INFINITY:
            buffer = self.buffers.get(packet.destination) or deque(maxlen=MAX_BUFFERED)
            buffer.append(packet)
            self.buffers.put(packet.destination, buffer)
            return
        on_failure = partial(self.send_failed, route.next_hop, packet) if self.parameters.dsdv_link_reports else None
        self.send_packet(route.next_hop, packet, retransmit=False, on_failure=on_failure)


# A copy of this file is a plug-in with these settings and this name.
KEYS = ["dsdv_update_interval", "dsdv_link_reports"]
PARTS = {"strategy": {"my_dsdv": {"part": Dsdv, "doc": "a variant of DSDV", "keys": KEYS}}}
