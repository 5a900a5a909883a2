"""An MQTT application message with its properties (MQTT 5.0, section 3.3.2.3), and its form as an event."""

import json
import math
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from roamcast.extensions.deployment.mqtt.gateways.numbering import NUMBER, SERVER, Run
from roamcast.extensions.deployment.mqtt.topics import TOPIC, is_text, is_topic
from roamcast.node.client.received import Received
from roamcast.node.filters.language import MAX_VALUE
from roamcast.node.host.control import protocol
from roamcast.node.wire.options import BEST_EFFORT, VERSION

ORIGIN = "mqtt"  # attribute: the broker's address
EXPIRY = "mqtt_expiry"  # attribute: s from the event's publication
DROPPED = "mqtt_dropped"  # attribute: the reason for which the event only stands in for a message
STRIPPED = "mqtt_stripped"  # attribute: true if the message has lost its properties
TIMESTAMP = "mqtt_time"  # attribute: microseconds since its host booted, unique among a bridge's messages with QoS 0
PREDECESSOR = "mqtt_after"  # attribute: the fields of a `Predecessor`
PATTERN = "mqtt_topics"  # attribute, in place of the topic: the pattern of the messages that a broker has lost
BACKLOG = "mqtt_backlog"  # attribute: true if the message has waited for the end of an outage
UPLINK = "mqtt_uplink"  # attribute: true if the message's broker has a bridge of its own
COPY = "mqtt_copy"  # attribute, in place of the topic: that of a gateway's copy which only bridges should get
AGE = "mqtt_age"  # attribute of a gateway's copy: s from the original to the copy
MAX_EXPIRY = 2**32 - 1
# A message with QoS 0 takes at most this many seconds from one broker to another, which covers a repair.
BEST_EFFORT_LIFETIME = 3.0


def _is_pairs(value: object) -> bool:
    return isinstance(value, list) and all(
        isinstance(pair, list) and len(pair) == 2 and all(map(is_text, pair)) for pair in value
    )


# By paho's name: the attribute, and a check. A broker disconnects a client that sends an invalid property.
PROPERTIES: dict[str, tuple[str, Callable[[Any], bool]]] = {
    "PayloadFormatIndicator": ("mqtt_payload_format", lambda value: type(value) is int and value in (0, 1)),
    "ContentType": ("mqtt_content_type", is_text),
    "ResponseTopic": ("mqtt_response_topic", lambda value: isinstance(value, str) and is_topic(value)),
    "CorrelationData": ("mqtt_correlation_data", lambda value: isinstance(value, bytes)),
    "UserProperty": ("mqtt_user_properties", _is_pairs),
}


class Predecessor(NamedTuple):
    """The message that a message with QoS 0 should not overtake (ordering.py)."""

    timestamp: int  # µs
    wait: int  # ms for which the receiver waits at most
    topic: str  # empty if both messages have the same


class Message(NamedTuple):
    """A message. A retained one without a payload deletes its topic's value."""

    topic: str
    payload: bytes
    retain: bool
    mark: str | None = None  # set by a bridge: the version of a retained value, or else the event's id
    properties: Mapping[str, Any] = {}  # with keys of PROPERTIES
    expires_at: float = math.inf  # s
    stale_at: float = math.inf  # s after which the message is discarded; only with QoS 0, and if not retained
    dropped: str | None = None  # the reason for which the publisher's bridge has sent only the topic
    event: str | None = None  # the id of the event that has brought the message
    late: bool = False  # later messages of its host may have arrived first
    queued_at: float = math.inf  # s; the local broker got a message with QoS 0 no earlier than this
    is_stripped: bool = False  # its properties were too large for an event
    is_pattern: bool = False  # the message stands in for lost ones, whose pattern is `topic`
    is_backlog: bool = False  # it has waited for the end of an outage
    has_uplink: bool = False  # its first broker has a bridge of its own
    run: Run | None = None  # set by a gateway; a mark has nothing else
    numbered_at: float = math.inf  # s; only for a copy from the server's journal
    is_hidden: bool = False  # a copy that the programs in the mesh have had

    @property
    def version(self) -> int:
        """The version, or 0 if there is none."""
        return int(self.mark) if self.mark and self.mark.isdecimal() else 0

    @property
    def is_best_effort(self) -> bool:
        return self.stale_at < math.inf

    @property
    def has_qos_0(self) -> bool:
        """Whether the message keeps its place among the others with QoS 0, which a retained one does too."""
        return self.is_best_effort or self.queued_at < math.inf

    def expiry(self, now: float) -> int | None:
        """Return the remaining Message Expiry Interval (s), if there is one."""
        return None if self.expires_at == math.inf else min(max(math.ceil(self.expires_at - now), 1), MAX_EXPIRY)


def placeholder(message: Message, reason: str) -> Message:
    """Return the message that stands in for a dropped one, with its topic and its number."""
    topic = message.topic.encode()[:MAX_VALUE].decode(errors="ignore")
    return Message(
        topic,
        b"",
        retain=False,
        dropped=reason,
        is_pattern=message.is_pattern,
        run=message.run,
        numbered_at=message.numbered_at,
        is_hidden=message.is_hidden,
    )


def attributes_of(message: Message, origin: str, now: float) -> dict[str, object]:
    """Return the attributes of the event for a message of the broker `origin`."""
    attributes = _subject_of(message)
    attributes[ORIGIN] = origin
    if message.run is not None and not message.retain:  # versions order the retained values
        attributes[NUMBER] = str(message.run)
    age = max(now - message.numbered_at, 0)
    if message.numbered_at < math.inf:
        attributes[AGE] = round(age)
    if message.version:
        attributes[VERSION] = message.version
    if expiry := message.expiry(now):
        attributes[EXPIRY] = expiry
    if message.is_best_effort:
        attributes[BEST_EFFORT] = True
    if message.dropped:
        attributes[DROPPED] = message.dropped
    if message.is_stripped:
        attributes[STRIPPED] = True
    if message.is_backlog or age >= BEST_EFFORT_LIFETIME:
        attributes[BACKLOG] = True
    if message.has_uplink:
        attributes[UPLINK] = True
    return attributes | {PROPERTIES[name][0]: value for name, value in message.properties.items()}


def _subject_of(message: Message) -> dict[str, object]:
    """Return the attributes by which subscriptions match a message."""
    if message.is_pattern:
        return {PATTERN: message.topic}
    if message.run is not None and not message.topic:
        return {SERVER: message.run.server}
    if message.run is not None and message.is_hidden:
        return {SERVER: message.run.server, COPY: message.topic}
    return {TOPIC: message.topic}


def message_of(event: Received, now: float) -> Message:
    """Return the message for an event whose topic is text. Attributes that make no valid property are ignored."""
    attributes = event.attributes
    version = attributes.get(VERSION)
    expiry = attributes.get(EXPIRY)
    dropped = attributes.get(DROPPED)
    is_best_effort = attributes.get(BEST_EFFORT) is True and event.retain is None
    return Message(
        attributes[TOPIC],
        _payload_of(event),
        event.retain is not None,
        str(version) if event.retain and type(version) is int else event.id,
        {name: attributes[key] for name, (key, is_valid) in PROPERTIES.items() if is_valid(attributes.get(key))},
        now - event.age + expiry if type(expiry) is int else math.inf,
        stale_at=now - event.age + BEST_EFFORT_LIFETIME if is_best_effort else math.inf,
        dropped=dropped if isinstance(dropped, str) else None,
        event=event.id,
        late=event.late,
        is_stripped=attributes.get(STRIPPED) is True,
        has_uplink=attributes.get(UPLINK) is True,
    )


def publisher_of(event: Received) -> int:
    """Return the id of the node that has published an event."""
    return int(event.id.partition(".")[0])


def timestamp_of(event: Received) -> int | None:
    """Return the timestamp (µs) that the publisher's bridge has given an event, if any."""
    timestamp = event.attributes.get(TIMESTAMP)
    return timestamp if type(timestamp) is int and timestamp > 0 else None


def predecessor_of(event: Received) -> Predecessor | None:
    """Return the predecessor that an event names, if that attribute is valid."""
    fields = event.attributes.get(PREDECESSOR)
    if isinstance(fields, list) and list(map(type, fields)) == [int, int, str]:
        return Predecessor(*fields)
    return None


def _payload_of(event: Received) -> bytes:
    """Return the MQTT payload. For a native event without one, that is its other attributes as JSON."""
    if event.clear:
        return b""
    others = {name: value for name, value in event.attributes.items() if name not in (TOPIC, BEST_EFFORT)}
    if event.payload or ORIGIN in others or not others:
        return event.payload
    return json.dumps(protocol.encode_attributes(others)).encode()
