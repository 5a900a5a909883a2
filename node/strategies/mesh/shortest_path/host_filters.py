"""Keeps every host's filters at every node. Times are in seconds.

A host floods an *announcement* when its filters change. Beacons carry a checksum of all announcements. If neighbors
disagree, they list a hash per host, and then send the announcements that differ, as in DNCP (RFC 7787, section 4.4).

Sequence numbers order the announcements of one *generation*, and ages order the generations. A host draws a new
generation when it starts, and when it hears a forgery, whose number might be the highest. Ages alone would not do: they
leave out the time in the radios' queues, so two close announcements could overtake each other for ever.

A node keeps one announcement per host, and replaces it only by one that supersedes it. It passes an announcement on
only if the filters have changed, or a neighbor's hash differs. A node never takes its own filters from others.
"""

from __future__ import annotations

import math
import zlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final

from roamcast.node import schema, wire
from roamcast.node.base.interfaces import Broadcaster
from roamcast.node.environment import Timer
from roamcast.node.filters import Filter
from roamcast.node.routing.table import digest_of
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.shortest_path.distances import MAX_DISTANCE, MAX_HOSTS, DistanceTable
from roamcast.node.strategies.mesh.subscribers import WILDCARD, Subscribers
from roamcast.node.strategies.mesh.two_hop import TwoHopNeighbors
from roamcast.node.types import AGE_ERROR, NodeId, Peer
from roamcast.node.wire.events import age_of

# An announcement has at most this many filters, as its schema allows. A host with more announces the wildcard.
MAX_FILTERS: Final = schema.bound("HOST_FILTERS", "filters")
# A host announces up to this many bytes of filters, which fit a datagram together with their ages. A host with more
# announces the wildcard.
MAX_FILTER_BYTES: Final = 800
# The hash of a host's filters has this many bytes, so that the hashes of all hosts fit a beacon.
HASH_BYTES: Final = 2
# This hash stands for a host without filters or without an announcement, so that a mere relay never needs to announce.
NO_FILTERS: Final = bytes(HASH_BYTES)
# Two announcements of a host are at least this many seconds apart, so that quick changes share a flood.
MIN_SPACING: Final = 0.5
# A withdrawal waits this many seconds for a new filter, to share its flood. The delay only costs a few needless events.
WITHDRAWAL_DELAY: Final = 3.0
# An announcement is delayed at random by up to this many seconds. Overheard copies can cancel it meanwhile, and others
# can join its datagram.
JITTER: Final = 0.1
# The flood of an announcement ends within this many seconds, which allow for twenty hops with the longest delay. An
# older announcement comes from a repair.
FLOOD_TIME: Final = 2.0
# A filter's age is stated up to this many seconds, the most that its 16 bits hold.
MAX_FILTER_AGE: Final = 0xFFFF


@dataclass
class Announcement:
    """The filters of one host."""

    starts: dict[Filter, float]  # the time since which the host has had each filter, at the earliest
    version: tuple[int, int]  # the generation and the sequence number
    issued_at: float
    received_at: float

    def __post_init__(self) -> None:
        self.hash = digest_of(one.hash for one in self.starts)[:HASH_BYTES] if self.starts else NO_FILTERS

    def supersedes(self, other: Announcement) -> bool:
        if self.version[0] == other.version[0]:
            return self.version > other.version
        return self.issued_at > other.issued_at

    def wants(self, event: Event) -> bool:
        """Return whether the event matches a filter that the host may have had at its publication."""
        due = (one for one, start in self.starts.items() if start <= event.published_at + AGE_ERROR)
        return any(one.matches(event.attributes) for one in due)


class HostFilterTable:
    """Holds the announcements, and calls `on_change(host)` when another host's filters have changed.

    Attributes:
        announcements: The latest of each host, including this one.
    """

    def __init__(
        self,
        node: Broadcaster,
        two_hop: TwoHopNeighbors,
        distances: DistanceTable,
        subscribers: Subscribers,
        on_change: Callable[[NodeId], None],
    ) -> None:
        """Fills `subscribers` with the filters of the other hosts."""
        self._node = node
        self._env = node.env
        self._local = node.local.node
        self._two_hop = two_hop
        self._distances = distances
        self._subscribers = subscribers
        self._on_change = on_change
        self._own_starts: dict[Filter, float] = {}
        self._issue_timer: Timer | None = None
        self._unsent: dict[NodeId, frozenset[NodeId]] = {}  # by host: the neighbors that lack its announcement
        self._repairs: set[NodeId] = set()  # hosts whose announcement a neighbor's beacon has shown to differ
        self._is_send_scheduled = False
        self._checksum = 0  # of the latest beacon
        self._other_checksums: set[int] = set()  # heard since then
        self._generation = self._env.random.getrandbits(16)
        own = Announcement({}, (self._generation, 0), self._env.now() - MIN_SPACING, math.inf)
        self.announcements = {self._local: own}

    def is_full(self) -> bool:
        """Return whether announcements of further hosts are ignored."""
        return len(self.announcements) >= MAX_HOSTS

    # ---- this host's filters
    def set_filters(self, filters: Sequence[Filter], since: float) -> None:
        """Announce this host's filters. The new ones count from the time `since`."""
        self._own_starts = {one: self._own_starts.get(one, since) for one in filters}
        current = self._starts_to_announce().keys()
        announced = self.announcements[self._local].starts.keys()
        if self._issue_timer is not None:
            self._issue_timer.cancel()
            self._issue_timer = None
        if current != announced:
            self._schedule_issue(WITHDRAWAL_DELAY if current < announced else 0.0)

    def _starts_to_announce(self) -> dict[Filter, float]:
        starts = self._own_starts
        if len(starts) > MAX_FILTERS or sum(len(one.key) for one in starts) > MAX_FILTER_BYTES:
            return dict.fromkeys(WILDCARD, min(starts.values()))
        return starts

    def _schedule_issue(self, delay: float) -> None:
        if self._issue_timer is None:
            due = self.announcements[self._local].issued_at + MIN_SPACING
            self._issue_timer = self._env.call_later(max(due - self._env.now(), delay), self._issue)

    def _issue(self) -> None:
        self._issue_timer = None
        version = self._generation, self.announcements[self._local].version[1] + 1
        self.announcements[self._local] = Announcement(self._starts_to_announce(), version, self._env.now(), math.inf)
        self._send_soon(self._local, self._two_hop.dependents())

    # ---- flooding
    def received(self, sender: Peer, message: wire.HostFilters) -> None:
        now = self._env.now()
        host = message.host
        issued_at = now - message.age / 1000
        heard = Announcement({one: issued_at - age for one, age in message.filters}, message.version, issued_at, now)
        known = self.announcements.get(host)
        if known is not None and known.starts.keys() == heard.starts.keys():
            if host != self._local and heard.supersedes(known):
                self.announcements[host] = heard
            self._repairs.discard(host)
            if host in self._unsent:
                self._unsent[host] = self._two_hop.not_reached(self._unsent[host], sender.node)
        elif host == self._local:
            self._correct(heard)
        elif (known is None and not self.is_full()) or (known is not None and heard.supersedes(known)):
            self.announcements[host] = heard
            self._subscribers.update(host, heard.starts)
            lacking = self._two_hop.not_reached(self._two_hop.dependents(), sender.node)
            if known is None and message.age / 1000 > FLOOD_TIME:
                # The flood is over, so only the neighbors that have never heard of the host can lack its filters.
                vectors = self._distances.of_neighbors
                lacking = frozenset(node for node in lacking if host not in vectors.get(node, ()))
            self._send_soon(host, lacking)
            self._on_change(host)

    def _correct(self, heard: Announcement) -> None:
        """Outdate an announcement in this host's name, unless that is just an earlier one of this generation."""
        generation, sequence = self.announcements[self._local].version
        if heard.version[0] != generation or heard.version[1] >= sequence:
            self._generation = self._env.random.getrandbits(16)
            self._schedule_issue(0.0)

    def _send_soon(self, host: NodeId, neighbors: frozenset[NodeId]) -> None:
        if not self._distances.is_complete():  # all events are flooded
            return
        self._unsent[host] = neighbors.union(self._unsent.get(host, ()))
        self._schedule_send()

    def _schedule_send(self) -> None:
        if not self._is_send_scheduled:
            self._is_send_scheduled = True
            self._env.call_later(JITTER * self._env.random.random(), self._send)

    def _send(self) -> None:
        """Broadcast one datagram of announcements."""
        messages: list[wire.Message] = []
        room = wire.MAX_BODY
        for host in [*self._unsent, *sorted(self._repairs.difference(self._unsent))]:
            if (host in self._repairs or self._unsent[host]) and host in self.announcements:
                message = self._message(host)
                room -= wire.encoded_size(message)
                if room < 0 and messages:
                    break
                messages.append(message)
            self._unsent.pop(host, None)
            self._repairs.discard(host)
        if messages:
            self._node.broadcast(*messages)
        self._is_send_scheduled = False
        if self._unsent or self._repairs:
            self._schedule_send()

    def _message(self, host: NodeId) -> wire.HostFilters:
        announcement = self.announcements[host]
        issued_at = announcement.issued_at
        ages = [min(max(round(issued_at - start), 0), MAX_FILTER_AGE) for start in announcement.starts.values()]
        filters = tuple(zip(announcement.starts, ages, strict=True))
        return wire.HostFilters(host, announcement.version, age_of(issued_at, self._env.now()), filters)

    # ---- repair
    def for_beacon(self, hosts: Sequence[NodeId]) -> tuple[int, bytes]:
        """Return the checksum of these hosts' announcements and, if a neighbor disagrees, the hash of each."""
        self._expire()
        hashes = [self._hash_of(host) for host in hosts]
        subscribers = [
            host.to_bytes(4, "big") + one for host, one in zip(hosts, hashes, strict=True) if one != NO_FILTERS
        ]
        self._checksum = zlib.crc32(b"".join(subscribers)) & 0xFFFF
        is_disputed = bool(self._other_checksums - {self._checksum}) and self._distances.is_complete()
        self._other_checksums.clear()
        return self._checksum, b"".join(hashes) if is_disputed else b""

    def own_for_beacon(self) -> tuple[wire.Message, ...]:
        """Return this host's filters if it has no good link. A repair over a weak link takes too many beacons."""
        if self._two_hop.nearby or not self.announcements[self._local].starts:
            return ()
        return (self._message(self._local),)

    def beacon_received(self, hosts: Sequence[NodeId], checksum: int, hashes: bytes) -> None:
        """Send the announcements that a neighbor lacks or has in another version."""
        if checksum == self._checksum:
            return
        if len(self._other_checksums) < MAX_HOSTS:
            self._other_checksums.add(checksum)
        if not hashes:
            return
        settled_at = self._env.now() - MIN_SPACING  # the flood of a later announcement is still under way
        for index, host in enumerate(hosts):
            announcement = self.announcements.get(host)
            theirs = hashes[index * HASH_BYTES : (index + 1) * HASH_BYTES]
            if announcement is not None and announcement.hash != theirs and announcement.issued_at < settled_at:
                self._repairs.add(host)
                self._schedule_send()

    def _hash_of(self, host: NodeId) -> bytes:
        announcement = self.announcements.get(host)
        return NO_FILTERS if announcement is None else announcement.hash

    def _expire(self) -> None:
        oldest = self._env.now() - MAX_DISTANCE
        for host, announcement in list(self.announcements.items()):
            if announcement.received_at < oldest and host not in self._distances.timestamps:
                del self.announcements[host]
                self._subscribers.remove(host)
