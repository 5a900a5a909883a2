"""The settings of neighbor discovery, on whole brokers. Beacons follow every 0.5 s."""

from itertools import cycle

import pytest

from tests.node.support.radio_world import RadioWorld


def pair(**config):
    world = RadioWorld(2, strategy="flood", beacon_backoff=False, greetings=False, **config)
    world.link(0, 1)
    return world


@pytest.mark.parametrize(("hello_up", "hello_losses"), [(2, 6), (6, 3)])
def test_a_neighbor_comes_and_goes_by_the_settings_each_time(hello_up, hello_losses):
    world = pair(hello_up=hello_up, hello_losses=hello_losses)
    world.unlink(0, 1)
    for _ in range(2):
        start = world.time
        world.link(0, 1)
        world.run(30)
        world.unlink(0, 1)
        world.run(20)
        up, down = world.of_kind("neighbor_up", 0)[-1], world.of_kind("neighbor_down", 0)[-1]
        assert up["t"] - start == pytest.approx(0.5 * hello_up, abs=0.75)
        assert down["t"] - (start + 30) == pytest.approx(0.5 * hello_losses, abs=0.6)


@pytest.mark.parametrize(("hello_window", "comes_up"), [(4, False), (8, True)])
def test_only_the_beacons_within_the_window_count(hello_window, comes_up):
    world = pair(hello_window=hello_window)
    arrivals = cycle([True, False])
    arrive = world.arrive
    world.arrive = lambda sender, *rest: (sender == 0 or next(arrivals)) and arrive(sender, *rest)
    world.run(10)
    assert bool(world.of_kind("neighbor_up", 0)) == comes_up
