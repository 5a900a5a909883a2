"""The size and the entries of received events."""

import pytest

from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.strategies.mesh.mpl.header import Header
from roamcast.node.strategies.mesh.mpl.history import MAX_ENTRIES, History, tag_of, wire_size
from roamcast.node.wire.events import MAX_AGE
from tests.node.support.lone_node import LoneNode


@pytest.mark.parametrize("size", [0, 1000])
def test_the_size_bounds_that_of_a_broadcast(size):
    event = LoneNode().event(1, size)
    envelope = wire.StrategyEvent(message_codec.encode(Header(True)), MAX_AGE, event.message)
    assert wire.encoded_size(envelope) <= wire_size(event) < wire.encoded_size(envelope) + 8


def test_a_full_history_forgets_its_oldest_event():
    node = LoneNode()
    history = History()
    for number in range(MAX_ENTRIES + 1):
        history.add(node.event(number), now=number)
    assert [tag_of(node.event(number)) in history.by_tag for number in (0, 1)] == [False, True]
    assert [entry.id.sequence for entry in history.received_since(MAX_ENTRIES - 1)] == [MAX_ENTRIES, MAX_ENTRIES - 1]


def test_the_mean_size_follows_the_latest_events_that_fit_a_datagram():
    node = LoneNode()
    history = History()
    events = [node.event(1, 300), node.event(2, 700), node.event(3, 2000)]
    assert [history.add(event, 0.0).is_large for event in events] == [False, False, True]
    assert history.mean_size == wire_size(node.event(1, 500))
    for number in range(4, 104):
        history.add(node.event(number, 900), 0.0)
    assert history.mean_size == pytest.approx(wire_size(node.event(100, 900)), abs=1)
