"""The other routing strategies: hierarchical, event forwarding, and flooding without a tree."""

from collections import Counter

import pytest
from hypothesis import given, settings

from roamcast.extensions.papers.routing.event import EventForwarding
from roamcast.extensions.papers.routing.hierarchical import HierarchicalForwarding
from roamcast.node import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base import capacity
from roamcast.node.core.routing.reconciler import LinksOnly
from roamcast.node.core.routing.strategy import MAX_HOPS
from roamcast.node.filters import parse
from roamcast.node.reconcile.strawman import Strawman
from tests.node.support.radio_world import RadioWorld
from tests.node.support.reconcile import histories
from tests.node.support.reconcile.tree_world import RECONCILERS, TreeWorld
from tests.support.examples import examples

BLACK = parse('kind = "black"')
GRAY = parse('kind = "gray"')
# Figure 1 of the mobile environment paper, reduced: root 0; 1 and 2 below it, 3 and 4 below 1, 5 below 2
FIGURE_1 = [(0, 1), (0, 2), (1, 3), (1, 4), (2, 5)]


def world_of(strategy):
    world = TreeWorld(6, strategy=strategy, edges=FIGURE_1)
    for core in world.cores:
        core.attach("c")
    world.cores[3].clients.subscribe("c", BLACK)
    world.cores[5].clients.subscribe("c", BLACK)
    world.cores[4].clients.subscribe("c", GRAY)
    world.settle()
    return world


def path_of(world, node, attributes):
    """Publish an event, and return the links that it crosses and the nodes that deliver it."""
    for core in world.cores:
        core.sent.clear()
        core.delivered.clear()
    world.cores[node].clients.publish("c", attributes)
    world.settle()
    return (
        sorted(
            (core.local.node, link.other_end(core.local.node))
            for core in world.cores
            for links, message in core.sent
            for link in links
        ),
        [core.local.node for core in world.cores if core.delivered],
    )


def test_event_forwarding_sends_events_everywhere_and_subscriptions_nowhere():
    world = world_of(EventForwarding)
    assert not any(core.sent for core in world.cores)
    assert path_of(world, 4, {"kind": "black"}) == ([(0, 2), (1, 0), (1, 3), (2, 5), (4, 1)], [3, 5])
    assert path_of(world, 0, {"kind": "none"})[1] == []


def test_hierarchical_subscriptions_go_up_and_events_up_and_down():
    world = world_of(HierarchicalForwarding)
    announcing = {
        (core.local.node, link.other_end(core.local.node))
        for core in world.cores
        for link, state in core.routing.links.items()
        if state.filters
    }
    assert announcing == {(3, 1), (4, 1), (1, 0), (5, 2), (2, 0)}
    assert path_of(world, 4, {"kind": "black"}) == ([(0, 2), (1, 0), (1, 3), (2, 5), (4, 1)], [3, 5])
    # the event travels to the root although no subscriber is there
    assert path_of(world, 3, {"kind": "gray"}) == ([(1, 0), (1, 4), (3, 1)], [4])
    assert path_of(world, 0, {"kind": "none"}) == ([], [])


def test_hierarchical_subscriptions_follow_a_new_root():
    world = TreeWorld(4, strategy=HierarchicalForwarding, edges=[(1, 2), (2, 3)])
    for core in world.cores:
        core.attach("c")
        core.clients.subscribe("c", parse(f"x = {core.local.node}"))
    world.settle()
    assert {(core.local.node, len(state.filters)) for core in world.cores for state in core.routing.links.values()} == {
        (1, 0),
        (2, 2),
        (2, 0),
        (3, 1),
    }
    world.join(0, 3)
    world.settle()
    routing = world.cores[0].routing
    assert [len(routing.table.filters_of(link)) for link in routing.links] == [3]
    assert path_of(world, 1, {"x": 0})[1] == [0]


@pytest.mark.extended
@pytest.mark.parametrize("forwarding", ["identity", "covering", "simple", "merging"])
@settings(max_examples=examples(60), deadline=None)
@given(histories.wide)
def test_hierarchical_tables_match_the_oracle(forwarding, history):
    class Subtrees(histories.History):
        """A node announces its subtree's filters, and only to its parent."""

        def announced_to(self, node, to, forwarding):
            if self.world.script.parent(node) != to:
                return {}
            needed = dict(self.local(node))
            for other in self.world.neighbors(node):
                if other != to:
                    needed |= self.announced_to(other, node, forwarding)
            return histories.forwarded(needed, forwarding)

    histories.run(history, Strawman, forwarding, make=Subtrees, strategy=HierarchicalForwarding)


@settings(max_examples=examples(40), deadline=None)
@given(histories.wide)
def test_event_forwarding_reaches_all_after_any_history(history):
    class NoSubscriptions(histories.History):
        def contested(self):
            return []

        def check_owed(self):
            """Event forwarding has no backfill."""

        def check_tables(self):
            for core in self.world.cores:
                assert set(core.routing.links) == set(self.world.script.neighbors[core.local.node].values())

    histories.run(history, Strawman, make=NoSubscriptions, strategy=EventForwarding)


# ---- over the radio
def radio(nodes, **config):
    world = RadioWorld(nodes, seed=4, **config)
    world.link(*range(nodes), 0)
    received = {}
    for node, broker in world.brokers.items():
        received[node] = []
        broker.attach("c", received[node].append)
        broker.subscribe("c", "x > 0" if node % 2 else "x > 5")
    world.run(10.0)
    return world, received


@pytest.mark.parametrize(
    "config", [{"strategy": "hierarchical"}, {"strategy": "event"}, {"strategy": "flood", "tree": "none"}]
)
def test_over_the_radio_every_subscriber_gets_every_event_once(config):
    world, received = radio(8, loss=0.05 if config["strategy"] != "flood" else 0.0, **config)
    for node, broker in world.brokers.items():
        broker.publish("c", {"x": node})
        world.run(0.5)
    world.unlink(0, 7)
    world.run(12.0)
    world.brokers[0].publish("c", {"x": 9})
    world.run(2.0)
    for node, events in received.items():
        expected = [x for x in (*range(8), 9) if x > (0 if node % 2 else 5)]
        assert sorted(event.attributes["x"] for event in events) == expected


def test_flooding_takes_one_broadcast_per_node():
    world, received = radio(8, strategy="flood", tree="none")
    world.records.clear()
    world.brokers[0].publish("c", {"x": 6})
    world.run(1.0)
    world.run(2.0)
    sent = Counter()
    for record in world.of_kind("traffic"):
        sent.update({one["type"]: one["messages"] for one in record["sent"]})
    assert sent.keys() == {"BEAT", "STRATEGY_EVENT"}
    assert sent["STRATEGY_EVENT"] == 8
    assert not world.of_kind("link_gained")
    assert {record["node"]: record["hops"] for record in world.of_kind("delivered")} == {
        node: min(node, 8 - node) for node in range(8)
    }


def test_source_routed_messages_work_without_a_tree():
    world = RadioWorld(3, loss=0.1, tree="none", strategy="flood")
    world.link(0, 1, 2)
    world.run(12.0)
    arrived = []
    world.brokers[2].core.routed_handlers[wire.PathRefused] = lambda *what: arrived.append(what)
    world.brokers[0].source_router.send((0, 1, 2), wire.PathRefused((0, 1, 7)))
    world.run(1.0)
    assert arrived == [((0, 1, 2), wire.PathRefused((0, 1, 7)))]


@pytest.mark.parametrize(("left", "reached"), [(1, 1), (0, 0)])
def test_a_flooded_event_is_repeated_until_its_hops_are_used_up(left, reached):
    world, received = radio(2, strategy="flood", tree="none")
    event = wire.Event(9, 1, 1, 0.0, MAX_HOPS - left, {"x": 6}, b"")
    world.brokers[1].routing.hop_handlers[wire.StrategyEvent](world.brokers[0].local, wire.StrategyEvent(b"", 0, event))
    world.run(1.0)
    assert (len(received[1]), len(received[0])) == (1, reached)


def test_a_new_parent_gets_backfill():
    """Subscriptions never travel down, so only the change of parent can trigger the backfill."""
    world = RadioWorld(3, strategy="hierarchical")
    world.link(1, 2)
    received = []
    world.brokers[0].attach("c", received.append)
    world.brokers[0].subscribe("c", parse("x = 6"))
    world.brokers[1].attach("c", lambda event: None)
    world.run(12.0)
    world.brokers[1].publish("c", {"x": 6})
    world.link(0, 2)  # 1 was the leader, and is now below its former child
    world.run(5.0)
    assert len(received) == 1


@pytest.mark.parametrize(("config", "rebroadcast"), [({}, 600), ({"flood_rate": 10}, 20)])
def test_flooding_has_a_rate_limit_only_if_one_is_set(config, rebroadcast):
    world, received = radio(2, strategy="flood", tree="none", **config)
    receive = world.brokers[1].routing.hop_handlers[wire.StrategyEvent]
    sender = world.brokers[0].local
    receive(sender, wire.StrategyEvent(b"", 0, wire.Unsub(())))
    for sequence in range(600):
        receive(sender, wire.StrategyEvent(b"", 0, wire.Event(9, 1, sequence, 0.0, 3, {"x": 6}, b"")))
        world.run(0.0001)
    world.run(1.0)
    assert (len(received[1]), len(received[0])) == (600, rebroadcast)
    assert [record["name"] for record in world.of_kind("limit_reached")] == list(config)


@pytest.mark.parametrize(
    ("config", "key"),
    [
        ({"tree": "none", "reconcile": "path"}, "reconcile"),
        ({"tree": "none"}, "strategy"),
        ({"tree": "none", "strategy": "event"}, "strategy"),
        ({"tree": "none", "strategy": "flood", "reconcile": "informed"}, "reconcile"),
        ({"tree": "maodv", "strategy": "flood"}, "strategy"),
    ],
)
def test_incompatible_components_are_rejected(config, key):
    assert next(NodeConfig(**config).conflicts())[0] == key
    with pytest.raises(ValueError, match=key):
        RadioWorld(1, **config)


def test_compatible_components_are_accepted():
    for reconcile in RECONCILERS:
        assert not list(NodeConfig(reconcile=reconcile).conflicts())
    # The default reconciler is compatible, so choosing a strategy does not require choosing a reconciler.
    for reconcile in ("strawman", "timed"):
        assert not list(NodeConfig(strategy="flood", tree="none", reconcile=reconcile).conflicts())
        for strategy in ("event", "hierarchical"):
            assert type(RadioWorld(1, strategy=strategy, reconcile=reconcile).brokers[0].core.reconciler) is LinksOnly


@pytest.mark.parametrize(
    ("config", "tables"),
    [
        ({"strategy": "wrapped"}, 2),
        ({"strategy": "wrapped", "advertisements": "on"}, 4),
        ({"strategy": "colored", "tree": "colored", "diameter": 2}, 3),
    ],
    ids=str,
)
def test_the_tables_of_one_node_share_its_capacity(config, tables):
    routing = RadioWorld(1, **config).brokers[0].routing
    assert {table.inner.table.quota.limit for table in routing.tables} == {capacity.TABLE_FILTERS.divided(tables)}
