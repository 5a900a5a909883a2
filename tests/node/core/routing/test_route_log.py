"""The records of a table's changes, from which the analysis replays the routes."""

import pytest

from roamcast.node.config import NodeConfig
from roamcast.node.core.routing.route_log import MAX_ENTRIES, RouteLog, is_replayable
from roamcast.node.core.routing.table import SubscriptionTable
from roamcast.node.filters import parse
from roamcast.node.reconcile.timed import Timed
from roamcast.node.types import LinkId
from tests.node.support.reconcile.lone_broker import LoneBroker
from tests.node.support.reconcile.tree_world import Env

A, B, ALL = parse("x = 1"), parse("x = 2"), parse("*")
OPEN, CLOSED = LinkId(0, 1, 7), LinkId(0, 2, 7)


def short(*filters):
    return [subscription.hash.hex()[:12] for subscription in filters]


@pytest.mark.parametrize("covering", [False, True])
def test_each_open_hop_gets_one_record_with_the_constraints_of_the_entries_that_may_cover_others(covering):
    env, table = Env([]), SubscriptionTable()
    log = RouteLog(env, table, covering)
    for hop, subscription in [(OPEN, A), (OPEN, ALL), (CLOSED, A)]:
        table.add(hop, subscription)
        log.note(hop, subscription.hash)
    for hop in (OPEN, "c"):
        log.note(hop, B.hash)
    for _ in range(2):
        log.write([OPEN])
    covers = [{"hash": short(one)[0], "constraints": one.as_record()} for one in ([A, ALL] if covering else [ALL])]
    assert env.of_kind("routes_changed") == [
        {"link": str(OPEN), "added": short(A, ALL), "removed": short(B), "filters": covers},
        {"client": "c", "added": [], "removed": short(B)},
    ]


def test_many_changes_are_split_among_records_and_none_is_lost():
    env = Env([])
    log = RouteLog(env, SubscriptionTable(), False)
    keys = [number.to_bytes(6) for number in range(MAX_ENTRIES + 3)]
    for key in keys:
        log.note("c", key)
    log.write([])
    texts = [key.hex() for key in keys]
    assert [record["removed"] for record in env.of_kind("routes_changed")] == [texts[:-3], texts[-3:]]


@pytest.mark.parametrize(
    ("config", "expected"),
    [
        ({"strategy": "adaptive"}, True),
        ({"strategy": "subscription"}, True),
        ({"strategy": "hierarchical"}, False),
        ({"strategy": "subscription", "location_tables": True}, False),
        ({"strategy": "subscription", "advertisements": "on"}, False),
    ],
    ids=str,
)
def test_only_plain_subscription_forwarding_can_be_replayed(config, expected):
    assert is_replayable(NodeConfig(**config)) == expected


@pytest.mark.parametrize("forwarding", ["identity", "covering", "merging"])
def test_an_injected_fault_is_recorded_at_once_but_not_sent(forwarding):
    broker = LoneBroker(Timed, forwarding=forwarding)
    link = broker.add_link(1, A)
    broker.add_link(2)
    broker.forget_output()
    broker.core.routing.restore(link, {B.hash: B})
    [record] = broker.core.env.of_kind("routes_changed")
    assert (record["added"], record["removed"], broker.take()) == (short(B), short(A), [])
    assert ("filters" in record) == (forwarding != "identity")
