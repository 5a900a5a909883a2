"""Detection of restarts and duplicate node ids, shared by brokers and devices.

Without a key, an id is bound to its source address until that address falls silent, so two hosts with cloned SD cards
do not displace each other. With a key, the challenge has decided before a datagram gets here.
"""

from __future__ import annotations

from collections.abc import Callable

from roamcast.node.interfaces import Radio
from roamcast.node.link.neighbor import Neighbor
from roamcast.node.types import Epoch, NodeId

STRANGE = 4  # datagrams of a superseded life that make a second living node of the same id


class Binding:
    """It judges entries; their table is its owner's."""

    def __init__(self, endpoint: Radio, is_partner: Callable[[Neighbor], bool]) -> None:
        """`is_partner(entry)` tells an established peer, which keeps its id through a longer silence."""
        self._endpoint = endpoint
        self._env, self._config = endpoint.env, endpoint.config
        self._is_partner = is_partner

    def accept(self, entry: Neighbor, counter: int) -> bool:
        """Note a datagram of this life from its source; False for a replay."""
        now = self._env.now()
        if not entry.accepts(counter):
            if not self._endpoint.keyed and not self._yields_to_older(entry, entry.peer.epoch):
                return False
            entry.follow(counter)
        entry.heard_at = now
        if entry.rival is not None and now - entry.rival[1] > self._config.hello_interval:
            # it has not moved there, so two senders use its id
            self.conflict(entry.peer.node, entry.peer.epoch, entry.rival[0])
            entry.rival = None
        return True

    def takes_over(self, fresh: Neighbor, entry: Neighbor) -> bool:
        """Return whether another incarnation or source address takes over the id of `entry`."""
        if self._endpoint.keyed:
            return True
        now = self._env.now()
        if fresh.source != entry.source:
            entry.rival = entry.rival or (fresh.peer.epoch, now)
            shortest = (self._config.hello_losses + 0.25) * self._config.hello_interval
            return now - entry.heard_at > (entry.timeout if self._is_partner(entry) else shortest)
        if fresh.peer.epoch > entry.peer.epoch:
            return True
        entry.strange += (
            now - entry.first_heard_at > 2 * entry.interval
        )  # late datagrams are normal just after a restart
        return entry.strange >= STRANGE and self._yields_to_older(entry, fresh.peer.epoch)

    def is_stale_hello(self, entry: Neighbor, sequence: int) -> bool:
        """Whether a HELLO with this number has been overtaken by a later beacon."""
        entry.align(sequence)
        if entry.sequence is not None and sequence <= entry.sequence:
            if not entry.newest:
                return True
            # its datagrams go forward and its beacons back: two lives in one; the latest datagram counts
            self.conflict(entry.peer.node, entry.peer.epoch, entry.peer.epoch)
            entry.sequence = None
        return False

    def conflict(self, node: NodeId, one: Epoch, other: Epoch) -> None:
        """Record that two senders use one id, unless that was recorded lately."""
        if self._endpoint.limiter.should_log(("identity_conflict", node)):
            self._env.record("identity_conflict", other=node, epochs=sorted((one, other)))

    def _yields_to_older(self, entry: Neighbor, epoch: Epoch) -> bool:
        """Return whether to accept an older epoch or counter, because the sender of the newer one has timed out."""
        if entry.strange >= STRANGE:
            entry.strange = 0
            self.conflict(entry.peer.node, epoch, entry.peer.epoch)
        return self._env.now() - entry.heard_at > entry.timeout
