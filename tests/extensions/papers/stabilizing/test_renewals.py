"""The flags of leased entries, and the renewals that they cause on one link. Times are in seconds."""

from roamcast.extensions.papers.stabilizing.leases import Leases
from roamcast.extensions.papers.stabilizing.renewals import Renewals
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.announcements.announced import WILDCARD, AnnouncedFilters
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.filters import parse
from roamcast.node.types import LinkId
from tests.node.support.lone_node import LoneNode

LINK = LinkId(0, 1, 7)
ONE, TWO = parse("x = 1"), parse("x = 2")


class Node(LoneNode):
    def __init__(self, missed_since=None):
        super().__init__()
        self.leases = Leases(SubscriptionTable())
        self.announced = AnnouncedFilters(missed_since)
        self.renewals = Renewals(self, LINK, self.announced, self.leases)

    def renew(self, subscription, since=None):
        is_new = self.leases.renew("c", subscription)
        self.renewals.update([subscription.hash] * is_new, [subscription], since)
        return self.take()

    def next_round(self):
        self.renewals.next_round()
        return self.take()

    def take(self):
        """Return the filters of the next SUB, and its start of backfill."""
        filters, since = self.announced.take_subscriptions()
        return list(filters.values()), since


def test_an_entry_is_fresh_for_a_link_only_by_the_flag_of_another_hop():
    leases = Leases(SubscriptionTable())
    for hop, subscription in [(LINK, ONE), ("c", ONE), ("c", TWO)]:
        leases.renew(hop, subscription)
    assert leases.overrun() == []
    leases.renew(LINK, ONE)
    leases.flip("c", TWO.hash)
    assert [leases.is_fresh(LINK, one.hash) for one in (ONE, TWO)] == [False, True]
    assert leases.overrun() == [ONE.hash]
    assert leases.entries() == [(LINK, ONE.hash), ("c", TWO.hash)]
    assert [leases.needed_on(LINK, one.hash) for one in (ONE, TWO)] == [None, TWO]


def test_a_second_renewal_waits_for_the_next_round_unless_it_requests_backfill():
    node = Node()
    for _ in range(2):
        assert [node.renew(ONE), node.renew(TWO), node.renew(ONE)] == [([ONE], None), ([TWO], None), ([], None)]
        assert [node.next_round(), node.next_round()] == [([ONE], None), ([], None)]
    assert [node.renew(ONE), node.renew(ONE, since=80.0)] == [([ONE], None), ([ONE], 80.0)]


def test_a_new_link_gets_the_filters_of_other_hops_with_backfill_and_a_closed_one_their_withdrawal():
    node = Node(missed_since=70.0)
    node.leases.renew("c", ONE)
    node.leases.renew(LINK, TWO)
    node.renewals.open()
    assert node.take() == ([ONE], 70.0)
    node.renewals.close()
    assert node.announced.take_withdrawals(9) == (ONE.hash,)


def test_the_wildcard_of_a_full_link_is_renewed_each_round_until_the_filters_fit(monkeypatch):
    monkeypatch.setattr(capacity, "LINK_FILTERS", capacity.LINK_FILTERS._replace(entries=1))
    node = Node()
    node.renew(ONE)
    assert node.renew(TWO, since=90.0) == ([WILDCARD], 90.0)
    assert [node.next_round(), node.next_round()] == [([WILDCARD], None)] * 2
    node.leases.remove("c", ONE.hash)
    assert node.next_round() == ([TWO], None)
    assert node.announced.take_withdrawals(9) == (ONE.hash, WILDCARD.hash)
