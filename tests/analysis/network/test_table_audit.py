"""The correct tables of a chain of three brokers, and the blame for wrong ones."""

import math

import pytest

from roamcast.analysis.network.routing import Routing, TableHop
from roamcast.analysis.network.table_audit import IN_TRANSIT, TABLE_POLL, MissingRoutes, TableError, TableReplay
from roamcast.node.schema import config

PROBES = {"x": 0b01, "y": 0b10, "xy": 0b11}
CLIENT = TableHop(2, client="app")
TOWARD_CLIENT = [TableHop(0, "A"), TableHop(1, "B"), CLIENT]


def chain(**node):
    """Host 0 is the root, and the client of host 2 wants x and y."""
    routing = Routing(config.defaults() | {"strategy": "subscription", "advertisements": "off"} | node, PROBES)
    routing.links.update([("A", 0, 1), ("B", 1, 2)])
    routing.parents = {0: math.nan, 1: 0, 2: 1}
    routing.subscriptions[CLIENT, "xy"] = 1
    return routing


def routes(routing):
    return {
        hop[:2]: probes for hop, probes in routing.expected().items() if hop.link and not hop.advertised and probes[1]
    }


@pytest.mark.parametrize(
    ("node", "is_hierarchical"),
    [
        ({}, False),
        ({"strategy": "hierarchical"}, True),
        ({"strategy": "leased", "hierarchical": False}, False),
        ({"strategy": "leased", "hierarchical": True}, True),
        ({"strategy": "wrapped", "hierarchical": True}, True),
    ],
)
def test_a_subscription_spreads_away_from_its_client_but_in_a_hierarchy_only_upward(node, is_hierarchical):
    routing = chain(**node)
    routing.subscriptions[TableHop(0, client="app"), "x"] = 1
    downward = {} if is_hierarchical else {(1, "A"): (1, 1), (2, "B"): (1, 1)}
    assert routes(routing) == {(0, "A"): (3, 3), (1, "B"): (3, 3)} | downward


def test_with_advertisements_a_route_is_needed_only_toward_a_publisher():
    routing = chain(advertisements="on")
    routing.sources[TableHop(1, None, "app", True), "x"] = 1
    assert routes(routing) == {(0, "A"): (0, 3), (1, "B"): (1, 3)}


def settled():
    replay = TableReplay(chain())
    for hop in TOWARD_CLIENT:
        replay.edit(hop, ["xy"], [])
    replay.check(0.0, False)
    assert replay.errors() == []
    return replay


def test_an_error_ends_probe_by_probe_and_can_recur():
    replay = settled()
    hop = TOWARD_CLIENT[0]
    for start in (10, 20):
        for delay, added, removed in ((0, [], ["xy", "x", "y"]), (1, ["x"], []), (3, ["y"], [])):
            replay.edit(hop, added, removed)
            replay.check(start + delay, injected=delay == 0)
    spans = [(1, 10, 11), (2, 10, 13), (1, 20, 21), (2, 20, 23)]
    assert replay.errors() == [(hop, probes, True, up, down, True) for probes, up, down in spans]


def test_tables_that_lag_behind_an_unsubscription_are_blamed_only_after_a_corrupted_message():
    replay = settled()
    replay.count(replay.routing.subscriptions, (CLIENT, "xy"), -1)
    replay.edit(CLIENT, [], ["xy"])
    replay.check(10.0, False)
    replay.blame(1)
    assert sorted(replay.errors()) == [(hop, 3, False, 10, math.inf, hop.node == 1) for hop in TOWARD_CLIENT[:2]]


@pytest.mark.parametrize(
    ("at", "injected", "blamed"), [(IN_TRANSIT, False, False), (IN_TRANSIT, True, True), (2 * IN_TRANSIT, False, True)]
)
def test_a_wrong_entry_is_excused_while_the_last_messages_of_a_change_may_be_in_transit(at, injected, blamed):
    replay = settled()
    replay.edit(TableHop(2, "B"), ["x"], [])
    replay.check(at, injected)
    assert [error.blamed for error in replay.errors()] == [blamed]


def test_a_stopped_broker_has_no_entries():
    replay = settled()
    replay.clear(1)
    replay.check(10.0, False)
    assert [(error.hop, error.missing) for error in replay.errors()] == [(TOWARD_CLIENT[1], True)]


@pytest.mark.parametrize("advertised", [False, True])
def test_a_stopped_broker_loses_all_its_sessions_and_advertisements_and_no_other_does(advertised):
    replay = TableReplay(chain(advertisements="on"))
    sources = [(TableHop(node, None, "@9", advertised), key) for node in (0, 1) for key in ("x", "y")]
    for _ in range(2):
        for source in sources:
            replay.count(replay.routing.sources, source, 1)
        replay.clear(1)
        assert list(replay.routing.sources) == sources[:2]
        replay.clear(0)
        assert not replay.routing.sources


def test_a_route_to_the_session_of_a_stopped_broker_is_extra_and_none_is_missing():
    replay = settled()
    session, route = TableHop(0, client="@9"), TableHop(1, "A")
    replay.count(replay.routing.sources, (session, "x"), 1)
    for hop in (session, route, TableHop(2, "B")):
        replay.edit(hop, ["x"], [])
    replay.check(5.0, False)
    assert replay.errors() == []
    replay.clear(0)
    replay.check(10.0, False)
    errors = {error.hop: error.missing for error in replay.errors() if error.hop != TOWARD_CLIENT[0]}
    assert errors == {route: False, TableHop(2, "B"): False}


def test_only_a_route_that_a_fault_has_removed_blocks_an_event():
    error = TableError(TOWARD_CLIENT[1], PROBES["x"], True, 10.0, 20.0, True)
    missing = MissingRoutes([error], PROBES)
    times = (10 - 2 * TABLE_POLL, 10 - TABLE_POLL, 20, 20.1)
    assert [missing.blocks(["xy"], TOWARD_CLIENT, at) for at in times] == [False, True, True, False]
    assert not missing.blocks(["y"], TOWARD_CLIENT, 15)
    assert not missing.blocks(["x"], TOWARD_CLIENT[:1], 15)
    harmless = [error._replace(blamed=False), error._replace(missing=False)]
    assert not MissingRoutes(harmless, PROBES).blocks(["x"], TOWARD_CLIENT, 15)
