"""The routes and announcements of semi-probabilistic routing."""

import pytest

from roamcast.extensions.papers.routing import semi_probabilistic
from roamcast.extensions.papers.routing.semi_probabilistic import Announcement, Routes
from roamcast.node.filters import Filter, parse
from tests.node.support.strategies.mesh_node import MeshNode

ROUTE = Announcement(subscriber=9, epoch=2, sequence=5, distance=1, filters=(Filter(),))


def knowing(*announcements):
    node = MeshNode("semi_probabilistic", [2, 3], horizon=3, link_fraction=0)
    node.strategy.on_message(2, Routes(announcements))
    return node


def announced(node, after=0):
    node.run(after)
    return [one for batch in node.strategy.on_beacon() for one in batch.announcements]


@pytest.mark.parametrize(
    ("sender", "change", "next_hop"),
    [
        (3, {}, 2),
        (3, {"distance": 0}, 3),
        (3, {"sequence": 6, "distance": 2}, 3),
        (3, {"sequence": 4, "distance": 0}, 2),
        (3, {"epoch": 1, "sequence": 1}, 3),
        (4, {"sequence": 6}, 2),
    ],
)
def test_a_newer_or_shorter_route_from_a_two_way_neighbor_wins(sender, change, next_hop):
    node = knowing(ROUTE)
    node.strategy.on_message(sender, Routes([ROUTE._replace(**change)]))
    node.receive_event(1)
    assert [record["recipient"] for record in node.of_kind("event_sent")] == [next_hop]


def test_a_route_is_kept_up_to_the_horizon_and_relayed_once_within_it():
    node = knowing(ROUTE._replace(subscriber=0), *(ROUTE._replace(subscriber=10 + n, distance=n) for n in range(-1, 4)))
    assert list(node.strategy.subscribers) == [10, 11, 12]
    assert [(one.subscriber, one.distance) for one in announced(node) + announced(node)] == [(10, 1), (11, 2)]


def test_a_route_expires_after_three_missed_announcements():
    node = knowing(ROUTE)
    for wait, subscribers in [(3 * 2.5, [9]), (0.1, [])]:
        announced(node, wait)
        assert list(node.strategy.subscribers) == subscribers


def test_an_evicted_route_takes_its_filters_along(monkeypatch):
    monkeypatch.setattr(semi_probabilistic, "MAX_ROUTES", 1)
    assert list(knowing(ROUTE, ROUTE._replace(subscriber=8)).strategy.subscribers) == [8]


def test_a_subscriber_announces_periodically_and_its_withdrawal_once():
    node = knowing()
    node.broker.subscribe("app", "*")
    assert [[one.sequence for one in announced(node, wait)] for wait in (0, 1.5, 0.5)] == [[1], [], [2]]
    node.broker.unsubscribe("app", "*")
    assert announced(node) + announced(node, 5) == [Announcement(0, 1, 3, 0, ())]


@pytest.mark.parametrize(("size", "lengths"), [(475, [2, 2]), (476, [1] * 4), (1000, [1] * 4)])
def test_announcements_are_batched_to_fit_a_datagram(size, lengths):
    overhead = len(parse(f'a = "{"x" * size}"').key) - size
    filters = (parse(f'a = "{"x" * (size - overhead)}"'),)
    node = knowing(*(ROUTE._replace(subscriber=10 + n, filters=filters) for n in range(4)))
    assert [len(batch.announcements) for batch in node.strategy.on_beacon()] == lengths


def test_the_share_of_random_links_leaves_out_the_sender_and_the_source():
    node = MeshNode("semi_probabilistic", range(1, 8), link_fraction=0.8)
    for number in range(1, 9):
        node.records.clear()
        node.receive_event(2, number)
        recipients = {record["recipient"] for record in node.of_kind("event_sent")}
        assert (len(recipients), recipients & {1, 2}) == (4, set())
