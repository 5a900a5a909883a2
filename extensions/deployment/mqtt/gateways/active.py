"""Takes the server's session, claims it, and writes the journal. A sole bridge is an active gateway too."""

import math
import random
import zlib
from collections.abc import Callable
from typing import Protocol

import trio

from roamcast.extensions.deployment.mqtt.connection import WATERMARK, BrokerAddress, Connection
from roamcast.extensions.deployment.mqtt.gateways.election import CLAIM_INTERVAL, LISTEN_TIME, Claim, Election
from roamcast.extensions.deployment.mqtt.gateways.journal import JOURNAL_RECORDS, Stored, next_term
from roamcast.extensions.deployment.mqtt.gateways.numbering import Number
from roamcast.extensions.deployment.mqtt.gateways.records import Membership, Records
from roamcast.extensions.deployment.mqtt.gateways.term import Term
from roamcast.extensions.deployment.mqtt.message import Message
from roamcast.extensions.deployment.mqtt.outbox import Outbox
from roamcast.node.client.checkpoint_file import CheckpointFile
from roamcast.node.client.errors import CheckpointError
from roamcast.node.host import DaemonError
from roamcast.node.wire.events import MAX_AGE


class SupersededError(Exception):
    """Another gateway is active, or has been since this one."""


class GatewaySide(Protocol):
    """The bridge, as a gateway sees it. Each connection replaces the objects of the previous one."""

    node: int
    address: BrokerAddress
    outbox: Outbox
    control: Connection
    connection: Connection
    value_connection: Connection
    records: Records
    election: Election


class ActiveGateway:
    """Serves all terms of a bridge. `name` is its checkpoint's, and `topics` a checksum of its patterns and prefix.

    Attributes:
        term: The latest, or None while another gateway is active.
        replaces: The gateway whose place this one is elected to take with its next connection.
    """

    def __init__(
        self, side: GatewaySide, name: str, topics: int, wall_clock: Callable[[], float], warn: Callable[[str], None]
    ) -> None:
        self.term: Term | None = None
        self.replaces: int | None = None
        self._side = side
        self._checkpoint_checksum = zlib.crc32(name.encode())
        self._topics_checksum = topics
        self._wall_clock = wall_clock
        self._warn = warn
        self._is_active = False  # it has asked for the session, and has not yielded since
        self._known_term = 0
        self._heard: Number | None = None  # the server's latest message that this part of the mesh has had

    def claim(self) -> bytes:
        now = trio.current_time()
        election = self._side.election
        checksums = self._checkpoint_checksum, self._topics_checksum
        silence = math.ceil(election.silence(now))
        return Claim(self._side.node, *checksums, election.health(now), silence, self._known_term).encode()

    def claim_of(self, payload: bytes) -> Claim | None:
        """Return a claim, unless it is an own one. Raises DaemonError for a bridge that this one cannot replace."""
        other = Claim.decode(payload)
        if other is not None and (other.node, other.checkpoint) == (self._side.node, self._checkpoint_checksum):
            return None
        if other is None or other.node == self._side.node or other.topics != self._topics_checksum:
            raise DaemonError(
                f"{self._side.address}: another bridge uses this MQTT broker, and both would forward each message; "
                "stop it, and give one bridge all topics, or give redundant gateways one release and "
                "the same topics and prefix"
            )
        return other

    def on_elected(self, heard: Number | None, term: int) -> None:
        """Note that this gateway should take over, and what it has learned as a standby."""
        active = self._side.records.active
        self.replaces = self._side.node if active is None else active
        self._heard = heard
        self._known_term = max(self._known_term, term)

    async def take_over(self, checkpoint: CheckpointFile) -> None:
        """Tell the other gateways that this one is about to take the session. Raises SupersededError."""
        side = self._side
        claims: list[Claim] = []
        if self.replaces is None:
            claims += filter(None, map(self.claim_of, await side.control.listen(LISTEN_TIME)))
        else:
            await side.control.barrier()
        replaces, self.replaces = self.replaces, None
        was_active = self._is_active
        self._is_active = not claims and not side.records.must_yield(checkpoint, replaces)
        if not self._is_active:
            if was_active:
                side.election.on_replaced(claims, trio.current_time())
            self.term = None
            raise SupersededError
        started_at = trio.current_time() - min(checkpoint.age(), MAX_AGE / 1000)
        for record in side.records.take_over(checkpoint, started_at, random.getrandbits(31) + 1):
            side.control.publish(record, qos=0)

    async def keep_claiming(self) -> None:
        """Claim the session also while its watermarks wait behind payloads, until its keep-alive gives up."""
        side = self._side
        while True:
            await trio.sleep(CLAIM_INTERVAL)
            if side.records.is_shared and trio.current_time() > side.connection.watermark + CLAIM_INTERVAL:
                side.control.publish(Message(WATERMARK, self.claim(), retain=False), qos=0)

    async def begin_term(self, checkpoint: CheckpointFile) -> Term:
        """Read the journal, to which no other gateway can add now, and queue its copies for the mesh."""
        side = self._side
        connection = side.connection
        stored = Stored.decode((await side.value_connection.read(JOURNAL_RECORDS)).values())
        server = side.records.server
        assert server is not None
        membership = Membership.of(checkpoint).knowing(stored.head.term)
        self._known_term = next_term(max(membership.term, self._known_term), side.node, self._wall_clock())
        membership = membership._replace(server=server, term=self._known_term)
        try:
            membership.store(checkpoint)
        except CheckpointError as error:  # the forwarder holds its events back, and the broker's may go on
            self._warn(f"holding events back: {error}")
        term = Term(side.node, server, membership, stored, self._heard)
        connection.publish(term.journal.head.encode(), qos=0)
        await connection.barrier()

        def write_journal(batch: list[Message]) -> None:
            for record in term.journal.add(batch, trio.current_time()):
                connection.publish(record, qos=0)  # which cannot queue behind the acknowledgements

        self.term = term
        self._heard = None
        side.outbox.on_commit = write_journal
        for copy in term.copies:
            side.outbox.put(copy)
        return term

    def tend_journal(self) -> None:
        """Trim the journal, and mark the latest messages. Raises SupersededError or OSError if the term must end."""
        side = self._side
        term = self.term
        assert term is not None
        if term.server != side.records.server:  # two gateways have begun at the same time
            self.term = None
            raise SupersededError
        if term.overtaken_by:
            self._known_term = term.overtaken_by
            raise ConnectionError("it has forgotten the gateways' latest records")
        for record in term.take_records(trio.current_time()):
            side.connection.publish(record, qos=0)
        for mark in term.take_mark(trio.current_time()):
            side.outbox.put(mark)
