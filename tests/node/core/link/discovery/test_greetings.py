"""A node that starts within a running network is served at once, on the simulator's medium."""

import pytest

from tests.node.support.roaming_world import World

WANTED = 'kind = "a"'


def radio_world(brokers, devices=0, **config):
    return World(brokers, devices, delay=0.0, carrier_sense=True, **config)


@pytest.mark.expensive_after(1)
@pytest.mark.extended
@pytest.mark.parametrize(
    ("config", "shortest", "longest"),
    [
        ({}, 0.0, 0.3),
        ({"secret": "only for these tests"}, 0.0, 0.3),
        ({"strategy": "shortest_path", "tree": "none"}, 0.0, 0.3),
        ({"preset": "published", "strategy": "subscription"}, 0.9, 3.0),
    ],
)
def test_a_broker_is_served_soon_after_each_restart(config, shortest, longest):
    world = radio_world(3, **config)
    world.subscribe(2, WANTED)
    world.every(0.05, lambda: world.publish(0, kind="a"), until=60)
    for _ in range(2):
        world.run(20)
        world.crash(2)
        world.run(2)
        world.delivered[2].clear()
        started_at = world.clock.time
        world.start(2)
        world.run(4)
        first_at, _ = world.delivered[2][0]
        assert shortest < first_at - started_at < longest


def test_nodes_that_start_together_wait_for_their_beacons():
    world = radio_world(4)
    world.run(5)
    assert min(at for at, *_ in world.kinds("neighbor_up")) > 0.4
    assert len(world.kinds("neighbor_up")) == 6


def test_a_device_without_a_broker_attaches_at_the_first_beacon_of_each_contact():
    world = radio_world(3, devices=1)
    world.run(10)
    for broker in (0, 2, 1):
        world.hear(3, [broker])
        world.run(0.65)
        assert world.sim.brokers[3].broker == broker
        world.hear(3, [])
        world.run(10)
