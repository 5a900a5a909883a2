"""The subscribers of an event, among clients that come, go and crash."""

import math

from roamcast.analysis.delivery.expected import SubscriptionIndex, UptimeIndex
from tests.analysis.support.chain import columns

# Host 1 is down from 20 to 30 s. The clients of hosts 2 and 3 withdraw at 15 s, and host 3 stops soon after.
UPTIME = UptimeIndex(columns("node up down", [(0, 0, 60), (1, 0, 20), (1, 30, 60), (2, 0, 60), (3, 0, 16)]))
BRIEF = [("x", 2, 0, 15), ("x", 2, 45, 60), ("y", 2, 40, 42), ("x", 3, 0, 15), ("z", 0, 0, 60)]


def subscribers(*filters):
    def table(*rows):
        return columns("client hash node up down", [("app", *row) for row in (*rows, *BRIEF)])

    index = SubscriptionIndex(table(("x", 1, 0, 60)), table(("x", 1, 0, 20), ("x", 1, 32, 60)), UPTIME)
    index.subscribers(frozenset("z"))
    return index.subscribers(frozenset(filters))


def test_a_client_is_expected_while_its_host_is_down_but_not_before_it_has_subscribed_again():
    wanting = subscribers("x", "y")
    assert wanting.expected(10, 25) == [((1, "app"), True)]
    assert wanting.expected(31, 35) == []
    assert wanting.expected(46, 50) == [((1, "app"), False), ((2, "app"), False)]
    assert [wanting.hosts(t) for t in (10, 25)] == [{1, 2, 3}, {1}]


def test_a_client_joins_with_its_next_matching_filter_and_not_with_a_restart():
    assert subscribers("x", "y").joining(25) == [((2, "app"), 40), ((3, "app"), math.inf)]


def test_a_client_leaves_only_if_it_was_subscribed_and_its_host_stays_up():
    assert subscribers("x").leaving(10, 25) == [(2, "app")]
    assert subscribers("x").leaving(17, 19) == []


def test_a_host_has_restarted_only_if_it_is_up_at_both_times():
    spans = [(10, 35), (10, 25), (25, 35), (35, 50)]
    assert [UPTIME.restarted(1, *span) for span in spans] == [True, False, False, False]
