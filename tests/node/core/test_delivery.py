"""Which events reach a client, whichever protocol has brought them."""

from itertools import product

import pytest

from roamcast.node import wire
from roamcast.node.core.base import capacity
from roamcast.node.core.roaming.previous_brokers import PreviousBroker
from roamcast.node.core.roaming.session import Session
from roamcast.node.core.routing.duplicates import WINDOW
from roamcast.node.filters import parse
from roamcast.node.types import Peer
from roamcast.node.wire.options import EventOptions
from tests.node.support.client_world import ClientWorld, subscriber
from tests.node.support.lossy_air import event
from tests.node.support.radio_world import send_on_link

PEER = Peer(1, 1)
SIGNED = {"secret": "emulated", "signatures": True}


def with_options(**options):
    return event(1)._replace(options=EventOptions(**options).encode())


@pytest.mark.parametrize(
    ("options", "published_at", "delivered"),
    [
        ({}, 3, True),
        ({}, 0, False),
        ({"lifetime": 9}, 0, False),
        ({"retain": "a"}, 0, True),
        ({"lifetime": 1}, 3, True),
        ({"lifetime": 1}, 2.9, False),
        ({"lifetime": 1}, None, True),
    ],
)
def test_a_late_event_must_be_unexpired_and_retained_or_newer_than_the_subscription(options, published_at, delivered):
    world, broker = subscriber()
    assert not broker.deliver("unknown", with_options(**options), published_at)
    assert broker.deliver("c", with_options(**options), published_at) == delivered
    assert [record["recovered"] for record in world.of_kind("delivered")] == [published_at is not None] * delivered


@pytest.mark.parametrize(("options", "delivered"), [({}, False), ({"retain": "a"}, True)])
def test_only_a_retained_value_comes_again_after_a_restart(options, delivered):
    world, broker = subscriber()
    assert broker.deliver("c", with_options(**options))
    world.stop(0)
    world.boot(0)
    world.subscribe(0)
    assert world.brokers[0].deliver("c", with_options(**options)) == delivered


def test_backfill_that_understates_its_age_is_not_delivered_again_after_a_restart():
    world = ClientWorld(2, (0, 1), strategy="subscription")
    world.subscribe(1)
    world.run(8)
    world.publish(0, 1)
    world.run(0.1)
    world.crash(1)
    world.boot(1)
    world.subscribe(1)
    world.run(8)
    [stored] = world.brokers[0].store
    # The first event is 8.1 s old, but an age leaves out the time in queues.
    newer = stored.event._replace(sequence=2, published=stored.event.published + 0.2, attributes={"n": 2})
    send_on_link(world, 0, 1, wire.Late(7500, stored.event), wire.Late(7900, newer))
    world.run(1)
    assert world.numbers(1) == [1, 2]


@pytest.mark.parametrize(
    ("message", "config", "delivered"),
    [
        (event(1), {}, True),
        (wire.Late(1000, event(1)), {}, True),
        (wire.Late(4000, event(1)), {}, False),
        (wire.Leave(7), {}, False),
        (with_options(retain="a"), {}, False),
        (with_options(lifetime=1), {}, True),
        (with_options(lifetime=0.9), {}, False),
        (event(1), {"overhearing": False}, False),
        (event(1), {"recovery": "push"}, False),
        (event(1), SIGNED, False),
    ],
)
def test_an_overheard_event_is_delivered_in_place_of_the_trees_copy(message, config, delivered):
    world, broker = subscriber(**config)
    broker.hop_handlers[wire.Data](PEER, wire.Data(((9, 7, 0),), message))
    world.run(1)
    assert len(world.numbers(0)) == delivered
    if delivered:
        assert not broker.deliver("c", event(1))


@pytest.mark.parametrize("options", [{}, {"retain": "a"}])
def test_a_carried_event_is_not_delivered_again(options):
    world, broker = subscriber(carry="epidemic")
    broker.carrying.carrier.receive(PEER, wire.Carried(0, 0, with_options(**options)))
    assert not broker.deliver("c", with_options(**options))
    assert world.numbers(0) == [1]


@pytest.mark.parametrize(("payload", "waited", "is_sent"), [(0, False, True), (9000, False, False), (9000, True, True)])
def test_under_load_a_prompt_handoff_replaces_the_carried_events(payload, waited, is_sent):
    _, broker = subscriber(carry="epidemic", base_rate=1e6)
    broker.neighbors.two_way |= {node: Peer(node, 1) for node in range(1, 5)}
    broker.carrying.carrier.observe(event(1, bytes(payload)), None)
    session = broker.sessions.hops["device-7"] = Session(broker.endpoint, broker.links, 7, 1, b"")
    session.hop = "device-7"
    session.filters[b""] = parse("n exists")
    session.previous_brokers = (PreviousBroker(1, 1, 0),)
    broker.carrying.session_served(session.hop, waited)
    assert bool(session.buffer.bytes) == is_sent


PROTOCOLS = {
    "routing": lambda broker: broker.routing.publish(event(1)),
    "overhearing": lambda broker: broker.hop_handlers[wire.Data](PEER, wire.Data(((9, 7, 0),), event(1))),
    "carrying": lambda broker: broker.carrying.carrier.receive(PEER, wire.Carried(0, 0, event(1))),
    "gossip": lambda broker: broker.core.deliver_recovered(event(1), 4.0),
}


@pytest.mark.parametrize("names", list(product(PROTOCOLS, repeat=2)), ids="-".join)
def test_each_client_gets_one_copy_from_any_two_protocols(names):
    world, broker = subscriber(carry="spray_and_wait")
    broker.attach("d", print)
    broker.subscribe("d", "*")
    for name in names:
        PROTOCOLS[name](broker)
        world.run(1.5)
        assert sorted(record["client"] for record in world.of_kind("delivered")) == ["c", "d"]


def test_a_retained_value_arrives_however_many_events_have_followed_it():
    world, broker = subscriber(carry="epidemic")
    broker.deliver("c", event(2 * WINDOW))
    broker.carrying.carrier.receive(PEER, wire.Carried(0, 0, with_options(retain="a")))
    assert world.numbers(0) == [2 * WINDOW, 1]


@pytest.mark.parametrize("detaches", [True, False])
def test_only_attached_clients_take_room_in_the_duplicate_filter(detaches, monkeypatch):
    monkeypatch.setattr(capacity, "SEEN_SOURCES", 3)
    world, broker = subscriber()
    for client in "defg":
        broker.attach(client, print)
        assert broker.deliver(client, event(1))
        if detaches:
            broker.detach(client)
    assert bool(world.of_kind("limit_reached")) != detaches


def test_the_subscribers_of_an_event_are_the_matching_clients_and_devices():
    _, broker = subscriber()
    hops = []
    for device, texts in [(8, ["n = 1", "n = 2"]), (9, ["n = -1"])]:
        session = broker.sessions.adopt(wire.Session(device, 1, 1, bytes(16), 2, (), ()))
        broker.sessions.subscribe(session, [parse(text) for text in texts])
        hops.append(session.hop)
    assert [broker.delivery.subscribers({"n": number}) for number in (2, -1)] == [["c", hops[0]], [hops[1]]]


def test_a_subscription_with_a_start_is_offered_the_matching_stored_events_with_their_times():
    world = ClientWorld(1)
    broker = world.brokers[0]
    world.run(4)
    for stored, published_at in [(with_options(retain="a"), 2.5), (event(2), 3.0), (event(3), 3.0), (event(4), 3.5)]:
        broker.store.add(stored, published_at)
    offered = []
    broker.clients.deliver = lambda client, one, published_at, known_new: offered.append((one.sequence, published_at))
    broker.resume("c", lambda *update: None)
    broker.subscribe("c", "n != 3", start=2.0)
    assert not offered
    world.run(0)
    assert offered == [(2, 3.0), (4, 3.5)]


def test_an_eviction_is_reported_to_the_matching_clients_unless_the_key_has_a_value_again():
    world, broker = subscriber()
    broker.attach("other", print)
    broker.subscribe("other", "n < 0")
    world.publish(0, 1, retain="a")
    reports = []
    broker.clients.report_eviction = lambda client, evicted: reports.append((client, evicted))
    for key in ("a", "b"):
        broker.carrying._schedule_eviction(with_options(retain=key))
    world.run(0)
    assert reports == [("c", with_options(retain="b"))]


def test_a_value_that_a_newer_one_has_replaced_is_not_delivered():
    world, broker = subscriber()
    for number in (2, 3):
        world.publish(0, number, retain="a")
    broker.attach("late", print)
    broker.subscribe("late", "n >= 0")
    assert not broker.deliver("late", with_options(retain="a"), 3.0)
    assert broker.deliver("late", with_options(retain="b"), 3.0)
