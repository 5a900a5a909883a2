"""A durable subscriber's credit, updates and records."""

import pytest

from roamcast.node.core.base import capacity
from roamcast.node.filters import parse
from roamcast.node.layers.durable.cursor import Cursor
from roamcast.node.layers.durable.program import UPDATE_COST
from roamcast.node.layers.durable.stream import MAX_WAIT, SAVE_DISTANCE
from roamcast.node.wire.options import VERSION, EventOptions
from tests.node.support.recovery.lone_subscriber import FILTER, LoneSubscriber, entry, event, heartbeat


def recorded(node, kind, *names):
    return [tuple(record[name] for name in names) for record in node.records if record["kind"] == kind]


def collect_updates(node):
    updates = []
    node.subscriber._on_update = updates.append
    return updates


@pytest.mark.parametrize(("spare", "output"), [(0, ["1.1", "1.2"]), (1, ["1.1", "1.2", "1.3"])])
def test_each_event_takes_its_payload_and_a_fixed_cost_from_the_credit(spare, output):
    node = LoneSubscriber()
    node.pause()
    node.subscriber.grant(2 * (UPDATE_COST + 300) + spare)
    node.receive(1, 2, 3, 4, size=300)
    assert node.output == output


def test_a_fetched_event_counts_as_recovered_with_the_hops_of_its_reply_and_each_update_has_the_cursor_after_it():
    node = LoneSubscriber(must_fetch=True)
    updates = collect_updates(node)
    node.answer(entry(1, age=2500), position=(1, 3), hop_count=4)
    node.receive(4)
    assert [(Cursor.decode(one.cursor).position, one.recovered, one.late, one.age) for one in updates] == [
        ((1, 1), True, False, 2.5),
        ((1, 3), False, False, 0.0),
        ((1, 4), False, False, 0.0),
    ]
    assert recorded(node, "delivered", "client", "event", "hops", "recovered") == [
        ("reader", "7.1.1", 4, True),
        ("reader", "7.1.4", 1, False),
    ]


def test_each_notice_is_recorded_and_that_of_one_event_lies_between_its_neighbors():
    node = LoneSubscriber()
    node.subscriber.report_eviction(event(5, epoch=3, publisher=8))
    node.receive(2)
    node.run(MAX_WAIT)
    node.receive(1)
    assert recorded(node, "gap", "client", "publisher", "after", "before", "reason") == [
        ("reader", 8, "8.3.4", "8.3.6", "evicted"),
        ("reader", 7, "7.1.0", "7.1.2", "timeout"),
    ]
    assert recorded(node, "delivered", "event", "recovered") == [("7.1.2", False), ("7.1.1", True)]


def test_a_cursor_without_an_event_follows_only_after_many_hidden_events():
    node = LoneSubscriber()
    updates = collect_updates(node)
    for sequence in (SAVE_DISTANCE - 1, SAVE_DISTANCE, 2 * SAVE_DISTANCE - 1, 2 * SAVE_DISTANCE + 5):
        node.hear(heartbeat(sequence, hidden=sequence))
    positions = [Cursor.decode(update.cursor).position for update in updates]
    assert positions == [(1, SAVE_DISTANCE), (1, 2 * SAVE_DISTANCE + 5)]


def test_a_subscription_cannot_begin_in_the_future_and_a_withdrawn_one_matches_nothing():
    node = LoneSubscriber()
    other = parse("m > 0")
    node.subscriber.subscribe(other, node.time + 500)
    node.subscriber.unsubscribe(FILTER)
    node.receive(1)
    assert (node.subscriber.start_of(other), node.output) == (node.time, [])


def test_the_values_of_one_publisher_arrive_in_its_order_and_those_of_another_by_their_version():
    node = LoneSubscriber()
    node.subscriber.seek(Cursor.decode("[8, [1, 0], [], []]"), must_fetch=False)
    options = EventOptions(retain="key").encode()
    for publisher, sequence, version in [(7, 1, 5), (7, 2, 4), (8, 1, 3), (8, 2, 6)]:
        node.run(5)
        value = event(sequence, publisher=publisher)._replace(attributes={"n": 1, VERSION: version}, options=options)
        node.subscriber.offer(value, None)
    assert recorded(node, "delivered", "event") == [("7.1.1",), ("7.1.2",), ("8.1.2",)]
    assert recorded(node, "gap", "before", "reason") == [("8.1.2", "replaced")]


def test_a_full_subscriber_forgets_the_publisher_that_it_heard_longest_ago(monkeypatch):
    monkeypatch.setattr(capacity, "DURABLE_PUBLISHERS", 2)
    node = LoneSubscriber()
    for publisher, sequence in [(9, 5), (7, 1), (3, 4)]:
        node.receive(sequence, publisher=publisher)
        node.run(2)
    assert (node.subscriber.lags(), node.limits) == ([(3, 4, 2.0), (7, 0, 4.0)], ["durable_publishers"])
    node.run(2 * MAX_WAIT)
    assert recorded(node, "delivered", "event") == [("7.1.1",), ("3.1.4",)]
