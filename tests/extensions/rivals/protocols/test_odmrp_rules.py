"""ODMRP's rules one at a time, at node 0."""

from types import SimpleNamespace

import pytest

from roamcast.extensions.rivals.protocols.odmrp import Header, JoinReply, group_of, joins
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
    ("text", "is_member"), [("kind = 'a' and n < 0", True), ("kind = 'b'", False), ("n > 0", True)]
)
def test_a_member_has_a_filter_that_accepts_the_group(node, text, is_member):
    node.broker.subscribe("app", "kind = 'c'")
    node.broker.subscribe("app", text)
    query(node, SOURCE)
    assert len(replies(node)) == is_member


def test_the_events_without_any_attribute_of_a_group_form_one(node):
    for _ in range(2):
        node.publish()
    assert ([sent for _, sent in node.take()], node.counted("join_queries")) == ([1, 2], 1)


@pytest.mark.parametrize(
    ("text", "attributes", "is_member"),
    [
        ("kind = 'a'", {"kind": "a"}, True),
        ("kind = 'a'", {"kind": "b"}, False),
        ("to > 1 and to < 4", {"kind": "a", "to": 3}, True),
        ("to > 1 and to < 3", {"to": 3}, False),
        ("kind = 'a'", {"kind": "b", "to": 3}, True),  # the group's next event may have this kind
        ("kind = 'a'", {"to": 3}, False),
        ("to = 3", {"kind": "a"}, False),
        ("n = 1", {"kind": "a", "n": 2}, True),
        ("n = 1", {"n": 2}, True),
        ("kind = 'a'", {"n": 2}, False),
    ],
)
def test_a_filter_joins_each_group_of_which_it_may_match_an_event(text, attributes, is_member):
    group = group_of(attributes, SimpleNamespace(odmrp_groups="to,kind"))
    assert joins(parse(text), group) == is_member


def test_a_subscriber_to_everything_is_in_each_group_and_replies_after_the_flood_has_moved_on(node):
    node.broker.subscribe("app", "*")
    query_id = query(node, SOURCE, kind="b")
    assert [sent for _, sent in node.take(0.006)] == [query_id.sequence]
    assert [replies(node, 0.006), replies(node, 0.001)] == [[], [{query_id: SOURCE}]]
