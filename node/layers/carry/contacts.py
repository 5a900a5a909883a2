"""Contacts: reliable channels over which a node offers stored events to a radio neighbor.

This is the anti-entropy session of Vahdat and Becker (Epidemic Routing for Partially-Connected Ad Hoc Networks, 2000,
section 3.2). Each direction has its own channel, and one batch is under way at a time:

    CONTACT ->, <- CONTACT, and then for each batch: CARRY_OFFER ->, <- EVENT_REQUEST, CARRIED ... ->

The sender remembers how far each neighbor has got, so a later contact resumes there. The answering CONTACT has a
summary vector: hashes of the latest events that the neighbor holds, which the sender leaves out of its offers.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Container
from dataclasses import dataclass, field
from typing import Protocol

from roamcast.node import wire
from roamcast.node.core.base.event_cache import CachedEvent
from roamcast.node.core.base.interfaces import Neighborhood, Radio
from roamcast.node.core.link.recovery_budget import RecoveryBudget
from roamcast.node.core.link.reliable.channels import ChannelManager
from roamcast.node.types import LinkId, NodeId, Peer
from roamcast.node.util.containers import BoundedDict

MAX_CONTACTS = 16  # channels in each direction
MAX_CURSORS = 1024  # neighbors whose progress is remembered
HASH_BYTES = 4  # after a collision, a node may never be offered the event: about once in 10**7 events
# A handshake, an offer and their answers have about this many bytes each.
NEGOTIATION_BYTES = 100
RETRY_INTERVAL = 0.4  # s
IDLE_TIMEOUT = 5.0  # s
STALL_TIMEOUT = 20.0  # s


@dataclass(slots=True, eq=False)
class Replica:
    """A stored event that this node passes on."""

    entry: CachedEvent
    serial: int  # counts this node's replicas
    copies: int  # of spray and wait; 0 for an event that goes to all nodes
    previous_hop: Peer | None
    hash: bytes  # of the event's version, for summary vectors


class Replicator(Protocol):
    """Chooses, sends and accepts the events of contacts."""

    def next_batch(self, peer: Peer, cursor: int, held: Container[bytes]) -> tuple[list[Replica], int]:
        """Return the replicas to offer now from those beyond the serial `cursor`, and the cursor after them.

        `held` has the hashes of the peer's summary vector.
        """

    def summary(self, peer: Peer) -> bytes:
        """Return the concatenated hashes of replicas that the peer need not offer."""

    def is_loaded(self) -> bool:
        """Return whether the routing is busy here, and will thus deliver most events by itself."""

    def offer(self, batch: list[Replica]) -> wire.CarryOffer: ...
    def select(self, node: NodeId, offer: wire.CarryOffer) -> wire.EventRequest: ...
    def hand_over(self, batch: list[Replica], request: wire.EventRequest) -> list[wire.Carried]: ...
    def receive(self, peer: Peer, message: wire.Carried) -> None: ...


@dataclass(slots=True, eq=False)
class _Contact:
    peer: Peer
    link: LinkId
    on_ack: Callable[[_Contact], None]
    active_at: float = -math.inf  # s
    offered: list[Replica] = field(default_factory=list)  # in the unanswered offer
    cursor: int | None = None  # applies once the current batch has been acknowledged
    held: Container[bytes] = ()  # the hashes in the peer's summary vector
    is_promising: bool = False  # just opened, or the peer wanted events of the last offer
    received: int = 0  # the position of an incoming channel at `active_at`

    def acknowledged(self) -> None:
        self.on_ack(self)


class Contacts:
    """Opens, uses and closes the contacts of one node. Implements `ChannelOwner`."""

    def __init__(
        self,
        radio: Radio,
        neighbors: Neighborhood,
        channels: ChannelManager,
        events: Replicator,
        budget: RecoveryBudget,
    ) -> None:
        self._radio = radio
        self._env = radio.env
        self._local = radio.local.node
        self._neighbors = neighbors
        self._channels = channels
        self._events = events
        self._outgoing: dict[NodeId, _Contact] = {}
        self._incoming: dict[NodeId, _Contact] = {}
        self._cursors: BoundedDict[Peer, int] = BoundedDict(MAX_CURSORS)
        self._budget = budget
        self._due: dict[Peer, None] = {}  # the neighbors whose next offer waits for the budget

    def poll(self, peer: Peer) -> None:
        """Offer a two-way neighbor its next batch, if one is due. Regular calls also drive retries and timeouts."""
        now = self._env.now()
        contact = self._outgoing.get(peer.node)
        if (incoming := self._incoming.get(peer.node)) and self._is_stalled(incoming):
            self._close(incoming)
        if contact is not None and contact.cursor is not None:
            if now - contact.active_at > STALL_TIMEOUT:
                self._close(contact)
            return
        self._due[peer] = None
        self._budget.request(self._offer_due)

    def _offer_due(self) -> None:
        while self._due:
            peer = next(iter(self._due))
            del self._due[peer]
            self._offer(peer)
            if self._due and not self._budget.has_credit():
                self._budget.request(self._offer_due)
                return

    def _offer(self, peer: Peer) -> None:
        now = self._env.now()
        contact = self._outgoing.get(peer.node)
        is_promising = contact is not None and contact.is_promising
        if (not is_promising or self._events.is_loaded()) and not self._budget.may_speculate():
            return
        if contact is not None:
            contact.is_promising = False
        batch, cursor = self._events.next_batch(peer, self._cursors.get(peer, 0), contact.held if contact else ())
        if not batch:
            self._cursors.put(peer, cursor)
            if contact is not None and (now - contact.active_at > IDLE_TIMEOUT or len(self._outgoing) >= MAX_CONTACTS):
                self._close(contact)
        elif contact is not None and self._channels.is_open(contact.link):
            contact.offered = batch
            contact.cursor = cursor
            contact.active_at = now
            self._channels.send([contact.link], self._events.offer(batch))
        else:
            self._connect(peer, contact)

    def neighbor_down(self, peer: Peer) -> None:
        self._due.pop(peer, None)
        for contacts in (self._outgoing, self._incoming):
            if contact := contacts.pop(peer.node, None):
                self._channels.close(contact.link)

    def contact_received(self, sender: Peer, message: wire.Contact) -> None:
        """Handle either step of the handshake."""
        link = LinkId.between(self._local, sender.node, message.link_token)
        if self._neighbors.two_way.get(sender.node) != sender:
            return
        outgoing = self._outgoing.get(sender.node)
        incoming = self._incoming.get(sender.node)
        if outgoing is not None and outgoing.link == link:
            if message.accepted and not self._channels.is_open(link):
                summary = message.summary
                outgoing.held = {summary[i : i + HASH_BYTES] for i in range(0, len(summary), HASH_BYTES)}
                outgoing.is_promising = True
                self._channels.open(link, outgoing, self)
                self.poll(sender)
        elif not message.accepted:
            if incoming is not None and incoming.link != link:
                self._close(incoming)
            if len(self._incoming) < MAX_CONTACTS and not self._channels.is_open(link):
                incoming = self._incoming[sender.node] = _Contact(sender, link, lambda _: None, self._env.now())
                self._channels.open(link, incoming, self)
            if sender.node in self._incoming:
                self._radio.unicast(sender.node, wire.Contact(message.link_token, True, self._events.summary(sender)))

    def _connect(self, peer: Peer, contact: _Contact | None) -> None:
        if contact is None and len(self._outgoing) < MAX_CONTACTS:
            link = LinkId.between(self._local, peer.node, self._env.random.getrandbits(32))
            contact = self._outgoing[peer.node] = _Contact(peer, link, self._acknowledged)
        if contact is not None and self._env.now() - contact.active_at >= RETRY_INTERVAL:
            contact.active_at = self._env.now()
            self._charge(0)
            self._radio.unicast(peer.node, wire.Contact(contact.link.link_token, False))

    def _affordable_part(self, batch: list[Replica], request: wire.EventRequest) -> list[Replica]:
        """Return the start of a batch whose requested events the budget can afford. The first always goes."""
        size = 0
        for index, replica in enumerate(batch):
            if request.wanted >> index & 1:
                if size and not self._budget.can_afford(self._budget.load.unicast_airtime(size + replica.entry.size)):
                    return batch[:index]
                size += replica.entry.size
        return batch

    def _charge(self, size: int) -> None:
        """Charge a handshake or an offer, with the `size` bytes of events that it has moved.

        That is speculative if it has moved none, or competes with the routing. It then counts as if every neighbor did
        the same, because their unicasts cannot be overheard.
        """
        load = self._budget.load
        airtime = load.count_unicast(NEGOTIATION_BYTES + size) + load.unicast_airtime(NEGOTIATION_BYTES)
        self._budget.charge(airtime)
        if not size or self._events.is_loaded():
            self._budget.charge_speculative(airtime * (len(self._neighbors.two_way) + 1))

    def _is_stalled(self, incoming: _Contact) -> bool:
        """Return whether nothing has arrived for a long time, perhaps because the sender's RESET was lost."""
        if (position := self._channels.received_position(incoming.link)) != incoming.received:
            incoming.received = position
            incoming.active_at = self._env.now()
        return self._env.now() - incoming.active_at > STALL_TIMEOUT

    def _acknowledged(self, contact: _Contact) -> None:
        contact.active_at = self._env.now()
        if contact.cursor is not None and not contact.offered and self._channels.is_drained(contact.link):
            self._cursors.put(contact.peer, contact.cursor)
            contact.cursor = None
            self.poll(contact.peer)

    def _close(self, contact: _Contact) -> None:
        self._radio.unicast(contact.peer.node, wire.Reset(contact.link.link_token))
        self.link_failed(contact.link, "reset")

    # ---- ChannelOwner
    def link_message(self, link: LinkId, message: wire.Message) -> None:
        node = link.other_end(self._local)
        contact = self._outgoing.get(node)
        if type(message) is wire.CarryOffer:
            self._channels.send([link], self._events.select(node, message))
        elif type(message) is wire.Carried:
            self._events.receive(self._neighbors.two_way[node], message)
        elif type(message) is wire.EventRequest and contact is not None and contact.link == link:
            batch = self._affordable_part(contact.offered, message)
            if len(batch) < len(contact.offered):
                contact.cursor = batch[-1].serial  # the rest is offered again
            contact.offered = []
            size = 0
            for carried in self._events.hand_over(batch, message):
                self._channels.send([link], carried)
                size += len(wire.encode_message(carried))
            contact.is_promising = size > 0
            self._charge(size)
            self._acknowledged(contact)
        else:
            self._radio.dropped("misplaced")

    def link_failed(self, link: LinkId, reason: str) -> None:
        self._channels.close(link)
        node = link.other_end(self._local)
        for contacts in (self._outgoing, self._incoming):
            if node in contacts and contacts[node].link == link:
                del contacts[node]

    def link_unanswered(self, link: LinkId, since: float) -> None:
        """Keep retrying, because a contact does not affect the tree."""
