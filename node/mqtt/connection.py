"""One connection to an MQTT 5 broker. Paho speaks the protocol, and trio waits for the socket."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import trio
from paho.mqtt import client as paho
from paho.mqtt.enums import CallbackAPIVersion
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties
from paho.mqtt.reasoncodes import ReasonCode
from paho.mqtt.subscribeoptions import SubscribeOptions

from roamcast.node.host import DaemonError

EVENT_PROPERTY = "roamcast"  # the user property that marks a bridged message, with its event's id
KEEPALIVE = 15  # s
MAX_UNACKNOWLEDGED = 10  # messages
BARRIER = "roamcast/barrier"  # never subscribed


@dataclass(frozen=True)
class BrokerAddress:
    host: str
    port: int
    username: str | None = None
    password: str | None = field(default=None, repr=False)

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"


class Message(NamedTuple):
    topic: str
    payload: bytes
    retain: bool
    event: str | None = None  # the id of the source event, if a bridge published the message


class Connection:
    """Subscribes to `patterns`, and calls `on_message` once per message, even if the patterns overlap.

    The session is clean, so nothing is repeated after a lost connection. `on_ready` is called once the broker has
    sent its retained messages; until then, `ready` is False.
    """

    def __init__(
        self,
        address: BrokerAddress,
        patterns: Sequence[str],
        on_message: Callable[[Message], None],
        on_ready: Callable[[], None],
        warn: Callable[[str], None],
    ) -> None:
        self.ready = False
        self._address = address
        self._patterns = patterns
        self._deliver = on_message
        self._on_ready = on_ready
        self._warn = warn
        self._unacknowledged = 0
        self._polling = trio.CancelScope()
        self._client = client = paho.Client(CallbackAPIVersion.VERSION2, protocol=paho.MQTTv5)
        client.username_pw_set(address.username, address.password)
        client.on_connect = self._on_connack
        client.on_message = self._on_message
        client.on_publish = self._on_puback
        client.on_subscribe = self._on_suback
        client.on_unsubscribe = self._on_unsuback

    @property
    def has_room(self) -> bool:
        return self.ready and self._unacknowledged < MAX_UNACKNOWLEDGED

    async def run(self) -> None:
        """Serve the connection until it ends. Raises OSError if there is no broker, and DaemonError if it refuses."""
        client = self._client
        await trio.to_thread.run_sync(client.connect, self._address.host, self._address.port, KEEPALIVE)
        if not isinstance(stream := client.socket(), socket.socket):
            return
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client.on_socket_register_write = lambda *_: self._polling.cancel()  # paho then writes only in `loop_write`
        try:
            while not (client.loop_read() or client.loop_write() or client.loop_misc()):
                with trio.move_on_after(1) as self._polling:
                    await (trio.lowlevel.wait_writable if client.want_write() else trio.lowlevel.wait_readable)(stream)
        finally:
            self.ready = False
            with stream, contextlib.suppress(OSError):
                client.disconnect()
                client.loop_write()

    def subscribe(self) -> None:
        """Subscribe or resubscribe. The broker then sends its retained messages."""
        self.ready = False
        options = SubscribeOptions(qos=0, noLocal=True, retainAsPublished=True)
        for identifier, pattern in enumerate(self._patterns, 1):
            properties = _properties(PacketTypes.SUBSCRIBE, "SubscriptionIdentifier", identifier)
            self._client.subscribe(pattern, options=options, properties=properties)
        self._client.unsubscribe(BARRIER)  # MQTT does not mark the last retained message, but this reply follows it

    def publish(self, message: Message) -> None:
        self._unacknowledged += 1
        properties = _properties(PacketTypes.PUBLISH, "UserProperty", (EVENT_PROPERTY, message.event))
        self._client.publish(message.topic, message.payload, qos=1, retain=message.retain, properties=properties)

    def _on_connack(self, client: object, data: object, flags: object, reason: ReasonCode, properties: object) -> None:
        if not reason.is_failure:
            self.subscribe()
        elif str(reason) not in ("Server unavailable", "Server busy"):
            raise DaemonError(
                f"{self._address}: the MQTT broker refuses the connection ({reason}); "
                "check --username and --password-file, and that it speaks MQTT 5"
            )

    def _on_suback(self, client: object, data: object, mid: int, reasons: list[ReasonCode], properties: object) -> None:
        if reasons[0].is_failure:
            raise DaemonError(f"{self._address}: the MQTT broker refuses a subscription ({reasons[0]}); check its ACL")

    def _on_unsuback(self, *reply: object) -> None:
        self.ready = True
        self._on_ready()

    def _on_puback(self, client: object, data: object, mid: int, reason: ReasonCode, properties: object) -> None:
        self._unacknowledged -= 1
        if reason.is_failure:
            self._warn(f"the MQTT broker refuses messages ({reason}); check its ACL and limits")

    def _on_message(self, client: object, data: object, message: paho.MQTTMessage) -> None:
        # The broker may send a copy for each matching pattern. Only the copy for the first one counts.
        identifier = min(getattr(message.properties, "SubscriptionIdentifier", [1]))
        if not matches(self._patterns[: identifier - 1], message.topic):
            event = dict(getattr(message.properties, "UserProperty", ())).get(EVENT_PROPERTY)
            self._deliver(Message(message.topic, bytes(message.payload), bool(message.retain), event))


def matches(patterns: Sequence[str], topic: str) -> bool:
    """Return whether any of the patterns matches the topic."""
    return any(paho.topic_matches_sub(pattern, topic) for pattern in patterns)


def _properties(packet_type: int, name: str, value: Any) -> Properties:
    properties = Properties(packet_type)  # type: ignore[no-untyped-call]
    setattr(properties, name, value)
    return properties
