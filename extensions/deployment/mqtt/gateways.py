"""Several nodes' bridges to one broker, *gateways*, of which one is active and the others stand by. No I/O.

All use one MQTT session, so the broker admits only one at a time, and keeps its messages for whichever comes next. The
active one shows itself by a *claim* in each watermark. It retains its cursors in the broker, from which the next one
continues in the publishers' logs. Times are in seconds.
"""

from __future__ import annotations

import json
import math
from collections.abc import Callable, Mapping, Sequence, Set
from typing import NamedTuple

from roamcast.extensions.deployment.mqtt.message import Message

MEMBERS = "$roamcast/gateways/address/"  # followed by a gateway's node; holds the address by which it knows the broker
CURSORS = "$roamcast/gateways/cursor/"  # followed by a publisher; holds the writer's node and its cursor
GATEWAY_RECORDS = (f"{MEMBERS}+", f"{CURSORS}+")
LISTEN_TIME = 0.6  # s in which a starting bridge would hear the active one
SILENCE = 3.0  # s without a claim, after which a standby takes over
# A standby also takes over if it reaches more of the mesh for this many seconds, which exceed a heartbeat's interval.
PREEMPTION_TIME = 15.0
ISOLATED = 1  # the reach of a bridge whose node has no neighbor
STARTING = -1  # the reach of a bridge that is not yet active


class Claim(NamedTuple):
    node: int
    topics: int  # a checksum of the patterns and the prefix
    reach: int  # 0 without a node, and higher the more of the mesh it hears
    age: int  # s, of the oldest subscription

    @classmethod
    def decode(cls, payload: bytes) -> Claim | None:
        """Return the claim, or None for the watermark of a bridge that cannot share its broker."""
        try:
            return cls(*map(int, json.loads(payload)))
        except (TypeError, ValueError):
            return None

    def encode(self) -> bytes:
        return json.dumps(self, separators=(",", ":")).encode()


class Gateways:
    """One bridge's view of the others on its broker, which it knows as `address`."""

    def __init__(self, node: int, address: str) -> None:
        self._node = node
        self._members = {node: address}
        self.is_shared = False
        self._is_announced = False
        self._published: dict[int, str] = {}  # the own cursors in the broker
        self._foreign: dict[int, str] = {}  # the latest cursors that other gateways have written
        self._unapplied: dict[int, str] = {}  # those of them that the own checkpoint lacks
        self._better_since = math.inf
        self._preempted: int | None = None  # the active gateway that the next start replaces

    def count_hosts(self, nodes: Set[str]) -> int:
        """Return how many of these nodes are no gateways. Those do not count, because standbys send no heartbeats."""
        return len(nodes - set(map(str, self._members)))

    def is_origin(self, publisher: int, address: object) -> bool:
        """Return whether an event with this publisher and this origin has come from the broker."""
        return publisher in self._members and self._members[publisher] == address

    def connected(self) -> None:
        """Begin a connection, whose broker may have lost the records."""
        self._is_announced = False
        self._published = {}
        self._better_since = math.inf

    def on_message(self, message: Message) -> None:
        """Note a message that matches one of GATEWAY_RECORDS."""
        subject = message.topic.rpartition("/")[2]
        text = message.payload.decode(errors="replace")
        if not subject.isdecimal() or not text:
            return
        node = int(subject)
        if message.topic.startswith(MEMBERS):
            if node != self._node:
                self._members[node] = text
                self.is_shared = True
            return
        writer, _, cursor = text.partition(" ")
        if writer != str(self._node):
            self._published.pop(node, None)
            if self._foreign.get(node) != cursor:
                self._foreign[node] = self._unapplied[node] = cursor

    def must_yield(self, claims: Sequence[Claim]) -> bool:
        """Return whether a starting bridge that hears these claims should stand by."""
        self.is_shared |= bool(claims)
        preempted, self._preempted = self._preempted, None
        if self._unapplied and preempted is None:  # another gateway has been active since this one
            return True
        rivals = [claim for claim in claims if claim.node != preempted]
        return any(claim.reach != STARTING or claim.node < self._node for claim in rivals)

    def takes_over(self, claims: Sequence[Claim], reach: int, now: float) -> bool:
        """Return whether a standby with this reach, which has heard these claims during SILENCE, should start."""
        if not claims:
            return True
        latest = claims[-1]
        self._better_since = min(self._better_since, now) if reach > latest.reach != STARTING else math.inf
        # An isolated gateway goes on taking messages from the broker, which then wait in its log.
        patience = 0.0 if latest.reach == ISOLATED else PREEMPTION_TIME
        if now - self._better_since >= patience:
            self._preempted = latest.node
        return self._preempted is not None

    def store_cursors(self, store: Callable[[int, str], None]) -> None:
        """Pass each publisher and cursor that the own checkpoint lacks to `store`, which may raise."""
        for publisher, cursor in self._unapplied.items():
            store(publisher, cursor)
        self._unapplied = {}

    def take_records(self, cursors: Mapping[int, str]) -> list[Message]:
        """Return the records that the broker lacks, given the cursors of an active bridge. A sole bridge needs none."""
        records: list[Message] = []
        if not self.is_shared:
            return records
        if not self._is_announced:
            self._is_announced = True
            records.append(Message(f"{MEMBERS}{self._node}", self._members[self._node].encode(), retain=True))
        for publisher, cursor in cursors.items():
            if self._published.get(publisher) != cursor:
                self._published[publisher] = cursor
                self._unapplied.pop(publisher, None)
                records.append(Message(f"{CURSORS}{publisher}", f"{self._node} {cursor}".encode(), retain=True))
        return records
