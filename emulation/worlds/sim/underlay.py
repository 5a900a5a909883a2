"""IP routing for `node.tree = "fixed"`, whose brokers send to addresses anywhere in the network.

Running hosts forward datagrams hop by hop over the medium. The routing is ideal: it knows the paths of least ETX, and
sends no messages of its own.
"""

import math
from collections.abc import Callable
from heapq import heappop, heappush

from roamcast.emulation import addresses
from roamcast.emulation.radio.frame import Frame
from roamcast.emulation.radio.medium import Medium
from roamcast.node import wire
from roamcast.node.schema import seeds

ROUTE_LIFETIME = 1.0  # s; a route whose next hop is gone ends sooner
HOP_LIMIT = 64


class Packet(Frame):
    """One hop of a routed datagram."""

    __slots__ = ("hop_count", "origin", "target")

    def __init__(self, sender: int, next_hop: int, payload: bytes, origin: int, target: int, hop_count: int) -> None:
        super().__init__(sender, next_hop, payload)
        self.origin = origin
        self.target = target
        self.hop_count = hop_count


class Underlay:
    def __init__(self, medium: Medium, now: Callable[[], float]) -> None:
        self._medium = medium
        self._links = medium.neighborhood
        self._now = now
        self.addresses = [seeds.pack(addresses.ipv4(host), wire.PORT) for host in range(len(self._links.of))]
        self._hosts = {address: host for host, address in enumerate(self.addresses)}
        self._routes: dict[int, tuple[float, dict[int, int]]] = {}  # by host: the expiry, and next hops by target

    def send(self, host: int, address: bytes, datagram: bytes) -> None:
        if (target := self._hosts.get(address, host)) != host:
            self._medium.queue(Packet(host, self._next_hop(host, target), datagram, host, target, 1))

    def forward(self, host: int, packet: Packet) -> None:
        if packet.hop_count < HOP_LIMIT:
            route = packet.origin, packet.target, packet.hop_count + 1
            self._medium.queue(Packet(host, self._next_hop(host, packet.target), packet.payload, *route))

    def _next_hop(self, host: int, target: int) -> int:
        """Return the neighbor that leads to the target. Without a route, the target is assumed to be on the link."""
        if not self._links.of[target] or self._etx(host, target) <= 2:  # no detour can be better
            return target
        expires_at, next_hops = self._routes.get(host, (-math.inf, {}))
        if self._now() >= expires_at or next_hops.get(target) not in self._links.of[host]:
            next_hops = self._shortest_paths(host)
            self._routes[host] = self._now() + ROUTE_LIFETIME, next_hops
        return next_hops.get(target, target)

    def _shortest_paths(self, source: int) -> dict[int, int]:
        """Return the first hop to each reachable host, by Dijkstra's algorithm."""
        next_hops: dict[int, int] = {}
        heap = [(0.0, source, source)]
        while heap:
            distance, host, first = heappop(heap)
            if host not in next_hops:
                next_hops[host] = first
                for other in self._links.of[host]:
                    if other not in next_hops and (cost := self._etx(host, other)) < math.inf:
                        heappush(heap, (distance + cost, other, other if host == source else first))
        return next_hops

    def _etx(self, a: int, b: int) -> float:
        delivery = self._links.delivery_ratio(a, b) * self._links.delivery_ratio(b, a)
        return 1 / delivery if delivery else math.inf
