"""ODMRP's rules one at a time, at node 0."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.rivals.protocols.odmrp import Header, JoinReply, Odmrp
from roamcast.node.filters import parse
from roamcast.node.strategies.strategy import EventId
from tests.node.support.strategies.baseline_node import BaselineNode

SOURCE = 8
UPSTREAM, DOWNSTREAM, OTHER = 1, 2, 3  # neighbors


@pytest.fixture
def node():
    node = BaselineNode("odmrp", odmrp_refresh=2.0)
    node.run(1000)
    return node


def query(node, sender=UPSTREAM, source=SOURCE, kind="a"):
    return EventId(*node.hand_over(sender, source, Header(True), kind=kind))


def replies(node, wait=1.0):
    return [dict(message.next_hops) for _, message in node.take(wait) if type(message) is JoinReply]


def forwards(node, kind="a"):
    node.take(0)
    node.hand_over(UPSTREAM, SOURCE, Header(False), kind=kind)
    return any(type(sent) is int for _, sent in node.take())


def test_each_group_has_one_query_per_interval_however_often_its_source_publishes(node):
    queries = []
    for kind, wait in [("a", 1), ("b", 0.9), ("a", 0.2), ("a", 0), ("b", 1), ("b", 0), ("a", 0)]:
        node.publish(kind=kind)
        queries.append(node.counted("join_queries"))
        node.run(wait)
    assert queries == [1, 2, 2, 3, 3, 4, 4]


def test_only_the_named_next_hop_joins_and_only_the_group_of_the_query(node):
    first, second = query(node, kind="a"), query(node, kind="b")
    node.tell(DOWNSTREAM, JoinReply({EventId(7, 1, 1): 0, first: OTHER, second: 0}))
    assert replies(node, 0.03) == [{second: UPSTREAM}]
    assert (forwards(node, "a"), forwards(node, "b")) == (False, True)


def test_each_reply_renews_the_membership_but_a_query_is_answered_once(node):
    query_id = query(node, SOURCE)
    for expected in ([{query_id: SOURCE}], []):
        node.tell(DOWNSTREAM, JoinReply({query_id: 0}))
        assert replies(node, 5.9) == expected
    assert forwards(node)
    node.run(0.2)
    assert not forwards(node)


def test_queries_share_a_reply_and_only_the_unacknowledged_ones_are_repeated(node):
    node.broker.subscribe("app", "kind = 'a'")
    for _ in range(2):
        first, second = query(node, UPSTREAM), query(node, OTHER, source=7)
        assert replies(node, 0.03) == [{first: UPSTREAM, second: OTHER}]
        node.tell(UPSTREAM, JoinReply({first: SOURCE, second: 7}))
        assert replies(node) == 3 * [{second: OTHER}]


@pytest.mark.parametrize(
    ("text", "is_member"), [("kind = 'a' and n < 0", True), ("kind = 'b'", False), ("n > 0", False)]
)
def test_a_member_has_a_filter_that_accepts_the_group(node, text, is_member):
    node.broker.subscribe("app", "kind = 'c'")
    node.broker.subscribe("app", text)
    query(node, SOURCE)
    assert len(replies(node)) == is_member


def test_an_event_without_a_group_stays(node):
    node.publish()
    assert node.take() == []


def test_a_workload_needs_events_and_filters_that_name_the_first_group():
    def why(text, **attributes):
        return Odmrp.why_undeliverable(attributes, 1, parse(text), SimpleNamespace(odmrp_groups="to,kind"))

    assert why("kind = 'a'", kind="a") is None
    assert why("to > 1 and to < 4", kind="a", to=3) is None
    assert "condition on `to`" in why("to > 1 and to < 3", to=3)
    assert "condition on `to`" in why("kind = 'a'", kind="a", to=3)
    assert "needs a group" in why("n = 1", n=1)


def test_a_subscriber_to_everything_is_in_each_group_and_replies_after_the_flood_has_moved_on(node):
    node.broker.subscribe("app", "*")
    query_id = query(node, SOURCE, kind="b")
    assert [sent for _, sent in node.take(0.006)] == [query_id.sequence]
    assert [replies(node, 0.006), replies(node, 0.001)] == [[], [{query_id: SOURCE}]]
