"""The queue of MQTT messages on their way into the mesh."""

import math
from collections import Counter, deque
from collections.abc import Awaitable, Callable
from functools import partial

import trio

from roamcast.extensions.deployment.mqtt.message import (
    BEST_EFFORT_LIFETIME,
    PREDECESSOR,
    TIMESTAMP,
    Message,
    attributes_of,
    placeholder,
)
from roamcast.extensions.deployment.mqtt.ordering import Predecessors
from roamcast.node.client.asynchronous import AsyncClient
from roamcast.node.client.errors import ClientError, NotStoredError
from roamcast.node.host.boot import uptime
from roamcast.node.util.containers import BoundedDict
from roamcast.node.util.ratelimit import Rate, TokenBucket
from roamcast.node.wire.options import MAX_LIFETIME

MAX_MESSAGES = 10_000
MAX_BYTES = 8 << 20
MAX_CONGESTION_WAIT = 1.0  # s per message
POLL_INTERVAL = 0.01  # s
MAX_BATCH = 64  # Messages that share one wait for the disk. A crash of the node can repeat as many.
MAX_BATCH_TIME = 0.5  # Seconds after which a batch takes no further message.
STORAGE_RETRY_DELAY = 1.0  # Seconds between two attempts while the node cannot write its log.
# A busy topic's messages with QoS 0 are dropped after this many seconds in the queue. The messages of the other topics
# then leave with enough of their lifetime to cross the mesh.
MAX_BUSY_WAIT = BEST_EFFORT_LIFETIME / 2
# A placeholder costs more than a message, so those for outdated messages with QoS 0 are limited to this rate.
STALE_PLACEHOLDERS = Rate(burst=100, per_second=1.0)
_ADVICE = "publish less, or use QoS 1 for bursts that may arrive later"


class Outbox:
    """Publishes the messages of the broker `origin` in order, and keeps each until the node has committed it.

    A message that cannot be published gives way to a *placeholder* with only its topic. That event takes the same way,
    so exactly the bridges that would have received the message publish a notice.

    Attributes:
        lock: Held while messages are published, but not yet acknowledged.
        on_commit: Gets each batch once it is on the node's disk, before any callback for its messages.
    """

    def __init__(self, origin: str, warn: Callable[[str], None]) -> None:
        self.lock = trio.Lock()
        self.on_commit: Callable[[list[Message]], None] = lambda _: None
        self._origin = origin
        self._warn = warn
        self._queue: deque[tuple[Message, list[Callable[[], None]]]] = deque()
        self._bytes = 0
        self._backlog = 0  # the messages at the head of the queue that have waited for the end of an outage
        self._arrival = trio.lowlevel.ParkingLot()
        self._waiting: Counter[str] = Counter()  # the queued messages with QoS 0, by topic
        self._waiting_total = 0
        self._predecessors = Predecessors()
        self._timestamp = 0  # µs, of the latest message with QoS 0
        self._needs_sync = False  # the node has logged an event since its last commit
        self._stale_placeholders = TokenBucket(STALE_PLACEHOLDERS, 0.0)
        self._reported_at: BoundedDict[str, float] = BoundedDict(MAX_MESSAGES)  # s of the latest of those, by topic
        self._overflowed: set[str] = set()  # the topics with a queued placeholder for an overflow
        self._outdated: set[str] = set()  # the topics whose latest event is a placeholder for expired messages

    @property
    def length(self) -> int:
        return len(self._queue)

    @property
    def is_full(self) -> bool:
        return self.length >= MAX_MESSAGES or self._bytes >= MAX_BYTES

    def put(self, message: Message) -> None:
        """Append a message. A full queue drops only best-effort messages, because the broker limits the others."""
        if message.is_best_effort and self.is_full:
            self._warn(f"dropping messages with QoS 0, because the node is away or congested; {_ADVICE}")
            message = placeholder(message, "overflow")
            if message.topic in self._overflowed or len(self._overflowed) >= MAX_MESSAGES:
                return
            self._overflowed.add(message.topic)
        self._bytes += len(message.payload)
        self._count(message, 1)
        self._queue.append((message, []))
        self._arrival.unpark()

    def _count(self, message: Message, change: int) -> None:
        if message.is_best_effort:
            self._waiting_total += change
            self._waiting[message.topic] += change
            if not self._waiting[message.topic]:
                del self._waiting[message.topic]

    def call_when_committed(self, callback: Callable[[], None]) -> None:
        """Call a function once all messages so far are on the node's disk."""
        if self._queue:
            _, callbacks = self._queue[-1]
            callbacks.append(callback)
        else:
            callback()

    async def run(self, node: AsyncClient) -> None:
        """Publish until the node goes away, and then raise ClientError. The next call repeats the last batch.

        The client must not reconnect by itself, or the rest of a batch would overtake messages that a crash dropped.
        """
        self._resume()
        while True:
            if not self._queue:
                self._outdated.clear()
                await self._arrival.park()
            async with self.lock:
                await self._publish_batch(node)

    def _resume(self) -> None:
        self._backlog = self.length
        self._outdated.clear()
        self._reported_at = BoundedDict(MAX_MESSAGES)

    async def _publish_batch(self, node: AsyncClient) -> None:
        count = 0
        deadline = trio.current_time() + MAX_BATCH_TIME
        while count < min(self.length, MAX_BATCH) and trio.current_time() < deadline:
            message, _ = self._queue[count]
            if count < self._backlog and not message.has_qos_0:
                message = message._replace(is_backlog=True)
            with trio.move_on_after(MAX_CONGESTION_WAIT):
                while node.congested and not self._is_stale(message) and (await node.status())["congested"]:
                    await trio.sleep(POLL_INTERVAL)
            await self._retry_until_stored(partial(self._publish, node, message))
            count += 1
        if self._needs_sync:
            await self._retry_until_stored(node.sync)
            self._needs_sync = False
        self._backlog = max(self._backlog - count, 0)
        batch = [self._queue.popleft() for _ in range(count)]
        self.on_commit([message for message, _ in batch])
        for message, callbacks in batch:
            self._bytes -= len(message.payload)
            self._count(message, -1)
            for callback in callbacks:
                callback()

    async def _retry_until_stored(self, request: Callable[[], Awaitable[None]]) -> None:
        while True:
            try:
                return await request()
            except NotStoredError as error:
                self._warn(f"holding messages back: {error}")
            await trio.sleep(STORAGE_RETRY_DELAY)
            self._resume()

    def _is_stale(self, message: Message) -> bool:
        """Return whether a message with QoS 0 has waited too long. A busy topic has a fair share of a long queue."""
        if not message.is_best_effort:
            return False
        waited = trio.current_time() - (message.stale_at - BEST_EFFORT_LIFETIME)
        has_fair_share = self._waiting[message.topic] * len(self._waiting) >= self._waiting_total
        is_busy = has_fair_share and self._waiting_total > MAX_BATCH
        return waited >= (MAX_BUSY_WAIT if is_busy else BEST_EFFORT_LIFETIME)

    async def _drop_stale(self, node: AsyncClient, message: Message) -> None:
        self._warn(f"dropping expired messages with QoS 0, because the bridge or its node fell behind; {_ADVICE}")
        now = trio.current_time()
        is_due = now >= self._reported_at.get(message.topic, -math.inf) + BEST_EFFORT_LIFETIME
        if is_due and self._stale_placeholders.try_consume(1, now):
            await self._publish(node, placeholder(message, "expired"))
            self._reported_at.put(message.topic, now)

    def _next_timestamp(self, message: Message) -> int:
        """Return the time (µs since the boot) at which a message with QoS 0 reached the broker, made unique."""
        waited = trio.current_time() - min(message.queued_at, message.stale_at - BEST_EFFORT_LIFETIME)
        self._timestamp = max(round((uptime() - waited) * 1e6), self._timestamp + 1)
        return self._timestamp

    async def _publish(self, node: AsyncClient, message: Message) -> None:
        now = trio.current_time()  # before the check of the age, so that some lifetime remains
        if message.dropped == "overflow":
            self._overflowed.discard(message.topic)
        if self._is_stale(message):
            await self._drop_stale(node, message)
            return
        if now > message.expires_at:
            if message.topic not in self._outdated:
                await self._publish(node, placeholder(message, "expired"))
                self._outdated.add(message.topic)
            return
        self._outdated.discard(message.topic)
        lifetime = min(message.expiry(now) or math.inf, message.stale_at - now)
        attributes = attributes_of(message, self._origin, now)
        if message.has_qos_0:
            attributes[TIMESTAMP] = self._next_timestamp(message)
            if predecessor := self._predecessors.of(message.topic, self._timestamp):
                attributes[PREDECESSOR] = list(predecessor)
        if not message.is_best_effort:
            self._needs_sync = True
        try:
            await node.publish(
                attributes,
                message.payload,
                synced=False,
                retain=message.retain,
                clear=message.retain and not message.payload,
                lifetime=None if lifetime == math.inf else min(lifetime, MAX_LIFETIME),
            )
        except ClientError as error:
            if isinstance(error, NotStoredError) or not node.connected:
                raise
            if message.properties:
                self._warn(f"{message.topic}: dropped a message's properties: {error}")
                await self._publish(node, message._replace(properties={}, is_stripped=True))
            elif not message.dropped:
                self._warn(f"{message.topic}: dropped a message: {error}")
                await self._publish(node, placeholder(message, "too_large"))
        else:
            if message.has_qos_0:
                self._predecessors.add(message.topic, self._timestamp, len(message.payload))
