"""GPSR's greedy and perimeter modes. Host N subscribes to `to = N`."""

import math
import random
from itertools import permutations

import pytest

from roamcast.extensions.rivals.protocols.gpsr import FIRST_MARK, Beacon, Neighbor
from tests.node.support.strategies.baseline_world import PlacedWorld

# A horseshoe. Host 0 is closer to host 6 than its only neighbor is.
VOID = [(0, 0), (0, 90), (0, 180), (90, 180), (180, 180), (180, 90), (180, 0)]


def network(points, reach=100, **config):
    subscribers = {host: f"to = {host}" for host in range(len(points))}
    return PlacedWorld("gpsr", points, reach, subscribers=subscribers, **{"settle": 1.1} | config)


def counted(world, name):
    return sum(record["amount"] for record in world.of_kind("counted") if record["name"] == name)


@pytest.mark.seeds(1, extended=6, expensive=100)
def test_in_a_still_network_each_host_that_has_a_path_is_reached_and_any_other_packet_ends(seed):
    """Odd seeds put the hosts on a grid, with equal distances and angles, and several hosts in one place."""
    draw = random.Random(seed)
    step = 50 if seed % 2 else 1
    points = [(draw.randrange(0, 351, step), draw.randrange(0, 351, step)) for _ in range(22)]
    world = network(points, seed=seed)
    pairs = draw.sample(list(permutations(range(len(points)), 2)), 60)
    for source, destination in pairs:
        world.send(source, wait=0.02, to=destination)
    world.run(1)
    reachable = [number for number, (source, to) in enumerate(pairs) if to in world.component_of(source)]
    assert sorted(number for numbers in world.delivered.values() for number in numbers) == reachable
    assert counted(world, "no_route") == len(pairs) - len(reachable)


def test_a_packet_takes_the_neighbor_that_is_closest_to_the_destination():
    world = network([(0, 0), (50, 0), (90, 30), (180, 30)])
    world.send(0, to=3)
    assert (world.hops(), counted(world, "voids")) == ([(0, 2), (2, 3)], 0)


def test_a_packet_walks_around_a_void_in_both_directions():
    world = network(VOID)
    for source, destination, way in ((0, 6, range(7)), (6, 0, range(6, -1, -1))):
        world.forget()
        world.send(source, to=destination)
        assert world.hops() == list(zip(way, way[1:]))
        assert counted(world, "voids") == 1
    assert (world.delivered[6], world.delivered[0]) == ([0], [1])


def test_the_right_hand_rule_comes_back_from_a_dead_end_and_greedy_mode_resumes():
    world = network([*VOID, (-60, 60), (-120, 120), (150, 120)])
    world.unlink(0, 1)
    world.run(5)
    world.send(7, to=6)
    assert world.hops() == [(7, 0), (0, 7), (7, 1), (1, 2), (2, 3), (3, 9), (9, 5), (5, 6)]


def test_a_loop_without_the_first_link_ends():
    world = network([(0, 0), (-90, 0), (-170, 40), (-170, -40), (500, 0)])
    world.brokers[1].routing.note_neighbor = lambda *_: None
    world.brokers[1].routing.heard[0] = Neighbor(complex(-20_000, 0), math.inf)  # outdated, and behind hosts 2 and 3
    world.send(0, to=4)
    assert [hop for hop in world.hops() if 0 in hop] == [(0, 1)]
    assert (len(world.hops()), counted(world, "no_route")) == (FIRST_MARK + 2, 1)


def test_a_failed_unicast_removes_the_neighbor_and_the_packet_takes_another():
    world = network([(0, 0), (90, 0), (80, 40), (170, 0)])
    world.unlink(0, 1)
    for _ in range(2):
        world.send(0, wait=1.5, to=3)
    assert world.hops() == [(0, 1), (0, 2), (2, 3), (0, 2), (2, 3)]
    assert (world.delivered[3], counted(world, "link_breaks")) == ([0, 1], 1)


@pytest.mark.parametrize("interval", [1.0, 3.0])
def test_beacons_come_at_their_interval_and_a_silent_neighbor_expires(interval):
    world = network([(0, 0), (90, 0)], gpsr_beacon_interval=interval)
    world.run(40 * interval)
    assert len(world.control(Beacon)) == pytest.approx(80, abs=8)
    world.unlink(0, 1)
    world.run(4.5 * interval)
    world.send(0, to=1)
    assert (world.hops(), counted(world, "no_route")) == ([], 1)


def test_a_host_that_the_location_service_does_not_know_gets_nothing():
    world = network([(0, 0), (90, 0)])
    world.send(0, to=5)
    assert (world.hops(), counted(world, "no_route")) == ([], 1)
