"""A device's choice of a broker."""

import pytest

from roamcast.node.core.roaming.broker_selection import MAX_BACKOFF, MIN_BACKOFF
from roamcast.node.handoff.beacons import Dwell
from tests.node.support.roaming_world import DEVICE, World, broker_of, last_record, world_with_device


def test_a_device_moves_to_a_better_broker():
    world = World(4, end=300.0, delay=0.0)
    world.sim.medium._lossless = False
    world.sim.medium.neighborhood._link_loss[0, DEVICE] = 0.6
    world.run(5.0)
    world.hear(DEVICE, [0])
    world.run(15.0)
    assert broker_of(world) == 0
    world.hear(DEVICE, [0, 2])
    world.run(15.0)
    assert broker_of(world) == 2
    assert last_record(world, "device_detached", reason="better_broker")["announced"]


@pytest.mark.extended
def test_no_flapping_between_lossy_brokers():
    """A device spends ten minutes between two brokers, each with 30 % beacon loss."""
    world = World(2, end=700.0, delay=0.0)
    world.sim.medium._lossless = False
    for broker in world.brokers:
        world.sim.medium.neighborhood._link_loss[broker, 2] = world.sim.medium.neighborhood._link_loss[2, broker] = 0.3
    world.run(5.0)
    world.hear(2, [0, 1])
    world.run(600.0)
    assert len(world.kinds("device_detached")) <= 6


def test_an_unresponsive_broker_is_avoided():
    """The link is one-way: the broker's beacons arrive, but nothing reaches the broker."""
    world = World(2, end=300.0)
    world.sim.medium._lossless = False
    world.sim.medium.neighborhood._link_loss[2, 0] = 1.0
    world.run(5.0)
    world.hear(2, [0])
    world.run(60.0)
    asked = sum(
        row["messages"]
        for _, host, _, fields in world.kinds("traffic")
        if host == 2
        for row in fields["sent"]
        if row["type"] == "ATTACH"
    )
    assert broker_of(world, 2) is None
    assert 4 <= asked <= 4 * 6
    world.hear(2, [0, 1])
    world.run(4.0)
    assert broker_of(world, 2) == 1


def test_margin_and_dwell_time():
    device = world_with_device(hears=(0, 1)).sim.brokers[DEVICE]
    beacons = device._selector
    now = device.env.now()
    here, other = (beacons._candidates[node] for node in (device.broker, 1 - device.broker))
    for candidate in (here, other):
        candidate.slots = 16
        candidate.entry.beacons = 0xFFFF
    device.selection.dwell = Dwell(here.peer.node, now - device.config.roam_dwell)
    assert not device.selection.should_leave(here.peer.node), "no better"
    here.entry.beacons = 0
    assert not device.selection.should_leave(here.peer.node), "just now"
    device.selection.dwell = Dwell(here.peer.node, now - device.config.roam_dwell)
    assert device.selection.should_leave(here.peer.node)


def test_backoff_doubles_and_replays_are_rejected():
    device = world_with_device().sim.brokers[DEVICE]
    beacons = device._selector
    now = device.env.now()
    pauses = []
    for _ in range(6):
        beacons.back_off(0)
        pauses.append(beacons._candidates[0].avoid_until - now)
    assert pauses == [MIN_BACKOFF * 2**tries for tries in range(5)] + [MAX_BACKOFF]
    peer = beacons._candidates[0].peer
    source = beacons._candidates[0].entry.source
    assert beacons.accept(peer, 1 << 20, source)
    assert not beacons.accept(peer, 1 << 20, source)


def test_a_device_leaves_a_restarted_broker_immediately():
    world = world_with_device()
    device = world.sim.brokers[DEVICE]
    incarnation = device._attachment.broker
    device._selector.accept(incarnation._replace(epoch=incarnation.epoch + 1), 1, world.sim.sources[incarnation.node])
    device._poll()
    assert world.kinds("device_detached")[-1][3]["reason"] == "restarted"


@pytest.mark.parametrize(("other_signal", "broker"), [(-70, 1), (-82, 0)])
def test_a_device_leaves_a_broker_with_a_weak_signal_for_a_much_stronger_one(other_signal, broker):
    world = World(2, delay=0.0)
    world.sim.medium.signal = lambda sender, receiver: -85 if sender == 0 else other_signal
    world.hear(2, [0])
    world.run(10.0)
    world.hear(2, [0, 1])
    world.run(15.0)
    assert broker_of(world, 2) == broker
