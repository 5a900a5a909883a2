"""Records which nodes a real host hears, and how well. `roamcast fleet collect` builds a walk's link table from this.

The neighbor table is not sufficient: it reports a link seconds late, and omits brief and one-way links.
"""

from functools import partial
from typing import Protocol

from roamcast.node.config import NodeConfig
from roamcast.node.core.link.discovery.hello import SEQUENCE_MODULUS
from roamcast.node.core.link.discovery.neighbor import JITTER_MARGIN
from roamcast.node.core.link.discovery.neighbors import MAX_NEIGHBORS
from roamcast.node.environment import Environment, Timer
from roamcast.node.host.network.udp import CLIENT_SAMPLE, SAMPLE, Receiver, peek_header
from roamcast.node.types import NodeId

MAX_SILENCE = 4.5  # of the peer's beacon intervals; a contact survives three lost beacons
BEACONS_PER_RECORD = 20  # sent by a peer, which takes 10 s by default
FIRST_RECORD_BEACONS = 5  # fewer for a contact's first record, because a walk can end at any time


class BeaconTable(Protocol):
    """A broker's table of its neighbors, or a roaming client's of its brokers. The methods are those of `Neighbors`."""

    def beacon_sequence(self, node: NodeId, /) -> int | None: ...

    def beacon_interval(self, node: NodeId, /) -> float: ...


class _Contact:
    """A node that is being heard, and its beacons since the last `beacons_heard` record. Times are in s."""

    def __init__(self, now: float, sequence: int | None, expiry: Timer) -> None:
        self.heard_at = now
        self.expiry = expiry
        self.received = 0
        self.sent = 0
        self.record_after = FIRST_RECORD_BEACONS
        self._sequence = sequence  # of its latest beacon
        self._epoch = -1  # of its latest beacon in this contact; those missed before the contact do not count
        self._beacon_at = now  # or the start of the contact
        self._overdue = 0  # beacons since then that count as sent already

    def count(self, now: float, epoch: int, sequence: int | None, interval: float) -> None:
        """Count a datagram, given the sequence number of the node's latest beacon and the longest time to its next."""
        self.heard_at = now
        if sequence is None or sequence == self._sequence:  # other traffic keeps even a poor link's contact up
            overdue = max(int((now - self._beacon_at) / interval - JITTER_MARGIN), self._overdue)
            self.sent += overdue - self._overdue
            self._overdue = overdue
            return
        gap = 1 if self._sequence is None or epoch != self._epoch else (sequence - self._sequence) % SEQUENCE_MODULUS
        self.sent += max(gap - self._overdue, 1)
        self.received += 1
        self._sequence = sequence
        self._epoch = epoch
        self._beacon_at = now
        self._overdue = 0


class ContactRecorder:
    """Passes datagrams to a receiver, and records the contacts and beacon losses of the senders that it accepts."""

    def __init__(self, receiver: Receiver, neighbors: BeaconTable, env: Environment, config: NodeConfig) -> None:
        """`neighbors` is the receiver's table, which decodes the beacons."""
        self._receiver = receiver
        self._neighbors = neighbors
        self._env = env
        self._time_scale = config.time_scale
        self._contacts: dict[NodeId, _Contact] = {}
        self.is_established = receiver.is_established

    def datagram_received(self, datagram: bytes, signal: int | None, source: bytes, /) -> bool:
        sender, epoch, counter = peek_header(datagram)
        contact = self._contacts.get(sender)
        earlier = self._neighbors.beacon_sequence(sender) if contact is None else None
        if not self._receiver.datagram_received(datagram, signal, source):
            return False
        interval = self._beacon_interval(sender)
        if contact is None:
            if len(self._contacts) >= MAX_NEIGHBORS:
                return True
            expiry = self._env.call_later(MAX_SILENCE * interval, partial(self._expire, sender))
            contact = self._contacts[sender] = _Contact(self._env.now(), earlier, expiry)
            self._env.record("contact_up", peer=sender)
        sequence = self._neighbors.beacon_sequence(sender)
        if sequence is None and counter % CLIENT_SAMPLE == 0 and counter % SAMPLE:  # the transport records the others
            self._env.record("datagram_heard", peer=sender, epoch=epoch, counter=counter)
        contact.count(self._env.now(), epoch, sequence, interval)
        if contact.sent >= contact.record_after:
            self._record_beacons(sender, contact)
        return True

    def _beacon_interval(self, sender: NodeId) -> float:
        """Return the longest time between a node's beacons, in seconds of the host's clock."""
        return self._neighbors.beacon_interval(sender) * self._time_scale

    def _record_beacons(self, sender: NodeId, contact: _Contact) -> None:
        self._env.record("beacons_heard", peer=sender, received=contact.received, sent=contact.sent)
        contact.received = contact.sent = 0
        contact.record_after = BEACONS_PER_RECORD

    def _expire(self, sender: NodeId) -> None:
        contact = self._contacts[sender]
        silence = round(self._env.now() - contact.heard_at, 6)
        timeout = MAX_SILENCE * self._beacon_interval(sender)
        if silence < timeout - 1e-6:
            contact.expiry = self._env.call_later(timeout - silence, partial(self._expire, sender))
        else:
            self.end(sender)

    def end(self, sender: NodeId) -> None:
        """End a contact now. A roaming client gives its broker up long before their contact would expire."""
        if (contact := self._contacts.pop(sender, None)) is None:
            return
        contact.expiry.cancel()
        if contact.sent:
            self._record_beacons(sender, contact)
        self._env.record("contact_down", peer=sender, seconds=round(self._env.now() - contact.heard_at, 6))
