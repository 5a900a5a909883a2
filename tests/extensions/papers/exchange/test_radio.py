"""The planned exchange in complete brokers, over a lossy radio, with table digests in the beacons."""

import random
from itertools import combinations

import pytest

from roamcast.extensions.papers.exchange.coordinator import Exchange
from roamcast.node.config import NodeConfig
from roamcast.node.types import tree_path
from tests.node.support.components import component
from tests.node.support.radio_world import RadioWorld

NODES = 5
EVENTS = 150


@pytest.mark.expensive_after(3)
@pytest.mark.extended
@pytest.mark.parametrize(
    ("forwarding", "recovery"),
    [("simple", "none"), ("identity", "none"), ("covering", "none"), ("identity", "push"), ("covering", "combined")],
)
def test_retransmissions_and_digests_disturb_neither_the_order_nor_the_tables(forwarding, recovery):
    long_timeouts = {"hello_interval": 0.2, "hello_losses": 12, "channel_give_up": 5.0, "exchange_wait": 10.0}
    world = RadioWorld(
        NODES, tries=1, make_before_break="on", order="fifo", forwarding=forwarding, recovery=recovery, **long_timeouts
    )
    rng = random.Random(forwarding)
    got = {node: [] for node in range(NODES)}
    outcomes = []
    for pair in combinations(range(NODES), 2):
        world.link(*pair)
    for node, broker in world.brokers.items():
        broker.attach("c", lambda event, node=node: got[node].append(event.attributes["x"]))
        broker.subscribe("c", f"x >= {-node}")
    world.run(6)
    world.loss = 0.05
    for x in range(EVENTS):
        near, far = (world.brokers[node] for node in rng.sample(range(NODES), 2))
        cycle = tree_path(near.tree.root_path, far.tree.root_path)
        if len(cycle) > 2 and not any(component(broker, Exchange).busy for broker in world.brokers.values()):
            component(near, Exchange).exchange(cycle, rng.randrange(len(cycle) - 1), outcomes.append)
        far.subscribe("c", f"y = {x % 20}")
        world.brokers[0].publish("c", {"x": x})
        world.run(0.05)
    world.loss = 0.0
    world.run(5)
    assert outcomes.count("done") > 10
    assert all(one == list(range(EVENTS)) for one in got.values())
    assert not [one for kind in ("table_resynced", "duplicate", "ordering_abandoned") for one in world.of_kind(kind)]


@pytest.mark.parametrize(
    "other",
    [
        {"strategy": "leased"},
        {"forwarding": "merging"},
        {"advertisements": "on"},
        {"retransmission": False},
    ],
    ids=str,
)
def test_incompatible_settings_are_refused(other):
    assert not list(NodeConfig(**other).conflicts())
    (found,) = NodeConfig(make_before_break="on", **other).conflicts()
    assert next(iter(other)) in " ".join(found)


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    ("optimize", "reconcile", "recovery"),
    [("ci", "path", "combined"), ("mit", "informed", "push"), ("associativity", "notified", "combined")],
)
def test_optimizer_with_reconciler_and_recovery_delivers_every_event_once(optimize, reconcile, recovery):
    """The optimizer links the ends of a line. That link then breaks, and only gossip can supply the lost events."""
    settings = {"optimize_interval": 1.0, "gossip_interval": 0.2, "backfill_window": 0}
    world = RadioWorld(4, optimize=optimize, reconcile=reconcile, recovery=recovery, **settings)
    received = []
    world.link(0, 1, 2, 3)
    world.brokers[0].attach("c", lambda event: None)
    world.brokers[3].attach("c", lambda event: received.append(event.attributes["x"]))
    for node in (0, 3):
        world.brokers[node].subscribe("c", "x >= 0")
    world.run(8)
    world.link(0, 3)
    for x in range(100):
        if x == 70:
            assert 3 in world.brokers[0].tree.links
            assert world.of_kind("exchange_ended")
            world.unlink(0, 3)
        world.brokers[0].publish("c", {"x": x})
        world.run(0.2)
    world.run(5)
    assert sorted(received) == list(range(100))
    assert world.of_kind("link_replaced")
    assert world.of_kind("event_recovered")
