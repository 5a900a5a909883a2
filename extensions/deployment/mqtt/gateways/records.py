"""What the gateways retain at the server about each other, and how a checkpoint comes to agree with that. No I/O.

All gateways continue one subscription, which began with the first of them. Times are in seconds.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import NamedTuple

from roamcast.extensions.deployment.mqtt.gateways.cursors import CURSORS, SharedCursors
from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.layers.durable.cursor import Cursor

MEMBERS = "$roamcast/gateways/address/"  # followed by a gateway's node; holds the address by which it knows the server
ACTIVE = "$roamcast/gateways/active"  # holds the node of the gateway that was the last to ask for the session
# Holds the server's id. The server counts this record's expiry down from START_LIFETIME at the subscription's start,
# which tells a spare the age without a common clock.
START = "$roamcast/gateways/start"
START_LIFETIME = 2**28
GATEWAY_RECORDS = (f"{MEMBERS}+", ACTIVE, START, f"{CURSORS}+")
NOTE = "mqtt gateway"  # the name under which the checkpoint keeps a `Membership`
START_TIME = 5.0  # Gateways whose subscriptions begin within this time count as started together.
AGE_ERROR = 1.0  # by which a subscription's age may be too low


class Membership(NamedTuple):
    """What a gateway remembers, in case the server does not."""

    server: int | None = None  # the id
    term: int = 0  # the latest that this gateway has known
    since: int | None = None  # the latest term before this checkpoint, whose node may have lost its log with the last

    @classmethod
    def of(cls, checkpoint: Checkpoint) -> Membership:
        return cls(*json.loads(checkpoint.notes.get(NOTE, "[]")))

    def knowing(self, term: int) -> Membership:
        """Return the membership that has heard of a term."""
        return self._replace(term=max(self.term, term), since=term if self.since is None else self.since)

    def store(self, checkpoint: Checkpoint) -> None:
        """Raises CheckpointError."""
        checkpoint.note(NOTE, json.dumps(self), is_synced=True)


class Records:
    """The records as one connection finds them. The gateway on `node` knows the server as `address`.

    Attributes:
        server: The server's id, unless no gateway has given it one.
        started_at: The start of the gateways' subscription, if `server` is known.
        active: The node in ACTIVE.
    """

    def __init__(self, node: int, address: str) -> None:
        self.server: int | None = None
        self.started_at = 0.0
        self.active: int | None = None
        self.members = {node: address}
        self.cursors = SharedCursors(node)
        self._node = node

    @property
    def is_shared(self) -> bool:
        return len(self.members) > 1

    def is_origin(self, publisher: int, address: object) -> bool:
        """Return whether an event with this publisher and this origin has come from the server."""
        return publisher in self.members and self.members[publisher] == address

    def rank(self) -> int:
        """Return the number of other standbys with lower ids."""
        return sum(node < self._node and node != self.active for node in self.members)

    def on_message(self, message: Message) -> None:
        """Note a message that matches one of GATEWAY_RECORDS."""
        subject = message.topic.rpartition("/")[2]
        text = message.payload.decode(errors="replace")
        if message.topic.startswith(CURSORS):
            self.cursors.on_record(message)
        elif message.topic == ACTIVE and text.isdecimal():
            self.active = int(text)
        elif message.topic == START and text.isdecimal():
            self.server = int(text)
            self.started_at = message.expires_at - START_LIFETIME
        elif subject.isdecimal() and text and int(subject) != self._node:
            self.members[int(subject)] = text

    def announcement(self) -> Message:
        return Message(f"{MEMBERS}{self._node}", self.members[self._node].encode(), retain=True)

    def must_yield(self, checkpoint: Checkpoint, replaces: int | None) -> bool:
        """Return whether a starting gateway should stand by first. An elected one `replaces` the active one."""
        has_other_subscription = self.is_shared and self.server not in (None, Membership.of(checkpoint).server)
        return has_other_subscription or self.active not in (None, self._node, replaces)

    def take_over(self, checkpoint: Checkpoint, started_at: float, new_id: int) -> Sequence[Message]:
        """Return the records for a gateway that becomes active. Its checkpoint's subscriptions have `started_at`.

        A sole bridge with a new checkpoint begins a new subscription, because users delete that file to skip a backlog.
        """
        self.active = self._node
        records = [self.announcement(), Message(ACTIVE, b"%d" % self._node, retain=True)]
        own = Membership.of(checkpoint).server
        if own is None or own != self.server:
            self.server = self.server or own or new_id
            self.started_at = started_at
            records.append(Message(START, b"%d" % self.server, retain=True, expires_at=started_at + START_LIFETIME))
        return records

    def follow(self, checkpoint: Checkpoint, own_age: float, now: float, uptime: float) -> bool:
        """Store the shared progress in a standby's checkpoint. Raises CheckpointError, and may then be repeated.

        `own_age` is that of the checkpoint's subscriptions, and `uptime` the host's. Returns whether the checkpoint has
        given up events from before the others' start, as when a spare has begun anew on a server without records.
        """
        membership = Membership.of(checkpoint)
        is_joining = self.server not in (None, membership.server)
        age = now - self.started_at
        is_older = own_age > age + START_TIME
        if is_joining and not is_older:  # the own cursors have passed over the events from before the own start
            cursors = {publisher: Cursor(publisher).encode() for publisher in checkpoint.cursors}
        else:
            self.cursors.add_own(checkpoint.cursors)
            cursors = {}
        for publisher, cursor in (cursors | self.cursors.texts()).items():
            if checkpoint.cursors.get(publisher) != cursor:
                checkpoint.confirm(publisher, cursor)
        if self.server is not None and age > own_age + AGE_ERROR:
            for subscription in list(checkpoint.subscriptions):
                checkpoint.subscribed(subscription, uptime - age - AGE_ERROR)
        if is_joining:
            membership._replace(server=self.server).store(checkpoint)
        return is_joining and is_older

    def copy_progress(self, checkpoint: Checkpoint, own_age: float, now: float, uptime: float) -> Checkpoint:
        """Return the shared progress in memory, so that a relay also works on a full disk. See `follow`."""
        copy = Checkpoint()
        copy.subscriptions.update(checkpoint.subscriptions)
        copy.cursors.update(checkpoint.cursors)
        copy.notes.update(checkpoint.notes)
        self.follow(copy, own_age, now, uptime)
        return copy
