"""Overheard events, which are addressed to other nodes."""

import pytest

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.layers.overhearing import HOLD_TIME
from roamcast.node.types import Peer
from roamcast.node.wire.events import size_of
from roamcast.node.wire.options import EventOptions
from tests.node.support.client_world import subscriber
from tests.node.support.radio_world import send_on_link, tree_of

EVENT = wire.Event(9, 1, 1, 0.5, 1, {"kind": "a"}, b"")


def overheard(**config):
    """Let broker 1 of a chain overhear EVENT twice. It and broker 2 have subscribed."""
    world = tree_of((0, 1), (1, 2), **config)
    for node in (1, 2):
        world.brokers[node].attach("s", lambda event: None)
        world.brokers[node].subscribe("s", 'kind = "a"')
    world.run(1.0)
    for _ in range(2):
        world.brokers[0].endpoint.broadcast(wire.Data(((77, 7, 0),), EVENT))
    return world


@pytest.mark.parametrize(("tree_delay", "late"), [(HOLD_TIME / 2, False), (2 * HOLD_TIME, True)])
def test_one_copy_is_delivered_and_the_tree_still_forwards_its_own(tree_delay, late):
    world = overheard()
    world.run(tree_delay)
    send_on_link(world, 0, 1, EVENT)
    world.run(3.0)
    assert [(r["node"], r["recovered"]) for r in world.of_kind("delivered")] == [(1, late), (2, False)]


@pytest.mark.parametrize(
    "config",
    [{"overhearing": False}, {"order": "fifo"}, {"recovery": "push"}, {"signatures": True, "secret": "emulated"}],
    ids=["off", "ordered", "recovery", "unsigned"],
)
def test_some_settings_disable_delivery_of_overheard_events(config):
    world = overheard(**config)
    world.run(3.0)
    assert not world.of_kind("delivered")


def test_each_burst_of_overheard_events_finds_the_same_room(monkeypatch):
    monkeypatch.setattr(capacity, "OVERHEARD_BYTES", 3 * size_of(EVENT))
    world = overheard()
    world.run(2 * HOLD_TIME)
    for first in (10, 20, 30):
        world.records.clear()
        for sequence in range(first, first + 5):
            world.brokers[0].endpoint.broadcast(wire.Data(((77, 7, 0),), EVENT._replace(sequence=sequence)))
        world.run(2 * HOLD_TIME)
        assert len(world.of_kind("delivered", 1)) == 3


def test_an_overheard_late_event_reaches_only_a_client_that_had_subscribed_at_its_publication():
    world, broker = subscriber()  # subscribed two seconds ago
    for number, age in [(1, 2500), (2, 1500)]:
        late = wire.Late(age, EVENT._replace(sequence=number, attributes={"n": number}))
        broker.datagram_received(wire.encode(Peer(9, 1), number, (wire.Data(((77, 7, number),), late),)))
    world.run(2 * HOLD_TIME)
    assert world.numbers(0) == [2]


def test_an_overheard_event_waits_one_second_for_the_tree_and_a_retained_one_is_left_to_carrying():
    world, broker = subscriber()
    for number, options in [(1, EventOptions(retain="a")), (2, EventOptions(lifetime=60))]:
        event = EVENT._replace(sequence=number, attributes={"n": number}, options=options.encode())
        broker.datagram_received(wire.encode(Peer(9, 1), number, (wire.Data(((77, 7, number),), event),)))
    start = world.time
    world.run(3)
    assert [(record["event"], record["t"] - start) for record in world.of_kind("delivered")] == [("9.1.2", 1.0)]
