"""Detection of restarts and duplicate node ids, shared by brokers and roaming clients.

Without a key, an id is bound to its source address until that address falls silent, so two hosts with cloned SD cards
do not displace each other. With a key, the challenge has decided before a datagram gets here.

An id is bound to one epoch and one address at a time. Without a key, another address is only a *claimant* until the
bound one has timed out. A new epoch from the bound address takes over at once. The previous epoch counts as *outdated*,
and takes over only after CONFLICT_THRESHOLD datagrams and a timeout of its successor.
"""

from collections.abc import Callable
from typing import Final

from roamcast.node.core.base.interfaces import Radio
from roamcast.node.core.link.discovery.neighbor import JITTER_MARGIN, Neighbor
from roamcast.node.types import Epoch, NodeId

# This many outdated datagrams indicate a second node with the same id. Fewer may be delayed copies or echoes.
CONFLICT_THRESHOLD: Final = 4


class Binding:
    """Decides which incarnation and address a node id belongs to."""

    def __init__(self, endpoint: Radio, is_established: Callable[[Neighbor], bool]) -> None:
        """An established peer keeps its id through a longer silence."""
        self._endpoint = endpoint
        self._env = endpoint.env
        self._config = endpoint.config
        self._is_established = is_established
        self._echoes = 0

    def accept(self, entry: Neighbor, counter: int) -> bool:
        """Register a datagram from the bound incarnation and address. Return False for a duplicate."""
        previous_counter = entry.counter
        if not entry.accept_counter(counter):
            if not self._endpoint.keyed and not self._yields_to_older(entry, entry.peer.epoch):
                return False
            entry.reset_window(counter)
        entry.heard_at = now = self._env.now()
        if entry.claimant is None:
            return True
        claimed_epoch, claimed_counter, claimed_at = entry.claimant
        if claimed_epoch == entry.peer.epoch and previous_counter < claimed_counter < counter:
            # The claim fills a gap in the peer's own sequence, so the peer has had another address for a while.
            entry.claimant = None
        elif now - claimed_at > self._config.hello_interval:
            # The peer has not moved to the claimant's address, so two hosts use its id.
            self.record_conflict(entry.peer.node, entry.peer.epoch, claimed_epoch)
            entry.claimant = None
        return True

    def takes_over(self, new: Neighbor, old: Neighbor) -> bool:
        """Return whether another incarnation or address takes over the id of `old`.

        Epochs have no order, so any epoch but the previous one counts as a restart.
        """
        new.previous_epoch = old.previous_epoch if new.peer == old.peer else old.peer.epoch
        if self._endpoint.keyed:
            return True
        now = self._env.now()
        if new.source != old.source:
            old.claimant = old.claimant or (new.peer.epoch, new.counter, now)
            min_timeout = (self._config.hello_losses + JITTER_MARGIN) * self._config.hello_interval
            return now - old.heard_at > (old.timeout if self._is_established(old) else min_timeout)
        if new.peer.epoch != old.previous_epoch:
            return True
        old.outdated += now - old.first_heard_at > 2 * old.interval  # late datagrams are normal just after a restart
        return old.outdated >= CONFLICT_THRESHOLD and self._yields_to_older(old, new.peer.epoch)

    def is_stale_hello(self, entry: Neighbor, sequence: int) -> bool:
        """Return whether a later beacon has overtaken the HELLO with this sequence number."""
        entry.align_sequence(sequence)
        if entry.sequence is not None and sequence <= entry.sequence:
            if not entry.in_order:
                return True
            # The packet counter rises but the beacon number falls, so there are two senders. Follow the latest.
            self.record_conflict(entry.peer.node, entry.peer.epoch, entry.peer.epoch)
            entry.sequence = None
        return False

    def own_id_heard(self, epoch: Epoch, counter: int) -> None:
        """Register a datagram with our id. A few may be echoes, but a cloned host also has our epoch and counters."""
        local = self._endpoint.local
        self._echoes += 1
        if epoch != local.epoch or counter > self._endpoint.counter or self._echoes >= CONFLICT_THRESHOLD:
            self._echoes = 0
            self.record_conflict(local.node, local.epoch, epoch)

    def record_conflict(self, node: NodeId, *epochs: Epoch) -> None:
        """Record that two senders use one id, at most once a minute."""
        if self._endpoint.limiter.should_log(("identity_conflict", node)):
            self._env.record("identity_conflict", peer=node, epochs=sorted(epochs))

    def _yields_to_older(self, entry: Neighbor, epoch: Epoch) -> bool:
        """Return whether to accept an older epoch or counter, because the sender of the newer one has timed out."""
        if entry.outdated >= CONFLICT_THRESHOLD:
            entry.outdated = 0
            self.record_conflict(entry.peer.node, epoch, entry.peer.epoch)
        return self._env.now() - entry.heard_at > entry.timeout
