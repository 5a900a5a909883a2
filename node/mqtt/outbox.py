"""The queue of MQTT messages on their way into the mesh."""

from __future__ import annotations

from collections import deque
from collections.abc import Awaitable, Callable
from functools import partial

import trio

from roamcast.node.client.asynchronous import AsyncClient
from roamcast.node.client.errors import ClientError, NotStoredError
from roamcast.node.mqtt.message import Message, attributes_of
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

    @property
    def length(self) -> int:
        return len(self._queue)

    @property
    def is_full(self) -> bool:
        return self.length >= MAX_MESSAGES or self._bytes >= MAX_BYTES

    def put(self, message: Message) -> None:
        """Append a message, even if the queue is full."""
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
        while True:
            if not self._queue:
                await self._arrival.park()
            async with self.lock:
                await self._publish_batch(node)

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

    async def _publish(self, node: AsyncClient, message: Message) -> None:
        if (now := trio.current_time()) > message.expires_at:
            return
        expiry = message.expiry(now)
        try:
            await node.publish(
                attributes_of(message, self._origin, now),
                message.payload,
                synced=False,
                retain=message.retain,
                clear=message.retain and not message.payload,
                lifetime=expiry and min(expiry, MAX_LIFETIME),
            )
        except ClientError as error:
            if isinstance(error, NotStoredError) or not node.connected:
                raise
            if message.properties:
                self._warn(f"{message.topic}: dropped a message's properties: {error}")
                await self._publish(node, message._replace(properties={}))
            else:
                self._warn(f"{message.topic}: dropped a message: {error}")
