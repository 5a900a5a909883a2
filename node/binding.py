"""Whose datagram it is, when two senders use one id: the rules that brokers and devices share.

Without a key anyone can send in another's name (docs/security.md). So a living node is bound to its source, and of two
lives that both speak, the elder keeps the id. With a key, the challenge has decided before a datagram gets here.
"""

from __future__ import annotations

import math
from collections.abc import Callable

from roamcast.node.ids import Epoch, NodeId, Peer
from roamcast.node.memory import Memory
from roamcast.node.neighbor import PATIENCE_MOST, REPLAY_WINDOW, Neighbor
from roamcast.node.seams import Radio

STRANGE = 4  # datagrams of a superseded life that make a second living node of the same id
CONFLICTS = 256  # ids whose latest conflict is remembered
CONFLICT_PAUSE = 60.0  # s between two records of one conflict


class Binding:
    """It judges entries; their table is its owner's."""

    def __init__(
        self,
        station: Radio,
        is_partner: Callable[[Neighbor], bool],
        doubted: Callable[[Peer], object] = lambda peer: None,
    ) -> None:
        """`is_partner(entry)`: whether this node relies on that life. A partner keeps its id through a longer silence,
        and gets it back however briefly it was known. `doubted(peer)`: see `NeighborNotices`."""
        self._station = station
        self._env, self._config = station.env, station.config
        self._is_partner = is_partner
        self._doubted = doubted
        self._conflicts: Memory[NodeId, float] = Memory(CONFLICTS)  # id -> when last recorded

    def goes_on(self, entry: Neighbor, counter: int) -> bool:
        """Note a datagram of this life from its source; False for a replay."""
        if not entry.accepts(counter):
            if self._station.keyed:  # it has passed the challenge's window, so a member had forged the higher counter
                entry.follow(counter)
            elif not self._despite_counter(entry, counter):
                return False
        entry.heard_at = now = self._env.now()
        if entry.rival is not None and now - entry.rival[1] > self._config.hello_interval:
            # it has not moved there, so two senders use its id
            self.conflict(entry.peer.node, entry.peer.epoch, entry.rival[0])
            entry.rival = None
        if entry.contested:
            entry.newest = True  # its counters tell nothing
        return True

    def succeeds(self, fresh: Neighbor, entry: Neighbor) -> bool:
        """Whether another life or source takes the id of `entry`."""
        now = self._env.now()
        if not self._station.keyed and not self._gives_way(entry, fresh, now):
            return False
        if not fresh.contested:  # an elder that is back yields to nobody
            fresh.elder = entry.elder_after(PATIENCE_MOST * self._config.hello_interval, now, self._is_partner(entry))
        return True

    def is_late(self, entry: Neighbor, sequence: int) -> bool:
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
        now = self._env.now()
        if now - self._conflicts.get(node, -math.inf) < CONFLICT_PAUSE:
            return
        self._conflicts.remember(node, now)
        self._env.record("identity_conflict", other=node, epochs=sorted((one, other)))

    def _gives_way(self, entry: Neighbor, fresh: Neighbor, now: float) -> bool:
        """Without a key: whether another life or source takes this id. Of two that both speak, the elder keeps it."""
        sender, elder, interval = fresh.peer, entry.elder, self._config.hello_interval
        if elder is not None and (sender, fresh.source) == elder[:2] and now - elder.ousted_at > interval / 2:
            # too late for a straggler: it lives, and what took its place was forged or a twin
            if sender.epoch != entry.peer.epoch:
                self.conflict(sender.node, sender.epoch, entry.peer.epoch)
            fresh.contested = True
            return True
        silence = now - entry.heard_at
        if fresh.source != entry.source or entry.contested and sender.epoch > entry.peer.epoch:
            entry.rival = entry.rival or (sender.epoch, now)
            return silence > (
                entry.patience if self._is_partner(entry) else (self._config.hello_losses + 0.25) * interval
            )
        if sender.epoch > entry.peer.epoch:
            return True
        # late datagrams of the life before are no wonder for a moment; afterwards somebody lives it
        entry.strange += now - entry.since > 2 * entry.interval
        if entry.strange < STRANGE:
            return False
        entry.strange = 0
        self.conflict(sender.node, sender.epoch, entry.peer.epoch)
        return silence > entry.patience

    def _despite_counter(self, entry: Neighbor, counter: int) -> bool:
        """Without a key: whether to take a datagram whose counter looks old. A forger may have used the counter up, and
        a repeat does no harm, because every part knows what it has had."""
        self._doubted(entry.peer)
        if counter <= entry.counter - REPLAY_WINDOW:
            entry.counter, entry.seen = counter, 1
            if entry.strange >= STRANGE:
                entry.strange, entry.contested = 0, True
                self.conflict(entry.peer.node, entry.peer.epoch, entry.peer.epoch)
            return True
        return entry.contested or entry.repeats_for(self._env.now()) > self._config.hello_interval
