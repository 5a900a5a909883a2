"""The effect of a setting, or of an event's option, under each strategy that accepts it. Hosts stand in a row."""

import pytest

from roamcast.extensions.papers.routing.structureless import Header
from roamcast.node import wire
from roamcast.node.filters.location.attributes import destination_attributes
from roamcast.node.filters.location.geometry import Position
from roamcast.node.strategies.mesh import node_set
from tests.node.support.client_world import ClientWorld
from tests.node.support.strategies.mesh_node import MeshNode
from tests.node.support.strategies.mesh_world import MeshWorld

TREES = ["adaptive", "subscription", "hierarchical", "event", "leased", "wrapped"]
FLOODS = ["flood", "counter_flood", "probabilistic_flood", "mpr_flood"]
MESHES = ["mpl", "shortest_path", "structureless", "semi_probabilistic"]
BASELINES = ["aodv", "olsr", "dsdv", "dsr", "odmrp"]


def row(strategy, settle=6.0, **config):
    """Return three hosts, of which 1 and 2 have subscribed."""
    config |= {"flood_probability": 1.0, "olsr_hello_interval": 1.0, "direct_flows": False, "central_broker": 1}
    world = ClientWorld(3, range(3), strategy=strategy, **config)
    world.subscribe(1, 2, text="to > 0")
    world.run(settle)
    return world


def receivers(world, publisher=0, to=2, **limits):
    """Publish an event, and return the hosts that deliver it."""
    world.received[1].clear()
    world.received[2].clear()
    for _ in range(2):  # with ODMRP, the first is a flood
        world.brokers[publisher].publish("c", {"to": to} | destination_attributes(**limits))
        world.run(0.6)
    assert {len(world.received[host]) for host in (1, 2)} <= {0, 2}
    return [host for host in (1, 2) if world.received[host]]


@pytest.mark.parametrize("strategy", TREES + FLOODS + MESHES)
def test_an_event_stays_within_its_hops_its_area_and_its_radius(strategy):
    world = row(strategy)
    for host, broker in world.brokers.items():
        broker.set_position(Position(100.0 * host, 5.0))
    assert receivers(world, max_hops=1) == [1]
    assert receivers(world, max_hops=2) == [1, 2]
    assert receivers(world, area=(150, 0, 250, 10)) == [2]
    assert receivers(world, radius=150) == [1]
    assert [event.hop_count for event in world.received[1]] == [1, 1]


@pytest.mark.parametrize("strategy", TREES + FLOODS + MESHES + BASELINES)
def test_a_selfish_node_sends_its_own_events_and_no_others(strategy):
    world = row(strategy, selfish=True)
    assert receivers(world) == [1]
    assert 1 in {record["node"] for record in world.of_kind("event_withheld")}
    assert receivers(world, publisher=1) == [1, 2]


@pytest.mark.parametrize("strategy", FLOODS)
def test_a_relay_repeats_two_seconds_of_the_flood_rate_at_once_and_still_delivers_the_rest(strategy):
    world = row(strategy, flood_rate=2)
    for bursts in (1, 2):
        for _ in range(6):
            world.brokers[0].publish("c", {"to": 2})
        world.run(3)
        assert (len(world.received[1]), len(world.received[2])) == (6 * bursts, 4 * bursts)


@pytest.mark.parametrize("force_beacons", [False, True])
@pytest.mark.parametrize("strategy", FLOODS[:3] + BASELINES)
def test_a_strategy_that_needs_no_neighbors_sends_beacons_only_if_forced(strategy, force_beacons):
    assert bool(row(strategy, settle=2.5, force_beacons=force_beacons).sent("HELLO")) == force_beacons


@pytest.mark.parametrize(("flood_copies", "is_cancelled"), [(2, True), (3, False)])
@pytest.mark.parametrize(("strategy", "header"), [("counter_flood", None), ("structureless", Header(()))])
def test_the_second_copy_cancels_a_rebroadcast_only_if_two_suffice(strategy, header, flood_copies, is_cancelled):
    node = MeshNode(strategy, flood_copies=flood_copies)
    for sender in (1, 2):
        node.receive_event(sender, header=header)
    node.run(1)
    assert len(node.of_kind("event_sent")) == (not is_cancelled)


@pytest.mark.parametrize("strategy", ["structureless", "semi_probabilistic"])
def test_filters_are_announced_with_the_first_beacon_after_each_interval(strategy):
    node = MeshNode(strategy, announce_interval=7.0)
    node.broker.subscribe("app", "n > 0")
    times = []
    for _ in range(16):
        node.run(1)
        times += [node.time for _ in node.broker.parts.beacon_messages()]
    assert times == [1, 8, 15]


@pytest.mark.parametrize(("weak_signal", "listed"), [(-85, {1, 2}), (-70, {1})])
@pytest.mark.parametrize("strategy", ["mpl", "shortest_path"])
def test_a_flood_relies_only_on_links_above_the_weak_signal(strategy, weak_signal, listed):
    world = MeshWorld(
        3, (1, 0, 2), strategy=strategy, signals={(0, 1): -70, (0, 2): -72}, weak_signal=weak_signal, settle=2.5
    )
    world.run(1)
    lists = [message.nodes for sender, message in world.sent(wire.Neighbors) if sender == 0]
    assert set(node_set.decode(lists[-1], 8)) == listed
