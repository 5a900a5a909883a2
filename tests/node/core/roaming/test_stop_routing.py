"""STOP follows the tree path to the previous broker, and is flooded if that path is unknown or broken."""

import pytest

from roamcast.node import wire
from roamcast.node.types import tree_path
from tests.node.support.roaming_world import World, last_record, published


def move_device(count: int, links=None, start=0, goal=2, meanwhile=lambda world, device: None):
    """Move a device between two brokers. Return the world, the device and the number of STOP transmissions."""
    world = World(count, delay=0.002)
    device = count
    for link in world.links - set(links or world.links):
        world.cut(link)
    for link in set(links or ()) - world.links:
        world.restore(link)
    world.run(12.0)
    world.subscribe(device, 'kind = "a"')
    world.hear(device, [start])
    world.run(4.0)
    assert world.sim.brokers[device].broker == start
    world.hear(device, [])
    world.run(4.0)
    kept = published(world, 5, host=1)
    stops = []
    for host in world.brokers:

        def send(links, message, send=world.sim.brokers[host].links.send):
            stops.extend([message] * len(links) if type(message) is wire.Stop else [])
            send(links, message)

        world.sim.brokers[host].links.send = send
    meanwhile(world, device)
    world.hear(device, [goal])
    world.run(5.0)
    assert world.got(device) == kept
    assert last_record(world, "handed_over", to=goal)["events"] == len(kept)
    return world, stops


TERNARY = [((n - 1) // 3, n) for n in range(1, 40)]


@pytest.mark.parametrize(
    ("count", "links", "start", "goal", "way"),
    [(4, None, 0, 2, 2), (14, None, 0, 2, 2), (14, None, 12, 9, 3), (40, TERNARY, 37, 39, 2), (40, TERNARY, 13, 39, 6)],
)
@pytest.mark.extended_after(2)
def test_stop_follows_the_tree_path(count, links, start, goal, way):
    world, stops = move_device(count, links, start, goal)
    assert len(stops) == way
    assert last_record(world, "handoff", previous_broker=start)["stop_requests"] == 1


def test_stop_is_flooded_without_a_path():
    def forget(world, device):
        for remote in world.sim.brokers[device]._sessions:
            remote.path = ()

    _, stops = move_device(14, meanwhile=forget)
    assert len(stops) == 13


def rewired(world, device):
    """Move host 5 from parent 4 to parent 0, without the device's knowledge."""
    world.cut((4, 5))
    world.run(4.0)
    world.restore((0, 5))
    world.run(6.0)


def test_stop_is_flooded_at_once_if_the_path_is_broken():
    world, stops = move_device(6, start=5, goal=3, meanwhile=rewired)
    assert [bool(stop.tree_path) for stop in stops] == [True] + [False] * 5
    done = last_record(world, "handoff", previous_broker=5)
    assert done["stop_requests"] == 2
    assert done["seconds"] < world.sim.brokers[3].config.handoff_wait / 2


def test_keepalives_update_the_root_path():
    world = World(6, delay=0.002)
    world.run(12.0)
    world.hear(6, [5])
    world.run(4.0)
    before = world.sim.brokers[6]._sessions[-1].path
    rewired(world, 6)
    assert before == (5, 4, 3, 2, 1, 0)
    assert world.sim.brokers[6]._sessions[-1].path == (5, 0)


def test_tree_path():
    assert tree_path((3, 2, 1, 0), (5, 4, 2, 1, 0)) == (3, 2, 4, 5)
    assert tree_path((2, 1, 0), (5, 4, 2)) == (2, 4, 5)
    assert tree_path((5, 4, 2), (2, 1, 0)) == (5, 4, 2)
    assert tree_path((1, 0), (9, 8)) == tree_path((1, 0), ()) == ()
