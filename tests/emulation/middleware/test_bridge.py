"""The mapping from events and filters to topics, and the records of deliveries."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from roamcast.emulation.middleware.bridge import Bridge, topic_of, topics_of
from roamcast.node.filters import Constraint, Filter, parse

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
