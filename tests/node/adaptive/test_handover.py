"""The flooding of stored events when a node leaves the tree."""

from roamcast.node import wire
from roamcast.node.adaptive import handover
from tests.node.support.adaptive_world import AdaptiveChain, set_trigger


def broadcast_events(network):
    return [record["event"] for record in network.of_kind("event_sent", 0)]


def test_stored_events_are_flooded_once_and_the_latest_first():
    network = AdaptiveChain(1)
    for _ in range(3):
        network.publish(0)
        network.run(1)
    set_trigger(network.brokers[0])
    network.run(10)
    assert broadcast_events(network) == ["0.1.3", "0.1.2", "0.1.1"]


def test_a_full_queue_keeps_the_latest_events(monkeypatch):
    monkeypatch.setattr(handover, "MAX_WAITING", 2)
    network = AdaptiveChain(1)
    broker = network.brokers[0]
    set_trigger(broker)
    network.run(2)
    for sequence in (1, 2, 3):
        broker.routing._route(wire.Event(7, 1, sequence, 0.0, 1, {}, b""), None, published_at=sequence)
    network.run(10)
    assert broadcast_events(network) == ["7.1.3", "7.1.2"]
