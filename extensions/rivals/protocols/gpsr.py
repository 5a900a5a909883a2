"""GPSR (Karp and Kung, MobiCom 2000): one-to-one routing by positions, without routes.

Beacons tell each node where its neighbors are. In *greedy* mode, a packet goes to the neighbor that is closest to the
destination. Where no neighbor is closer than the node itself, the packet has met a void, and changes to *perimeter*
mode. It then walks around the void by the right-hand rule on the Gabriel graph, a subset of the links in which none
crosses another, until it reaches a node that is closer than the one at which it began.

**The source learns the destination's position from an ideal location service,** exactly and at no cost, as in the
paper's simulations. The packet keeps that position. Heights are ignored.

A walk that takes its first link again has found no path, and the packet is dropped. Outdated neighbors can cause a loop
without that link. The paper leaves those to IP's time to live; here, a walk marks a later link from time to time.

The radio's report of a failed unicast removes a neighbor, and the packet takes another. Outside the simulator, an
acknowledgement per hop stands in for that report. Each packet also carries its sender's position.

The paper changes to another face at a link that crosses the line to the destination. In a Gabriel graph, such a link
ends at a closer node, so perimeter mode ends there anyway. Left out are therefore face changes, and also overhearing
other nodes' unicasts. Delivery is guaranteed only in a still network whose radios all have one circular range.
"""

import math
from functools import partial
from typing import NamedTuple

from roamcast.node.strategies.strategy import BoundedDict, DataPacket, SendFailure, UnicastStrategy

TIMEOUT_FACTOR = 4.5  # Beacon intervals after which a silent neighbor is lost.

# The paper leaves these open.
CENTIMETERS = 100  # Per meter. Whole centimeters keep the messages short.
NUDGE = 0.4  # Centimeters by which `point_of` shifts a position.
FIRST_MARK = 16  # Hops of a walk after which it marks another link, and again at each doubling.
MAX_ENTRIES = 4096  # Neighbors.

type Position = tuple[int, int]  # x and y, in cm


class Beacon(NamedTuple):
    position: Position


class Perimeter(NamedTuple):
    """A packet's walk around a void."""

    node: int  # where it began
    position: Position
    hops: int
    marked: tuple[int, int]  # a link that it has taken, at first the first one

    def extended(self, link: tuple[int, int]) -> "Perimeter":
        hops = self.hops + 1
        is_due = hops >= FIRST_MARK and hops.bit_count() == 1
        return self._replace(hops=hops, marked=link if is_due else self.marked)


class Header(NamedTuple):
    destination: Position
    sender: Position
    perimeter: Perimeter | None  # None in greedy mode


class Neighbor(NamedTuple):
    point: complex
    expires_at: float


class Gpsr(UnicastStrategy):
    """Forwards each packet by unicasts towards the position of its destination."""

    header = Header
    messages = (Beacon,)
    counters = ("voids", "link_breaks", "no_route")
    uses = ("position", "locations")

    def on_start(self) -> None:
        self.interval: float = self.parameters.gpsr_beacon_interval
        self.heard: BoundedDict[int, Neighbor] = BoundedDict(MAX_ENTRIES)
        self.call_later(self.interval * self.random.random(), self.send_beacon)

    # ---- neighbors
    def send_beacon(self) -> None:
        if self.position is not None:
            self.broadcast(Beacon(in_centimeters(self.position)))
        self.call_later(self.interval * self.random.uniform(0.5, 1.5), self.send_beacon)

    def on_message(self, sender: int, message: Beacon) -> None:
        self.note_neighbor(sender, message.position)

    def note_neighbor(self, neighbor: int, position: Position) -> None:
        self.heard.put(neighbor, Neighbor(point_of(neighbor, position), self.now() + TIMEOUT_FACTOR * self.interval))

    def neighbor_points(self) -> dict[int, complex]:
        now = self.now()
        while self.heard and next(iter(self.heard.values())).expires_at <= now:  # the oldest comes first
            self.heard.popitem(last=False)
        return {node: neighbor.point for node, neighbor in self.heard.items()}

    def send_failed(self, neighbor: int, packet: DataPacket, destination: Position, failure: SendFailure) -> None:
        """Start over in greedy mode, since the faces have changed. After a full queue, the packet is lost."""
        if failure is SendFailure.NO_ACK:
            if self.heard.pop(neighbor, None):
                self.count("link_breaks")
            self.forward(packet, destination, None, None)

    # ---- data packets
    def on_packet(self, packet: DataPacket, sender: int | None, header: Header | None) -> None:
        if sender is not None and header is not None:
            self.note_neighbor(sender, header.sender)
            self.forward(packet, header.destination, header.perimeter, sender)
        elif (destination := self.position_of(packet.destination)) is not None:
            self.forward(packet, in_centimeters(destination), None, None)
        else:
            self.count("no_route")

    def on_packet_returned(self, packet: DataPacket, sender: int, header: Header) -> None:
        """The way around a void may pass a node several times."""
        self.on_packet(packet, sender, header)

    def on_packet_arrived(self, packet: DataPacket, sender: int, header: Header) -> None:
        self.note_neighbor(sender, header.sender)

    def forward(self, packet: DataPacket, destination: Position, walk: Perimeter | None, sender: int | None) -> None:
        neighbors = self.neighbor_points()
        if self.position is None or not neighbors:
            self.count("no_route")
            return
        position = in_centimeters(self.position)
        here = point_of(self.node, position)
        target = point_of(packet.destination, destination)
        distance = abs(target - here)
        closest = min(neighbors, key=lambda neighbor: abs(target - neighbors[neighbor]))

        if packet.destination in neighbors:
            next_hop, walk = packet.destination, None
        elif walk is not None and sender is not None and not is_past_void(self.node, distance, walk, target):
            next_hop = next_counterclockwise(here, neighbors[sender], gabriel_neighbors(here, neighbors))
            if (self.node, next_hop) == walk.marked:  # around the whole face
                self.count("no_route")
                return
            walk = walk.extended((self.node, next_hop))
        elif abs(target - neighbors[closest]) < distance:
            next_hop, walk = closest, None
        else:
            self.count("voids")
            next_hop = next_counterclockwise(here, target, gabriel_neighbors(here, neighbors))
            walk = Perimeter(self.node, position, 1, (self.node, next_hop))

        on_failure = partial(self.send_failed, next_hop, packet, destination)
        self.send_packet(next_hop, packet, Header(destination, position, walk), retransmit=False, on_failure=on_failure)


# ---- geometry, with points as complex numbers
def in_centimeters(meters: tuple[float, float]) -> Position:
    x, y = meters
    return round(x * CENTIMETERS), round(y * CENTIMETERS)


def point_of(node: int, position: Position) -> complex:
    """Return a position, nudged by the node's id. That breaks the ties of hosts on a grid, or in the same place."""
    x, y = position
    return complex(x + NUDGE * math.cos(node), y + NUDGE * math.sin(node))


def is_past_void(node: int, distance: float, walk: Perimeter, target: complex) -> bool:
    """Return whether another node than the first of a walk is closer to the target, at `distance`."""
    return node != walk.node and distance < abs(target - point_of(walk.node, walk.position))


def gabriel_neighbors(here: complex, neighbors: dict[int, complex]) -> dict[int, complex]:
    """Return the neighbors whose link is the diameter of a circle without another node."""
    kept = {}
    for neighbor, point in neighbors.items():
        center = (here + point) / 2
        radius = abs(point - here) / 2
        if all(abs(witness - center) >= radius for node, witness in neighbors.items() if node != neighbor):
            kept[neighbor] = point
    return kept


def next_counterclockwise(here: complex, start: complex, neighbors: dict[int, complex]) -> int:
    """Return the first neighbor after the direction of `start`. One at `start` itself comes last."""

    def bearing(point: complex) -> float:
        return math.atan2(point.imag - here.imag, point.real - here.real)

    def turn(neighbor: int) -> float:
        return (bearing(neighbors[neighbor]) - bearing(start)) % math.tau or math.tau

    return min(neighbors, key=turn)


# A copy of this file is a plug-in with this setting and this name.
PARTS = {"strategy": {"my_gpsr": {"part": Gpsr, "doc": "a variant of GPSR", "keys": ["gpsr_beacon_interval"]}}}
