"""DSR (RFC 4728): one-to-one routes on demand, which each packet carries in its header.

A source without a route asks its neighbors, and then floods a route request, which records its way. The target, or a
node that knows the rest of a route, replies along the reversed record. Nodes cache the links of all routes that they
see. A node that loses its next hop sends a route error to the source, and *salvages* the packet by another route from
its cache. Section numbers refer to the RFC, and the constants are those of its section 9.

The cache is a link cache (4.1), and links are assumed to work both ways, as 802.11 requires (3.3.1). The radio's report
of a failed unicast reveals a broken link (8.3.1). Outside the simulator, an acknowledgement per hop stands in for it.
Requests come with the node's epoch, so that those after a reboot are no duplicates.

A UDP socket overhears no unicasts, so left out are learning from overheard packets, passive acknowledgements (8.3.2),
automatic route shortening (3.4.3), and the delay against reply storms (8.2.5). So are the flow state extension (3.5),
the blacklist (4.6), multiple interfaces and external networks.
"""

import math
from collections import deque
from collections.abc import Callable
from functools import partial
from itertools import pairwise
from typing import NamedTuple

from roamcast.node.strategies.strategy import BoundedDict, DataPacket, SendFailure, UnicastStrategy

DISCOVERY_HOP_LIMIT = 255
BROADCAST_JITTER = 0.01  # Seconds, at most.
SEND_BUFFER_TIMEOUT = 30.0  # Seconds for which a packet waits for a route.
NONPROP_REQUEST_TIMEOUT = 0.03  # Seconds for the neighbors' replies.
REQUEST_PERIOD, MAX_REQUEST_PERIOD = 0.5, 10.0  # Seconds between two floods for one target; the period doubles.
MAX_SALVAGE_COUNT = 15

# The RFC leaves these open.
MAX_BUFFERED = 64  # Packets that wait for one route.
MAX_ENTRIES = 4096  # Entries of each table.

type Route = tuple[int, ...]  # nodes, including both ends
type Link = tuple[int, int]


class SourceRoute(NamedTuple):
    route: Route  # from the source, or from the node that has salvaged the packet
    salvage: int


class RouteRequest(NamedTuple):
    epoch: int
    identification: int
    target: int
    ttl: int
    route: Route  # from the initiator to the sender
    broken: Link | None  # from the initiator's latest route error (3.4.4)


class RouteReply(NamedTuple):
    route: Route  # from the initiator to the target; the reply goes back along it


class RouteError(NamedTuple):
    route: Route  # from the source to the node that has lost its next hop; likewise
    unreachable: int


class LinkCache:
    """The known links of the network, and the shortest routes over them (4.1). A link lasts `timeout` seconds."""

    def __init__(self, node: int, timeout: float, now: Callable[[], float]) -> None:
        self.node = node
        self.timeout = timeout
        self.now = now
        self.expiries: BoundedDict[int, dict[int, float]] = BoundedDict(MAX_ENTRIES)  # by the two ends of a link
        self.found: dict[int, Route] = {}  # by target, since the latest new link; a search per packet is costly

    def add(self, route: Route) -> None:
        now = self.now()
        for one, other in pairwise(route):
            links = self.links_of(one)
            if links.get(other, now) <= now:
                self.found.clear()
            links[other] = self.links_of(other)[one] = now + self.timeout

    def links_of(self, node: int) -> dict[int, float]:
        links = self.expiries.get(node)
        if links is None:
            self.expiries.put(node, links := {})
        return links

    def remove(self, one: int, other: int) -> None:
        self.expiries.get(one, {}).pop(other, None)
        self.expiries.get(other, {}).pop(one, None)

    def route_to(self, target: int) -> Route | None:
        """Return a shortest route, or None."""
        now = self.now()
        route = self.found.pop(target, None)
        if route is None or any(self.links_of(one).get(other, now) <= now for one, other in pairwise(route)):
            route = self.search(target)
        if route is not None:
            self.found[target] = route
        return route

    def search(self, target: int, avoid: Route = ()) -> Route | None:
        """Return a shortest route without the nodes of `avoid`, or None. Of equal ones, the freshest wins."""
        now = self.now()
        if max(self.expiries.get(target, {}).values(), default=now) <= now:
            return None
        visited = {self.node, *avoid}
        frontier: dict[int, tuple[float, Route]] = {self.node: (math.inf, (self.node,))}  # with its first expiry
        while frontier and target not in frontier:
            reached: dict[int, tuple[float, Route]] = {}
            for node, (route_expires_at, route) in frontier.items():
                for neighbor, link_expires_at in self.expiries.get(node, {}).items():
                    if link_expires_at <= now or neighbor in visited:
                        continue
                    expires_at = min(route_expires_at, link_expires_at)
                    if neighbor not in reached or expires_at > reached[neighbor][0]:
                        reached[neighbor] = expires_at, (*route, neighbor)
            visited.update(reached)
            frontier = reached
        return frontier[target][1] if frontier else None


class Dsr(UnicastStrategy):
    """Forwards each packet by unicasts along the route in its header."""

    header = SourceRoute
    messages = (RouteRequest, RouteReply, RouteError)
    counters = ("route_discoveries", "link_breaks", "salvaged")

    def on_start(self) -> None:
        self.cache = LinkCache(self.node, self.parameters.dsr_cache_timeout, self.now)
        self.identification = 0
        self.requests_seen: BoundedDict[tuple[int, int, int], None] = BoundedDict(MAX_ENTRIES)
        # During a discovery, by target: the packets, each with the time at which it expires.
        self.buffers: BoundedDict[int, deque[tuple[float, DataPacket]]] = BoundedDict(MAX_ENTRIES)
        self.latest_break: Link | None = None

    def on_message(self, sender: int, message: RouteRequest | RouteReply | RouteError) -> None:
        match message:
            case RouteRequest():
                self.request_received(sender, message)
            case RouteReply():
                self.reply_received(message)
            case RouteError():
                self.error_received(message)

    def learn(self, route: Route) -> None:
        """Cache a route's links, and send the packets for which they complete a route."""
        self.cache.add(route)
        for target in [target for target in self.buffers if target in route]:
            if found := self.cache.route_to(target):
                for expires_at, packet in self.buffers.pop(target):
                    if self.now() < expires_at:
                        self.forward(packet, SourceRoute(found, 0))

    def send_back(self, message: RouteReply | RouteError) -> None:
        """Pass a message to the previous node of its route, if there is one."""
        if self.node in message.route and message.route[0] != self.node:
            previous = message.route[message.route.index(self.node) - 1]
            self.send(previous, message, retransmit=False, on_failure=partial(self.message_failed, previous))

    def message_failed(self, neighbor: int, failure: SendFailure) -> None:
        if failure is SendFailure.NO_ACK:
            self.cache.remove(self.node, neighbor)

    # ---- data packets (8.1)
    def on_packet(self, packet: DataPacket, sender: int | None, header: SourceRoute | None) -> None:
        if header is None:
            self.originate(packet)
        elif self.node in header.route[:-1]:
            self.learn(header.route)
            self.forward(packet, header)

    def on_packet_returned(self, packet: DataPacket, sender: int, header: SourceRoute) -> None:
        """A salvaged packet may cross its earlier route."""
        self.on_packet(packet, sender, header)

    def on_packet_arrived(self, packet: DataPacket, sender: int, header: SourceRoute) -> None:
        self.learn(header.route)

    def originate(self, packet: DataPacket) -> None:
        target = packet.destination
        if route := self.cache.route_to(target):
            self.forward(packet, SourceRoute(route, 0))
            return
        waiting = self.now() + SEND_BUFFER_TIMEOUT, packet
        if target in self.buffers:
            self.buffers[target].append(waiting)
            return
        self.count("route_discoveries")
        buffer = deque([waiting], maxlen=MAX_BUFFERED)
        self.buffers.put(target, buffer)
        self.send_request(target, ttl=1)
        self.call_later(NONPROP_REQUEST_TIMEOUT, lambda: self.flood_request(target, buffer, REQUEST_PERIOD))

    def forward(self, packet: DataPacket, header: SourceRoute) -> None:
        position = header.route.index(self.node)
        if position == 0:
            self.cache.add(header.route)  # a route in use does not expire
        on_failure = partial(self.packet_failed, packet, header)
        self.send_packet(header.route[position + 1], packet, header, retransmit=False, on_failure=on_failure)

    # ---- route discovery (8.2)
    def send_request(self, target: int, ttl: int) -> None:
        self.identification += 1
        self.broadcast_soon(RouteRequest(self.epoch, self.identification, target, ttl, (self.node,), self.latest_break))
        if ttl > 1:
            self.latest_break = None

    def broadcast_soon(self, request: RouteRequest) -> None:
        self.call_later(BROADCAST_JITTER * self.random.random(), lambda: self.broadcast(request))

    def flood_request(self, target: int, buffer: deque[tuple[float, DataPacket]], period: float) -> None:
        """Send the next request of the discovery that `buffer` belongs to, unless that has ended."""
        if self.buffers.get(target) is not buffer:
            return
        last_expiry, _ = buffer[-1]
        if last_expiry <= self.now():
            del self.buffers[target]
            return
        self.send_request(target, DISCOVERY_HOP_LIMIT)
        self.call_later(period, lambda: self.flood_request(target, buffer, min(2 * period, MAX_REQUEST_PERIOD)))

    def request_received(self, sender: int, request: RouteRequest) -> None:
        if self.node in request.route or request.route[-1:] != (sender,):
            return
        key = request.route[0], request.epoch, request.identification
        is_new = key not in self.requests_seen
        if not is_new and request.target != self.node:  # the target answers each copy, which gives spare routes
            return
        self.requests_seen.put(key, None)
        if request.broken is not None:
            self.cache.remove(*request.broken)
        route = (*request.route, self.node)
        self.learn(route)
        if request.target == self.node:  # 8.2.4
            self.send_back(RouteReply(route))
        elif rest := self.cache.search(request.target, avoid=request.route):  # 8.2.3
            self.send_back(RouteReply(request.route + rest))
        elif request.ttl > 1:
            self.broadcast_soon(request._replace(ttl=request.ttl - 1, route=route))

    def reply_received(self, reply: RouteReply) -> None:
        self.learn(reply.route)
        self.send_back(reply)

    # ---- route maintenance (8.3)
    def packet_failed(self, packet: DataPacket, header: SourceRoute, failure: SendFailure) -> None:
        """Report a broken link (8.3.4), and salvage the packet (8.3.6). After a full queue, it is lost."""
        if failure is not SendFailure.NO_ACK:
            return
        self.count("link_breaks")
        position = header.route.index(self.node)
        self.error_received(RouteError(header.route[: position + 1], header.route[position + 1]))
        if position == 0 and header.salvage == 0:
            self.originate(packet)
        elif header.salvage < MAX_SALVAGE_COUNT and (route := self.cache.route_to(packet.destination)):
            self.count("salvaged")
            self.forward(packet, SourceRoute(route, header.salvage + 1))

    def error_received(self, error: RouteError) -> None:
        if not error.route:
            return
        broken = error.route[-1], error.unreachable
        self.cache.remove(*broken)
        if error.route[0] == self.node:
            self.latest_break = broken
        self.send_back(error)


# A copy of this file is a plug-in with this setting and this name.
PARTS = {"strategy": {"my_dsr": {"part": Dsr, "doc": "a variant of DSR", "keys": ["dsr_cache_timeout"]}}}
