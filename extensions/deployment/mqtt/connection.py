"""One connection to an MQTT 5 broker. Paho speaks the protocol, and trio waits for the socket."""

import contextlib
import ipaddress
import math
import socket
import ssl
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import lru_cache, partial
from typing import Any, NamedTuple

import trio
from paho.mqtt import client as paho
from paho.mqtt.enums import CallbackAPIVersion
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties
from paho.mqtt.reasoncodes import ReasonCode
from paho.mqtt.subscribeoptions import SubscribeOptions

from roamcast.extensions.deployment.mqtt.message import PROPERTIES, Message
from roamcast.node.host import DaemonError

MARK_PROPERTY = "roamcast"  # the user property that holds `Message.mark`
LATE_PROPERTY = "roamcast-late"  # the user property that is "true" for `Message.late`
KEEPALIVE = 15  # s
SESSION_EXPIRY = 7 * 86400  # s
RECEIVE_MAXIMUM = 10_000  # messages that the broker may send ahead of their acknowledgements
PUBLISH_OVERHEAD = 9  # bytes of a packet besides its topic, properties and payload, at most
BARRIER = "roamcast/barrier"  # never subscribed
# A session publishes on this topic, for standbys only. Messages that follow the PUBACK reached the broker after
# that publication, which bounds their age however long they have waited in the broker or in the socket. A barrier would
# serve too, but Mosquitto counts it as a change to save.
WATERMARK = "$roamcast/watermark"
RELAY_WATERMARK = f"{WATERMARK}/relay"
# This many seconds pass between two such publications, and a message may seem older by as much.
WATERMARK_INTERVAL = 0.25
MAX_PACKET_ID = 65_535
# Mosquitto discards packets of any kind, replies too, while `max_queued_messages` wait for a client's socket.
REPEAT_INTERVAL = 2.0  # s after which an unanswered request is sent again
REPLY_TIMEOUT = 60.0  # s after which an unanswered request ends the connection

type Acknowledge = Callable[[], None]


@dataclass(frozen=True)
class BrokerAddress:
    host: str
    port: int
    username: str | None = None
    password: str | None = field(default=None, repr=False)
    tls: ssl.SSLContext | None = None

    def __str__(self) -> str:
        return f"{self.host}:{self.port}"


class Session(NamedTuple):
    """A persistent session, for which the broker queues messages between connections (MQTT 5.0, section 4.1).

    `on_message` gets each new message once, even if the patterns overlap, but not those of this connection. A message
    with QoS 1 comes with a function; unless that is called, the next connection gets the message again.
    An empty pattern only keeps the subscription identifiers of the later ones.

    `claim` returns the payload of each watermark. `on_skip` is called if packet ids are missing before a message.
    Mosquitto numbers a message before it queues it, so there each of those is a message that it has dropped.

    A session without a `will` is a relay's. It ends with its connection, and other bridges do not get its watermarks.
    """

    client_id: str
    patterns: Sequence[str]
    will: Message | None
    on_message: Callable[[Message, Acknowledge | None], None]
    claim: Callable[[], bytes]
    on_skip: Callable[[], None]


class Connection:
    """A connection with a `session`, or else one for `read` under `client_id`. Both can publish and watch.

    `warn` takes lines for the operator. `on_drop` gets each published message that the broker does not take, with the
    reason "too_large" or "refused".

    Attributes:
        is_local: Whether the broker runs on this host.
        watermark: The time (s) at which the latest answered watermark was sent, or else the connection began.
    """

    def __init__(
        self,
        address: BrokerAddress,
        warn: Callable[[str], None],
        on_drop: Callable[[Message, str], None],
        session: Session | None = None,
        client_id: str = "",
    ) -> None:
        self.is_local = True
        self.watermark = -math.inf
        self.session_present = False
        self.in_flight: dict[int, Message] = {}  # published with QoS 1 and not yet acknowledged, by packet id
        self._address = address
        self._warn = warn
        self._on_drop = on_drop
        self._session = session
        self._accepted = False
        self._is_closed = False
        self._flushing = trio.lowlevel.ParkingLot()
        self._max_packet = math.inf  # bytes
        self._received: deque[int] = deque()  # packet ids, which must be acknowledged in this order
        self._handled: set[int] = set()
        self._optional: set[int | None] = set()  # the packet ids of subscriptions that the broker may refuse
        self._stored: dict[str, Message] = {}
        self._stored_at = -math.inf  # s at which a retained message last arrived; a slow link can take long for all
        self._replies: dict[int, trio.Event] = {}  # for the unanswered UNSUBSCRIBE packets, by packet id
        self._watchers: list[tuple[Sequence[str], Callable[[Message], None]]] = []
        self._claims: list[bytes] = []  # the payloads of other bridges' watermarks
        self._packet_id: int | None = None  # of the latest message with QoS 1
        self._acknowledged_at = 0.0  # s at which `in_flight` last shrank at its head, or was empty
        self._watermarks: dict[int, float] = {}  # s at which the unanswered ones were sent, by packet id
        self._is_persistent = session is not None and session.will is not None
        self._polling = trio.CancelScope()
        client_id = session.client_id if session else client_id
        self._client = client = paho.Client(
            CallbackAPIVersion.VERSION2, client_id, protocol=paho.MQTTv5, manual_ack=True
        )
        client.username_pw_set(address.username, address.password)
        if address.tls is not None:
            client.tls_set_context(address.tls)
        if session is not None and session.will is not None:
            client.will_set(session.will.topic, session.will.payload, qos=1, retain=session.will.retain)
        client.on_connect = self._on_connack
        client.on_message = self._on_message
        client.on_publish = self._on_puback
        client.on_subscribe = self._on_suback
        client.on_unsubscribe = self._on_unsuback

    async def run(self, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Connect, and serve until cancelled. Raises OSError if the broker is away, and DaemonError if it refuses."""
        client = self._client
        self.watermark = trio.current_time()
        stream = await self._connect()
        client.on_socket_register_write = lambda *_: self._polling.cancel()  # paho then writes only in `loop_write`
        try:
            while not client.is_connected():
                await self._step(stream)
            task_status.started()
            watermark_at = -math.inf if self._session else math.inf
            topic = WATERMARK if self._is_persistent else RELAY_WATERMARK
            while True:
                if self._session and trio.current_time() >= watermark_at:
                    self._watermarks[client.publish(topic, self._session.claim(), qos=1).mid] = trio.current_time()
                    watermark_at = trio.current_time() + WATERMARK_INTERVAL
                await self._step(stream, watermark_at)
                if self.in_flight and trio.current_time() > self._acknowledged_at + REPLY_TIMEOUT:
                    raise _no_reply()
        finally:
            self._is_closed = True
            self._flushing.unpark_all()
            with stream, contextlib.suppress(OSError):
                client.disconnect(ReasonCode(PacketTypes.DISCONNECT, "Disconnect with will message"))
                client.loop_write()

    async def _connect(self) -> socket.socket:
        address = self._address
        expiry = SESSION_EXPIRY if self._is_persistent else 0
        properties = _properties(PacketTypes.CONNECT, SessionExpiryInterval=expiry, ReceiveMaximum=RECEIVE_MAXIMUM)
        connect = partial(self._client.connect, clean_start=not self._is_persistent, properties=properties)
        try:
            await trio.to_thread.run_sync(connect, address.host, address.port, KEEPALIVE)
        except ssl.SSLCertVerificationError as error:
            raise DaemonError(
                f"{address}: the MQTT broker's certificate is not trusted ({error.verify_message}); "
                "check --cafile, the host name and this host's date"
            ) from None
        if not isinstance(stream := self._client.socket(), socket.socket):
            raise self._closed_error()
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.is_local = ipaddress.ip_address(stream.getpeername()[0]).is_loopback
        return stream

    async def _step(self, stream: socket.socket, deadline: float = math.inf) -> None:
        client = self._client
        with trio.move_on_at(min(deadline, trio.current_time() + 1)) as self._polling:
            if client.want_write():
                await trio.lowlevel.wait_writable(stream)
            elif not (isinstance(stream, ssl.SSLSocket) and stream.pending()):  # decrypted, but not yet read
                await trio.lowlevel.wait_readable(stream)
        # Paho writes each packet by itself. With the cork, the broker wakes once for all of them.
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        if client.loop_read() or client.loop_write() or client.loop_misc() or client.socket() is None:
            raise self._closed_error()
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        # Mosquitto uses Nagle's algorithm, so a delayed TCP acknowledgement would hold up its PUBACK for 40 ms.
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)

    def _closed_error(self) -> OSError:
        advice = "" if self._accepted else "; check whether it needs TLS or a client certificate"
        return ConnectionError(f"it closed the connection{advice}")

    async def flush(self) -> None:
        """Wait until `in_flight` is empty, or the connection has ended."""
        while self.in_flight and not self._is_closed:
            await self._flushing.park()

    async def barrier(self) -> None:
        """Wait until the broker has handled all packets so far, and its answers have arrived."""
        await self.unsubscribe([BARRIER])

    async def listen(self, seconds: float) -> list[bytes]:
        """Return the payloads of the watermarks that bridges publish in this time. Call this without a session."""
        self._claims = []
        self._client.subscribe(WATERMARK, options=SubscribeOptions(qos=0, noLocal=True))
        await self.barrier()
        await trio.sleep(seconds)
        await self.unsubscribe([WATERMARK])
        return self._claims

    def watch(self, patterns: Sequence[str], on_message: Callable[[Message], None]) -> None:
        """Pass on the retained messages that match, and the later ones of other connections, with QoS 0."""
        self._watchers.append((patterns, on_message))
        _, packet_id = self._client.subscribe([(pattern, SubscribeOptions(noLocal=True)) for pattern in patterns])
        self._optional.add(packet_id)

    def subscribe(self, pattern: str) -> None:
        """Add a pattern that overlaps no other to the session."""
        self._optional.add(self._client.subscribe(pattern, qos=1)[1])

    async def read(self, patterns: Sequence[str]) -> dict[str, Message]:
        """Return the broker's retained messages that match, by topic. The broker may cut the answer short."""
        self._stored = {}
        self._client.subscribe([(pattern, SubscribeOptions(qos=0)) for pattern in patterns])
        await self.unsubscribe(patterns)  # MQTT does not mark the last retained message, but this reply follows it
        return self._stored

    async def unsubscribe(self, patterns: Sequence[str]) -> None:
        """End subscriptions, and wait for the reply. Raises OSError if none comes."""
        replied = trio.Event()
        asked_at = trio.current_time()
        while not replied.is_set():
            if trio.current_time() > max(asked_at, self._stored_at) + REPLY_TIMEOUT:
                raise _no_reply()
            _, packet_id = self._client.unsubscribe(list(patterns))
            self._replies[packet_id or 0] = replied
            with trio.move_on_after(REPEAT_INTERVAL):
                await replied.wait()

    def publish(self, message: Message, qos: int = 1) -> None:
        """Queue a message for the broker, unless it exceeds the broker's limit."""
        values = dict(message.properties)
        pairs = [tuple(pair) for pair in values.pop("UserProperty", ())]
        if message.mark is not None:
            pairs.append((MARK_PROPERTY, message.mark))
        if message.late:
            pairs.append((LATE_PROPERTY, "true"))
        if pairs:
            values["UserProperty"] = pairs
        if expiry := message.expiry(trio.current_time()):
            values["MessageExpiryInterval"] = expiry
        properties = _properties(PacketTypes.PUBLISH, **values) if values else None
        if self._max_packet < math.inf and _packet_size(message, properties) > self._max_packet:
            self._drop(message, "too_large", f"dropped a message above the MQTT broker's {self._max_packet:,} bytes")
            return
        sent = self._client.publish(message.topic, message.payload, qos, message.retain, properties)
        if not self.in_flight:
            self._acknowledged_at = trio.current_time()
        if qos:
            self.in_flight[sent.mid] = message

    def _drop(self, message: Message, reason: str, warning: str) -> None:
        self._warn(f"{message.topic}: {warning}")
        self._on_drop(message, reason)

    def _on_connack(
        self, client: object, data: object, flags: paho.ConnectFlags, reason: ReasonCode, properties: object
    ) -> None:
        if str(reason) in ("Server unavailable", "Server busy"):
            raise ConnectionError(str(reason))
        if reason.is_failure:
            raise DaemonError(
                f"{self._address}: the MQTT broker refuses the connection ({reason}); "
                "check --username and --password-file, and that it speaks MQTT 5"
            )
        self._accepted = True
        self.session_present = flags.session_present
        self._max_packet = getattr(properties, "MaximumPacketSize", math.inf)
        options = SubscribeOptions(
            qos=1, noLocal=True, retainAsPublished=True, retainHandling=SubscribeOptions.RETAIN_DO_NOT_SEND
        )
        if self._session:
            for identifier, pattern in enumerate(self._session.patterns, 1):
                numbered = _properties(PacketTypes.SUBSCRIBE, SubscriptionIdentifier=identifier)
                if pattern:
                    self._client.subscribe(pattern, options=options, properties=numbered)

    def _on_suback(self, client: object, data: object, mid: int, reasons: list[ReasonCode], properties: object) -> None:
        for reason in reasons:
            if reason.is_failure and mid not in self._optional:
                raise DaemonError(f"{self._address}: the MQTT broker refuses a subscription ({reason}); check its ACL")

    def _on_unsuback(self, client: object, data: object, mid: int, reasons: object, properties: object) -> None:
        if mid in self._replies:
            self._replies.pop(mid).set()

    def _on_puback(self, client: object, data: object, mid: int, reason: ReasonCode, properties: object) -> None:
        self.watermark = self._watermarks.pop(mid, self.watermark)
        self._flushing.unpark_all()
        if mid == next(iter(self.in_flight), None):
            self._acknowledged_at = trio.current_time()
        if (message := self.in_flight.pop(mid, None)) and reason.is_failure:
            self._drop(message, "refused", f"the MQTT broker refuses messages ({reason}); check its ACL and limits")

    def _on_message(self, client: object, data: object, packet: paho.MQTTMessage) -> None:
        if packet.retain:
            self._stored_at = trio.current_time()
        for patterns, on_message in self._watchers:
            if matches(patterns, packet.topic):
                on_message(_decode(packet))
                return
        if self._session is None:
            if packet.topic == WATERMARK:
                self._claims.append(bytes(packet.payload))
            elif packet.retain:  # without "retain as published", only stored messages have the flag
                self._stored[packet.topic] = _decode(packet)
            return
        acknowledge = None
        if packet.qos:
            if self._packet_id is not None and packet.mid != self._packet_id % MAX_PACKET_ID + 1:
                self._session.on_skip()
            self._packet_id = packet.mid
            self._received.append(packet.mid)
            acknowledge = partial(self._acknowledge, packet.mid)
        # The broker may send a copy for each matching pattern. Only the copy for the first one counts.
        identifier = min(getattr(packet.properties, "SubscriptionIdentifier", [1]))
        if not matches(self._session.patterns[: identifier - 1], packet.topic):
            self._session.on_message(_decode(packet)._replace(queued_at=self.watermark), acknowledge)
        elif acknowledge is not None:
            acknowledge()

    def _acknowledge(self, packet_id: int) -> None:
        self._handled.add(packet_id)
        while self._received and self._received[0] in self._handled:
            self._handled.remove(self._received[0])
            self._client.ack(self._received.popleft(), qos=1)


_matches = lru_cache(maxsize=256)(paho.topic_matches_sub)  # which builds a trie for each call


def matches(patterns: Sequence[str], topic: str) -> bool:
    """Return whether any of the patterns matches the topic."""
    return any(_matches(pattern, topic) for pattern in patterns if pattern)


def _no_reply() -> OSError:
    return TimeoutError(f"it has not answered for {REPLY_TIMEOUT:g} s")


def _decode(packet: paho.MQTTMessage) -> Message:
    values = {name: getattr(packet.properties, name) for name in PROPERTIES if hasattr(packet.properties, name)}
    if "CorrelationData" in values:  # paho gives a view of its buffer
        values["CorrelationData"] = bytes(values["CorrelationData"])
    pairs = values.pop("UserProperty", ())
    if others := [[name, value] for name, value in pairs if name not in (MARK_PROPERTY, LATE_PROPERTY)]:
        values["UserProperty"] = others
    expires_at = trio.current_time() + getattr(packet.properties, "MessageExpiryInterval", math.inf)
    mark = dict(pairs).get(MARK_PROPERTY)
    return Message(packet.topic, bytes(packet.payload), bool(packet.retain), mark, values, expires_at)


def _packet_size(message: Message, properties: Any) -> int:
    packed = properties.pack() if properties else b"\0"
    return PUBLISH_OVERHEAD + len(message.topic.encode()) + len(packed) + len(message.payload)


def _properties(packet_type: int, **values: Any) -> Properties:
    properties = Properties(packet_type)  # type: ignore[no-untyped-call]
    for name, value in values.items():
        setattr(properties, name, value)
    return properties
