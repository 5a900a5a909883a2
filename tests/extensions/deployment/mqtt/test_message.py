"""A message as an event, and back, between two hosts whose clocks are far apart. Times are in seconds."""

import json
import math

import pytest

from roamcast.extensions.deployment.mqtt.message import (
    EXPIRY,
    MAX_EXPIRY,
    PREDECESSOR,
    TIMESTAMP,
    Message,
    Predecessor,
    attributes_of,
    message_of,
    predecessor_of,
    timestamp_of,
)
from roamcast.extensions.deployment.mqtt.notices import Notices
from roamcast.node.client.received import Received
from roamcast.node.layers.durable.program import Gap

SENDER_TIME, RECEIVER_TIME = 500.0, 90_000.0
PROPERTIES = {
    "PayloadFormatIndicator": 1,
    "ContentType": "text/plain",
    "ResponseTopic": "reply",
    "CorrelationData": b"\xff",
    "UserProperty": [["a", "1"], ["a", "2"]],
}


def event(attributes, payload=b"x", **fields):
    return Received("1.2.3", {"topic": "t", **attributes}, payload, 1, 0.0, **fields)


def crossed(message, **fields):
    return message_of(event(attributes_of(message, "broker", SENDER_TIME), message.payload, **fields), RECEIVER_TIME)


def test_a_message_keeps_its_properties_and_what_remains_of_its_lifetimes():
    message = Message("t", b"x", False, None, PROPERTIES, SENDER_TIME + 59.5, stale_at=SENDER_TIME + 3)
    assert crossed(message, age=2.0, late=True) == message._replace(
        mark="1.2.3", event="1.2.3", late=True, expires_at=RECEIVER_TIME + 58, stale_at=RECEIVER_TIME + 1
    )


def test_a_retained_value_keeps_its_version_and_never_goes_stale():
    arrived = crossed(Message("t", b"x", True, "77", stale_at=SENDER_TIME), retain="t", age=100.0)
    assert (arrived.retain, arrived.version, arrived.stale_at, arrived.expires_at) == (True, 77, math.inf, math.inf)


@pytest.mark.parametrize(("remaining", "interval"), [(-5, 1), (0.2, 1), (7.1, 8), (1e12, MAX_EXPIRY), (math.inf, None)])
def test_an_expiry_is_rounded_up_and_is_never_zero(remaining, interval):
    assert Message("t", b"", False, expires_at=SENDER_TIME + remaining).expiry(SENDER_TIME) == interval


def test_attributes_that_would_make_the_broker_disconnect_are_no_properties():
    invalid = {
        "mqtt_payload_format": 2,
        "mqtt_content_type": "\0",
        "mqtt_response_topic": "a/#",
        "mqtt_correlation_data": "text",
        "mqtt_user_properties": [["a"]],
        EXPIRY: "soon",
    }
    message = message_of(event(invalid), RECEIVER_TIME)
    assert (message.properties, message.expires_at) == ({}, math.inf)


@pytest.mark.parametrize(
    ("attributes", "fields", "payload"),
    [({"n": 1}, {}, b'{"n": 1}'), ({}, {}, b""), ({"mqtt": "broker"}, {}, b""), ({"n": 1}, {"clear": True}, b"")],
)
def test_only_a_programs_empty_event_gets_its_attributes_as_payload(attributes, fields, payload):
    assert message_of(event(attributes, b"", **fields), RECEIVER_TIME).payload == payload


def test_a_timestamp_and_a_predecessor_count_only_in_their_exact_form():
    assert [timestamp_of(event({TIMESTAMP: value})) for value in (5, 0, 5.0, True)] == [5, None, None, None]
    forms = [5, 6, "t"], [5, 6], [5, "6", "t"], 5
    assert [predecessor_of(event({PREDECESSOR: form})) for form in forms] == [Predecessor(5, 6, "t"), None, None, None]


def test_only_expired_messages_of_one_publisher_and_topic_share_a_notice():
    notices = Notices()
    notices.add_gap(Gap(publisher=4, after=None, before="4.1.9", reason="timeout"))
    for event_id, topic, reason in [
        ("1.7.10", "a", "expired"),
        ("1.7.11", "b", "expired"),
        ("2.7.12", "a", "expired"),
        ("1.7.13", "a", "expired"),
        ("1.7.20", "a", "refused"),
        ("1.7.21", "a", "refused"),
        (None, "a", "refused"),
    ]:
        notices.add_drop(Message(topic, b"", False, event=event_id), reason)
    messages = notices.take()
    assert [tuple(json.loads(message.payload).values()) for message in messages] == [
        (4, None, "4.1.9", "timeout"),
        (1, "1.7.9", "1.7.14", "expired", "a"),
        (1, "1.7.10", "1.7.12", "expired", "b"),
        (2, "2.7.11", "2.7.13", "expired", "a"),
        (1, "1.7.19", "1.7.21", "refused", "a"),
        (1, "1.7.20", "1.7.22", "refused", "a"),
    ]
    assert messages[0].topic == "roamcast/bridge/4/gap"
    assert not notices
