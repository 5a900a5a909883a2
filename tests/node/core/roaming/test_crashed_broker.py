"""A device's broker crashes in a network without a tree. Host 3 publishes, at the other end of the row."""

import pytest

from tests.node.support.roaming_world import DEVICE, broker_of, published, world_with_device
from tests.node.support.strategies.adaptive_world import leave_tree

OTHER_DEVICE = 5
each_strategy = pytest.mark.parametrize("strategy", ["adaptive", "shortest_path", "mpl"])


def mesh_world(strategy, **config):
    world = world_with_device(strategy=strategy, delay=0.002, **config)
    if strategy == "adaptive":
        leave_tree(world.sim.brokers[3])
    world.run(15)
    return world


@pytest.mark.extended
@pytest.mark.expensive_after(3)
@each_strategy
@pytest.mark.parametrize("then", ["returns", "returns late", "is cut off"])
def test_a_device_gets_the_events_of_each_restart_of_its_only_broker(strategy, then):
    """A device that returns late finds a broker that has dropped events. One that is cut off starts on the tree."""
    world = mesh_world(strategy)
    events = published(world, 10)
    for _ in range(2):
        world.crash(0)
        events += published(world, 50)
        if then == "returns late":
            world.hear(DEVICE, [])
        elif then == "is cut off":
            world.cut((0, 1))
        world.start(0)
        events += published(world, 60)
        world.hear(DEVICE, [0])
        world.restore((0, 1))
        world.run(15)
        assert sorted(world.got(DEVICE)) == events


@pytest.mark.extended
@each_strategy
@pytest.mark.parametrize(("new", "has_subscriber"), [(1, False), (1, True), (3, False)])
def test_devices_get_the_events_of_their_crashed_broker_at_another_one(strategy, new, has_subscriber):
    world = mesh_world(strategy)
    world.subscribe(OTHER_DEVICE, 'kind = "a"')
    world.hear(OTHER_DEVICE, [0])
    if has_subscriber:
        world.subscribe(new, 'kind = "a"')
    world.run(5)
    events = published(world, 10)
    world.crash(0)
    for device in (DEVICE, OTHER_DEVICE):
        events += published(world, 50)
        world.hear(device, [new])
    world.run(10)
    for device in (DEVICE, OTHER_DEVICE):
        assert broker_of(world, device) == new
        assert sorted(world.got(device)) == events
    assert sorted(world.got(new)) == (events if has_subscriber else [])


@pytest.mark.extended_after(1)
@each_strategy
@pytest.mark.parametrize("new", [0, 1])
def test_no_client_gets_events_from_before_its_subscription(strategy, new):
    world = mesh_world(strategy)
    world.crash(0)
    world.publish(3, kind="b")
    missed = published(world, 20)
    world.subscribe(DEVICE, 'kind = "b"')
    world.run(0.1)
    missed.append(world.publish(3, kind="b"))
    world.run(3)
    world.start(0)
    world.subscribe(new, 'kind = "a"')
    world.hear(DEVICE, [new])
    world.run(10)
    assert sorted(world.got(DEVICE)) == missed
    assert not world.got(new)


def test_a_publisher_sends_again_only_what_the_device_may_have_missed():
    world = mesh_world("shortest_path")
    world.subscribe(1, 'kind = "a"')
    world.subscribe(1, 'kind = "b"')
    published(world, 5)
    world.run(15)
    world.publish(3, kind="b")
    recent = published(world, 3)
    world.crash(0)
    world.run(2)
    before = len(world.kinds("event_sent"))
    world.hear(DEVICE, [1])
    world.run(10)
    world.subscribe(1, 'kind = "c"')
    world.run(10)
    assert [host for _, host, _, _ in world.kinds("event_sent")[before:]].count(3) == len(recent)


def test_a_restarted_broker_does_not_wait_for_a_neighbors_summary_to_list_a_missed_event():
    """Summaries list only a few of the older events, at random."""
    world = mesh_world("mpl")
    world.hear(DEVICE, [])
    world.crash(0)
    missed = published(world, 1)
    world.run(3)
    world.start(0)
    for _ in range(200):
        world.publish(3, kind="b")
        world.run(0.05)
    world.run(10)
    world.hear(DEVICE, [0])
    world.run(3)
    assert world.got(DEVICE) == missed
