"""Forwards MQTT messages into the mesh as events, and events to the MQTT broker as messages.

Two marks prevent loops. A message that a bridge publishes has a user property, and no bridge forwards such a message.
An event names the broker that it came from, and does not return there. Retained messages cross by their versions.
loops.py handles messages that lose their mark.

Each side keeps a message until the other has it. The bridge sends PUBACK after the node's commit, and confirms an event
of its durable subscriptions after the broker's PUBACK. A message with QoS 0 that is not retained crosses as a
best-effort event, which no log keeps.

Of several gateways to one broker, only one forwards. Each of its *terms* begins like a restart of the bridge.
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
from roamcast.extensions.deployment.mqtt.connection import Acknowledge, BrokerAddress, Connection, Session, matches
from roamcast.extensions.deployment.mqtt.forwarder import AGE_ERROR, MAX_ATTEMPTS, RETRY_DELAY, TICK, Forwarder
from roamcast.extensions.deployment.mqtt.gateways import (
    GATEWAY_RECORDS,
    ISOLATED,
    LISTEN_TIME,
    SILENCE,
    STARTING,
    Claim,
    Gateways,
)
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
from roamcast.extensions.deployment.mqtt.session import CLIENT_ID, SESSION, SESSION_COPY, SessionRecord
from roamcast.extensions.deployment.mqtt.statistics import STATISTICS, Statistics
from roamcast.extensions.deployment.mqtt.topics import filters_for
from roamcast.node.client.asynchronous import AsyncClient
from roamcast.node.client.checkpoint_file import CheckpointFile
from roamcast.node.client.errors import CheckpointError, CheckpointInUseError, ClientError, NotStoredError
from roamcast.node.filters import parse
from roamcast.node.host import DaemonError
from roamcast.node.host.boot import uptime
from roamcast.node.host.control.paths import search_path
from roamcast.node.layers.durable.program import Gap
from roamcast.node.util.containers import BoundedDict
from roamcast.node.wire.events import MAX_AGE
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
STATUS_LIFETIME = 5.0  # Seconds after its last answer for which the node counts as working.
_NO_KEY = (
    "the node has no group key, so everyone in radio range could read and write all topics of the MQTT broker; "
    "give the nodes a key (`roamcast key new`), name the topics to bridge, or allow this with --open"
)


class _SupersededError(Exception):
    """Another gateway is active, or has been since this one's checkpoint."""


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
    """Bridges the patterns `outbound` into the mesh and `inbound` out of it. Implements `Sides` and `BrokerSide`.

    `control` is the node's socket, `checkpoint` the file for the bridge's progress, and `log` takes lines for the
    operator. In the mesh, each of the broker's topics has `prefix` before it. With `needs_key`, the bridge refuses a
    node without a group key.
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
        self._control = control
        self._checkpoint = checkpoint
        self._address = address
        self._outbound = outbound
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
        self._outbox = Outbox(str(address), self._warn)
        # The broker returns no message of the session's own connection, which halves the work for a backlog.
        self.connection = self._new_connection()
        # Retained values need that echo, and in the session a stored value would look like a new one.
        self.value_connection = self._new_connection()
        # The connections that have ended during a value, by its topic and mark
        self._failures: BoundedDict[tuple[str, str | None], int] = BoundedDict(MAX_SUSPECTS)
        self.is_ready = False  # connected, and not taking a snapshot
        self._was_connected = False
        self._is_resuming = False  # the messages that arrive have waited in the session
        self._has_neighbors = False
        self._status_at = -math.inf  # s at which the node last told that
        self._unreported_loss: str | None = None  # the reason, if the broker has lost messages for the mesh
        self._loss_reported_at = -math.inf  # s
        self._messages = 0  # received from the broker
        self._offer_at = math.inf  # s at which to send the node the retained values that it lacks
        self._heartbeat_at = 0.0  # s

    async def serve(self) -> None:
        """Run until cancelled. Raises ClientError or DaemonError, possibly in a group, if a side refuses the bridge."""
        with contextlib.closing(await self._wait_for_node(self._ordinary_client)) as client:
            self.node = client.node
        self.gateways = Gateways(self.node, str(self._address))
        with contextlib.closing(self._open_checkpoint()) as checkpoint:
            self._has_run_before = bool(checkpoint.subscriptions)
        while True:
            with contextlib.suppress(_SupersededError):  # also in a group
                await self._serve_term()
            self.is_ready = False
            self._outbox = Outbox(str(self._address), self._warn)  # the broker gives its messages to the successor
            await self._stand_by()

    async def _serve_term(self) -> None:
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
            await self._outbox.lock.acquire()
            if self.is_ready:
                await self._forwarder.lock.acquire()
                await self.connection.barrier()
                await self.value_connection.barrier()

    # ---- Sides and BrokerSide --------------------------------------------------------------------------------------
    def is_outbound(self, topic: str) -> bool:
        return matches(self._outbound, topic) and not topic.startswith((presence.PREFIX, RECORDS))

    def is_inbound(self, topic: str) -> bool:
        return matches(self.inbound, topic) and not topic.startswith((presence.PREFIX, RECORDS))

    def to_broker(self, message: Message, qos: int = 1) -> None:
        if message.topic.startswith(RECORDS):  # must precede the acknowledgement of its message, so it takes that way
            self.connection.publish(message, qos)
        elif self._failures.get((message.topic, message.mark), 0) < MAX_ATTEMPTS:
            self._forwarder.pacer.on_sent(trio.current_time())
            self.value_connection.publish(message, qos)

    def to_mesh(self, message: Message) -> bool:
        if self._outbox.is_full:
            self._offer_at = min(self._offer_at, trio.current_time())
            return False
        self._enqueue(message)
        return True

    def postpone_offer(self) -> None:
        """Note that the node is still delivering stored values, which it need not be offered."""
        self._offer_at = max(self._offer_at, trio.current_time() + SYNC_TIME)

    def _enqueue(self, message: Message) -> None:
        topic = self.prefix + message.topic
        self._outbox.put(message._replace(topic=topic, has_uplink=self.statistics.has_uplink))

    # ---- the broker ------------------------------------------------------------------------------------------------
    async def _keep_connected(self, use: Callable[[trio.Nursery], Awaitable[None]]) -> None:
        """Call `use` for each new value connection, until it returns."""
        while True:
            try:
                async with trio.open_nursery() as nursery:
                    self.value_connection = self._new_connection()
                    await nursery.start(self.value_connection.run)
                    self.gateways.connected()
                    self.value_connection.watch(GATEWAY_RECORDS, self.gateways.on_message)
                    await use(nursery)
                    nursery.cancel_scope.cancel()
                return
            except* OSError as group:
                error = _first(group)
                self._warn(f"waiting for the MQTT broker at {self._address}: {getattr(error, 'strerror', '') or error}")
            self.is_ready = False
            self._count_failure()
            await trio.sleep(RETRY_DELAY)

    def _count_failure(self) -> None:
        """Blame the connection's end on its first unacknowledged value, which each new connection would publish."""
        first = next(iter(self.value_connection.in_flight.values()), None)
        if first is not None and first.retain:
            failures = self._failures.get((first.topic, first.mark), 0) + 1
            self._failures.put((first.topic, first.mark), failures)
            if failures == MAX_ATTEMPTS:
                self._forwarder.give_up(first)

    def _new_connection(self, session: Session | None = None) -> Connection:
        return Connection(self._address, self._warn, self._notices.add_drop, session)

    async def _run_session(self, nursery: trio.Nursery) -> None:
        await self._watch_broker(is_synchronized=await self._connect(nursery))

    async def _connect(self, nursery: trio.Nursery) -> bool:
        """Resume the session, and return the result of `_synchronize`."""
        values = self.value_connection
        self.statistics = Statistics()
        values.watch(STATISTICS, lambda message: self.statistics.on_message(message, trio.current_time()))
        claims = await self._listen(LISTEN_TIME, self._claim(STARTING))
        if self.gateways.must_yield(claims):
            raise _SupersededError
        stored = await self._read_session_record()
        record = stored.with_patterns(self._patterns)
        values.publish(record.encode(), qos=0)
        values.publish(record.copy(), qos=0)
        self.retained.connected((await self._read([f"{RECORDS}#"])).values())
        will = presence.state_message(self.node, up=False)
        session = Session(record.client_id, record.patterns, will, self._on_message, self._claim, self._on_skip)
        self.connection = connection = self._new_connection(session)
        self._is_resuming = True
        await nursery.start(connection.run)
        connection.subscribe(PROBE)
        if ended := [pattern for pattern in stored.patterns if pattern and pattern not in self._patterns]:
            await connection.unsubscribe(ended)
        await connection.barrier()
        self._probe()
        first_contact = self._check_session(connection.session_present, stored.has_records)
        connection.publish(Message(RECORDS, b"", retain=True))  # provokes a warning if the ACL forbids records
        self._presence.connected((await values.read([presence.STATES])).values(), trio.current_time())
        result = await self._synchronize(first_contact)
        connection.publish(record._replace(has_records=True).encode(), qos=0)  # follows the records
        self._is_resuming = False
        self._was_connected = True
        self._heartbeat_at = 0.0
        outbound, inbound = (" ".join(patterns) or "nothing" for patterns in (self._outbound, self.inbound))
        self._log(f"bridging {self._address}: {outbound} out to the mesh, {inbound} in from it")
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
            was_idle = not (self._outbox.length or self.connection.in_flight or self.value_connection.in_flight)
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
        if message.mark is None and self.statistics.has_uplink:
            self._forwarder.loop_guard.from_broker(message, trio.current_time())
        if message.retain:
            self.retained.from_broker(message)
        elif is_new:
            is_backlog = self._is_resuming and not has_qos_0
            self._enqueue(message._replace(stale_at=queued_at + BEST_EFFORT_LIFETIME, is_backlog=is_backlog))
        if acknowledge is not None:
            self._outbox.call_when_committed(acknowledge)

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
            for pattern in self._outbound:
                self._enqueue(Message(pattern, b"", retain=False, dropped=self._unreported_loss, is_pattern=True))
            self._unreported_loss = None
            self._loss_reported_at = trio.current_time()

    # ---- gateways --------------------------------------------------------------------------------------------------
    def _claim(self, reach: int | None = None) -> bytes:
        reach = self._reach() if reach is None else reach
        age = min(self._progress.age(), MAX_AGE / 1000)
        return Claim(self.node, self._topics_checksum, reach, math.ceil(age)).encode()

    def _reach(self) -> int:
        now = trio.current_time()
        if now > self._status_at + STATUS_LIFETIME:
            return 0
        if not self._has_neighbors:
            return ISOLATED
        return ISOLATED + 1 + self.gateways.count_hosts(self._presence.reachable(now))

    async def _listen(self, seconds: float, claim: bytes | None = None) -> list[Claim]:
        """Return the claims of other gateways. Raises DaemonError for another bridge that this one cannot replace."""
        claims = []
        for payload in await self.value_connection.listen(seconds, claim):
            other = Claim.decode(payload)
            if other is None or other.node == self.node or other.topics != self._topics_checksum:
                raise DaemonError(
                    f"{self._address}: another bridge uses this MQTT broker, and both would forward each message; "
                    "stop it, and give one bridge all topics, or give redundant gateways the same topics and prefix"
                )
            claims.append(other)
        return claims

    async def _stand_by(self) -> None:
        """Keep the checkpoint up to date with the active gateway's, until this bridge should take over."""
        self._log(f"standing by: another gateway bridges {self._address}")
        with contextlib.closing(self._open_checkpoint()) as self._progress:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._keep_publishing)
                await self._keep_connected(self._await_turn)
                nursery.cancel_scope.cancel()

    async def _await_turn(self, _: trio.Nursery) -> None:
        self.share_progress({})
        while True:
            claims = await self._listen(SILENCE)
            try:
                self._follow(claims)
            except CheckpointError as error:
                self._warn(f"cannot take over: {error}")
                continue
            if self.gateways.takes_over(claims, self._reach(), trio.current_time()):
                return

    def _follow(self, claims: Sequence[Claim]) -> None:
        """Store the active gateway's cursors, and the start of its subscriptions if that is earlier."""
        self.gateways.store_cursors(self._progress.confirm)
        age = max((claim.age for claim in claims if claim.reach != STARTING), default=0)
        if age > self._progress.age() + AGE_ERROR:
            shared_start = uptime() - age - AGE_ERROR
            for subscription in list(self._progress.subscriptions):
                self._progress.subscribed(subscription, shared_start)

    def share_progress(self, cursors: Mapping[int, str]) -> None:
        for record in self.gateways.take_records(cursors):
            self.value_connection.publish(record, qos=0)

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
                sockets = self._control or " or ".join(map(str, search_path()))
                self._warn(f"waiting for the node: none answers at {sockets}")
            except ClientError as error:
                self._warn(f"waiting for the node: {error}")
            client.close()
            has_waited = True
            await trio.sleep(RETRY_DELAY)

    def _ordinary_client(self) -> AsyncClient:
        return AsyncClient(self._control, timeout=math.inf, reconnect=False)

    async def _keep_publishing(self) -> None:
        """Run the outbox and the heartbeats on an ordinary client, to which an expired heartbeat is no gap."""
        heartbeats = f"{presence.HEARTBEAT} exists"
        while True:
            client = await self._wait_for_node(self._ordinary_client)
            try:
                for advertisement in (*self._filters(self._outbound), heartbeats, f"{PATTERN} exists"):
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
            if self.gateways.is_shared:
                self._has_neighbors = bool((await client.status())["neighbors"])
                self._status_at = trio.current_time()
            if self.is_ready and trio.current_time() >= self._heartbeat_at:
                self._heartbeat_at = trio.current_time() + presence.HEARTBEAT_INTERVAL
                heartbeat = {presence.HEARTBEAT: self.node, TIMESTAMP: round(uptime() * 1e6)}
                with contextlib.suppress(NotStoredError):  # a bridge that cannot publish counts as down
                    await client.publish(heartbeat, synced=False, lifetime=presence.HEARTBEAT_INTERVAL)
            # The wait only saves airtime: the neighbors of a new node have most values.
            is_due = self.is_ready and not self._forwarder.is_holding and trio.current_time() >= self._offer_at
            if is_due and (await client.status())["uptime"] >= JOIN_TIME:
                self._offer_at = math.inf
                self.retained.offer_missing()

    async def _receive_heartbeats(self, client: AsyncClient) -> None:
        while event := await client.receive():
            if (timestamp := timestamp_of(event)) is not None:
                self._clocks.local_time(event.id, timestamp / 1e6, trio.current_time())
            sender = event.attributes.get(presence.HEARTBEAT)
            if type(sender) is int and self._presence.heard(sender, trio.current_time()) and sender != self.node:
                self._heartbeat_at = 0.0  # the newcomer need not wait for this bridge's state

    # ---- the durable subscriptions ---------------------------------------------------------------------------------
    def _subscriptions(self) -> list[str]:
        # A new version must exceed those of the mesh, even for a topic that only goes out.
        only_out = [pattern for pattern in self._outbound if pattern not in self.inbound]
        versions = [f"{text} and {VERSION} exists" for text in self._filters(only_out)]
        losses = [f"{PATTERN} exists"] if self.inbound else []
        return [str(parse(text)) for text in (*self._filters(self.inbound), *versions, *losses)]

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
        return AsyncClient(self._control, timeout=math.inf, catch_up=checkpoint, on_gap=self._on_gap)

    def _on_gap(self, gap: Gap) -> None:
        if gap.reason != "replaced":  # the usual outcome of two writes to one retained topic
            self._notices.add_gap(gap)
            self._log(f"gap: {gap}")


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
