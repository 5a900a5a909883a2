"""The mapping from events and filters to topics, and the records of deliveries."""

import re
from unittest.mock import Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.emulation.middleware.bridge import Bridge, topic_of, topics_of
from roamcast.node.filters import Constraint, Filter, parse
from roamcast.node.types import EventId

VALUES = st.sampled_from(["", "a/b", "#", "+", "*", "$SYS", "@", "é", 1, 1.0, 0, -0.0, 2.5, 1e20, True, b"\0"])


class Loopback:
    """A bridge with a system that returns each message twice."""

    def __init__(self, delivered=()):
        self.records = []
        self.topics = set()
        self.subscribe = self.topics.add
        self.unsubscribe = self.topics.remove
        self.bridge = Bridge(3, 1, "kind", lambda: 1.0, lambda t, *record: self.records.append(record), delivered)

    def publish(self, topic, message):
        self.bridge.deliver(message)
        self.bridge.deliver(message)

    def call(self, method, *arguments):
        getattr(self.bridge, method)("app", *arguments)
        while not self.bridge.calls.empty():
            self.bridge.calls.get()(self)
        return self.topics


@given(VALUES, VALUES)
def test_a_matching_event_has_a_subscribed_topic(wanted, value):
    subscription = Filter([Constraint("kind", "=", [wanted])])
    assert re.fullmatch(r"[\w.~%-]+", topic_of(value), re.ASCII)
    assert not subscription.matches({"kind": value}) or topic_of(value) in topics_of(subscription, "kind")


@pytest.mark.parametrize("text", ["*", 'room = "a"', 'kind != "a"'])
def test_other_filters_need_all_topics(text):
    assert topics_of(parse(text), "kind") == {None}


def test_a_topic_stays_while_a_filter_needs_it():
    system = Loopback()
    assert system.call("subscribe", 'kind in ["a", "b"]') == {"a", "b"}
    assert system.call("subscribe", 'kind = "a" and value > 1') == {"a", "b"}
    assert system.call("unsubscribe", 'kind in ["a", "b"]') == {"a"}
    assert system.call("subscribe", "value > 5") == {None}
    assert system.call("unsubscribe", "value > 5") == {"a"}


def test_only_matching_new_events_are_delivered():
    system = Loopback(delivered=["3.1.3"])
    system.call("subscribe", 'kind = "a" and value > 1')
    for value in (1, 2, 3):
        system.call("publish", {"kind": "a", "value": value}, b"")
    system.bridge.deliver(b"hello")
    assert [fields["event"] for kind, fields in system.records if kind == "delivered"] == ["3.1.2"]


def test_both_ends_write_the_records_of_a_node_with_the_time_of_the_publication():
    sent, received, delivered = [], [], []
    publisher = Bridge(3, 2, "room", lambda: 10.0, lambda *record: sent.append(record))
    subscriber = Bridge(5, 1, "room", lambda: 12.5, lambda *record: received.append(record))
    subscriber.attach("app", delivered.append)
    wanted = parse("room = 7")
    system = Mock()
    for _ in range(2):
        subscriber.subscribe("app", "room = 7")
        publisher.publish("app", {"kind": "a", "room": 7.0}, b"12345")
        publisher.calls.get()(system)
    (topic, first), (_, second) = (call.args for call in system.publish.call_args_list)

    subscriber.deliver(first)
    for _ in range(2):
        subscriber.unsubscribe("app", "room = 7")
    subscriber.subscribe("app", "*")
    subscriber.close()
    subscriber.deliver(second)

    assert (topic, delivered) == ("7", [EventId(3, 2, 1)])
    assert [(t, kind, fields["event"], fields["bytes"]) for t, kind, fields in sent] == [
        (10.0, "published", event, 5) for event in ("3.2.1", "3.2.2")
    ]
    key = {"client": "app", "hash": wanted.hash.hex()}
    assert received[:-1] == [
        (12.5, "subscribed", key | {"filter": "room = 7", "constraints": wanted.as_record()}),
        (12.5, "delivered", {"client": "app", "event": "3.2.1", "hops": 0, "published": 10.0, "recovered": False}),
        (12.5, "unsubscribed", key),
    ]
