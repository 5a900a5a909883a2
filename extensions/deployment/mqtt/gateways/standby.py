"""A gateway while another is active. It follows that one's progress, and relays for hosts that only it reaches."""

import contextlib
import math
import random
from collections.abc import Callable, Sequence
from typing import Protocol

import trio

from roamcast.extensions.deployment.mqtt.connection import WATERMARK, Acknowledge, Connection, Session
from roamcast.extensions.deployment.mqtt.gateways.active import ActiveGateway, GatewaySide
from roamcast.extensions.deployment.mqtt.gateways.election import SILENCE, STAGGER
from roamcast.extensions.deployment.mqtt.gateways.journal import ENTRIES, HEAD, JOURNAL_RECORDS, Entry, Head, Stored
from roamcast.extensions.deployment.mqtt.gateways.numbering import NO_NUMBER, Number, Run
from roamcast.extensions.deployment.mqtt.gateways.records import Membership
from roamcast.extensions.deployment.mqtt.gateways.relay import ANSWERS, PARCEL_BYTES, Parcel
from roamcast.extensions.deployment.mqtt.gateways.runs import Runs
from roamcast.extensions.deployment.mqtt.message import BEST_EFFORT_LIFETIME, ORIGIN, Message, publisher_of
from roamcast.extensions.deployment.mqtt.notices import Notice
from roamcast.extensions.deployment.mqtt.outbox import MAX_BATCH
from roamcast.extensions.deployment.mqtt.presence import Heartbeat
from roamcast.extensions.deployment.mqtt.session import unique_client_id
from roamcast.node.client.asynchronous import AsyncClient
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.checkpoint_file import CheckpointFile
from roamcast.node.client.errors import CheckpointError
from roamcast.node.client.received import Received
from roamcast.node.host.boot import uptime
from roamcast.node.layers.durable.program import Gap

TICK = 1.0  # s between a relay's periodic checks
ANSWER_TIME = 30.0  # s after which a parcel is sent again, if the same gateway is still active


class StandbySide(GatewaySide, Protocol):
    """The bridge, as a standby sees it."""

    outbound: Sequence[str]
    gateway: ActiveGateway

    def is_outbound(self, topic: str) -> bool: ...
    def enqueue(self, message: Message) -> None: ...
    def new_connection(self, session: Session | None = None, client_id: str = "") -> Connection: ...
    def new_subscriber(self, checkpoint: Checkpoint, on_gap: Callable[[Gap], None]) -> AsyncClient: ...


class Standby:
    """Keeps `checkpoint` ready for a takeover. `log` and `warn` take lines for the operator.

    Attributes:
        heard: The server's latest message that the programs in this part of the mesh have had.
        term: The latest that a gateway has begun.
    """

    def __init__(
        self, side: StandbySide, checkpoint: CheckpointFile, log: Callable[[str], None], warn: Callable[[str], None]
    ) -> None:
        self.heard: Number | None = None
        self.term = 0
        self._side = side
        self._checkpoint = checkpoint
        self._log = log
        self._warn = warn
        self._relay: _Relay | None = None
        self._announce()

    @property
    def is_relaying(self) -> bool:
        return self._relay is not None

    def on_event(self, event: Received) -> None:
        """Note a heartbeat or a mark from the mesh."""
        server = self._side.records.server
        if (heartbeat := Heartbeat.of(event.attributes)) is not None:
            is_gateway = server is not None and heartbeat.server == server
            self._side.election.on_heartbeat(heartbeat.node, is_gateway, trio.current_time())
            if self._relay is not None:
                self._relay.heartbeats[heartbeat.node, is_gateway] = event
        elif (run := Run.of(event.attributes)) is not None and run.server == server and self.heard is not None:
            self.heard = max(self.heard, run.end)

    async def await_turn(self, nursery: trio.Nursery) -> None:
        """Return once this gateway should take over. Raises OSError with the control connection."""
        side = self._side
        election = side.election
        self._relay = None
        side.control.publish(side.records.announcement(), qos=0)
        head = Head.decode((await side.control.read([HEAD])).get(HEAD))
        self.heard = head.last if self.heard is None else self.heard
        self.term = max(self.term, head.term)
        election.stand_by(trio.current_time())
        side.control.watch([WATERMARK], self._on_claim)
        follow_at = -math.inf
        while True:
            now = trio.current_time()
            takes_over = election.takes_over(side.records.rank(), now)
            if takes_over or now >= follow_at:
                follow_at = now + SILENCE
                if self._follow() and takes_over:
                    return
            self._set_relaying(election.relays(now) and side.records.server is not None, nursery)
            await trio.sleep(STAGGER)

    def _announce(self) -> None:
        self._log(f"standing by: another gateway bridges {self._side.address}")

    def _on_claim(self, message: Message) -> None:
        if (claim := self._side.gateway.claim_of(message.payload)) is not None:
            self._side.election.on_claim(claim, trio.current_time())
            self.term = max(self.term, claim.term)

    def _follow(self) -> bool:
        """Store the shared progress, and return whether that has worked."""
        side = self._side
        checkpoint = self._checkpoint
        try:
            if side.records.follow(checkpoint, checkpoint.age(), trio.current_time(), uptime()):
                self._warn("the other gateways have begun later than this one, and skipped the messages in between")
                side.control.publish(Notice(side.node, None, None, "takeover").message())
            Membership.of(checkpoint).knowing(self.term).store(checkpoint)
        except CheckpointError as error:
            self._warn(f"cannot take over: {error}")
            side.election.on_stuck(trio.current_time())
            return False
        return True

    def _set_relaying(self, is_needed: bool, nursery: trio.Nursery) -> None:
        if is_needed and self._relay is None:
            self._log(f"bridging {self._side.address} for the hosts that the active gateway does not reach")
            checkpoint = self._checkpoint
            copy = self._side.records.copy_progress(checkpoint, checkpoint.age(), trio.current_time(), uptime())
            self._relay = _Relay(self._side, self, copy)
            nursery.start_soon(self._relay.run)
        elif not is_needed and self._relay is not None:
            self._relay.scope.cancel()
            self._relay = None
            self._announce()


class _Relay:
    """Publishes the server's journal in the mesh, and passes the mesh's events to the active gateway.

    Attributes:
        heartbeats: The latest of each bridge that the next parcel should carry.
    """

    def __init__(self, side: StandbySide, standby: Standby, checkpoint: Checkpoint) -> None:
        self.scope = trio.CancelScope()
        self.heartbeats: dict[object, Received] = {}
        self._side = side
        self._standby = standby
        self._checkpoint = checkpoint
        self._gaps: list[Gap] = []
        self._sent_cursors = dict(checkpoint.cursors)
        self._parcel_id = random.getrandbits(31)
        self._answered = trio.Event()
        self._early: list[Message] | None = []  # the journal's records until it is read
        since = Membership.of(checkpoint).knowing(standby.term).since or 0
        self._runs = Runs(side.records.server or 0, side.node, since, standby.heard or NO_NUMBER)
        session = Session(unique_client_id(), side.outbound, None, self._on_message, bytes, lambda: None)
        self._connection = side.new_connection(session)

    async def run(self) -> None:
        """Run until `scope` is cancelled. Raises OSError if the server goes away."""
        with self.scope:
            async with trio.open_nursery() as nursery:
                await nursery.start(self._connection.run)
                self._connection.watch([f"{ANSWERS}{self._side.node}"], self._on_answer)
                self._connection.watch(JOURNAL_RECORDS, self._on_record)
                await self._connection.barrier()
                stored, self._early = Stored.decode(self._early or ()), None
                self._publish(self._runs.replay(stored, with_values=True))
                nursery.start_soon(self._send_parcels)
                while True:
                    await trio.sleep(TICK)
                    self._publish(self._runs.take_mark(trio.current_time()))

    # ---- from the server
    def _on_message(self, message: Message, acknowledge: Acknowledge | None) -> None:
        """Pass on a message with QoS 0. The journal has the others."""
        if acknowledge is not None:
            acknowledge()
        elif not message.retain and message.mark is None and self._side.is_outbound(message.topic):
            queued_at = min(message.queued_at, trio.current_time())
            self._side.enqueue(message._replace(queued_at=queued_at, stale_at=queued_at + BEST_EFFORT_LIFETIME))

    def _on_record(self, record: Message) -> None:
        if self._early is not None:
            self._early.append(record)
        elif record.payload and record.topic.startswith(ENTRIES) and not self._side.outbox.is_full:
            self._publish(self._runs.copy(Entry.decode(record), with_values=True))

    def _publish(self, messages: list[Message]) -> None:
        for message in messages:
            self._side.outbox.put(message)

    # ---- to the server
    async def _send_parcels(self) -> None:
        with contextlib.closing(self._side.new_subscriber(self._checkpoint, self._gaps.append)) as subscriber:
            for subscription in list(self._checkpoint.subscriptions):
                await subscriber.subscribe(subscription, cleared=True)
            while True:
                events = await self._receive(subscriber)
                subscriber.confirm()
                if events or self._gaps or self.heartbeats:
                    await self._send(self._pack(events))

    async def _receive(self, subscriber: AsyncClient) -> list[Received]:
        """Wait for an event, and return it with those that have arrived too."""
        events: list[Received] = []
        size = 0
        deadline = trio.current_time() + TICK
        while len(events) < MAX_BATCH and size < PARCEL_BYTES:
            event = await subscriber.receive(0 if events else max(deadline - trio.current_time(), 0), confirm=False)
            if event is None:
                break
            if not self._side.records.is_origin(publisher_of(event), event.attributes.get(ORIGIN)):
                events.append(event)
                size += len(event.payload)
        return events

    def _pack(self, events: list[Received]) -> Parcel:
        cursors = self._checkpoint.cursors
        changed = [text for publisher, text in cursors.items() if self._sent_cursors.get(publisher) != text]
        self._sent_cursors = dict(cursors)
        self._parcel_id += 1
        heartbeats = list(self.heartbeats.values())
        parcel = Parcel(self._side.node, self._parcel_id, events, list(self._gaps), changed, heartbeats)
        self._gaps.clear()
        self.heartbeats.clear()
        return parcel

    async def _send(self, parcel: Parcel) -> None:
        """Send a parcel, and again to each new term, until it is answered."""
        self._answered = trio.Event()
        while not self._answered.is_set():
            term = self._standby.term
            self._connection.publish(parcel.encode())
            await self._connection.flush()
            deadline = trio.current_time() + ANSWER_TIME
            while not self._answered.is_set() and self._standby.term == term and trio.current_time() < deadline:
                with trio.move_on_after(TICK):
                    await self._answered.wait()

    def _on_answer(self, message: Message) -> None:
        if message.payload == b"%d" % self._parcel_id:
            self._answered.set()
