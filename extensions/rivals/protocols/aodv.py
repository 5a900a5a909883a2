"""AODV (RFC 3561): one-to-one routes on demand.

A source floods a route request in an expanding ring. The destination, or a node with a fresh enough route, replies
along the reverse path. A node that loses its next hop sends a route error upstream, and the source searches again.
Section numbers refer to the RFC, and the constants are those of its section 10.

The radio's report of a failed unicast reveals a broken link (6.10), or a one-way link if the unicast was a reply (6.8).
Outside the simulator, an acknowledgement per hop stands in for that report. Broadcasts have a jitter (RFC 5148).

A node that reboots loses its sequence number. Its requests still create reverse routes (6.5), its replies adopt the
requested number (6.6.1), and it answers packets with errors (6.11). It therefore needs no silence (6.13), which also
guards against loops: here, duplicate detection ends those.

Left out are the optional hello messages (6.9), local repair (6.12), gratuitous replies (6.6.3), the flag "destination
only", and subnets (7). Sequence numbers do not wrap around.
"""

import math
from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import partial
from typing import NamedTuple

from roamcast.node.strategies.strategy import BoundedDict, DataPacket, SendFailure, UnicastStrategy

NET_DIAMETER = 35  # Hops of the longest route.
NODE_TRAVERSAL_TIME = 0.04  # Seconds per hop, estimated conservatively.
NET_TRAVERSAL_TIME = 2 * NODE_TRAVERSAL_TIME * NET_DIAMETER
PATH_DISCOVERY_TIME = 2 * NET_TRAVERSAL_TIME
TTL_INCREMENT, TTL_THRESHOLD = 2, 7  # Hops of the expanding ring, whose TTL_START is a setting.
TIMEOUT_BUFFER = 2  # Hops by which a ring's timeout allows for congestion.
RREQ_RETRIES = 2  # Further requests after the first one to the whole network.
RATE_LIMIT = 10  # Requests, and likewise errors, that a node may originate per second.
DELETE_FACTOR = 5  # Route timeouts for which an invalid route keeps its sequence number.

# The RFC leaves these open.
JITTER = 0.01  # Seconds before a broadcast, at most.
MAX_BUFFERED = 64  # Packets that wait for one route.
MAX_ENTRIES = 4096  # Entries of each table.
UNKNOWN = -1  # A sequence number below all others, in place of the RFC's flags.


class RouteRequest(NamedTuple):
    ttl: int
    hop_count: int
    request_id: int
    destination: int
    destination_sequence: int
    originator: int
    originator_sequence: int


class RouteReply(NamedTuple):
    hop_count: int
    destination: int
    destination_sequence: int
    originator: int
    lifetime: int  # ms


class RouteError(NamedTuple):
    unreachable: dict[int, int]  # sequence numbers, by destination


@dataclass
class Route:
    """An entry of the routing table. The route is active until `expires_at`."""

    next_hop: int
    hop_count: int
    sequence: int
    expires_at: float
    precursors: set[int] = field(default_factory=set)  # the neighbors that may forward over this route
    is_broken: bool = False

    def mark_broken(self) -> None:
        """Raise the sequence number, once, so that only a fresher route can replace this one."""
        if not self.is_broken and self.sequence != UNKNOWN:
            self.sequence += 1
        self.is_broken = True


class RateLimit:
    """Allows RATE_LIMIT messages in any second."""

    def __init__(self) -> None:
        self.sent_at: deque[float] = deque(maxlen=RATE_LIMIT)

    def allow(self, now: float) -> bool:
        if len(self.sent_at) == RATE_LIMIT and now - self.sent_at[0] < 1:
            return False
        self.sent_at.append(now)
        return True


class Aodv(UnicastStrategy):
    """Forwards each packet by unicasts along a route to its destination."""

    messages = (RouteRequest, RouteReply, RouteError)
    counters = ("route_discoveries", "link_breaks")

    def on_start(self) -> None:
        self.route_timeout: float = self.parameters.aodv_route_timeout
        self.ttl_start: int = self.parameters.aodv_ttl_start
        rings = len(range(self.ttl_start, TTL_THRESHOLD + 1, TTL_INCREMENT))
        self.blacklist_timeout = (rings + RREQ_RETRIES) * NET_TRAVERSAL_TIME  # for an expanding ring (10)
        self.sequence = 0
        self.request_id = 0
        self.routes: BoundedDict[int, Route] = BoundedDict(MAX_ENTRIES)
        self.requests_seen: BoundedDict[tuple[int, int], float] = BoundedDict(MAX_ENTRIES)  # until this time
        self.buffers: BoundedDict[int, deque[DataPacket]] = BoundedDict(MAX_ENTRIES)  # by sought destination
        self.blacklist: BoundedDict[int, float] = BoundedDict(MAX_ENTRIES)  # until this time
        self.request_limit = RateLimit()
        self.error_limit = RateLimit()

    def on_message(self, sender: int, message: RouteRequest | RouteReply | RouteError) -> None:
        match message:
            case RouteRequest():
                self.request_received(sender, message)
            case RouteReply():
                self.reply_received(sender, message)
            case RouteError():
                self.error_received(sender, message)

    def broadcast_soon(self, message: RouteRequest | RouteError) -> None:
        self.call_later(JITTER * self.random.random(), lambda: self.broadcast(message))

    # ---- the routing table (6.2)
    def known_route(self, destination: int) -> Route | None:
        """Return the route, even an invalid one, unless its time for deletion has come."""
        route = self.routes.get(destination)
        return route if route and self.now() < route.expires_at + DELETE_FACTOR * self.route_timeout else None

    def active_route(self, destination: int) -> Route | None:
        route = self.routes.get(destination)
        return route if route and self.now() < route.expires_at else None

    def known_sequence(self, destination: int) -> int:
        route = self.known_route(destination)
        return route.sequence if route else UNKNOWN

    def update_route(self, destination: int, next_hop: int, hop_count: int, sequence: int, lifetime: float) -> bool:
        """Adopt or renew a route, and return True, unless the table has a fresher one or another that is as short."""
        if destination == self.node or sequence < self.known_sequence(destination):
            return False
        route = Route(next_hop, hop_count, sequence, self.now() + lifetime)
        if old := self.active_route(destination):
            is_same = (next_hop, hop_count) == (old.next_hop, old.hop_count)
            if sequence == old.sequence and hop_count >= old.hop_count and not is_same:
                return False
            route.expires_at = max(route.expires_at, old.expires_at)
            route.precursors = old.precursors
        self.routes.put(destination, route)
        for packet in self.buffers.pop(destination, ()):
            self.forward(packet, route)
        return True

    def update_neighbor(self, neighbor: int) -> None:
        now = self.now()
        route = self.routes.get(neighbor)
        if route and now < route.expires_at and (route.next_hop, route.hop_count) == (neighbor, 1):  # the usual case
            route.expires_at = max(route.expires_at, now + self.route_timeout)
            self.routes.move_to_end(neighbor)
        else:
            self.update_route(neighbor, neighbor, 1, self.known_sequence(neighbor), self.route_timeout)

    def keep_active(self, *destinations: int) -> None:
        now = self.now()
        for route in filter(None, map(self.routes.get, destinations)):
            if now < route.expires_at:
                route.expires_at = max(route.expires_at, now + self.route_timeout)

    # ---- data packets
    def on_packet(self, packet: DataPacket, sender: int | None, header: None) -> None:
        if sender is not None:
            self.keep_active(packet.source, sender)
        destination = packet.destination
        if route := self.active_route(destination):
            if sender is not None:  # a reverse route has no precursors from a reply
                route.precursors.add(sender)
            self.keep_active(destination, route.next_hop)
            self.forward(packet, route)
        elif sender is not None:  # 6.11, case (ii)
            if old := self.known_route(destination):
                old.mark_broken()
            self.send_error({destination: self.known_sequence(destination)}, {sender})
        elif destination in self.buffers:
            self.buffers[destination].append(packet)
        else:
            self.discover(destination, packet)

    def on_packet_arrived(self, packet: DataPacket, sender: int, header: None) -> None:
        self.keep_active(packet.source, sender)

    def forward(self, packet: DataPacket, route: Route) -> None:
        self.send_packet(route.next_hop, packet, retransmit=False, on_failure=partial(self.send_failed, route.next_hop))

    # ---- route requests (6.3 to 6.5)
    def discover(self, destination: int, packet: DataPacket) -> None:
        self.count("route_discoveries")
        buffer = deque([packet], maxlen=MAX_BUFFERED)
        self.buffers.put(destination, buffer)
        old = self.known_route(destination)
        self.send_request(destination, buffer, old.hop_count + TTL_INCREMENT if old else self.ttl_start, 0)

    def send_request(self, destination: int, buffer: deque[DataPacket], ttl: int, retries: int) -> None:
        """Send the next request of the discovery that `buffer` belongs to, unless that has ended."""
        if self.buffers.get(destination) is not buffer:
            return
        if retries > RREQ_RETRIES:
            del self.buffers[destination]
            return
        if not self.request_limit.allow(self.now()):
            self.call_later(1 / RATE_LIMIT, lambda: self.send_request(destination, buffer, ttl, retries))
            return
        if ttl > TTL_THRESHOLD:
            ttl = NET_DIAMETER
            timeout = NET_TRAVERSAL_TIME * 2**retries
            retries += 1
        else:
            timeout = 2 * NODE_TRAVERSAL_TIME * (ttl + TIMEOUT_BUFFER)
        self.sequence += 1
        self.request_id += 1
        sequence = self.known_sequence(destination)
        self.broadcast_soon(RouteRequest(ttl, 0, self.request_id, destination, sequence, self.node, self.sequence))
        self.call_later(timeout, lambda: self.send_request(destination, buffer, ttl + TTL_INCREMENT, retries))

    def request_received(self, sender: int, request: RouteRequest) -> None:
        now = self.now()
        if now < self.blacklist.get(sender, -math.inf):
            return
        self.update_neighbor(sender)
        key = request.originator, request.request_id
        is_duplicate = now < self.requests_seen.get(key, -math.inf)
        if is_duplicate or request.originator == self.node or not 0 <= request.hop_count < NET_DIAMETER:
            return
        self.requests_seen.put(key, now + PATH_DISCOVERY_TIME)
        hop_count = request.hop_count + 1
        lifetime = 2 * NET_TRAVERSAL_TIME - 2 * hop_count * NODE_TRAVERSAL_TIME
        sequence = request.originator_sequence
        if not self.active_route(request.originator):  # the number is lower than the known one after a reboot
            sequence = max(sequence, self.known_sequence(request.originator))
        self.update_route(request.originator, sender, hop_count, sequence, lifetime)
        route = self.active_route(request.destination)
        if request.destination == self.node:  # 6.6.1
            self.sequence = max(self.sequence, request.destination_sequence)
            self.send_reply(RouteReply(0, self.node, self.sequence, request.originator, to_ms(2 * self.route_timeout)))
        elif route and route.next_hop != sender and route.sequence >= max(request.destination_sequence, 0):  # 6.6.2
            remaining = to_ms(route.expires_at - now)
            self.send_reply(
                RouteReply(route.hop_count, request.destination, route.sequence, request.originator, remaining)
            )
        elif request.ttl > 1:
            sequence = max(request.destination_sequence, self.known_sequence(request.destination))
            onward = request._replace(ttl=request.ttl - 1, hop_count=hop_count, destination_sequence=sequence)
            self.broadcast_soon(onward)

    # ---- route replies (6.6 and 6.7)
    def send_reply(self, reply: RouteReply) -> None:
        reverse = self.active_route(reply.originator)
        if reverse is None:
            return
        if route := self.active_route(reply.destination):
            route.precursors.add(reverse.next_hop)
            reverse.precursors.add(route.next_hop)
            if first_hop := self.active_route(route.next_hop):
                first_hop.precursors.add(reverse.next_hop)
        self.keep_active(reply.originator)
        self.send(reverse.next_hop, reply, retransmit=False, on_failure=partial(self.reply_failed, reverse.next_hop))

    def reply_failed(self, neighbor: int, failure: SendFailure) -> None:
        """Ignore the requests of a neighbor that does not hear this node, so that others get through (6.8)."""
        if failure is SendFailure.NO_ACK:
            self.blacklist.put(neighbor, self.now() + self.blacklist_timeout)
            self.send_failed(neighbor, failure)

    def reply_received(self, sender: int, reply: RouteReply) -> None:
        self.update_neighbor(sender)
        if not 0 <= reply.hop_count < NET_DIAMETER:
            return
        hop_count = reply.hop_count + 1
        if self.update_route(reply.destination, sender, hop_count, reply.destination_sequence, reply.lifetime / 1000):
            self.send_reply(reply._replace(hop_count=hop_count))  # ends at the originator, which has no route to itself

    # ---- route errors (6.11)
    def send_failed(self, neighbor: int, failure: SendFailure) -> None:
        """Handle case (i). The packet is lost, also if only the queue was too long."""
        if failure is SendFailure.NO_ACK and (broken := self.routes_over(neighbor, self.routes)):
            self.count("link_breaks")
            for route in broken.values():
                route.mark_broken()
            self.invalidate(broken)

    def error_received(self, sender: int, error: RouteError) -> None:
        """Handle case (iii)."""
        broken = self.routes_over(sender, error.unreachable)
        for destination, route in broken.items():
            route.sequence = max(route.sequence, error.unreachable[destination])
            route.is_broken = True
        self.invalidate(broken)

    def routes_over(self, neighbor: int, destinations: Iterable[int]) -> dict[int, Route]:
        """Return the active routes to these destinations whose next hop is the neighbor."""
        routes = {destination: self.active_route(destination) for destination in destinations}
        return {destination: route for destination, route in routes.items() if route and route.next_hop == neighbor}

    def invalidate(self, broken: dict[int, Route]) -> None:
        for route in broken.values():
            route.expires_at = self.now()
        in_use = {destination: route.sequence for destination, route in broken.items() if route.precursors}
        self.send_error(in_use, {neighbor for route in broken.values() for neighbor in route.precursors})

    def send_error(self, unreachable: dict[int, int], recipients: set[int]) -> None:
        if not recipients or not self.error_limit.allow(self.now()):
            return
        if len(recipients) == 1:
            self.send(recipients.pop(), RouteError(unreachable), retransmit=False)
        else:
            self.broadcast_soon(RouteError(unreachable))


def to_ms(seconds: float) -> int:
    return round(1000 * seconds)


# A copy of this file is a plug-in with these settings and this name.
KEYS = ["aodv_route_timeout", "aodv_ttl_start"]
PARTS = {"strategy": {"my_aodv": {"part": Aodv, "doc": "a variant of AODV", "keys": KEYS}}}
