"""The services that all strategies without a tree share."""

import pytest

from roamcast.extensions.papers.routing.structureless import Header
from roamcast.node import wire
from roamcast.node.core.parts.message_codec import MAX_BYTES
from roamcast.node.core.routing.duplicates import WINDOW
from roamcast.node.core.routing.strategy import MAX_HOPS
from roamcast.node.filters import Filter, parse
from roamcast.node.strategies.mesh import forwarding
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.wire.options import EventOptions
from tests.node.support.lossy_air import event
from tests.node.support.strategies.mesh_node import MeshNode


def test_a_forwarded_event_gains_a_hop_and_its_waiting_time():
    node = MeshNode("flood")
    for sender in (2, 3):
        node.receive_event(sender, age=30_000)
    node.run(1)
    assert node.sent == [(0.005, wire.StrategyEvent(b"", 30_005, event(1)._replace(hop_count=1)))]
    assert [record["sender"] for record in node.of_kind("event_received")] == [2]
    assert not node.of_kind("duplicate")


@pytest.mark.parametrize(("age", "delivered"), [(1000, 1), (1900, 0)])
def test_an_event_older_than_a_second_skips_later_subscribers(age, delivered):
    node = MeshNode("flood")
    node.run(10)
    node.broker.subscribe("app", "*")
    node.receive_event(2, age=age)
    assert len(node.of_kind("delivered")) == delivered


def test_an_event_stops_at_the_hop_limit():
    node = MeshNode("flood")
    for hops in (MAX_HOPS - 1, MAX_HOPS):
        node.receive_event(2, hops, hop_count=hops)
    node.run(1)
    assert (len(node.sent), node.drops()) == (1, {"not_repeated": 1})


@pytest.mark.parametrize(("strategy", "content"), [("flood", wire.Leave(7)), ("structureless", event(1))])
def test_an_envelope_without_an_event_or_its_header_is_dropped(strategy, content):
    node = MeshNode(strategy)
    node.receive(2, wire.StrategyEvent(b"", 0, content))
    assert node.drops() == {"misplaced": 1}


def test_a_header_of_the_wrong_type_is_an_error_and_an_oversize_one_a_limit():
    node = MeshNode("structureless")
    with pytest.raises(ValueError, match="header"):
        node.strategy.broadcast_event(Event(event(1), 0))
    node.strategy.broadcast_event(Event(event(1), 0), Header((2**40,) * (MAX_BYTES // 8)))
    assert (node.limits(), node.of_kind("event_sent")) == (["strategy_message_bytes"], [])


def test_only_a_devices_publication_is_recorded_as_received():
    node = MeshNode("flood")
    for source in (0, 7):
        node.strategy.publish(event(1, source=source))
    assert [record["sender"] for record in node.of_kind("event_received")] == [7]


def test_a_strategy_can_discard_stored_events_but_no_retained_value():
    strategy = MeshNode("flood").strategy
    plain = Event(event(1), -5)
    retained = Event(event(2)._replace(options=EventOptions(retain="a").encode()), 0)
    assert not strategy.store_event(plain, lifetime=4)
    for one in (plain, retained):
        assert strategy.store_event(one)
        assert strategy.stored_event(one.id) == one
        strategy.discard_event(one.id)
    assert (strategy.stored_event(plain.id), strategy.stored_events()) == (None, [retained])


def test_too_many_subscriptions_are_announced_as_a_wildcard(monkeypatch):
    monkeypatch.setattr(forwarding, "MAX_SUBSCRIPTION_BYTES", len(parse("a = 1").key))
    node = MeshNode("flood")
    node.broker.subscribe("app", "a = 1")
    assert node.strategy.subscriptions == (parse("a = 1"),)
    node.broker.subscribe("app", "a = 2")
    assert (node.strategy.subscriptions, node.limits()) == ((Filter(),), ["subscription_bytes"])


def test_an_event_that_came_in_fragments_is_from_its_last_hop_and_counts_as_seen():
    node = MeshNode("flood")
    node.broker.routed_message((5, 3, 0), wire.StrategyEvent(b"", 0, event(4, source=7)))
    assert [record["sender"] for record in node.of_kind("event_received")] == [3]
    assert [node.strategy.has_seen(event_id) for event_id in [(7, 1, 4), (7, 1, 3), (7, 4, 1)]] == [True, False, False]


def test_only_a_duplicate_that_is_rejected_for_its_age_leaves_a_record():
    node = MeshNode("flood")
    for number in (2 * WINDOW, 2 * WINDOW, 5):
        node.receive_event(2, number)
    assert [(record["event"], record["link"]) for record in node.of_kind("duplicate")] == [("1.1.5", None)]


def test_the_changes_of_one_instant_are_reported_once():
    node = MeshNode("flood")
    reports = []
    node.strategy.on_subscriptions_changed = lambda: reports.append(len(node.strategy.subscriptions))
    for request in (node.broker.subscribe, node.broker.unsubscribe):
        for text in ("a = 1", "a = 2"):
            request("app", text)
        node.run(1)
    assert reports == [2, 0]
