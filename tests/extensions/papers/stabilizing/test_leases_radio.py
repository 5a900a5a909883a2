"""Leased routing in whole brokers: on the MAODV tree, with real channels, clients and roaming devices."""

import random

import pytest

from roamcast.node.core.routing.damage import Damage
from tests.node.support import roaming_world
from tests.node.support.radio_world import RadioWorld
from tests.node.support.reconcile.lease_oracle import ALGORITHMS

LEASED = {"strategy": "leased", "lease": 2.0, "refresh": 1.0}
BOUND = 2 * 2.0 + 1.0 + 3 * 0.25


def row(**config):
    """Four brokers in a row, and the values of x that each one's client has received."""
    world = RadioWorld(4, **LEASED, **config)
    got = [[] for _ in range(4)]
    world.link(0, 1, 2, 3)
    for node, broker in world.brokers.items():
        broker.attach("c", lambda event, node=node: got[node].append(event.attributes["x"]))
        broker.subscribe("c", f"x = {node}")
    world.run(12)
    return world, got


def publish_everywhere(world):
    for broker in world.brokers.values():
        for x in range(4):
            broker.publish("c", {"x": x})


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(("forwarding", "variant"), ALGORITHMS)
def test_brokers_heal_after_damage_and_a_new_link(forwarding, variant):
    world, got = row(forwarding=forwarding, variant=variant, loss=0.02)
    world.link(0, 3)
    world.unlink(1, 2)
    world.run(5)
    for node, broker in world.brokers.items():
        for what in ("tables", "clients", "flags", "clocks"):
            broker.routing.corrupt(Damage(what, random.Random(node), 1.0))
    world.run(BOUND)
    assert not [one for broker in world.brokers.values() for _, one in broker.routing.table if "corrupt" in str(one)]
    publish_everywhere(world)
    world.run(2)
    assert got == [[node] * 4 for node in range(4)]


@pytest.mark.extended_after(1)
@pytest.mark.parametrize(
    "config", [{"forwarding": name} for name in ("simple", "identity", "merging")] + [{"hierarchical": True}]
)
def test_events_published_during_a_repair_are_backfilled(config):
    world, got = row(**config)
    world.link(0, 3)
    world.run(3)
    world.unlink(1, 2)
    publish_everywhere(world)
    world.run(6)
    assert got == [[node] * 4 for node in range(4)]


def test_many_subscriptions_are_renewed_in_few_messages():
    world, _ = row()
    for number in range(100):
        world.brokers[0].subscribe("c", f"y = {number}")
    world.run(3)
    world.records.clear()
    world.run(4)
    sent = [one for record in world.of_kind("traffic", 0) for one in record["sent"] if one["type"] == "SUB"]
    assert sum(one["filters"] for one in sent) == 4 * 101
    assert sum(one["messages"] for one in sent) <= 4 * 3


def test_old_frames_do_not_revive_a_lease():
    world, _ = row()
    frames = []
    transmit = world.transmit
    world.transmit = lambda *frame: frames.append(frame) or transmit(*frame)
    subscription = world.brokers[0].subscribe("c", "y = 1")
    world.run(2)
    assert world.brokers[1].routing.table.hops_of(subscription.hash)
    old = [datagram for sender, _, datagram in frames if sender == 0]
    world.brokers[0].unsubscribe("c", subscription)
    world.run(1)
    for datagram in old:
        world.brokers[1].datagram_received(datagram)
    assert not world.brokers[1].routing.table.hops_of(subscription.hash)
    world.run(1)
    drops = [one for record in world.of_kind("traffic", 1) for one in record["dropped"] if one["reason"] == "stale"]
    assert sum(one["datagrams"] for one in drops) == len(old)


@pytest.mark.parametrize(("diameter", "recorded"), [(0, []), (2, [0, 3]), (3, [])])
def test_a_path_longer_than_the_diameter_is_recorded_once(diameter, recorded):
    world, _ = row(diameter=diameter)
    for _ in range(2):
        publish_everywhere(world)
        world.run(1)
    assert sorted(record["node"] for record in world.of_kind("diameter_exceeded")) == recorded


def test_a_session_renews_for_its_device_even_while_it_is_away():
    world = roaming_world.World(3, **LEASED)
    world.hear(3, [0])
    world.subscribe(3, "x = 1")
    world.run(6)
    events = []
    for heard in ([0], [], [2]):
        world.hear(3, heard)
        world.run(7)
        events.append(world.publish(1, x=1))
    world.run(1)
    assert world.got(3) == events
