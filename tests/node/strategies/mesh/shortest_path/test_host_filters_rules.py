"""One node's table of the hosts' filters, whose neighbors are played by the test. Times are in seconds."""

import pytest

from roamcast.node import wire
from roamcast.node.core.routing.announcements.versioned import MIN_WEIGHT, changes_of
from roamcast.node.filters import parse
from roamcast.node.strategies.mesh.event import Event
from roamcast.node.strategies.mesh.shortest_path import host_filters
from roamcast.node.types import AGE_ERROR
from tests.node.support.strategies.announcing_node import ISSUED_AT, AnnouncingNode, announcement

A, B = parse("y = 1"), parse("y = 2")
HUB = 1  # a neighbor whose broadcasts reach all others


@pytest.fixture
def node():
    node = AnnouncingNode()
    node.reach[HUB] = range(11)
    return node


def hear(node, changes, age=0.0, sender=HUB):
    node.table.received(sender, changes.message(0, ISSUED_AT + age))


def event(x, published_at=0.0):
    return Event(wire.Event(7, 1, 1, 0.0, 0, {"x": x}, b""), published_at)


def test_a_host_was_subscribed_from_its_filters_start_less_the_error_of_an_age(node):
    hear(node, announcement(6, 2, start=ISSUED_AT - 20), age=5)  # since 75 s
    hear(node, announcement(5, 3, start=ISSUED_AT - 3), age=7)  # since 90 s
    assert (node.table.matching(event(1)), node.table.matching(event(2)), node.changed) == ([5, 6], [5], [6, 5])
    subscribers = [node.table.subscribed_before(event(1, time - AGE_ERROR)) for time in (74.9, 75.1, 89.9, 90.1)]
    assert subscribers == [set(), {6}, {6}, {5, 6}]


def test_a_later_generation_replaces_all_filters_and_an_earlier_one_is_answered_with_it(node):
    hear(node, announcement(5, 3, generation=8), age=20)
    hear(node, announcement(5, 2, generation=4), age=10)
    assert (node.table.matching(event(2)), node.take()) == ([], [])
    hear(node, announcement(5, 3, generation=8), age=21)
    assert (node.table.matching(event(2)), node.take()) == ([], [(5, 0, 2)])


@pytest.mark.parametrize(("age", "informed", "is_sent"), [(1.5, 11, True), (2.5, 11, False), (2.5, 10, True)])
def test_after_its_flood_a_new_announcement_goes_only_to_neighbors_that_lack_its_host(node, age, informed, is_sent):
    for neighbor in range(1, informed):
        node.distances.received(neighbor, 1.0, (5,), bytes(1))
    hear(node, announcement(5, 2), age, sender=2)
    assert node.take() == [(5, 0, 2)] * is_sent


def test_a_beacon_lists_the_serial_numbers_once_after_a_neighbor_has_disagreed(node):
    hear(node, announcement(5, 3, generation=0x100))
    hear(node, announcement(7, 2, generation=0xFFFE))
    hosts = [0, 5, 6, 7]
    checksum, _ = node.table.for_beacon(hosts)
    assert node.table.for_beacon([5, 7]) == (checksum, b""), "mere relays do not count"
    for theirs, serials in [(checksum, ""), (checksum ^ 1, "0000 0104 0000 0002"), (checksum, "")]:
        node.table.beacon_received(hosts, theirs, b"")
        assert node.table.for_beacon(hosts) == (checksum, bytes.fromhex(serials))


def test_a_neighbor_gets_the_settled_changes_after_its_serial_numbers(node):
    for host, age in [(5, 9), (6, 9), (7, 9), (8, 9), (9, 0.4)]:
        hear(node, announcement(host, 4, generation=0x100), age)
    # Version 4 has the serial number 0x105.
    node.table.beacon_received([5, 6, 7, 8, 9], 1, bytes.fromhex("0104 0000 0105 0106 0000"))
    assert node.take() == [(5, 3, 4), (6, 0, 4)]


def test_each_own_filter_keeps_its_start_and_only_a_host_without_good_links_repeats_them(node):
    assert node.table.own_for_beacon() == ()
    for filters, since in [([A], 40.0), ([A, B], 90.0)]:
        node.table.set_filters(filters, since)
    assert node.take(3) == [(0, 0, 2)]
    [message] = node.table.own_for_beacon()
    starts = {change.filter: change.start for change in changes_of(message, 100.0)}
    assert (message.age, starts) == (3000, {A: 40.0, B: 90.0})
    node.nearby = frozenset([2])
    assert node.table.own_for_beacon() == ()


def test_a_host_announces_within_its_fair_share_and_all_its_filters_once_they_fit(node, monkeypatch):
    monkeypatch.setattr(host_filters, "CAPACITY", 12 * MIN_WEIGHT)
    shares = []
    node.limit_reached = lambda name, limit, detail: shares.append(limit / MIN_WEIGHT)
    filters = [parse(f"y = {number}") for number in range(8)]
    hear(node, announcement(5, 2))
    node.table.set_filters(filters, node.time)
    for generation, others in enumerate([9, 1, 9]):
        node.run(1)
        hear(node, announcement(6, others, generation))
        node.table.for_beacon([])
        node.run(1)
        assert (node.table.announcements[0].filters() == set(filters)) == (others == 1)
    assert shares == [5, 5], "half of what the modest host leaves"
