"""The sessions of a stopping broker. Brokers 0 to 3 form a ring, and backfill is off."""

import pytest

from tests.node.support.roaming_world import World

DEVICE = 4


@pytest.fixture(params=["adaptive", pytest.param("mpl", marks=pytest.mark.extended)])
def world(request):
    """The device is attached to broker 1, and broker 3 publishes for it."""
    world = World(4, delay=0.002, strategy=request.param, backfill_window=0.0)
    world.restore((0, 3))
    world.hear(DEVICE, [1])
    world.subscribe(DEVICE, "x = 1")
    world.run(10)
    world.every(0.05, lambda: world.publish(3, x=1), until=35)
    return world


def finish(world):
    """Return the events that the device has received."""
    world.clock.run(50)
    assert not world.kinds("buffer_dropped")
    assert not any(fields["timed_out"] for *_, fields in world.kinds("planned_stop"))
    assert sum(DEVICE in broker.sessions.by_client for broker in world.sim.brokers[:DEVICE] if broker) == 1
    return world.got(DEVICE)


def stop_while_away(world):
    world.hear(DEVICE, [])
    world.run(3)
    world.sim.stop(1)
    world.run(5)


def test_an_attached_device_moves_before_its_broker_stops(world):
    world.hear(DEVICE, [1, 2])
    world.run(8)
    world.sim.stop(1)
    assert finish(world) == list(world.published)
    assert [fields["reason"] for *_, fields in world.kinds("device_detached")] == ["broker_stopping"]
    assert not world.kinds("session_adopted")


@pytest.mark.parametrize("broker", [3, 0, 2])
@pytest.mark.extended_after(1)
def test_an_absent_device_gets_its_events_at_any_other_broker(world, broker):
    stop_while_away(world)
    world.hear(DEVICE, [broker])
    assert finish(world) == list(world.published)


@pytest.mark.expensive_after(2)
@pytest.mark.extended
@pytest.mark.parametrize("broker", [1, 3])
def test_an_adopted_session_is_found_after_its_broker_has_restarted(world, broker):
    stop_while_away(world)
    world.start(1)
    world.hear(DEVICE, [broker])
    assert sorted(finish(world)) == list(world.published)


@pytest.mark.extended
def test_a_device_that_hears_only_the_restarting_broker_loses_nothing(world):
    world.sim.stop(1)
    world.run(5)
    world.start(1)
    assert sorted(finish(world)) == list(world.published)


@pytest.mark.extended
def test_a_stopping_adopter_passes_the_session_on(world):
    stop_while_away(world)
    [(_, adopter, _, _)] = world.kinds("session_adopted")
    world.sim.stop(adopter)
    world.run(5)
    world.hear(DEVICE, [3])
    assert finish(world) == list(world.published)
