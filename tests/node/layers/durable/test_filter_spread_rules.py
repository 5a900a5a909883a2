"""When one node sends, repeats and requests the filters of durable subscribers. Times are in seconds."""

import pytest

from roamcast.node import wire
from roamcast.node.filters import parse
from roamcast.node.layers.durable.chain_table import ChainTable
from roamcast.node.layers.durable.filter_spread import FilterSpread
from roamcast.node.layers.durable.own_filters import changes_message
from tests.node.support.lone_node import LoneNode
from tests.node.support.recovery.lone_subscriber import GENERATION, PUBLISHER, heartbeat, own_filters

A, B, C = (parse(f"x = {number}") for number in range(3))
REMOTE_CLOCK = 70_000.0


class Node(LoneNode):
    def __init__(self, is_relay=True):
        super().__init__()
        self.spread = FilterSpread(self, ChainTable(self), self.uptime, self.broadcast, is_relay)

    def uptime(self):
        return 5000.0 + self.time

    def subscriber(self):
        """Return the filters of a subscriber that has just subscribed to A."""
        filters = self.spread.new_filters()
        self.spread.open(filters)
        filters.add(A, self.uptime())
        self.spread.changed(filters, is_new_filter=True)
        return filters

    def sent(self, wait=10.0):
        """Wait, and return the time and the two versions of each message so far."""
        self.run(wait)
        return [(time, message.after, message.version) for time, message in self.broadcasts]


def remote_changes(after=0):
    """Return the changes of a subscriber at PUBLISHER that has reached version 3."""
    return changes_message(own_filters(PUBLISHER, A, B, C).announcement, after, REMOTE_CLOCK)


@pytest.mark.parametrize("is_relay", [False, True])
def test_own_filters_share_a_flood_that_is_repeated_three_times_without_an_echo(is_relay):
    node = Node(is_relay)
    filters = node.subscriber()
    filters.add(B, node.uptime())
    node.spread.changed(filters, is_new_filter=True)
    generation = filters.announcement.generation
    assert node.spread.versions() == ((generation, 0),)
    assert node.sent() == [(time, 0, 2) for time in (0.015, 0.39, 0.765, 1.14)]
    assert node.spread.versions() == ((generation, 2),)


@pytest.mark.parametrize(("has_new_filter", "time"), [(False, 12.01), (True, 11.015)])
def test_an_echo_ends_the_repeats_and_a_withdrawal_waits_for_a_new_filter(has_new_filter, time):
    node = Node()
    filters = node.subscriber()
    node.run(0.1)
    node.spread.received(node.broadcasts[0][1])
    node.run(9.9)
    filters.remove(A)
    node.spread.changed(filters, is_new_filter=False)
    node.run(1)
    if has_new_filter:
        filters.add(B, node.uptime())
        node.spread.changed(filters, is_new_filter=True)
    sent = node.sent()
    assert (sent[:2], len(sent)) == ([(0.015, 0, 1), (time, 1, 2)], 1 + 4)


def test_a_subscriber_that_has_closed_is_neither_flooded_nor_named():
    node = Node()
    node.spread.close(node.subscriber())
    assert (node.sent(), node.spread.versions()) == ([], ())


@pytest.mark.parametrize(
    ("is_relay", "copies", "times"), [(True, 1, [0.075, 0.45]), (True, 2, [0.075]), (True, 3, []), (False, 1, [])]
)
def test_a_relay_passes_changes_on_with_their_subscribers_clock_unless_two_neighbors_have(is_relay, copies, times):
    node = Node(is_relay)
    for _ in range(copies):
        node.spread.received(remote_changes())
    assert node.sent() == [(time, 0, 3) for time in times]
    for time, message in node.broadcasts:
        assert message.clock == pytest.approx(1000 * (REMOTE_CLOCK + time), abs=1)
        assert message._replace(clock=0) == remote_changes()._replace(clock=0)


@pytest.mark.parametrize("sign", ["heartbeat", "later changes"])
def test_missing_changes_are_requested_three_times_after_each_sign_and_no_more_once_they_arrive(sign):
    node = Node(is_relay=False)
    for wait in (10, 0.5):
        if sign == "heartbeat":
            node.spread.heartbeat_received(heartbeat(None, versions=((GENERATION, 3),)))
        else:
            node.spread.received(remote_changes(after=2))
        node.run(wait)
    node.spread.received(remote_changes())
    node.run(10)
    request = wire.DurableFilters(PUBLISHER, GENERATION, 0, 0, 0, 0, b"")
    assert node.broadcasts == [(time, request) for time in (0.225, 1.225, 2.225, 10.225)]


@pytest.mark.parametrize(
    ("asked_after", "is_answered", "sent"),
    [([2, 1, 2], False, [(10.075, 1, 3)]), ([1], True, []), ([3], False, [])],
)
def test_requests_get_one_answer_from_the_lowest_version_unless_a_neighbor_is_faster(asked_after, is_answered, sent):
    node = Node()
    node.spread.received(remote_changes())
    node.run(10)
    node.broadcasts.clear()
    for version in asked_after:
        node.spread.received(wire.DurableFilters(PUBLISHER, GENERATION, version, version, 0, 0, b""))
    if is_answered:
        node.spread.received(remote_changes(after=1))
    assert node.sent() == sent
