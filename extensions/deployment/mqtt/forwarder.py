"""Forwards the events of the bridge's durable subscriptions to the broker, and confirms each once the broker has it."""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Protocol

import trio

from roamcast.extensions.deployment.mqtt.clocks import RemoteClocks
from roamcast.extensions.deployment.mqtt.connection import Connection
from roamcast.extensions.deployment.mqtt.gateways import numbering
from roamcast.extensions.deployment.mqtt.gateways.election import Election
from roamcast.extensions.deployment.mqtt.gateways.numbering import Arrivals, Run, Verdict
from roamcast.extensions.deployment.mqtt.gateways.records import AGE_ERROR, Records
from roamcast.extensions.deployment.mqtt.gateways.relay import Parcel
from roamcast.extensions.deployment.mqtt.loops import LoopGuard, key_of
from roamcast.extensions.deployment.mqtt.message import (
    AGE,
    BEST_EFFORT_LIFETIME,
    COPY,
    ORIGIN,
    PATTERN,
    UPLINK,
    Message,
    message_of,
    predecessor_of,
    publisher_of,
    timestamp_of,
)
from roamcast.extensions.deployment.mqtt.notices import Notices
from roamcast.extensions.deployment.mqtt.ordering import ReorderBuffer, first_level
from roamcast.extensions.deployment.mqtt.outbox import MAX_BATCH
from roamcast.extensions.deployment.mqtt.pacing import HeldEvents, Pacer
from roamcast.extensions.deployment.mqtt.retained import RetainedValues
from roamcast.extensions.deployment.mqtt.statistics import Statistics
from roamcast.extensions.deployment.mqtt.topics import TOPIC, is_topic, overlap
from roamcast.node.client.asynchronous import AsyncClient
from roamcast.node.client.base import withhold_credit
from roamcast.node.client.checkpoint_file import CheckpointFile
from roamcast.node.client.errors import CheckpointError
from roamcast.node.client.received import Received
from roamcast.node.wire.options import BEST_EFFORT

RETRY_DELAY = 0.25  # s
TICK = 1.0  # s between periodic checks
MAX_ATTEMPTS = 5  # Connections that must end during one message before that message counts as the cause.
# A message with QoS 0 needs this many seconds of its lifetime left, to get from the bridge to the broker's clients.
DELIVERY_TIME = 0.25
HOLD_INTERVAL = 0.05  # s between two looks at the events that are held
REPORT_INTERVAL = 10.0  # s after which the queues of a broker without statistics count as empty
NOTICE_TIME = 30.0  # Seconds after the bridge's last message in which the broker's drops may concern that message.
_TWO_PATHS = (
    "leaving out messages that also seem to travel through the brokers' own bridges; let only one path carry each "
    "topic, or connect the gateways to the server with --broker"
)
_REPEATING = (
    "equal messages keep coming, from a client that repeats them or in a circle through the brokers' own bridges; "
    "to end a circle, set bridge_protocol_version mqttv50 on those"
)


class BrokerSide(Protocol):
    """The bridge, as the forwarder sees it. Each connection replaces the objects of the previous one."""

    node: int
    prefix: str
    inbound: Sequence[str]
    is_ready: bool
    connection: Connection
    value_connection: Connection
    statistics: Statistics
    retained: RetainedValues
    control: Connection
    records: Records
    election: Election

    def is_inbound(self, topic: str) -> bool: ...
    def share_progress(self, cursors: Mapping[int, str]) -> None: ...
    def postpone_offer(self) -> None: ...


class Forwarder:
    """Serves a bridge until it stands by, from the state of its `checkpoint`.

    Attributes:
        lock: Held from a batch's publication to its confirmation.
        receipts: The highest number of each server whose message the broker has.
    """

    def __init__(
        self,
        side: BrokerSide,
        checkpoint: CheckpointFile,
        clocks: RemoteClocks,
        notices: Notices,
        warn: Callable[[str], None],
    ) -> None:
        self.lock = trio.Lock()
        self.pacer = Pacer(trio.current_time())
        self.loop_guard = LoopGuard()
        self._side = side
        self._checkpoint = checkpoint
        self._clocks = clocks
        self._notices = notices
        self._warn = warn
        self._known_publishers = set(checkpoint.cursors)
        self._batch: list[tuple[Received, float]] = []  # events that are not yet forwarded, and their times (s)
        self._held = HeldEvents(self._is_held)
        self._on_trial: dict[str, list[tuple[Received, float]]] = {}  # those with QoS 0, by topic
        self._arrivals = Arrivals(checkpoint.notes.get(numbering.NOTE))
        self.receipts = self._arrivals.receipts()
        self._parcels: deque[Parcel] = deque()
        self._unanswered: deque[tuple[int, Parcel]] = deque()  # each with the count of held events up to its last
        self._receiving = trio.CancelScope()
        self._reorder_buffer: ReorderBuffer[tuple[Received, float]] = ReorderBuffer()

    @property
    def is_holding(self) -> bool:
        return bool(self._held)

    def put_parcel(self, parcel: Parcel) -> None:
        """Forward a relay's events too, and answer once the broker has them."""
        self._parcels.append(parcel)
        self._receiving.cancel()

    async def run(self, subscriber: AsyncClient) -> None:
        """Forward one batch at a time, so that a crash repeats at most one. The rest waits in the publishers' logs."""
        while True:
            try:
                if not self._batch and not self._notices:
                    self._confirm(subscriber)  # repeats a confirmation that has failed
                await self._fill_batch(subscriber)
                async with self.lock:
                    await self._forward_batch()
                    self._confirm(subscriber)
            except CheckpointError as error:
                self._warn(f"holding events back: {error}")
                self._side.election.on_stuck(trio.current_time())
                await trio.sleep(TICK)

    def _confirm(self, subscriber: AsyncClient) -> None:
        arrivals = self._arrivals
        if arrivals.has_changed:
            self._checkpoint.note(numbering.NOTE, arrivals.encode(), is_synced=arrivals.has_new_term)
            arrivals.has_changed = arrivals.has_new_term = False
            self.receipts = arrivals.receipts()
        if not self._held:
            subscriber.confirm()
        elif self._held.last_taken is not None:
            subscriber.confirm(self._held.last_taken)
        if self._side.is_ready:
            self._answer_parcels()
            self._side.share_progress(self._checkpoint.cursors)

    def _answer_parcels(self) -> None:
        while self._unanswered and self._unanswered[0][0] <= self._held.taken:
            _, parcel = self._unanswered.popleft()
            for cursor in parcel.cursors:
                self._side.records.cursors.add(cursor)
            self._side.control.publish(parcel.answer(), qos=0)

    def _admit_parcels(self) -> None:
        while self._parcels:
            parcel = self._parcels.popleft()
            for gap in parcel.gaps:
                self._notices.add_gap(gap)
            for event in parcel.events:
                self._admit(event)
            self._unanswered.append((self._held.taken + len(self._held), parcel))

    def _read_report(self, now: float) -> None:
        """Set the pace by the broker's latest statistics, and tell its subscribers if it has dropped messages."""
        report = self._side.statistics.take_report(now)
        if report is None:
            if not self._side.statistics.has_reports and now >= self.pacer.reported_at + REPORT_INTERVAL:
                self.pacer.on_report(0, now)
        elif report.dropped is None:
            self.pacer.on_connected(report.queued)
        else:
            self.pacer.on_report(report.queued, now, report.dropped)
            # If the broker drops the notice too, its next report repeats it.
            if report.dropped > 0 and now < self.pacer.sent_at + NOTICE_TIME:
                self._warn("the MQTT broker drops messages for a slow or absent client; raise its max_queued_messages")
                self._notices.add_loss(self._side.node, "slow_subscriber")

    async def _fill_batch(self, subscriber: AsyncClient) -> None:
        """Wait for an event, and add those that have already arrived and may leave."""
        while True:
            now = trio.current_time()
            self._read_report(now)
            self._admit_parcels()
            self._release(now)
            room = self.pacer.room(now) - len(self._batch)
            self._batch += self._held.take(now, room, MAX_BATCH - len(self._batch))
            if len(self._batch) >= MAX_BATCH:
                return
            withhold_credit(subscriber, bool(self._held))
            if self._batch or self._notices:
                event = await subscriber.receive(0, confirm=False)
            else:
                event = await self._await_event(subscriber, now)
            if event is not None:
                self._admit(event)
            self._pass(self._reorder_buffer.take_overdue(trio.current_time()))
            if event is None:
                return

    async def _await_event(self, subscriber: AsyncClient, now: float) -> Received | None:
        """Return the next event, or None once other work is due."""
        interval = HOLD_INTERVAL if self._held or self._on_trial or self._unanswered else TICK
        timeout = min(max(self._reorder_buffer.deadline - now, 0), interval)
        with trio.CancelScope() as self._receiving:
            return await subscriber.receive(timeout, confirm=False)
        return None

    def _admit(self, event: Received) -> None:
        """Queue an event. Those with QoS 0 pass the held ones, because they soon go stale."""
        now = trio.current_time()
        delay = 0.0
        if (topic := self._guarded_topic(event)) is not None:
            delay = self.loop_guard.on_arrival(topic, key_of(topic, event.payload), self._has_uplinks(event), now)
        if timestamp_of(event) is not None or event.attributes.get(BEST_EFFORT) is True:
            self._pass(self._in_order(event))
        else:
            self._held.put(event, now, delay)

    def _pass(self, events: list[tuple[Received, float]]) -> None:
        """Add events with QoS 0 to the batch, unless the loop guard holds their topic."""
        for event, received_at in events:
            topic = self._guarded_topic(event)
            if topic is not None and (
                topic in self._on_trial or self.loop_guard.is_on_trial(topic, trio.current_time())
            ):
                self._on_trial.setdefault(topic, []).append((event, received_at))
            else:
                self._batch.append((event, received_at))

    def _release(self, now: float) -> None:
        for topic, events in list(self._on_trial.items()):
            while events:
                are_equal = all(event.payload == events[0][0].payload for event, _ in events)
                index = (
                    -1 if are_equal and self.loop_guard.is_on_trial(topic, now) else 0
                )  # the oldest may have expired
                if self._is_held(events[index][0], now):
                    break
                self._batch.append(events.pop(index))
            if not events:
                del self._on_trial[topic]

    def _is_held(self, event: Received, now: float) -> bool:
        topic = self._guarded_topic(event)
        return topic is not None and not self.loop_guard.releases(topic, key_of(topic, event.payload), now)

    def _guarded_topic(self, event: Received) -> str | None:
        """Return the broker's topic for a message of another broker, which an uplink could bring too."""
        topic = event.attributes.get(TOPIC)
        if not isinstance(topic, str) or ORIGIN not in event.attributes or self._is_own(event):
            return None
        return self._local_topic(topic)

    def _has_uplinks(self, event: Received) -> bool:
        return self._side.statistics.has_uplink and UPLINK in event.attributes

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
        if predecessor is not None and self._side.is_inbound(self._local_topic(predecessor.topic or topic) or ""):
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
        connection = self._side.value_connection if has_values else self._side.connection
        for notice in self._notices.take():
            connection.publish(notice)
        for event, received_at in self._batch:
            if (new := self._unless_repeated(event)) is not None:
                self._forward(new, received_at, connection)
        self._batch.clear()
        if unacknowledged := await _unacknowledged(connection):
            await self._wait_until_restored()
        for message in unacknowledged:
            if not message.retain:
                await self._retry(message)
        await self._forward_batch()  # the notices for dropped messages

    def _unless_repeated(self, event: Received) -> Received | None:
        """Return an event as the broker should get it, or None for a mark or for a message that it has had."""
        if event.retain is not None:  # its version decides
            return event
        verdict = Verdict.IN_ORDER
        if self._side.records.is_shared:
            verdict = self._side.records.cursors.on_event(event.id, event.attributes.get(BEST_EFFORT) is not True)
        if verdict is Verdict.DUPLICATE:
            return None
        if verdict is Verdict.LATE:
            event = event._replace(late=True)
        run = Run.of(event.attributes)
        if run is None:
            return event
        return None if self._is_own(event) else self._in_servers_order(event, run)

    def _in_servers_order(self, event: Received, run: Run) -> Received | None:
        attributes = event.attributes
        if COPY in attributes:
            event = event._replace(attributes={**attributes, TOPIC: attributes[COPY]})
        elif TOPIC not in attributes and PATTERN not in attributes:
            if self._arrivals.on_mark(run) and self._side.inbound:
                self._notices.add_loss(publisher_of(event), "takeover")
            return None
        verdict = self._arrivals.on_message(run, event.late)
        return None if verdict is Verdict.DUPLICATE else event._replace(late=verdict is Verdict.LATE)

    def _forward(self, event: Received, received_at: float, connection: Connection) -> None:
        topic = event.attributes.get(TOPIC)
        if topic is None and isinstance(pattern := event.attributes.get(PATTERN), str):
            self._forward_loss(event, pattern)
            return
        if isinstance(topic, str):
            if (topic := self._local_topic(topic)) is None:
                return
            event = event._replace(attributes={**event.attributes, TOPIC: topic})
        if not isinstance(topic, str) or not is_topic(topic):
            self._warn("skipping events whose topic is not valid in MQTT; use text without + and #")
            if isinstance(topic, str) and self._side.is_inbound(topic):
                self._notices.add_drop(message_of(event, received_at), "refused")
            return
        now = trio.current_time()
        message = message_of(event, received_at)
        age = event.age + now - received_at
        is_wanted = self._side.is_inbound(topic) and not self._is_own(event)
        if message.is_stripped and is_wanted:
            self._notices.add_drop(message, "properties")
        may_circle = is_wanted and ORIGIN in event.attributes and not message.dropped
        is_copy = may_circle and self._is_circling(event, message, now - age)
        if message.retain and now <= message.expires_at:
            self._side.retained.from_mesh(message, age, stored=event.recovered, is_copy=is_copy)
            if event.recovered:
                self._side.postpone_offer()
        elif is_copy:
            self._warn(_TWO_PATHS)
            self._notices.add_drop(message, "loop")
        elif is_wanted and self._may_predate_start(event, age):
            self._warn("withholding messages that may be older than the bridge's first start; synchronize the clock")
            self._notices.add_drop(message, "undated")
        elif is_wanted:
            self._deliver(message, connection)

    def _is_circling(self, event: Received, message: Message, published_at: float) -> bool:
        """Return whether the loop guard withholds a message. A mere suspicion brings a notice."""
        key = key_of(message.topic, message.payload)
        if self.loop_guard.withholds(message.topic, key, self._has_uplinks(event), published_at, trio.current_time()):
            return True
        if self.loop_guard.take_suspicion(message.topic, key):
            self._warn(f"{message.topic}: {_REPEATING}")
            self._notices.add_drop(message, "repeating")
        return False

    def _local_topic(self, topic: str) -> str | None:
        """Return the broker's topic for one of the mesh, or None if that belongs to another site."""
        return topic.removeprefix(self._side.prefix) if topic.startswith(self._side.prefix) else None

    def _is_own(self, event: Received) -> bool:
        """Return whether an event has come from this broker, through any of its gateways."""
        return self._side.records.is_origin(publisher_of(event), event.attributes.get(ORIGIN))

    def _may_predate_start(self, event: Received, age: float) -> bool:
        """After a reboot without a synchronized clock, a publisher that is met for the first time sends all its log.

        Likewise, a gateway copies the server's journal for all bridges, however young those are.
        """
        original_age = event.attributes.get(AGE)
        if type(original_age) is int:
            return age + original_age > self._checkpoint.age() + 2 * AGE_ERROR
        is_new = age > AGE_ERROR and publisher_of(event) not in self._known_publishers
        return is_new and age > self._checkpoint.age() + AGE_ERROR

    def _forward_loss(self, event: Received, pattern: str) -> None:
        """Give a notice if another broker has lost messages that this one may have wanted."""
        is_wanted = any(overlap(pattern, self._side.prefix + inbound) for inbound in self._side.inbound)
        if is_wanted and not self._is_own(event) and not self._may_predate_start(event, event.age):
            topic = self._local_topic(pattern) or pattern
            message = message_of(event._replace(attributes={**event.attributes, TOPIC: topic}), trio.current_time())
            self._notices.add_drop(message, message.dropped or "broker_overflow")

    def _deliver(self, message: Message, connection: Connection) -> None:
        if message.dropped:
            self._notices.add_drop(message, message.dropped)
        elif trio.current_time() > min(message.expires_at, message.stale_at - DELIVERY_TIME):
            self._notices.add_drop(message, "expired")
        else:
            connection.publish(message, qos=0 if message.is_best_effort else 1)
            if not message.is_best_effort:
                self.pacer.on_sent(trio.current_time())

    async def _retry(self, message: Message) -> None:
        """Publish a message again. It travels alone, in case the broker has disconnected because of this message."""
        for _ in range(MAX_ATTEMPTS):
            await self._wait_until_ready()
            self._deliver(message, self._side.connection)
            if message not in await _unacknowledged(self._side.connection):
                return
        self.give_up(message)

    def give_up(self, message: Message) -> None:
        self._warn(f"{message.topic}: dropped a message at which the MQTT broker keeps disconnecting; see its log")
        self._notices.add_drop(message, "refused")

    async def _wait_until_restored(self) -> None:
        """Wait until a new connection has published the retained values that the broker lacks."""
        await self._wait_until_ready()
        while await _unacknowledged(self._side.value_connection):
            await self._wait_until_ready()

    async def _wait_until_ready(self) -> None:
        while not self._side.is_ready:
            await trio.sleep(RETRY_DELAY)


async def _unacknowledged(connection: Connection) -> list[Message]:
    """Wait for the broker's acknowledgements. If the connection ends first, return the messages that lack one."""
    await connection.flush()
    if messages := list(connection.in_flight.values()):
        await trio.sleep(RETRY_DELAY)  # until the bridge has noticed the end
    return messages
