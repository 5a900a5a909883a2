"""With `retransmission = false`, events and gossip are sent once, and control messages stay reliable."""

import pytest

from roamcast.node import wire
from roamcast.node.core.link.reliable.segment import DROPPABLE
from roamcast.node.filters import parse
from roamcast.node.types import Peer
from tests.node.support.radio_world import chain


def logged_chain(lose=lambda message: False, **config):
    """Return a chain of three brokers that subscribe to everything. `sent` logs (sender, message) per datagram."""
    world = chain(3, **{"retransmission": False, **config})
    world.sent = []
    world.got = {node: [] for node in range(3)}
    transmit = world.transmit

    def heard(sender, receiver, datagram):
        messages = world.decode(datagram, False).messages
        world.sent += [(sender, message) for message in messages]
        return True if any(map(lose, messages)) else transmit(sender, receiver, datagram)

    world.transmit = heard
    for node, broker in world.brokers.items():
        broker.attach("c", world.got[node].append)
        broker.subscribe("c", "x exists")
    world.run(12.0)
    world.sent.clear()
    return world


def carried(world, kind):
    return [message for _, message in world.sent if type(message) is kind]


def test_events_are_sent_once_without_acks():
    world = logged_chain()
    for k in range(10):
        world.brokers[0].publish("c", {"x": k})
        world.run(0.2)
    world.run(5.0)
    assert [event.attributes["x"] for event in world.got[2]] == list(range(10))
    assert len(carried(world, wire.Once)) == 20, "over two links each"
    assert not [message for message in carried(world, wire.Data) if type(message.message) in wire.EVENTS]
    assert len(carried(world, wire.Ack)) < 10, "nobody acknowledges an event"


@pytest.mark.parametrize("retransmission", [True, False])
def test_lost_frame_loses_the_event_only_without_retransmission(retransmission):
    lost = []

    def first_frame(message):
        """Drop the first transmission of each event on each link."""
        inner = getattr(message, "message", None)
        if type(inner) not in wire.EVENTS or (key := (inner.sequence, inner.hop_count)) in lost:
            return False
        lost.append(key)
        return True

    world = logged_chain(first_frame, retransmission=retransmission)
    for k in range(5):
        world.brokers[0].publish("c", {"x": k})
        world.run(1.0)
    world.run(5.0)
    assert len(world.got[1]) == len(world.got[2]) == (5 if retransmission else 0)
    assert not [record for record in world.records if record["kind"] == "link_lost" and record["t"] > 12.0]


def test_subscriptions_stay_reliable():
    lost = []

    def first_frame(message):
        inner = getattr(message, "message", None)
        if type(inner) is not wire.Sub or inner in lost:
            return False
        lost.append(inner)
        return True

    world = logged_chain(first_frame)
    world.brokers[2].subscribe("c", "y exists")
    world.run(3.0)
    assert lost
    world.brokers[0].publish("c", {"y": 1})
    world.run(1.0)
    assert len(world.got[2]) == 1


def test_fragmented_event_uses_the_channel():
    world = logged_chain()
    world.brokers[0].publish("c", {"x": 1}, bytes(5000))
    world.run(3.0)
    assert [len(event.payload) for event in world.got[2]] == [5000]
    assert not carried(world, wire.Once)
    assert carried(world, wire.ChannelEventFragment)


def test_once_accepts_only_droppable_messages():
    world = logged_chain()
    broker = world.brokers[1]
    link = next(link for link in broker.routing.links if 0 in link[:2])
    dropped = []
    broker.endpoint.dropped = dropped.append
    counter = broker.neighbors._table[0].counter

    def once(message, link_token=link.link_token):
        nonlocal counter
        counter += 1
        broker.datagram_received(wire.encode(Peer(0, 1), counter, [wire.Once(((1, link_token), (7, 9)), message)]))

    once(wire.Sub((parse("z = 1"),), None))
    once(wire.Unsub((parse("x exists").hash,)))
    assert dropped == ["misplaced"] * 2
    assert parse("z = 1").hash not in dict(broker.routing.table)
    once(wire.Event(0, 1, 99, 0.0, 0, {"x": 1}, b""), link_token=12345)
    assert dropped[2:] == ["dead_link"]
    assert not world.got[1]
    once(wire.Event(0, 1, 99, 0.0, 0, {"x": 1}, b""))
    once(wire.Event(0, 1, 99, 0.0, 0, {"x": 1}, b""))
    assert len(world.got[1]) == 1
    assert wire.EVENTS < DROPPABLE


def test_unreliable_queue_is_bounded():
    world = logged_chain(channel_queue=4096)
    for k in range(200):
        world.brokers[0].publish("c", {"x": k}, bytes(100))
    world.run(2.0)
    overflows = [
        record for record in world.records if record["kind"] == "event_dropped" and record["reason"] == "overflow"
    ]
    assert 150 < len(overflows) < 200
    assert len(world.got[2]) == 200 - len(overflows)
