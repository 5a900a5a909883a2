"""Forwards MQTT messages into the mesh as events, and events to the MQTT broker as messages.

Two marks prevent loops. A message that a bridge publishes has a user property, and no bridge forwards such a message.
An event names the broker that it came from, and does not return there.
"""

from __future__ import annotations

import contextlib
import json
import math
import signal
from collections.abc import Callable, Sequence
from pathlib import Path

import trio

from roamcast.node.client.asynchronous import AsyncClient
from roamcast.node.client.core import ClientError, Received
from roamcast.node.host import DaemonError
from roamcast.node.host.control import protocol
from roamcast.node.mqtt.connection import BrokerAddress, Connection, Message, matches
from roamcast.node.mqtt.retained import RetainedValues
from roamcast.node.mqtt.topics import TOPIC, filters_for, is_topic
from roamcast.node.util.containers import BoundedDict

ORIGIN = "mqtt"  # attribute: the broker's address
STORED = "mqtt_stored"  # attribute: whether the message is an old one
RETRY_DELAY = 0.25  # s
POLL_INTERVAL = 0.01  # s
SYNC_TIME = 1.0  # s in which the node delivers its retained events
JOIN_TIME = 8.0  # s after its start by which a node has the retained events of its neighbors
MAX_CONGESTION_WAIT = 1.0  # s per message
MAX_QUEUED_MESSAGES, MAX_QUEUED_BYTES = 10_000, 8 << 20  # on their way into the mesh
WARNING_INTERVAL = 60.0  # s between equal warnings
MAX_WARNINGS = 64  # distinct ones remembered


class Bridge:
    """Bridges the patterns `outbound` into the mesh and `inbound` out of it. `log` takes lines for the operator."""

    def __init__(
        self,
        control: Path,
        address: BrokerAddress,
        outbound: Sequence[str],
        inbound: Sequence[str],
        log: Callable[[str], None],
    ) -> None:
        self._control = control
        self._address = address
        self._log = log
        self._outbound = outbound
        self._inbound = inbound
        self._connection = self._new_connection()
        self._retained = RetainedValues()
        self._sync_needed = trio.Event()
        self._queue, self._queued = trio.open_memory_channel[tuple[Message, bool]](MAX_QUEUED_MESSAGES)
        self._queued_bytes = 0
        self._warned_at: BoundedDict[str, float] = BoundedDict(MAX_WARNINGS)

    async def run(self) -> None:
        """Run until SIGTERM or SIGINT. Raises DaemonError if the broker or the node refuses the bridge."""
        try:
            with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT) as signals:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(self._serve, nursery)
                    await anext(signals)
                    nursery.cancel_scope.cancel()
        except* (ClientError, DaemonError) as group:
            error = group.exceptions[0]
        else:
            return
        raise DaemonError(str(error))

    async def _serve(self, nursery: trio.Nursery) -> None:
        with contextlib.closing(await self._wait_for_node()) as node:
            for advertisement in _filters(self._outbound):
                await node.advertise(advertisement)
            for subscription in _filters(self._inbound):
                await node.subscribe(subscription)
            nursery.start_soon(self._stay_connected)
            nursery.start_soon(self._synchronize, node)
            nursery.start_soon(self._publish_events, node)
            await self._receive_events(node)

    async def _wait_for_node(self) -> AsyncClient:
        while True:
            node = AsyncClient(self._control, timeout=math.inf, on_lost=self._on_lost)
            try:
                await node.connect()
                return node
            except ClientError as error:
                self._warn(f"waiting for the node: {error}")
            await trio.sleep(RETRY_DELAY)

    def _new_connection(self) -> Connection:
        patterns = list(dict.fromkeys([*self._outbound, *self._inbound]))  # the latter for their retained values
        return Connection(self._address, patterns, self._on_message, self._on_ready, self._warn)

    async def _stay_connected(self) -> None:
        while True:
            try:
                await self._connection.run()
                self._warn(f"the MQTT broker at {self._address} closed the connection; reconnecting")
            except OSError as error:
                self._warn(f"waiting for the MQTT broker at {self._address}: {error.strerror or error}")
            self._connection = self._new_connection()
            self._retained = RetainedValues()
            await trio.sleep(RETRY_DELAY)

    def _on_ready(self) -> None:
        outbound, inbound = (" ".join(patterns) or "nothing" for patterns in (self._outbound, self._inbound))
        self._log(f"bridging {self._address}: {outbound} out to the mesh, {inbound} in from it")
        self._sync_needed.set()

    async def _synchronize(self, node: AsyncClient) -> None:
        """Compare the retained values each time that the broker has sent its own."""
        while True:
            await self._sync_needed.wait()
            self._sync_needed = trio.Event()
            with contextlib.suppress(ClientError):  # the node's return starts another round
                await self._fetch_retained()
                # After a reboot, the broker's old values must not replace newer ones that the node has yet to learn.
                with trio.move_on_after(max(JOIN_TIME - (await node.status())["uptime"], 0)):
                    await self._sync_needed.wait()
                if self._connection.ready and not self._sync_needed.is_set():
                    for message in self._retained.take_missing():
                        self._enqueue(message, stored=True)

    async def _fetch_retained(self) -> None:
        """Forward the node's retained events, which it delivers only to a new subscriber."""
        async with AsyncClient(self._control, reconnect=False) as node:
            for subscription in _filters(self._inbound):
                await node.subscribe(subscription)
            deadline = trio.current_time() + SYNC_TIME
            while event := await node.receive(deadline - trio.current_time()):
                if event.retain and event.recovered:
                    await self._forward(event, node)

    # ---- from the broker into the mesh -----------------------------------------------------------------------------
    def _on_message(self, message: Message) -> None:
        if message.retain:
            self._retained.update(message)
        if message.event is not None or not matches(self._outbound, message.topic):
            return
        if message.retain and not self._connection.ready:
            self._retained.offer(message)
        else:
            self._enqueue(message, stored=False)

    def _enqueue(self, message: Message, stored: bool) -> None:
        if len(message.payload) > protocol.MAX_PAYLOAD:
            self._warn(f"{message.topic}: dropped a message of more than {protocol.MAX_PAYLOAD:,} bytes")
            return
        if self._queued_bytes < MAX_QUEUED_BYTES:
            with contextlib.suppress(trio.WouldBlock):
                self._queue.send_nowait((message, stored))
                self._queued_bytes += len(message.payload)
                return
        self._warn("dropping messages, because the node is away or congested; publish less, or bridge fewer topics")

    async def _publish_events(self, node: AsyncClient) -> None:
        async for (topic, payload, retain, _), stored in self._queued:
            self._queued_bytes -= len(payload)
            attributes = {TOPIC: topic, ORIGIN: str(self._address), **({STORED: True} if stored else {})}
            try:
                await node.publish(attributes, payload, retain=retain, clear=retain and not payload)
            except ClientError as error:
                self._warn(f"{topic}: {error}")
            with trio.move_on_after(MAX_CONGESTION_WAIT):
                while node.congested and (await node.status())["congested"]:
                    await trio.sleep(POLL_INTERVAL)

    # ---- from the mesh to the broker -------------------------------------------------------------------------------
    async def _receive_events(self, node: AsyncClient) -> None:
        reconnects = 0
        while True:
            if event := await node.receive(RETRY_DELAY):
                await self._forward(event, node)
            if not node.connected:
                self._warn("the node went away; waiting for it to return")
            elif node.reconnects > reconnects and self._connection.ready:
                reconnects = node.reconnects
                self._connection.subscribe()  # the node has lost its retained events

    async def _forward(self, event: Received, node: AsyncClient) -> None:
        topic = event.attributes.get(TOPIC)
        if not isinstance(topic, str) or not is_topic(topic):
            self._warn("skipping events whose topic is not valid in MQTT; use text without + and #")
            return
        if not matches(self._inbound, topic):
            return
        while not self._connection.has_room:  # meanwhile, events wait in the node
            await trio.sleep(POLL_INTERVAL if self._connection.ready else RETRY_DELAY)
        message = Message(topic, _payload_of(event), event.retain is not None, event.id)
        own = event.id.startswith(f"{node.node}.") and event.attributes.get(ORIGIN) == str(self._address)
        stored = STORED in event.attributes
        if self._retained.accept(message, own, stored, event.recovered) if message.retain else not own:
            self._connection.publish(message)

    def _on_lost(self, events: int) -> None:
        self._warn("dropped events, because the MQTT broker was away or slow")

    def _warn(self, text: str) -> None:
        if trio.current_time() >= self._warned_at.get(text, -math.inf) + WARNING_INTERVAL:
            self._warned_at.put(text, trio.current_time())
            self._log(text)


def _filters(patterns: Sequence[str]) -> list[str]:
    return [text for pattern in patterns for text in filters_for(pattern)]


def _payload_of(event: Received) -> bytes:
    """Return the MQTT payload. For a native event without one, that is its other attributes as JSON."""
    if event.clear:
        return b""
    others = {name: value for name, value in event.attributes.items() if name != TOPIC}
    if event.payload or ORIGIN in others or not others:
        return event.payload
    return json.dumps(protocol.encode_attributes(others)).encode()
