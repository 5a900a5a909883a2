"""The queue of MQTT messages on their way into the mesh."""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Awaitable, Callable
from functools import partial

import trio

from roamcast.node.client.asynchronous import AsyncClient
from roamcast.node.client.errors import ClientError, NotStoredError
from roamcast.node.client.mqtt.message import BEST_EFFORT_LIFETIME, Message, attributes_of
from roamcast.node.filters.language import MAX_VALUE
from roamcast.node.wire.options import MAX_LIFETIME

MAX_MESSAGES = 10_000
MAX_BYTES = 8 << 20
MAX_CONGESTION_WAIT = 1.0  # s per message
POLL_INTERVAL = 0.01  # s
MAX_BATCH = 64  # Messages that share one wait for the disk. A crash of the node can repeat as many.
MAX_BATCH_TIME = 0.5  # Seconds after which a batch takes no further message.
STORAGE_RETRY_DELAY = 1.0  # Seconds between two attempts while the node cannot write its log.


class Outbox:
    """Publishes the messages of the broker `origin` in order, and keeps each until the node has committed it.

    A message that cannot be published gives way to a *placeholder* with only its topic. That event takes the same way,
    so exactly the bridges that would have received the message publish a notice.

    Attributes:
        lock: Held while messages are published, but not yet acknowledged.
    """

    def __init__(self, origin: str, warn: Callable[[str], None]) -> None:
        self.lock = trio.Lock()
        self._origin = origin
        self._warn = warn
        self._queue: deque[tuple[Message, list[Callable[[], None]]]] = deque()
        self._bytes = 0
        self._arrival = trio.lowlevel.ParkingLot()
        self._resumed_at = -math.inf  # s at which the node's latest outage ended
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
            self._warn("dropping messages with QoS 0, because the node is away or congested; publish less")
            message = _placeholder(message, "overflow")
            if message.topic in self._overflowed or len(self._overflowed) >= MAX_MESSAGES:
                return
            self._overflowed.add(message.topic)
        self._bytes += len(message.payload)
        self._queue.append((message, []))
        self._arrival.unpark()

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
        self._resumed_at = trio.current_time()
        self._outdated.clear()

    async def _publish_batch(self, node: AsyncClient) -> None:
        count = 0
        deadline = trio.current_time() + MAX_BATCH_TIME
        while count < min(self.length, MAX_BATCH) and trio.current_time() < deadline:
            with trio.move_on_after(MAX_CONGESTION_WAIT):
                while node.congested and (await node.status())["congested"]:
                    await trio.sleep(POLL_INTERVAL)
            message, _ = self._queue[count]
            await self._retry_until_stored(partial(self._publish, node, message))
            count += 1
        await self._retry_until_stored(node.sync)
        for _ in range(count):
            message, callbacks = self._queue.popleft()
            self._bytes -= len(message.payload)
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

    async def _publish(self, node: AsyncClient, message: Message) -> None:
        now = trio.current_time()
        if message.dropped == "overflow":
            self._overflowed.discard(message.topic)
        if now > message.expires_at or self._resumed_at > message.stale_at:
            if message.topic not in self._outdated:
                await self._publish(node, _placeholder(message, "expired"))
                self._outdated.add(message.topic)
            return
        self._outdated.discard(message.topic)
        lifetime = min(message.expiry(now) or math.inf, BEST_EFFORT_LIFETIME if message.is_best_effort else math.inf)
        try:
            await node.publish(
                attributes_of(message, self._origin, now),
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
                await self._publish(node, message._replace(properties={}))
            elif not message.dropped:
                self._warn(f"{message.topic}: dropped a message: {error}")
                await self._publish(node, _placeholder(message, "too_large"))


def _placeholder(message: Message, reason: str) -> Message:
    topic = message.topic.encode()[:MAX_VALUE].decode(errors="ignore")
    return Message(topic, b"", retain=False, dropped=reason)
