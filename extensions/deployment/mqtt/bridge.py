"""Forwards MQTT messages into the mesh as events, and events to the MQTT broker as messages.

Two marks prevent loops. A message that a bridge publishes has a user property, and no bridge forwards such a message.
An event names the broker that it came from, and does not return there. Retained messages cross by their versions.
loops.py handles messages that lose their mark.

Each side keeps a message until the other has it. The bridge sends PUBACK after the node's commit, and confirms an event
of its durable subscriptions after the broker's PUBACK. A message with QoS 0 that is not retained crosses as a
best-effort event, which no log keeps.

Of several gateways to one broker, only one forwards. After standing by, it begins like a restarted bridge.
"""

from __future__ import annotations

import contextlib
import math
import signal
import time
import zlib
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path

import trio

from roamcast.extensions.deployment.mqtt import presence
from roamcast.extensions.deployment.mqtt.clocks import RemoteClocks
from roamcast.extensions.deployment.mqtt.connection import (
    Acknowledge,
    BrokerAddress,
    Connection,
    Session,
    matches,
)
from roamcast.extensions.deployment.mqtt.forwarder import MAX_ATTEMPTS, RETRY_DELAY, TICK, Forwarder
from roamcast.extensions.deployment.mqtt.gateways.active import ActiveGateway, SupersededError
from roamcast.extensions.deployment.mqtt.gateways.election import Election
from roamcast.extensions.deployment.mqtt.gateways.numbering import SERVER
from roamcast.extensions.deployment.mqtt.gateways.records import GATEWAY_RECORDS, Records
from roamcast.extensions.deployment.mqtt.gateways.relay import PARCELS, Parcel
from roamcast.extensions.deployment.mqtt.gateways.standby import Standby
from roamcast.extensions.deployment.mqtt.message import (
    BEST_EFFORT_LIFETIME,
    PATTERN,
    TIMESTAMP,
    Message,
    timestamp_of,
)
from roamcast.extensions.deployment.mqtt.notices import Notices
from roamcast.extensions.deployment.mqtt.outbox import POLL_INTERVAL, Outbox
from roamcast.extensions.deployment.mqtt.retained import RECORDS, RetainedValues
from roamcast.extensions.deployment.mqtt.session import (
    CLIENT_ID,
    SESSION,
    SESSION_COPY,
    VALUES_CLIENT_ID,
    SessionRecord,
    unique_client_id,
)
from roamcast.extensions.deployment.mqtt.statistics import STATISTICS, Statistics
from roamcast.extensions.deployment.mqtt.topics import filters_for
from roamcast.node.client.asynchronous import AsyncClient
from roamcast.node.client.checkpoint import Checkpoint
from roamcast.node.client.checkpoint_file import CheckpointFile
from roamcast.node.client.errors import CheckpointInUseError, ClientError, NotStoredError
from roamcast.node.client.received import Received
from roamcast.node.filters import parse
from roamcast.node.host import DaemonError
from roamcast.node.host.boot import uptime
from roamcast.node.host.control.paths import search_path
from roamcast.node.layers.durable.program import Gap
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.options import VERSION

CONNECT_TIMEOUT = 0.5  # Seconds after which the bridge reports that it waits for the node.
SYNC_TIME = 1.0  # s without a stored event, after which the node has delivered them all
JOIN_TIME = 8.0  # s after its start by which a node has the retained events of its neighbors
DRAIN_TIME = 10.0  # s for which a snapshot waits for the session's backlog
BURST = 100  # messages per tick, at which the bridge may be falling behind
BROKER_QUEUE = 500  # messages that a broker surely queues for a slow client; Mosquitto's default is 1,000
MAX_SUSPECTS = 1024  # Retained values for which such connections are counted.
STOP_TIME = 3.0  # Seconds for which a stopping bridge waits for acknowledgements.
WARNING_INTERVAL = 60.0  # s between equal warnings
MAX_WARNINGS = 64  # distinct ones remembered
PROBE = "$roamcast/probe"  # A message on this topic follows the session's queue, and so reveals a loss at its end.
SHARING_INTERVAL = (
    10.0  # s between two records of its cursors at a broker that only this host bridges, to spare its card
)
_NO_KEY = (
    "the node has no group key, so everyone in radio range could read and write all topics of the MQTT broker; "
    "give the nodes a key (`roamcast key new`), name the topics to bridge, or allow this with --open"
)


async def run(bridge: Bridge) -> None:
    """Run a bridge until SIGTERM or SIGINT. Raises DaemonError if the broker or the node refuses it."""
    try:
        with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT) as signals:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(bridge.serve)
                await anext(signals)
                await bridge.finish()
                nursery.cancel_scope.cancel()
    except* (ClientError, DaemonError) as group:
        error = _first(group)
    else:
        return
    raise DaemonError(str(error))


class Bridge:
    """Bridges the patterns `outbound` into the mesh and `inbound` out of it.

    Implements `Sides`, `BrokerSide` and `StandbySide`. `control` is the node's socket, `checkpoint` the file for the
    bridge's progress, and `log` takes lines for the operator. In the mesh, each of the broker's topics has `prefix`
    before it. With `needs_key`, the bridge refuses a node without a group key.
    """

    def __init__(
        self,
        control: Path | None,
        checkpoint: Path,
        address: BrokerAddress,
        outbound: Sequence[str],
        inbound: Sequence[str],
        log: Callable[[str], None],
        wall_clock: Callable[[], float] = time.time,
        prefix: str = "",
        needs_key: bool = False,
    ) -> None:
        self._socket = control
        self._checkpoint = checkpoint
        self.address = address
        self.outbound = outbound
        self.inbound = inbound
        self._patterns = sorted({*outbound, *inbound})  # the latter for their retained values
        self.prefix = prefix
        self._topics_checksum = zlib.crc32(repr((sorted(set(outbound)), sorted(set(inbound)), prefix)).encode())
        self._needs_key = needs_key
        self._log = log
        self._wall_clock = wall_clock
        self._warn = _throttled(log)
        self._presence = presence.Presence()
        self._notices = Notices()
        self.statistics = Statistics()
        self._clocks = RemoteClocks()
        self.outbox = Outbox(str(address), self._warn)
        # No payload delays the claims and the gateways' records on this one.
        self.control = self.new_connection()
        # The broker returns no message of the session's own connection, which halves the work for a backlog.
        self.connection = self.new_connection()
        # Retained values need that echo, and in the session a stored value would look like a new one.
        self.value_connection = self.new_connection()
        # The connections that have ended during a value, by its topic and mark
        self._failures: BoundedDict[tuple[str, str | None], int] = BoundedDict(MAX_SUSPECTS)
        self.is_ready = False  # connected, and not taking a snapshot
        self._was_connected = False
        self._is_resuming = False  # the messages that arrive have waited in the session
        self._early: list[tuple[Message, Acknowledge | None]] | None = None  # messages that wait for the term
        self._standby: Standby | None = None
        self._shared_at = -math.inf  # s at which the broker last got the cursors
        self._unreported_loss: str | None = None  # the reason, if the broker has lost messages for the mesh
        self._loss_reported_at = -math.inf  # s
        self._messages = 0  # received from the broker
        self._offer_at = math.inf  # s at which to send the node the retained values that it lacks
        self._heartbeat_at = 0.0  # s

    async def serve(self) -> None:
        """Run until cancelled. Raises ClientError or DaemonError, possibly in a group, if a side refuses the bridge."""
        with contextlib.closing(await self._wait_for_node(self._ordinary_client)) as client:
            self.node = client.node
        self.election = Election(self.node)
        self.records = Records(self.node, str(self.address))
        with contextlib.closing(self._open_checkpoint()) as checkpoint:
            self._has_run_before = bool(checkpoint.subscriptions)
            self.gateway = ActiveGateway(self, checkpoint.name, self._topics_checksum, self._wall_clock, self._warn)
        while True:
            with contextlib.suppress(SupersededError):  # also in a group
                await self._be_active()
            self.is_ready = False
            self.outbox = Outbox(str(self.address), self._warn)  # the broker gives its messages to the successor
            await self._stand_by()

    async def _be_active(self) -> None:
        with contextlib.closing(await self._wait_for_node(self._durable_client)) as subscriber:
            for subscription in self._subscriptions():
                await subscriber.subscribe(subscription, cleared=True)
            self.retained = RetainedValues(self.node, self, trio.current_time, self._wall_clock)
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._keep_connected, self._run_session)
                nursery.start_soon(self._keep_publishing)
                nursery.start_soon(self._forwarder.run, subscriber)

    async def finish(self) -> None:
        """Complete the messages under way and begin no others, so that the next bridge repeats none."""
        with trio.move_on_after(STOP_TIME), contextlib.suppress(OSError):
            await self.outbox.lock.acquire()
            if self.is_ready:
                await self._forwarder.lock.acquire()
                await self.connection.barrier()
                await self.value_connection.barrier()
                self._shared_at = -math.inf
                self.share_progress(self._progress.cursors)
                await self.control.barrier()

    # ---- Sides, BrokerSide and StandbySide -------------------------------------------------------------------------
    def is_outbound(self, topic: str) -> bool:
        return matches(self.outbound, topic) and not topic.startswith((presence.PREFIX, RECORDS))

    def is_inbound(self, topic: str) -> bool:
        return matches(self.inbound, topic) and not topic.startswith((presence.PREFIX, RECORDS))

    def to_broker(self, message: Message, qos: int = 1) -> None:
        if message.topic.startswith(RECORDS):  # must precede the acknowledgement of its message, so it takes that way
            self.connection.publish(message, qos)
        elif self._failures.get((message.topic, message.mark), 0) < MAX_ATTEMPTS:
            self._forwarder.pacer.on_sent(trio.current_time())
            self.value_connection.publish(message, qos)

    def to_mesh(self, message: Message) -> bool:
        if self.outbox.is_full:
            self._offer_at = min(self._offer_at, trio.current_time())
            return False
        self.enqueue(message)
        return True

    def postpone_offer(self) -> None:
        """Note that the node is still delivering stored values, which it need not be offered."""
        self._offer_at = max(self._offer_at, trio.current_time() + SYNC_TIME)

    def enqueue(self, message: Message) -> None:
        """Queue one of the broker's messages for the mesh."""
        message = message._replace(topic=self.prefix + message.topic, has_uplink=self.statistics.has_uplink)
        if self.gateway.term is not None and self._is_gateway and not message.is_best_effort:
            message = self.gateway.term.numbered(message)
        self.outbox.put(message)

    def share_progress(self, cursors: Mapping[int, str]) -> None:
        now = trio.current_time()
        if self._is_gateway or now >= self._shared_at + SHARING_INTERVAL:
            self._shared_at = now
            self.records.cursors.add_own(cursors)
            for record in self.records.cursors.take_records():
                self.control.publish(record, qos=0)

    def new_connection(self, session: Session | None = None, client_id: str = "") -> Connection:
        return Connection(self.address, self._warn, self._notices.add_drop, session, client_id)

    def new_subscriber(self, checkpoint: Checkpoint, on_gap: Callable[[Gap], None]) -> AsyncClient:
        def on_loss(gap: Gap) -> None:
            if gap.reason != "replaced":  # the usual outcome of two writes to one retained topic
                on_gap(gap)
                self._log(f"gap: {gap}")

        return AsyncClient(self._socket, timeout=math.inf, catch_up=checkpoint, on_gap=on_loss)

    # ---- the broker ------------------------------------------------------------------------------------------------
    async def _keep_connected(self, use: Callable[[trio.Nursery], Awaitable[None]]) -> None:
        """Call `use` for each new control connection, until it returns."""
        while True:
            try:
                async with trio.open_nursery() as nursery:
                    self.control = self.new_connection(client_id=unique_client_id())
                    await nursery.start(self.control.run)
                    self.records = Records(self.node, str(self.address))
                    self.control.watch(GATEWAY_RECORDS, self._on_record)
                    await use(nursery)
                    nursery.cancel_scope.cancel()
                return
            except* OSError as group:
                error = _first(group)
                self._warn(f"waiting for the MQTT broker at {self.address}: {getattr(error, 'strerror', '') or error}")
            self.is_ready = False
            self.gateway.replaces = None
            self._count_failure()
            await trio.sleep(RETRY_DELAY)

    def _count_failure(self) -> None:
        """Blame the connection's end on its first unacknowledged value, which each new connection would publish."""
        first = next(iter(self.value_connection.in_flight.values()), None)
        self.value_connection = self.new_connection()  # the next attempt may end before it has another
        if first is not None and first.retain:
            failures = self._failures.get((first.topic, first.mark), 0) + 1
            self._failures.put((first.topic, first.mark), failures)
            if failures == MAX_ATTEMPTS:
                self._forwarder.give_up(first)

    async def _run_session(self, nursery: trio.Nursery) -> None:
        await self._watch_broker(is_synchronized=await self._connect(nursery))

    async def _connect(self, nursery: trio.Nursery) -> bool:
        """Resume the session, and return the result of `_synchronize`."""
        await self.gateway.take_over(self._progress)
        nursery.start_soon(self.gateway.keep_claiming)
        self.value_connection = values = self.new_connection(client_id=VALUES_CLIENT_ID)
        await nursery.start(values.run)
        self.statistics = Statistics()
        values.watch(STATISTICS, lambda message: self.statistics.on_message(message, trio.current_time()))
        stored = await self._read_session_record()
        record = stored.with_patterns(self._patterns)
        values.publish(record.encode(), qos=0)
        values.publish(record.copy(), qos=0)
        self.retained.connected((await self._read([f"{RECORDS}#"])).values())
        will = presence.state_message(self.node, up=False)
        session = Session(record.client_id, record.patterns, will, self._on_message, self.gateway.claim, self._on_skip)
        self.connection = connection = self.new_connection(session)
        self._is_resuming = True
        self._early = []
        await nursery.start(connection.run)
        connection.subscribe(PROBE)
        if ended := [pattern for pattern in stored.patterns if pattern and pattern not in self._patterns]:
            await connection.unsubscribe(ended)
        values.watch([PARCELS], self._on_parcel)
        term = await self.gateway.begin_term(self._progress)
        early, self._early = self._early, None
        for message, acknowledge in early:
            self._on_message(message, acknowledge)
        self._probe()
        first_contact = self._check_session(connection.session_present, stored.has_records)
        connection.publish(Message(RECORDS, b"", retain=True))  # provokes a warning if the ACL forbids records
        self._presence.connected((await values.read([presence.STATES])).values(), trio.current_time())
        term.expect(self._presence.nodes() - self.records.members.keys())
        result = await self._synchronize(first_contact)
        connection.publish(record._replace(has_records=True).encode(), qos=0)  # follows the records
        self._is_resuming = False
        self._was_connected = True
        self._heartbeat_at = 0.0
        outbound, inbound = (" ".join(patterns) or "nothing" for patterns in (self.outbound, self.inbound))
        self._log(f"bridging {self.address}: {outbound} out to the mesh, {inbound} in from it")
        return result

    async def _read_session_record(self) -> SessionRecord:
        stored = await self.value_connection.read([SESSION, SESSION_COPY])
        if message := stored.get(SESSION) or stored.get(SESSION_COPY):
            return SessionRecord.decode(message)
        return SessionRecord(CLIENT_ID, self._patterns, has_records=False)

    def _check_session(self, is_present: bool, has_records: bool) -> bool:
        """Report what the broker has lost. Return whether its values without a record may have any age."""
        if not self.statistics.has_reports:
            self._warn(
                "the MQTT broker sends no statistics, so the bridge cannot tell when its queues overflow; "
                "with Mosquitto, let the account read $SYS/broker/#"
            )
        if is_present and not has_records:
            self._warn("the MQTT broker has lost the versions of its retained messages, which now yield to the mesh's")
        if is_present:
            return not has_records
        if self._was_connected or self._has_run_before:
            self._warn("the MQTT broker has lost the bridge's session and its queue; turn on its persistence")
            self._report_loss("session_lost")
        return not self._was_connected

    async def _read(self, patterns: Sequence[str]) -> dict[str, Message]:
        """Return the broker's retained messages that match, and warn if the broker has cut its answer short."""
        answer = await self.value_connection.read([*patterns, SESSION])  # that record marks the end
        if answer.pop(SESSION, None) is None and len(answer) >= BROKER_QUEUE:
            self._warn(
                f"the MQTT broker sent only {len(answer):,} of its retained messages, so the others may not cross "
                "until they change; raise its max_queued_messages above their number"
            )
            self._report_loss("broker_overflow")
        return answer

    async def _synchronize(self, first_contact: bool = False) -> bool:
        """Reconcile a snapshot of the retained values. Return False if older messages may still arrive."""
        self.is_ready = False
        is_drained = await self._drain()
        self._probe()
        self.retained.begin_snapshot()
        snapshot = await self._read(self._patterns)
        # A broker may cut a large answer short, which must not pass for deletions.
        absent = [topic for topic in self.retained.absent(snapshot) if matches(self._patterns, topic)]
        for start in range(0, len(absent), BROKER_QUEUE):
            snapshot |= await self.value_connection.read(absent[start : start + BROKER_QUEUE])
        await self.connection.barrier()
        self.retained.reconcile(snapshot, first_contact)
        self._offer_at = trio.current_time() + SYNC_TIME
        self.is_ready = True
        return is_drained

    async def _drain(self) -> bool:
        """Wait until no message is under way in either direction. Return False after DRAIN_TIME."""
        deadline = trio.current_time() + DRAIN_TIME
        while trio.current_time() < deadline:
            messages = self._messages
            was_idle = not (self.outbox.length or self.connection.in_flight or self.value_connection.in_flight)
            await self.connection.barrier()
            if was_idle and messages == self._messages:
                return True
            await trio.sleep(POLL_INTERVAL if was_idle else RETRY_DELAY)
        return False

    async def _watch_broker(self, is_synchronized: bool) -> None:
        """Publish the bridges' states, and take a snapshot after a burst, in case the broker dropped messages."""
        burst = 0 if is_synchronized else BROKER_QUEUE  # messages
        while True:
            messages = self._messages
            await trio.sleep(TICK)
            for state in self._presence.take_changes(trio.current_time()):
                self.connection.publish(state)
            self._send_loss()
            self.gateway.tend_journal()
            burst += self._messages - messages
            if self._messages - messages >= BURST or self.outbox.length:
                continue
            if burst >= BROKER_QUEUE:
                is_synchronized = await self._synchronize()
            burst = 0 if is_synchronized else BROKER_QUEUE

    def _on_message(self, message: Message, acknowledge: Acknowledge | None) -> None:
        if self._early is not None:
            self._early.append((message, acknowledge))
            return
        self._messages += 1
        has_qos_0 = acknowledge is None
        queued_at = min(message.queued_at, trio.current_time()) if has_qos_0 else math.inf
        message = message._replace(queued_at=queued_at)
        is_new = message.mark is None and self.is_outbound(message.topic)
        if message.mark is None:
            self._forwarder.loop_guard.from_broker(message, trio.current_time())
        if message.retain:
            self.retained.from_broker(message)
        elif is_new:
            is_backlog = self._is_resuming and not has_qos_0
            self.enqueue(message._replace(stale_at=queued_at + BEST_EFFORT_LIFETIME, is_backlog=is_backlog))
        if acknowledge is not None:
            self.outbox.call_when_committed(acknowledge)

    # ---- losses in the broker --------------------------------------------------------------------------------------
    def _probe(self) -> None:
        self.value_connection.publish(Message(PROBE, b"", retain=False))

    def _on_skip(self) -> None:
        if self.statistics.is_mosquitto:  # other brokers may choose their packet ids freely
            self._warn("the MQTT broker has dropped messages for the mesh; raise its max_queued_messages")
            self._report_loss("broker_overflow")

    def _report_loss(self, reason: str) -> None:
        self._unreported_loss = reason
        self._send_loss()

    def _send_loss(self) -> None:
        """Send the other bridges a placeholder for each outbound pattern. The losses of one tick share them."""
        if self._unreported_loss and trio.current_time() >= self._loss_reported_at + TICK:
            for pattern in self.outbound:
                self.enqueue(Message(pattern, b"", retain=False, dropped=self._unreported_loss, is_pattern=True))
            self._unreported_loss = None
            self._loss_reported_at = trio.current_time()

    # ---- gateways --------------------------------------------------------------------------------------------------
    @property
    def _is_gateway(self) -> bool:
        """Whether the broker can outlast this host, or has other gateways."""
        return self.records.is_shared or not self.control.is_local

    def _on_record(self, record: Message) -> None:
        was_active = self.records.active
        self.records.on_message(record)
        if self.records.active != was_active:
            self.election.on_takeover(trio.current_time())

    def _on_parcel(self, message: Message) -> None:
        parcel = Parcel.decode(message)
        for heartbeat in parcel.heartbeats:
            self._on_heartbeat(heartbeat)
        self._forwarder.put_parcel(parcel)

    async def _stand_by(self) -> None:
        """Follow the active gateway, until this one should take over."""
        with contextlib.closing(self._open_checkpoint()) as self._progress:
            self._standby = standby = Standby(self, self._progress, self._log, self._warn)
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._keep_publishing)
                await self._keep_connected(standby.await_turn)
                nursery.cancel_scope.cancel()
        self._standby = None
        self.gateway.on_elected(standby.heard, standby.term)

    # ---- the mesh --------------------------------------------------------------------------------------------------
    async def _wait_for_node(self, create_client: Callable[[], AsyncClient]) -> AsyncClient:
        has_waited = False
        while True:
            client = create_client()
            try:
                with trio.move_on_after(CONNECT_TIMEOUT):
                    await client.connect()
                    if self._needs_key and not (await client.status()).get("authenticated"):
                        raise DaemonError(_NO_KEY)
                    if has_waited:
                        self._warn("connected to the node")
                    return client
                sockets = self._socket or " or ".join(map(str, search_path()))
                self._warn(f"waiting for the node: none answers at {sockets}")
            except ClientError as error:
                self._warn(f"waiting for the node: {error}")
            client.close()
            has_waited = True
            await trio.sleep(RETRY_DELAY)

    def _ordinary_client(self) -> AsyncClient:
        return AsyncClient(self._socket, timeout=math.inf, reconnect=False)

    async def _keep_publishing(self) -> None:
        """Run the outbox and the heartbeats on an ordinary client, to which an expired heartbeat is no gap."""
        heartbeats = f"{presence.HEARTBEAT} exists"
        marks = f"{SERVER} exists"
        while True:
            client = await self._wait_for_node(self._ordinary_client)
            try:
                for advertisement in (*self._filters(self.outbound), heartbeats, f"{PATTERN} exists", marks):
                    await client.advertise(advertisement)
                await client.subscribe(heartbeats)
                if self._standby is not None:
                    await client.subscribe(marks)
                async with trio.open_nursery() as nursery:
                    for task in (self.outbox.run, self._update_mesh, self._receive_heartbeats):
                        nursery.start_soon(task, client)
            except* ClientError:
                if client.connected:
                    raise
                self._warn("the node went away; waiting for it to return")
            finally:
                client.close()

    async def _update_mesh(self, client: AsyncClient) -> None:
        """Send heartbeats, and the retained values that the node lacks."""
        while True:
            await trio.sleep(TICK)
            if self.records.is_shared or self._standby is not None:
                status = await client.status()
                has_neighbors = bool(status["neighbors"]) or status["parent"] is not None
                self.election.on_status(has_neighbors, status["log"]["error"] is None, trio.current_time())
            is_serving = self.is_ready or (self._standby is not None and self._standby.is_relaying)
            if is_serving and trio.current_time() >= self._heartbeat_at:
                self._heartbeat_at = trio.current_time() + presence.HEARTBEAT_INTERVAL
                server = self.records.server if self._is_gateway else None
                heartbeat = presence.Heartbeat(self.node, server, self._forwarder.receipts).attributes()
                heartbeat[TIMESTAMP] = round(uptime() * 1e6)
                with contextlib.suppress(NotStoredError):  # a bridge that cannot publish counts as down
                    await client.publish(heartbeat, synced=False, lifetime=presence.HEARTBEAT_INTERVAL)
            # The wait only saves airtime: the neighbors of a new node have most values.
            is_due = self.is_ready and not self._forwarder.is_holding and trio.current_time() >= self._offer_at
            if is_due and (await client.status())["uptime"] >= JOIN_TIME:
                self._offer_at = math.inf
                self.retained.offer_missing()

    async def _receive_heartbeats(self, client: AsyncClient) -> None:
        while event := await client.receive():
            self._on_heartbeat(event)
            if self._standby is not None:
                self._standby.on_event(event)

    def _on_heartbeat(self, event: Received) -> None:
        now = trio.current_time()
        if (heartbeat := presence.Heartbeat.of(event.attributes)) is None:
            return
        if (timestamp := timestamp_of(event)) is not None:
            self._clocks.local_time(event.id, timestamp / 1e6, now)
        if self._presence.heard(heartbeat.node, now) and heartbeat.node != self.node:
            self._heartbeat_at = 0.0  # the newcomer need not wait for this bridge's state
        is_own = heartbeat.node == self.node and heartbeat.server is None and not self._is_gateway
        if self.gateway.term is not None and not is_own:
            self.gateway.term.on_heartbeat(heartbeat)

    # ---- the durable subscriptions ---------------------------------------------------------------------------------
    def _subscriptions(self) -> list[str]:
        # A new version must exceed those of the mesh, even for a topic that only goes out.
        only_out = [pattern for pattern in self.outbound if pattern not in self.inbound]
        versions = [f"{text} and {VERSION} exists" for text in self._filters(only_out)]
        losses = [f"{PATTERN} exists"] if self.inbound else []
        return [str(parse(text)) for text in (*self._filters(self.inbound), *versions, *losses, f"{SERVER} exists")]

    def _filters(self, patterns: Sequence[str]) -> list[str]:
        return [text for pattern in patterns for text in filters_for(self.prefix + pattern)]

    def _open_checkpoint(self) -> CheckpointFile:
        try:
            return CheckpointFile(self._checkpoint)
        except CheckpointInUseError:
            raise DaemonError(
                f"another bridge is running with the file {self._checkpoint}; stop it and give one bridge all topics, "
                "or give a bridge for another broker a file of its own with --catch-up FILE"
            ) from None

    def _durable_client(self) -> AsyncClient:
        self._progress = checkpoint = self._open_checkpoint()
        self._forwarder = Forwarder(self, checkpoint, self._clocks, self._notices, self._warn)
        for ended in checkpoint.replace_subscriptions(self._subscriptions()):
            self._log(f"the topics have changed; no longer subscribed: {ended}")
        return self.new_subscriber(checkpoint, self._notices.add_gap)


def _first(error: BaseException) -> BaseException:
    """Return the first error of nested groups."""
    return _first(error.exceptions[0]) if isinstance(error, BaseExceptionGroup) else error


def _throttled(log: Callable[[str], None]) -> Callable[[str], None]:
    """Return a function that logs each distinct line at most once per WARNING_INTERVAL."""
    logged_at: BoundedDict[str, float] = BoundedDict(MAX_WARNINGS)

    def warn(text: str) -> None:
        if trio.current_time() >= logged_at.get(text, -math.inf) + WARNING_INTERVAL:
            logged_at.put(text, trio.current_time())
            log(text)

    return warn
