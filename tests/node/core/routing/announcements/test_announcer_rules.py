"""The backfill that one link requests, also for filters that wait or are covered. Times are in seconds."""

import pytest

from roamcast.node.core.base import capacity
from roamcast.node.core.routing.announcements.announced import WILDCARD, AnnouncedFilters
from roamcast.node.core.routing.announcements.announcer import Announcer
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.filters import parse
from roamcast.node.types import LinkId
from roamcast.node.util.workqueue import WorkQueue
from tests.node.support.lone_node import LoneNode

LINK = LinkId(0, 1, 7)
NARROW, WIDE, OTHER = parse("x > 5"), parse("x > 3"), parse("y = 1")


class Node(LoneNode):
    """Implements `Demand`. The link needs all filters of the table."""

    def __init__(self, covering=False, advertisements=None):
        super().__init__()
        self.work = WorkQueue(self.env, self)
        self.table = SubscriptionTable()
        self.has_room = True
        self.advertisements = advertisements
        self.announced = AnnouncedFilters(covering=covering)
        self.announcer = Announcer(self, LINK, self.announced, self, lambda link: self.has_room, lambda link: None)

    def is_needed(self, link, key):
        return bool(self.table.hops_of(key))

    def is_held(self, link, key):
        return False

    def is_deferred(self, key):
        return False

    def holds_back(self, link):
        return False

    def advertised_on(self, link):
        return self.advertisements

    def subscribe(self, *filters, since=None):
        for subscription in filters:
            self.table.add("c", subscription)
            self.announcer.add(subscription, since)

    def take(self):
        filters, since = self.announced.take_subscriptions()
        return set(filters.values()), since


def test_backfill_for_a_covered_filter_is_requested_with_its_cover_alone():
    node = Node(covering=True)
    node.subscribe(OTHER, WIDE, NARROW)
    assert node.take() == ({OTHER, WIDE}, None)
    node.announcer.request_backfill(NARROW.hash, 80.0)
    assert node.take() == ({WIDE}, 80.0)


def test_the_wildcard_for_waiting_filters_requests_their_earliest_backfill_and_ends_with_the_wait():
    node = Node()
    for name, earliest in [("a", 70.0), ("b", 85.0)]:
        filters = [parse(f"{name} = {number}") for number in range(3)]
        node.has_room = False
        for subscription, since in zip(filters, (90.0, earliest, None), strict=True):
            node.subscribe(subscription, since=since)
        assert (node.announcer.is_lagging, node.take()) == (True, (set(), None))
        node.announcer.enable_wildcard()
        assert (node.announcer.is_lagging, node.take()) == (False, ({WILDCARD}, earliest))
        node.has_room = True
        node.run(1)
        assert (node.announcer.is_lagging, node.take()) == (False, (set(filters), earliest))
        assert node.announced.take_withdrawals(9) == (WILDCARD.hash,)


def test_a_pass_that_replaces_too_many_jobs_keeps_their_requests(monkeypatch):
    monkeypatch.setattr(capacity, "PENDING_CHANGES", 0)
    node = Node()
    node.subscribe(OTHER)
    node.take()
    node.has_room = False
    node.subscribe(WIDE, since=90.0)
    node.announcer.request_backfill(NARROW.hash, 60.0)
    node.has_room = True
    node.run(1)
    assert node.take() == ({WIDE, OTHER}, 60.0)


def test_the_wildcard_of_a_full_link_requests_the_backfill_of_the_filters_that_it_replaces(monkeypatch):
    monkeypatch.setattr(capacity, "LINK_FILTERS", capacity.LINK_FILTERS._replace(entries=1))
    node = Node()
    node.subscribe(OTHER)
    node.take()
    for subscription, since in [(WIDE, 90.0), (NARROW, 80.0)]:
        node.subscribe(subscription, since=since)
        assert node.take() == ({WILDCARD}, since)
    node.announcer.request_backfill(WIDE.hash, 70.0)
    assert node.take() == ({WILDCARD}, 70.0)
    assert set(node.limits) == {"wildcard_link_full"}


@pytest.mark.parametrize("since", [None, 40.0])
def test_an_advertisement_pulls_the_overlapping_filters_and_repeats_the_announced_ones_for_backfill(since):
    first, second = parse("x = 4"), parse("x = 9")
    node = Node(advertisements={first.hash: first})
    node.subscribe(WIDE, NARROW, parse("x < 5"), parse("x < 0"))
    assert node.take() == ({WIDE, parse("x < 5")}, None)
    node.advertisements[second.hash] = second
    node.announcer.pull(second.hash, since)
    assert node.take() == ({NARROW} if since is None else {NARROW, WIDE}, since)
