"""Broadcasts the changes to the hosts' announcements that neighbors lack. Times are in seconds.

For each host, changes wait either to be *spread* as part of their flood, or as a *repair* for a neighbor whose beacon
has shown a lower version. Overheard copies cancel the former once they have reached all neighbors that lacked the
changes. A single copy cancels the latter.
"""

import math
from dataclasses import dataclass
from typing import Final

from roamcast.node import wire
from roamcast.node.core.base.interfaces import Broadcaster
from roamcast.node.core.link.airtime import broadcast_cost
from roamcast.node.core.link.unicast.one_hop import OneHopTransport
from roamcast.node.core.routing.announcements.versioned import Announcement
from roamcast.node.strategies.mesh.shortest_path.distances import DistanceTable
from roamcast.node.strategies.mesh.two_hop import TwoHopNeighbors
from roamcast.node.types import NodeId

# A datagram is delayed at random by up to this many seconds. Overheard copies can cancel its changes meanwhile, and
# others can join them.
JITTER: Final = 0.1
# After a datagram, a node pauses for this multiple of its airtime for each host within two hops. All of those may be
# sending filters, and then just fill the channel together.
PAUSE_RATIO: Final = 1.0


@dataclass
class _Unsent:
    announcement: Announcement
    after: int  # the version after which the changes are due
    lacking: frozenset[NodeId] | None  # the neighbors that no copy has reached; None for a repair


class FilterFlood:
    """Sends HOST_FILTERS, one datagram at a time."""

    def __init__(
        self, node: Broadcaster, transport: OneHopTransport, two_hop: TwoHopNeighbors, distances: DistanceTable
    ) -> None:
        self._node = node
        self._env = node.env
        self._transport = transport
        self._two_hop = two_hop
        self._distances = distances
        self._unsent: dict[NodeId, _Unsent] = {}  # by host
        self._is_scheduled = False
        self._resume_at = -math.inf

    def spread(self, announcement: Announcement, after: int, lacking: frozenset[NodeId]) -> None:
        """Send the changes after a version, unless other copies reach the `lacking` neighbors first."""
        if lacking and self._distances.is_complete():  # otherwise all events are flooded
            self._add(_Unsent(announcement, after, lacking))

    def repair(self, announcement: Announcement, after: int) -> None:
        """Send the changes after a version, unless a neighbor does so first."""
        if after < announcement.version:
            self._add(_Unsent(announcement, after, None))

    def cancel(self, host: NodeId) -> None:
        self._unsent.pop(host, None)

    def overheard(self, sender: NodeId, message: wire.HostFilters) -> None:
        """Skip the changes that a neighbor's copy has made needless."""
        unsent = self._unsent.get(message.host)
        if unsent is None or not message.after <= unsent.after < message.version:
            return
        is_complete = message.version >= unsent.announcement.version
        lacking = self._two_hop.not_reached(unsent.lacking or frozenset(), sender)
        if lacking and is_complete:
            unsent.lacking = lacking
        elif is_complete:
            self.cancel(message.host)
        elif not lacking:
            unsent.after = message.version

    def _add(self, new: _Unsent) -> None:
        unsent = self._unsent.setdefault(new.announcement.host, new)
        unsent.after = min(unsent.after, new.after)
        if new.lacking is not None:
            unsent.lacking = new.lacking.union(unsent.lacking or ())
        self._schedule()

    def _schedule(self) -> None:
        if self._unsent and not self._is_scheduled:
            self._is_scheduled = True
            pause = max(self._resume_at - self._env.now(), 0.0)
            self._env.call_later(pause + JITTER * self._env.random.random(), self._send)

    def _send(self) -> None:
        self._is_scheduled = False
        messages = self._take_datagram()
        if len(messages) == 1:
            self._transport.broadcast_once(messages[0])  # a very long filter needs fragments
        elif messages:
            self._node.broadcast(*messages)
        if messages:
            size = sum([len(message.changes) for message in messages])
            airtime = broadcast_cost(size, self._node.config.base_rate)
            self._resume_at = self._env.now() + PAUSE_RATIO * len(self._two_hop.nearby) * airtime
        self._schedule()

    def _take_datagram(self) -> list[wire.HostFilters]:
        """Return the next messages. Hosts with further changes go to the end of the queue."""
        messages: list[wire.HostFilters] = []
        room = wire.MAX_BODY
        for host, unsent in list(self._unsent.items()):
            message = unsent.announcement.message(unsent.after, self._env.now())
            room -= len(wire.encode_message(message))
            if room < 0 and messages:
                break
            messages.append(message)
            del self._unsent[host]
            if message.version < unsent.announcement.version:
                unsent.after = message.version
                self._unsent[host] = unsent
        return messages
