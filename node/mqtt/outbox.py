"""The queue of MQTT messages on their way into the mesh."""

from __future__ import annotations

import math
from collections.abc import Callable

import trio

from roamcast.node.client.asynchronous import AsyncClient
from roamcast.node.client.errors import ClientError, OutcomeUnknownError
from roamcast.node.mqtt.message import Message, attributes_of
from roamcast.node.wire.options import MAX_LIFETIME

MAX_MESSAGES = 10_000
MAX_BYTES = 8 << 20
MAX_CONGESTION_WAIT = 1.0  # s per message
POLL_INTERVAL = 0.01  # s


class Outbox:
    """Publishes the messages of the broker `origin` at a node, in order and at least once."""

    def __init__(self, node: AsyncClient, origin: str, warn: Callable[[str], None]) -> None:
        self.length = 0  # messages, including the one being published
        self._bytes = 0
        self._node = node
        self._origin = origin
        self._warn = warn
        self._sender, self._receiver = trio.open_memory_channel[Message | Callable[[], None]](math.inf)

    @property
    def is_full(self) -> bool:
        return self.length >= MAX_MESSAGES or self._bytes >= MAX_BYTES

    def put(self, message: Message) -> None:
        """Append a message, even if the queue is full."""
        self.length += 1
        self._bytes += len(message.payload)
        self._sender.send_nowait(message)

    def call_when_published(self, callback: Callable[[], None]) -> None:
        """Call a function once the node has answered for all messages so far."""
        if self.length:
            self._sender.send_nowait(callback)
        else:
            callback()

    async def run(self) -> None:
        """Publish until cancelled."""
        async for item in self._receiver:
            if not isinstance(item, Message):
                item()
                continue
            with trio.move_on_after(MAX_CONGESTION_WAIT):
                while self._node.congested and (await self._node.status())["congested"]:
                    await trio.sleep(POLL_INTERVAL)
            await self._publish(item)
            self.length -= 1
            self._bytes -= len(item.payload)

    async def _publish(self, message: Message) -> None:
        while (now := trio.current_time()) <= message.expires_at:
            expiry = message.expiry(now)
            try:
                await self._node.publish(
                    attributes_of(message, self._origin, now),
                    message.payload,
                    retain=message.retain,
                    clear=message.retain and not message.payload,
                    lifetime=expiry and min(expiry, MAX_LIFETIME),
                )
                return
            except OutcomeUnknownError:
                continue
            except ClientError as error:
                if not message.properties:
                    self._warn(f"{message.topic}: dropped a message: {error}")
                    return
                self._warn(f"{message.topic}: dropped a message's properties: {error}")
                message = message._replace(properties={})
