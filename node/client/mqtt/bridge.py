"""Forwards MQTT messages into the mesh as events, and events to the MQTT broker as messages.

Two marks prevent loops. A message that a bridge publishes has a user property, and no bridge forwards such a message.
An event names the broker that it came from, and does not return there. Retained messages cross by their versions.
If a message loses its mark and circles, the bridge stops.

Each side keeps a message until the other has it. The bridge sends PUBACK after the node's commit, and confirms an event
of its durable subscriptions after the broker's PUBACK. A message with QoS 0 that is not retained crosses as a
best-effort event, which no log keeps.
"""

from __future__ import annotations

import contextlib
import math
import signal
import time
import zlib
from collections.abc import Callable, Sequence
from pathlib import Path

import trio

from roamcast.node.client.asynchronous import AsyncClient
from roamcast.node.client.checkpoint_file import CheckpointFile
from roamcast.node.client.errors import CheckpointError, CheckpointInUseError, ClientError, NotStoredError
from roamcast.node.client.mqtt import presence
from roamcast.node.client.mqtt.clocks import RemoteClocks
from roamcast.node.client.mqtt.connection import Acknowledge, BrokerAddress, Connection, Session, matches
from roamcast.node.client.mqtt.loops import Echoes, PauseTest
from roamcast.node.client.mqtt.message import (
    BEST_EFFORT_LIFETIME,
    ORIGIN,
    TIMESTAMP,
    Message,
    message_of,
    predecessor_of,
    timestamp_of,
)
from roamcast.node.client.mqtt.notices import Notices
from roamcast.node.client.mqtt.ordering import ReorderBuffer, first_level
from roamcast.node.client.mqtt.outbox import MAX_BATCH, POLL_INTERVAL, Outbox
from roamcast.node.client.mqtt.retained import RECORDS, RetainedValues
from roamcast.node.client.mqtt.session import SESSION, SessionRecord
from roamcast.node.client.mqtt.topics import TOPIC, filters_for, is_topic
from roamcast.node.client.received import Received
from roamcast.node.filters import parse
from roamcast.node.host import DaemonError
from roamcast.node.host.boot import uptime
from roamcast.node.recovery.durable.gap import Gap
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.options import VERSION

RETRY_DELAY = 0.25  # s
CONNECT_TIMEOUT = 0.5  # Seconds after which the bridge reports that it waits for the node.
TICK = 1.0  # s between periodic checks
SYNC_TIME = 1.0  # s without a stored event, after which the node has delivered them all
JOIN_TIME = 8.0  # s after its start by which a node has the retained events of its neighbors
DRAIN_TIME = 10.0  # s for which a snapshot waits for the session's backlog
BURST = 100  # messages per tick, at which the bridge may be falling behind
BROKER_QUEUE = 500  # messages that a broker surely queues for a slow client; Mosquitto's default is 1,000
MAX_ATTEMPTS = 5  # Connections that must end during one message before that message counts as the cause.
MAX_SUSPECTS = 1024  # Retained values for which such connections are counted.
STOP_TIME = 3.0  # Seconds for which a stopping bridge waits for acknowledgements.
# A message with QoS 0 needs this many seconds of its lifetime left, to get from the bridge to the broker's clients.
DELIVERY_TIME = 0.25
WARNING_INTERVAL = 60.0  # s between equal warnings
MAX_WARNINGS = 64  # distinct ones remembered
# With a longer outbox, the broker may be waiting for acknowledgements, and then any pause would look like a loop.
SHORT_BACKLOG = 8
ECHO_STORM = 50  # echoes per tick
STORM_TICKS = 3  # in a row, after which a broker with an uplink counts as part of a loop
UPLINKS = "$SYS/broker/connection/+/state"  # Mosquitto retains one such message for each of its own bridges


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
    """Bridges the patterns `outbound` into the mesh and `inbound` out of it. Implements `Sides`.

    `control` is the node's socket, `checkpoint` the file for the bridge's progress, and `log` takes lines for the
    operator. In the mesh, each of the broker's topics has `prefix` before it.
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
    ) -> None:
        self._control = control
        self._checkpoint = checkpoint
        self._address = address
        self._outbound = outbound
        self._inbound = inbound
        self._patterns = sorted({*outbound, *inbound})  # the latter for their retained values
        self._prefix = prefix
        self._log = log
        self._wall_clock = wall_clock
        self._warn = _throttled(log)
        self._outbox = Outbox(str(address), self._warn)
        self._presence = presence.Presence()
        self._notices = Notices()
        self._pause_test = PauseTest()
        self._echoes = Echoes()
        self._storm_ticks = 0
        self._circling_topic: str | None = None
        self._batch: list[tuple[Received, float]] = []  # events that are not yet forwarded, and their times (s)
        self._clocks = RemoteClocks()
        self._reorder_buffer: ReorderBuffer[tuple[Received, float]] = ReorderBuffer()
        self._forwarding = trio.Lock()  # held from a batch's publication to its confirmation
        # The broker returns no message of the session's own connection, which halves the work for a backlog.
        self._connection = self._new_connection()
        # Retained values need that echo, and in the session a stored value would look like a new one.
        self._value_connection = self._new_connection()
        # The connections that have ended during a value, by its topic and mark
        self._failures: BoundedDict[tuple[str, str | None], int] = BoundedDict(MAX_SUSPECTS)
        self._ready = False  # connected, and not taking a snapshot
        self._was_connected = False
        self._messages = 0  # received from the broker
        self._offer_at = math.inf  # s at which to send the node the retained values that it lacks
        self._heartbeat_at = 0.0  # s

    async def serve(self) -> None:
        """Run until cancelled. Raises ClientError or DaemonError, possibly in a group, if a side refuses the bridge."""
        with contextlib.closing(await self._wait_for_node(self._durable_client)) as subscriber:
            for subscription in self._subscriptions():
                await subscriber.subscribe(subscription, cleared=True)
            self._node = node = subscriber.node
            self._retained = RetainedValues(node, self, trio.current_time, self._wall_clock)
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._stay_connected)
                nursery.start_soon(self._keep_publishing)
                nursery.start_soon(self._receive_events, subscriber)

    async def finish(self) -> None:
        """Complete the messages under way and begin no others, so that the next bridge repeats none."""
        with trio.move_on_after(STOP_TIME), contextlib.suppress(OSError):
            await self._outbox.lock.acquire()
            if self._ready:
                await self._forwarding.acquire()
                await self._connection.barrier()

    # ---- Sides -----------------------------------------------------------------------------------------------------
    def is_outbound(self, topic: str) -> bool:
        return matches(self._outbound, topic) and not topic.startswith((presence.PREFIX, RECORDS))

    def is_inbound(self, topic: str) -> bool:
        return matches(self._inbound, topic) and not topic.startswith((presence.PREFIX, RECORDS))

    def to_broker(self, message: Message, qos: int = 1) -> None:
        if message.topic.startswith(RECORDS):  # must precede the acknowledgement of its message, so it takes that way
            self._connection.publish(message, qos)
        elif self._failures.get((message.topic, message.mark), 0) < MAX_ATTEMPTS:
            self._echoes.on_delivery(message, trio.current_time())
            self._value_connection.publish(message, qos)

    def to_mesh(self, message: Message) -> bool:
        if self._outbox.is_full:
            self._offer_at = min(self._offer_at, trio.current_time())
            return False
        self._enqueue(message)
        return True

    def _enqueue(self, message: Message) -> None:
        self._outbox.put(message._replace(topic=self._prefix + message.topic))

    # ---- the broker ------------------------------------------------------------------------------------------------
    async def _stay_connected(self) -> None:
        while True:
            try:
                async with trio.open_nursery() as nursery:
                    await self._watch_broker(is_synchronized=await self._connect(nursery))
            except* OSError as group:
                error = _first(group)
                self._warn(f"waiting for the MQTT broker at {self._address}: {getattr(error, 'strerror', '') or error}")
            self._ready = False
            self._count_failure()
            await trio.sleep(RETRY_DELAY)

    def _count_failure(self) -> None:
        """Blame the connection's end on its first unacknowledged value, which each new connection would publish."""
        first = next(iter(self._value_connection.in_flight.values()), None)
        if first is not None and first.retain:
            failures = self._failures.get((first.topic, first.mark), 0) + 1
            self._failures.put((first.topic, first.mark), failures)
            if failures == MAX_ATTEMPTS:
                self._give_up(first)

    def _new_connection(self, session: Session | None = None) -> Connection:
        return Connection(self._address, self._warn, self._notices.add_drop, session)

    async def _connect(self, nursery: trio.Nursery) -> bool:
        """Resume the session, and return the result of `_synchronize`."""
        self._value_connection = values = self._new_connection()
        await nursery.start(values.run)
        if await values.hears_bridge():
            raise DaemonError(
                f"{self._address}: another bridge uses this MQTT broker, and both would forward each message; "
                "stop it, and give one bridge all topics"
            )
        stored = await self._read_session_record()
        record = stored.with_patterns(self._patterns)
        values.publish(record.encode(), qos=0)
        self._retained.connected((await self._read([f"{RECORDS}#"])).values())
        will = presence.state_message(self._node, up=False)
        session = Session(record.client_id, record.patterns, will, self._on_message)
        self._connection = connection = self._new_connection(session)
        await nursery.start(connection.run)
        if ended := [pattern for pattern in stored.patterns if pattern and pattern not in self._patterns]:
            await connection.unsubscribe(ended)
        if self._was_connected and not connection.session_present:
            self._warn("the MQTT broker has lost the bridge's session and its queue; turn on its persistence")
        connection.publish(Message(RECORDS, b"", retain=True))  # provokes a warning if the ACL forbids records
        self._presence.connected((await values.read([presence.STATES])).values(), trio.current_time())
        result = await self._synchronize(first_contact=not self._was_connected and not connection.session_present)
        self._was_connected = True
        self._heartbeat_at = 0.0
        outbound, inbound = (" ".join(patterns) or "nothing" for patterns in (self._outbound, self._inbound))
        self._log(f"bridging {self._address}: {outbound} out to the mesh, {inbound} in from it")
        return result

    async def _read_session_record(self) -> SessionRecord:
        if message := (await self._value_connection.read([SESSION])).get(SESSION):
            return SessionRecord.decode(message)
        # This id finds the session again even if the broker does not retain the record.
        checksum = zlib.crc32(repr((str(self._address), self._patterns)).encode())
        return SessionRecord(f"roamcast-{self._node}-{checksum:08x}", self._patterns)

    async def _read(self, patterns: Sequence[str]) -> dict[str, Message]:
        """Return the broker's retained messages that match, and warn if the broker has cut its answer short."""
        answer = await self._value_connection.read([*patterns, SESSION])  # that record marks the end
        if answer.pop(SESSION, None) is None and len(answer) >= BROKER_QUEUE:
            self._warn(
                f"the MQTT broker sent only {len(answer):,} of its retained messages, so the others may not cross "
                "until they change; raise its max_queued_messages above their number"
            )
        return answer

    async def _synchronize(self, first_contact: bool = False) -> bool:
        """Reconcile a snapshot of the retained values. Return False if older messages may still arrive."""
        self._ready = False
        is_drained = await self._drain()
        self._retained.begin_snapshot()
        snapshot = await self._read(self._patterns)
        # A broker may cut a large answer short, which must not pass for deletions.
        absent = [topic for topic in self._retained.absent(snapshot) if matches(self._patterns, topic)]
        for start in range(0, len(absent), BROKER_QUEUE):
            snapshot |= await self._value_connection.read(absent[start : start + BROKER_QUEUE])
        await self._connection.barrier()
        self._retained.reconcile(snapshot, first_contact)
        self._offer_at = trio.current_time() + SYNC_TIME
        self._ready = True
        return is_drained

    async def _drain(self) -> bool:
        """Wait until no message is under way in either direction. Return False after DRAIN_TIME."""
        deadline = trio.current_time() + DRAIN_TIME
        while trio.current_time() < deadline:
            messages = self._messages
            was_idle = not (self._outbox.length or self._connection.in_flight or self._value_connection.in_flight)
            await self._connection.barrier()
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
                self._connection.publish(state)
            await self._check_for_loop()
            burst += self._messages - messages
            if self._messages - messages >= BURST or self._outbox.length:
                continue
            if burst >= BROKER_QUEUE:
                is_synchronized = await self._synchronize()
            burst = 0 if is_synchronized else BROKER_QUEUE

    def _on_message(self, message: Message, acknowledge: Acknowledge | None) -> None:
        self._messages += 1
        has_qos_0 = acknowledge is None
        queued_at = min(message.queued_at, trio.current_time()) if has_qos_0 else math.inf
        message = message._replace(queued_at=queued_at)
        is_new = message.mark is None and self.is_outbound(message.topic)
        if is_new:
            self._watch_for_loop(message)
        if message.retain:
            self._retained.from_broker(message)
        elif is_new:
            self._enqueue(message._replace(stale_at=queued_at + BEST_EFFORT_LIFETIME))
        if acknowledge is not None:
            self._outbox.call_when_committed(acknowledge)

    # ---- loops -----------------------------------------------------------------------------------------------------
    def _watch_for_loop(self, message: Message) -> None:
        now = trio.current_time()
        self._echoes.on_message(message, now)
        if pause := self._pause_test.on_message(message, now, can_pause=self._outbox.length < SHORT_BACKLOG):
            self._outbox.pause(pause)
        if self._pause_test.has_found_loop:
            self._pause_test.has_found_loop = False
            self._circling_topic = message.topic
            self._outbox.pause(TICK)  # until `_check_for_loop`

    async def _check_for_loop(self) -> None:
        """Raise DaemonError if a message seems to circle, and the broker has an uplink by which it can.

        Without one, two sites only send the same messages, or a client repeats a request after each reply.
        """
        topic, self._circling_topic = self._circling_topic, None
        self._storm_ticks = self._storm_ticks + 1 if self._echoes.take_count() >= ECHO_STORM else 0
        if self._storm_ticks == STORM_TICKS:
            topic = self._echoes.topic
        if topic is not None and await self._value_connection.read([UPLINKS]):
            raise self._loop_error(topic)

    def _loop_error(self, topic: str) -> DaemonError:
        return DaemonError(
            f"{topic}: stopped a loop: messages that leave for the mesh return to the MQTT broker at {self._address} "
            "by another path, such as a server that two brokers share; set `bridge_protocol_version mqttv50` on the "
            "brokers' own bridges, or let only one path carry this topic"
        )

    # ---- the mesh --------------------------------------------------------------------------------------------------
    async def _wait_for_node(self, create_client: Callable[[], AsyncClient]) -> AsyncClient:
        has_waited = False
        while True:
            client = create_client()
            try:
                with trio.move_on_after(CONNECT_TIMEOUT):
                    await client.connect()
                    if has_waited:
                        self._warn("connected to the node")
                    return client
                self._warn(f"waiting for the node: none answers at {self._control or 'the default socket'}")
            except ClientError as error:
                self._warn(f"waiting for the node: {error}")
            has_waited = True
            await trio.sleep(RETRY_DELAY)

    async def _keep_publishing(self) -> None:
        """Run the outbox and the heartbeats on an ordinary client, to which an expired heartbeat is no gap."""
        heartbeats = f"{presence.HEARTBEAT} exists"
        while True:
            client = await self._wait_for_node(lambda: AsyncClient(self._control, timeout=math.inf, reconnect=False))
            try:
                for advertisement in (*self._filters(self._outbound), heartbeats):
                    await client.advertise(advertisement)
                await client.subscribe(heartbeats)
                async with trio.open_nursery() as nursery:
                    for task in (self._outbox.run, self._update_mesh, self._receive_heartbeats):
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
            if self._ready and trio.current_time() >= self._heartbeat_at:
                self._heartbeat_at = trio.current_time() + presence.HEARTBEAT_INTERVAL
                heartbeat = {presence.HEARTBEAT: self._node, TIMESTAMP: round(uptime() * 1e6)}
                with contextlib.suppress(NotStoredError):  # a bridge that cannot publish counts as down
                    await client.publish(heartbeat, synced=False, lifetime=presence.HEARTBEAT_INTERVAL)
            # The wait only saves airtime: the neighbors of a new node have most values.
            is_due = self._ready and trio.current_time() >= self._offer_at
            if is_due and (await client.status())["uptime"] >= JOIN_TIME:
                self._offer_at = math.inf
                self._retained.offer_missing()

    async def _receive_heartbeats(self, client: AsyncClient) -> None:
        while event := await client.receive():
            if (timestamp := timestamp_of(event)) is not None:
                self._clocks.local_time(event.id, timestamp / 1e6, trio.current_time())
            sender = event.attributes.get(presence.HEARTBEAT)
            if type(sender) is int and self._presence.heard(sender, trio.current_time()) and sender != self._node:
                self._heartbeat_at = 0.0  # the newcomer need not wait for this bridge's state

    # ---- from the mesh to the broker -------------------------------------------------------------------------------
    def _subscriptions(self) -> list[str]:
        # A new version must exceed those of the mesh, even for a topic that only goes out.
        only_out = [pattern for pattern in self._outbound if pattern not in self._inbound]
        versions = [f"{text} and {VERSION} exists" for text in self._filters(only_out)]
        return [str(parse(text)) for text in (*self._filters(self._inbound), *versions)]

    def _filters(self, patterns: Sequence[str]) -> list[str]:
        return [text for pattern in patterns for text in filters_for(self._prefix + pattern)]

    def _local_topic(self, topic: str) -> str | None:
        """Return the broker's topic for one of the mesh, or None if that belongs to another site."""
        return topic.removeprefix(self._prefix) if topic.startswith(self._prefix) else None

    def _durable_client(self) -> AsyncClient:
        try:
            checkpoint = CheckpointFile(self._checkpoint)
        except CheckpointInUseError:
            raise DaemonError(
                f"another bridge is running with the file {self._checkpoint}; stop it and give one bridge all topics, "
                "or give a bridge for another broker a file of its own with --catch-up FILE"
            ) from None
        for ended in checkpoint.replace_subscriptions(self._subscriptions()):
            self._log(f"the topics have changed; no longer subscribed: {ended}")
        return AsyncClient(self._control, timeout=math.inf, catch_up=checkpoint, on_gap=self._on_gap)

    def _on_gap(self, gap: Gap) -> None:
        if gap.reason != "replaced":  # the usual outcome of two writes to one retained topic
            self._notices.add_gap(gap)
            self._log(f"gap: {gap}")

    async def _receive_events(self, subscriber: AsyncClient) -> None:
        """Forward one batch at a time, so that a crash repeats at most one. The rest waits in the publishers' logs."""
        while True:
            try:
                if not self._batch and not self._notices:
                    subscriber.confirm()  # repeats a confirmation that has failed
                await self._fill_batch(subscriber)
                async with self._forwarding:
                    await self._forward_batch()
                    subscriber.confirm()
            except CheckpointError as error:
                self._warn(f"holding events back: {error}")
                await trio.sleep(TICK)

    async def _fill_batch(self, subscriber: AsyncClient) -> None:
        """Wait for an event, and add those that have already arrived."""
        while len(self._batch) < MAX_BATCH:
            timeout = min(max(self._reorder_buffer.deadline - trio.current_time(), 0), TICK)
            event = await subscriber.receive(0 if self._batch else timeout, confirm=False)
            if event is not None:
                self._batch += self._in_order(event)
            self._batch += self._reorder_buffer.take_overdue(trio.current_time())
            if event is None:
                return

    def _in_order(self, event: Received) -> list[tuple[Received, float]]:
        """Return the events that can be forwarded now that this one has arrived, with their times of arrival (s).

        A bridge's message with QoS 0 gets its age since the other broker, and may have to wait for its predecessor.
        """
        now = trio.current_time()
        timestamp = timestamp_of(event)
        topic = event.attributes.get(TOPIC)
        if timestamp is None or not isinstance(topic, str):
            return [(event, now)]
        key = event.id.rpartition(".")[0], str(event.attributes.get(ORIGIN)), first_level(topic)
        queued_at = now - event.age
        if event.retain is None:
            queued_at = self._clocks.local_time(event.id, timestamp / 1e6, queued_at)
            event = event._replace(age=now - queued_at, late=self._reorder_buffer.is_overtaken(key, timestamp))
        after = 0
        deadline = queued_at + BEST_EFFORT_LIFETIME - 2 * DELIVERY_TIME
        predecessor = predecessor_of(event)
        if predecessor is not None and self.is_inbound(self._local_topic(predecessor.topic or topic) or ""):
            after = predecessor.timestamp
            deadline = min(deadline, now + predecessor.wait / 1000)
        return self._reorder_buffer.put(key, timestamp, after, deadline, (event, now))

    async def _forward_batch(self) -> None:
        """Return once the broker has each message of the batch, or a notice for that message."""
        if not self._batch and not self._notices:
            return
        await self._wait_until_ready()
        # One connection keeps the batch in order. Nothing is awaited in between, so that connection cannot be replaced.
        has_values = any(event.retain is not None for event, _ in self._batch)
        connection = self._value_connection if has_values else self._connection
        for notice in self._notices.take():
            connection.publish(notice)
        for event, received_at in self._batch:
            self._forward(event, received_at, connection)
        self._batch.clear()
        if unacknowledged := await _unacknowledged(connection):
            await self._wait_until_restored()
        for message in unacknowledged:
            if not message.retain:
                await self._retry(message)
        await self._forward_batch()  # the notices for dropped messages

    def _forward(self, event: Received, received_at: float, connection: Connection) -> None:
        topic = event.attributes.get(TOPIC)
        if isinstance(topic, str):
            if (topic := self._local_topic(topic)) is None:
                return
            event = event._replace(attributes={**event.attributes, TOPIC: topic})
        if not isinstance(topic, str) or not is_topic(topic):
            self._warn("skipping events whose topic is not valid in MQTT; use text without + and #")
            if isinstance(topic, str) and self.is_inbound(topic):
                self._notices.add_drop(message_of(event, received_at), "refused")
            return
        now = trio.current_time()
        message = message_of(event, received_at)
        is_own = event.id.startswith(f"{self._node}.") and event.attributes.get(ORIGIN) == str(self._address)
        if message.is_stripped and self.is_inbound(topic) and not is_own:
            self._notices.add_drop(message, "properties")
        if message.retain and now <= message.expires_at:
            self._retained.from_mesh(message, event.age + now - received_at, stored=event.recovered)
            if event.recovered:
                self._offer_at = max(self._offer_at, now + SYNC_TIME)
        elif self.is_inbound(topic) and not is_own:
            self._deliver(message, connection)

    def _deliver(self, message: Message, connection: Connection) -> None:
        if message.dropped:
            self._notices.add_drop(message, message.dropped)
        elif trio.current_time() > min(message.expires_at, message.stale_at - DELIVERY_TIME):
            self._notices.add_drop(message, "expired")
        else:
            self._echoes.on_delivery(message, trio.current_time())
            connection.publish(message, qos=0 if message.is_best_effort else 1)

    async def _retry(self, message: Message) -> None:
        """Publish a message again. It travels alone, in case the broker has disconnected because of this message."""
        for _ in range(MAX_ATTEMPTS):
            await self._wait_until_ready()
            self._deliver(message, self._connection)
            if message not in await _unacknowledged(self._connection):
                return
        self._give_up(message)

    def _give_up(self, message: Message) -> None:
        self._warn(f"{message.topic}: dropped a message at which the MQTT broker keeps disconnecting; see its log")
        self._notices.add_drop(message, "refused")

    async def _wait_until_restored(self) -> None:
        """Wait until a new connection has published the retained values that the broker lacks."""
        await self._wait_until_ready()
        while await _unacknowledged(self._value_connection):
            await self._wait_until_ready()

    async def _wait_until_ready(self) -> None:
        while not self._ready:
            await trio.sleep(RETRY_DELAY)


async def _unacknowledged(connection: Connection) -> list[Message]:
    """Wait for the broker's acknowledgements. If the connection ends first, return the messages that lack one."""
    await connection.flush()
    if messages := list(connection.in_flight.values()):
        await trio.sleep(RETRY_DELAY)  # until the bridge has noticed the end
    return messages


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
