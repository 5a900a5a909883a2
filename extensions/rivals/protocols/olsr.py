"""OLSR (RFC 3626): one-to-one routes from a map of the network.

Periodic HELLO messages tell each node its neighbors and theirs. It selects a few neighbors that reach all the others as
its multipoint relays (MPRs), and is then their *selector*. Each relay floods the list of its selectors in a topology
control (TC) message, which only relays repeat. A packet takes a shortest path over these links, and is lost if there
is none. Section numbers refer to the RFC, and the constants are those of its section 18.

With `olsr_link_reports`, the radio's report of a failed unicast ends a link at once (13). Outside the simulator, an
acknowledgement per hop stands in for that report. The neighbor's next HELLO can restore the link, without the RFC's
hold time, since a collision causes the same report.

Each message holds its whole list, so a TC's sequence number also serves as its ANSN. It comes with the node's epoch,
so that the TCs after a reboot are no duplicates. A packet that a routing loop brings back is dropped.

All nodes have the default willingness. Left out are multiple interfaces (5), external networks (12), link hysteresis
(14), and redundant topology and relays (15 and 16). Sequence numbers do not wrap around.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from roamcast.node.strategies.strategy import BoundedDict, DataPacket, SendFailure, UnicastStrategy, select_relays

HOLD_FACTOR = 3  # Intervals for which a HELLO or a TC is valid.
DUP_HOLD_TIME = 30.0  # Seconds for which a TC is remembered as a duplicate.
JITTER_SHARE = 0.25  # MAXJITTER, as a share of the interval.
MAX_TTL = 255  # Hops of a TC.

# The RFC leaves these open.
MAX_PIGGYBACKED = 32  # TCs in a packet, so that it usually fits a datagram.
MAX_ENTRIES = 4096  # Entries of each table.


class Hello(NamedTuple):
    """The sender's links, each in one of the lists (6.1)."""

    relays: tuple[int, ...]
    symmetric: tuple[int, ...]
    heard: tuple[int, ...]  # not known to hear the sender
    lost: tuple[int, ...]


class TopologyControl(NamedTuple):
    """A TC, which its first three fields identify."""

    originator: int
    epoch: int
    sequence: int
    ttl: int
    selectors: tuple[int, ...]


class Packet(NamedTuple):
    """The messages that share a broadcast (3.3)."""

    hello: Hello | None
    topology: tuple[TopologyControl, ...]


@dataclass(slots=True)
class Link:
    """What a neighbor's HELLO messages have told (4.2 and 4.3). Each state lasts until its time."""

    heard_until: float = -math.inf
    symmetric_until: float = -math.inf
    selector_until: float = -math.inf
    listed_until: float = -math.inf  # in this node's HELLO messages, at last as lost
    neighbors: frozenset[int] = frozenset()  # the neighbor's symmetric ones

    def is_selector(self, now: float) -> bool:
        return now < self.selector_until and now < self.symmetric_until


class Advertisement(NamedTuple):
    """A node's latest TC, in the topology set (4.4)."""

    tc: TopologyControl
    expires_at: float


class Olsr(UnicastStrategy):
    """Forwards each packet by unicasts along a shortest known path to its destination."""

    messages = (Packet,)
    counters = ("hello_messages", "tc_messages", "link_breaks", "no_route")

    def on_start(self) -> None:
        hello_interval: float = self.parameters.olsr_hello_interval
        tc_interval: float = self.parameters.olsr_tc_interval
        self.neighbor_hold_time = HOLD_FACTOR * hello_interval
        self.topology_hold_time = HOLD_FACTOR * tc_interval
        self.max_jitter = JITTER_SHARE * min(hello_interval, tc_interval)
        self.sequence = 0
        self.advertised_until = -math.inf  # when the latest own TC with selectors expires
        self.link_set: BoundedDict[int, Link] = BoundedDict(MAX_ENTRIES)
        self.topology: BoundedDict[int, Advertisement] = BoundedDict(MAX_ENTRIES)  # by originator
        self.duplicates: BoundedDict[tuple[int, int, int], float] = BoundedDict(MAX_ENTRIES)  # until this time
        self.waiting: list[TopologyControl] = []  # for their jitter
        self.call_later(self.jitter(), lambda: self.repeat(self.send_hello, hello_interval))
        self.call_later(self.jitter(), lambda: self.repeat(self.send_topology, tc_interval))

    def on_message(self, sender: int, message: Packet) -> None:
        now = self.now()
        if message.hello is not None:
            self.process_hello(sender, message.hello, now)
        for control in message.topology:
            if self.duplicates.get(control[:3], now) <= now:
                self.process_topology(sender, control, now)

    # ---- jitter and piggybacking (3.5)
    def jitter(self) -> float:
        return self.max_jitter * self.random.random()

    def repeat(self, send: Callable[[], None], interval: float) -> None:
        send()
        self.call_later(interval - self.jitter(), lambda: self.repeat(send, interval))

    def broadcast_soon(self, message: TopologyControl) -> None:
        if not self.waiting:
            self.call_later(self.jitter(), self.broadcast_packet)
        self.waiting.append(message)
        if len(self.waiting) == MAX_PIGGYBACKED:
            self.broadcast_packet()

    def broadcast_packet(self, hello: Hello | None = None) -> None:
        """Broadcast the waiting TCs, if no earlier packet has taken them along, and the HELLO."""
        packet = Packet(hello, tuple(self.waiting))
        self.waiting.clear()
        if packet.topology:
            self.count("tc_messages", len(packet.topology))
        if packet.topology or hello is not None:
            self.broadcast(packet)

    # ---- links, neighbors and relays (6 to 8)
    def symmetric_links(self) -> dict[int, Link]:
        now = self.now()
        return {neighbor: link for neighbor, link in self.link_set.items() if now < link.symmetric_until}

    def send_hello(self) -> None:
        now = self.now()
        self.forget_old_links(now)
        symmetric = self.symmetric_links()
        two_hop = {neighbor: link.neighbors for neighbor, link in symmetric.items()}
        relays = select_relays(self.node, two_hop, by_degree=True)
        others = [neighbor for neighbor in symmetric if neighbor not in relays]
        one_way = {neighbor: link for neighbor, link in self.link_set.items() if neighbor not in symmetric}
        heard = [neighbor for neighbor, link in one_way.items() if now < link.heard_until]
        lost = [neighbor for neighbor in one_way if neighbor not in heard]
        self.count("hello_messages")
        self.broadcast_packet(Hello(tuple(relays), tuple(others), tuple(heard), tuple(lost)))

    def forget_old_links(self, now: float) -> None:
        for neighbor, link in list(self.link_set.items()):
            if link.listed_until <= now:
                del self.link_set[neighbor]

    def process_hello(self, sender: int, hello: Hello, now: float) -> None:
        valid_until = now + self.neighbor_hold_time
        link = self.link_set.get(sender) or Link()
        if link.symmetric_until <= now:  # 8.5: a selection ends with its link
            link.selector_until = -math.inf
        link.heard_until = valid_until
        link.listed_until = max(link.listed_until, valid_until)
        link.neighbors = frozenset(hello.relays + hello.symmetric)
        if self.node in hello.lost:
            link.symmetric_until = now
        elif self.node in link.neighbors or self.node in hello.heard:
            link.symmetric_until = valid_until
            link.listed_until = valid_until + self.neighbor_hold_time
        if self.node in hello.relays:
            link.selector_until = valid_until
        self.link_set.put(sender, link)

    def send_failed(self, neighbor: int, failure: SendFailure) -> None:
        """End the link (13), and tell the network early if it was advertised (9.3). The packet is lost."""
        link = self.symmetric_links().get(neighbor)
        if link is None or failure is not SendFailure.NO_ACK:
            return
        self.count("link_breaks")
        was_selector = link.is_selector(self.now())
        link.heard_until = link.symmetric_until = self.now()
        if was_selector:
            self.send_topology()

    # ---- topology control (9), and its flooding (3.4)
    def send_topology(self) -> None:
        """Advertise the selectors. Without any, send empty lists until the earlier ones have expired."""
        now = self.now()
        selectors = tuple(neighbor for neighbor, link in self.link_set.items() if link.is_selector(now))
        if selectors:
            self.advertised_until = now + self.topology_hold_time
        if now < self.advertised_until:
            self.sequence += 1
            self.broadcast_soon(TopologyControl(self.node, self.epoch, self.sequence, MAX_TTL, selectors))

    def process_topology(self, sender: int, message: TopologyControl, now: float) -> None:
        """Take a TC that is no duplicate."""
        link = self.link_set.get(sender)
        if link is None or link.symmetric_until <= now or message.originator == self.node:
            return
        self.duplicates.put(message[:3], now + DUP_HOLD_TIME)
        known = self.advertised(message.originator, now)
        is_overtaken = known is not None and known.epoch == message.epoch and known.sequence > message.sequence
        if not is_overtaken:
            self.topology.put(message.originator, Advertisement(message, now + self.topology_hold_time))
        if link.is_selector(now) and 1 < message.ttl <= MAX_TTL:
            self.broadcast_soon(message._replace(ttl=message.ttl - 1))

    def advertised(self, node: int, now: float) -> TopologyControl | None:
        """Return a node's latest TC, unless it has expired."""
        entry = self.topology.get(node)
        return entry.tc if entry and now < entry.expires_at else None

    # ---- routes (10)
    def preference(self, link: Link, now: float) -> tuple[bool, float]:
        """Rank the first links of equally short paths. The RFC prefers selectors, and leaves the rest open."""
        return link.is_selector(now), link.heard_until  # a link that was heard lately is more likely to exist

    def next_hop(self, destination: int) -> int | None:
        """Search breadth first, in place of a routing table."""
        links = self.symmetric_links()
        if destination in links:
            return destination
        now = self.now()
        neighbors = sorted(links, key=lambda neighbor: self.preference(links[neighbor], now), reverse=True)
        reached = {self.node, *neighbors}
        frontier = [(neighbor, links[neighbor].neighbors) for neighbor in neighbors]  # first hops, and where they lead
        while frontier:
            for first_hop, targets in frontier:
                if destination in targets:
                    return first_hop
            onward = []
            for first_hop, targets in frontier:
                if new := targets - reached:
                    reached |= new
                    onward.append((first_hop, self.selectors_of(new, now)))
            frontier = onward
        return None

    def selectors_of(self, nodes: frozenset[int], now: float) -> frozenset[int]:
        return frozenset().union(*[message.selectors for node in nodes if (message := self.advertised(node, now))])

    def on_packet(self, packet: DataPacket, sender: int | None, header: None) -> None:
        neighbor = self.next_hop(packet.destination)
        if neighbor is None:
            self.count("no_route")
            return
        on_failure = partial(self.send_failed, neighbor) if self.parameters.olsr_link_reports else None
        self.send_packet(neighbor, packet, retransmit=False, on_failure=on_failure)


# A copy of this file is a plug-in with these settings and this name.
KEYS = ["olsr_hello_interval", "olsr_tc_interval", "olsr_link_reports"]
PARTS = {"strategy": {"my_olsr": {"part": Olsr, "doc": "a variant of OLSR", "keys": KEYS}}}
