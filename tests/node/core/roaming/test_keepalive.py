"""The keepalive between a device and its broker."""

import pytest

from roamcast.node.core.roaming.keepalive import ALIVE_BEACONS, MAX_TRIES
from tests.node.support.roaming_world import DEVICE, World, broker_of, last_record, sent_by, world_with_device


def test_the_broker_answers_each_alive():
    world = world_with_device(delay=0.0)
    world.run(60.0)
    asked = sent_by(world, DEVICE, "ALIVE")
    answered = sent_by(world, 0, "SERVED")
    assert asked == answered
    assert 28 <= asked <= 34  # every 2 s since it attached
    assert not world.kinds("device_detached")


@pytest.mark.parametrize("beacons", [1, 2, 4, 12, 60])
def test_a_device_promptly_leaves_a_broker_that_is_out_of_range(beacons):
    """Another broker is in range. With fewer beacons heard, the device tolerates more missed replies."""
    world = world_with_device(hears=())
    world.hear(DEVICE, [0])
    world.run(0.5 * (2 + beacons))
    assert broker_of(world) == 0
    world.hear(DEVICE, [0, 1])
    world.run(2.0)
    world.hear(DEVICE, [1])
    gone = world.clock.time
    world.run(3.0)
    assert broker_of(world) == 1
    left = next(record for record in world.kinds("device_detached") if record[0] > gone)
    assert left[3]["reason"] == "unanswered"
    assert left[0] - gone < 0.5 * 1.35 + 0.25 + 1.0


def test_a_device_leaves_a_broker_with_a_one_way_link():
    """The link becomes one-way: the broker's beacons and events arrive, but nothing reaches the broker."""
    world = world_with_device(hears=(0, 1), delay=0.0)
    at = broker_of(world)
    world.run(10.0)
    world.sim.medium._lossless = False
    world.sim.medium.neighborhood._link_loss[DEVICE, at] = 1.0
    cut = world.clock.time
    world.run(2 * ALIVE_BEACONS * 0.5)
    assert broker_of(world) == 1 - at
    left = last_record(world, "device_detached", broker=at)
    assert left["reason"] == "unanswered"
    assert (
        next(t for t, _, kind, _ in world.records if kind == "device_detached") - cut < 1.1 * ALIVE_BEACONS * 0.5 + 1.4
    )
    world.run(60.0)
    assert broker_of(world) == 1 - at  # the device does not return to a broker that cannot hear it


def test_retries_are_bounded(monkeypatch):
    """At nearly total loss, any number of missed replies is plausible, but the retries must still end."""
    world = world_with_device(delay=0.0)
    monkeypatch.setattr(world.sim.brokers[DEVICE]._selector, "silence_probability", lambda *_: 1.0)
    before = sent_by(world, DEVICE, "ALIVE")
    world.sim.medium._lossless = False
    world.sim.medium.neighborhood._link_loss[DEVICE, 0] = 1.0
    world.run(8.0)
    assert last_record(world, "device_detached")["reason"] == "unanswered"
    assert sent_by(world, DEVICE, "ALIVE") - before == MAX_TRIES


@pytest.mark.extended_after(1)
@pytest.mark.parametrize("loss", [0.1, 0.3, 0.5])
def test_a_device_stays_despite_lost_replies(loss):
    """A device spends ten minutes in range of a single broker."""
    world = World(1, end=700.0, delay=0.0)
    world.sim.medium._lossless = False
    world.sim.medium.neighborhood._link_loss[0, 1] = world.sim.medium.neighborhood._link_loss[1, 0] = loss
    world.run(2.0)
    world.hear(1, [0])
    world.run(600.0)
    assert len([record for record in world.kinds("device_detached") if record[3]["reason"] == "unanswered"]) <= 1
