"""One node's answers to summaries and requests. Times are in seconds."""

import pytest

from roamcast.node import wire
from roamcast.node.core.parts import message_codec
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.mpl.header import Header
from roamcast.node.strategies.mesh.mpl.history import tag_of
from roamcast.node.strategies.mesh.mpl.summaries import LARGE
from tests.node.support.lossy_air import event
from tests.node.support.strategies.mesh_node import MeshNode

UPTIME = 20.0


@pytest.fixture
def node():
    node = MeshNode("mpl", neighbors=[1, 2])
    node.run(UPTIME)
    return node


def tag(number):
    return tag_of(Event(event(number), 0.0))


def sent(node, kind, wait):
    node.run(wait)
    return [(round(time - UPTIME, 3), message) for time, message in node.sent if type(message) is kind]


@pytest.mark.parametrize(("span", "delay"), [(4000, 0.12), (0, 0.02)], ids=["summary", "offer"])
def test_the_unknown_events_since_the_start_are_requested_latest_first_once_their_flood_is_over(node, span, delay):
    node.receive_event(1, 1, Header(False))
    tags = b"".join(map(tag, range(1, 6)))
    node.receive(2, wire.MplSummary(span, tags, bytes([1, 19, 21, LARGE | 3, 2])))
    node.receive_event(1, 5, Header(False))
    assert sent(node, wire.MplRequest, 0.15) == [(delay, wire.MplRequest(2, tag(4) + tag(2)))]


def test_a_request_to_another_node_postpones_the_own_one(node):
    node.receive(2, wire.MplSummary(0, tag(1), bytes([1])))
    node.receive(1, wire.MplRequest(2, tag(1)))
    assert sent(node, wire.MplRequest, 0.2) == [(0.17, wire.MplRequest(2, tag(1)))]


def test_a_repair_is_offered_instead_of_flooded_and_sent_on_request_with_its_age(node):
    node.receive_event(1, 1, Header(True), age=1500)
    assert sent(node, wire.MplSummary, 0.5) == [(0.025, wire.MplSummary(0, tag(1), bytes([2])))]
    node.receive(2, wire.MplRequest(0, tag(9) + tag(1)))
    repair = wire.StrategyEvent(message_codec.encode(Header(True)), 2000, event(1)._replace(hop_count=1))
    assert sent(node, wire.StrategyEvent, 0.5) == [(0.5, repair)]


def test_a_new_neighbor_and_a_new_event_each_bring_a_summary_with_the_next_beacon(node):
    for cause in (lambda: node.strategy.neighbor_up(None), lambda: node.receive_event(1, 1, Header(False))):
        summaries = [len(node.strategy.beacon_status()) - 1 for _ in range(8)]
        assert summaries[-1] == 0
        cause()
        assert list(map(type, node.strategy.beacon_status())) == [wire.Neighbors, wire.MplSummary]
